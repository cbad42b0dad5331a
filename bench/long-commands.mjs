// Commands on a million members on three real nodes, and how long other clients wait beside them. --help explains
// the columns.
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../test/support/cluster.mjs";
import { RespClient } from "../test/support/resp-client.mjs";
import { withHome } from "./lib/home.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { printResult } from "./lib/table.mjs";

const FILL_MEMBERS = 10_000;
const PAUSE_MS = 2;

const options = readBenchOptions("bench:long-commands", "How long other clients wait beside commands on large keys.", {
  members: 1_000_000,
  points: "all",
  nodes: 3,
  size: "2GiB",
  dir: tmpdir(),
});
const { members } = options;
const share = (part) => Math.floor(part * members);

/** For each key: the command that adds members, the words of one, and the command that joins parts. Joining is faster. */
const FILLS = {
  zset: ["ZADD", (at) => [at, `m${at}`], (parts) => ["ZUNIONSTORE", "zset", String(parts.length), ...parts]],
  set: ["SADD", (at) => [`m${at}`], (parts) => ["SUNIONSTORE", "set", ...parts]],
  list: ["RPUSH", (at) => [at % 2 === 0 ? 0 : (at * 7919) % members]],
};

/** The command, its reply, and whether it changes its first key. Such a command gets a copy. */
const POINTS = {
  copy: ["COPY zset result", 1],
  rename: ["RENAMENX list result", 1, "changes"],
  move: ["MOVE set 1", 1, "changes"],
  "zrem-few": [`ZREMRANGEBYRANK zset 1 ${share(0.008)}`, share(0.008), "changes"],
  "zrem-half": [`ZREMRANGEBYRANK zset 1 ${share(0.5)}`, share(0.5), "changes"],
  "zrem-most": [`ZREMRANGEBYSCORE zset 1 ${share(0.99)}`, share(0.99), "changes"],
  lrem: ["LREM list 0 0", share(0.5), "changes"],
  ltrim: ["LTRIM list 0 9", "OK", "changes"],
  zrange: ["ZRANGESTORE result zset 0 -1", members],
  zunion: ["ZUNIONSTORE result 2 zset set", members],
  sinter: ["SINTERSTORE result set set", members],
  zdiff: ["ZDIFFSTORE result 2 zset set", 0],
  sort: ["SORT list STORE result", members],
  count: ["ZINTERCARD 2 zset set", members],
  "sort-read": ["SORT_RO list LIMIT 0 1", ["0"]],
};

async function fill(client, key) {
  const [command, wordsOf, join] = FILLS[key];
  const parts = [];
  if ((await client.must("EXISTS", key)) === 1) return;
  for (let from = 0; from < members; from += FILL_MEMBERS) {
    const words = Array.from({ length: Math.min(FILL_MEMBERS, members - from) }, (_, at) => wordsOf(from + at));
    parts.push(join === undefined ? key : `part${from}`);
    await client.must(command, parts.at(-1), ...words.flat().map(String));
  }
  if (join === undefined) return;
  await client.must(...join(parts));
  await client.must("DEL", ...parts);
}

async function longestWaitMs(client, words, isOver) {
  let longest = 0;
  do {
    const sinceMs = performance.now();
    await client.must(...words);
    longest = Math.max(longest, performance.now() - sinceMs);
    await sleep(PAUSE_MS);
  } while (!isOver());
  return Math.round(longest);
}

async function measure([client, reader], point) {
  const [line, expected, changes] = POINTS[point];
  const words = line.split(" ");
  for (const key of words.filter((word) => word in FILLS)) await fill(client, key);
  if (changes !== undefined) await client.must("COPY", ...words.splice(1, 1, "changed"), "changed");
  let ms = null;
  const sinceMs = performance.now();
  const [reply, getMs] = await Promise.all([
    client.must(...words).finally(() => (ms = Math.round(performance.now() - sinceMs))),
    longestWaitMs(reader, ["GET", "other"], () => ms !== null),
  ]);
  if (JSON.stringify(reply) !== JSON.stringify(expected)) throw new Error(`${line} replied ${JSON.stringify(reply)}`);
  await client.must("DEL", "result", "changed");
  return { point, ms, getMs };
}

const points = options.points === "all" ? Object.keys(POINTS) : options.points.split(",");
if (!points.every((point) => point in POINTS)) throw new Error(`the points are ${Object.keys(POINTS).join(", ")}`);
await withHome(options.dir, async (parent) => {
  const cluster = await Cluster.start({ nodes: options.nodes, storage: `{ size: ${options.size} }`, parent });
  const clients = await Promise.all([0, 1].map(() => RespClient.connect(cluster.node(0).plan.clientPort)));
  await clients[1].must("SET", "other", "value");
  for (const point of points) printResult(await measure(clients, point), point === points[0], options.json);
  for (const client of clients) client.close();
});
