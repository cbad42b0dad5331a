// The cluster clients of Node.js.
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const [library, , prefix, ...addresses] = process.argv.slice(2);
const load = createRequire(import.meta.url);
const ignore = () => undefined;

function withIoredis() {
  const redisOptions = { socketTimeout: 4000, connectTimeout: 3000 };
  const client = new (load(library).Cluster)(addresses, { redisOptions }).on("error", ignore);
  return { client, scans: (match) => client.nodes("master").map((node) => node.scanStream({ match, count: 1000 })) };
}

async function withNodeRedis() {
  const client = load(library).createCluster({
    rootNodes: addresses.map((one) => ({ url: `redis://${one}` })),
    defaults: { socket: { socketTimeout: 4000, reconnectStrategy: 100 }, pingInterval: 1000 },
    topologyRefreshOnReconnectionAttemptStrategy: 100,
  });
  await client.on("error", ignore).connect();
  const scan = async (node, MATCH) => (await client.nodeClient(node)).scanIterator({ MATCH, COUNT: 1000 });
  return { client, scans: (match) => Promise.all(client.masters.map((node) => scan(node, match))) };
}

console.log("version", load(`${library}/package.json`).version);
const { client, scans } = library === "redis" ? await withNodeRedis() : withIoredis();
async function scanAll() {
  const [masters, keys] = [await scans("stock:*"), []];
  for (const pages of masters) for await (const page of pages) keys.push(...page);
  console.log("scanned", new Set(keys).size, masters.length);
}
for (let n = 0; ; n++, await sleep(25)) {
  await client.incr(prefix + n).then(
    () => console.log(`ok ${n}`),
    (error) => console.log(`failed ${n} ${error.message}`),
  );
  if (n % 20 === 0) await scanAll().catch(ignore);
}
