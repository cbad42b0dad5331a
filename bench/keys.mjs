// What lists of keys cost among few keys and among many, and the memory of a node for each old key beside Redis.
// The keys are written into the stores of three stopped nodes. With --against, another build gets the same keys.
//
// npm run bench:keys -- [--parts memory,lists] [--keys 1000000] [--rewrites 3] [--mechanical] [--against DIR] [--json]
//
// --help explains the columns.
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { namesFrom } from "../scripts/options.mjs";
import { Cluster } from "../test/support/cluster.mjs";
import { pause, until } from "../test/support/processes.mjs";
import { hasRedis } from "../test/support/redis-server.mjs";
import { memoryOfNodes, memoryOfRedis } from "./keys/memory.mjs";
import { fillNodes } from "./keys/fill-nodes.mjs";
import { withHome } from "./lib/home.mjs";
import { liveKey } from "./lib/live-key.mjs";
import { numberFromZero, readBenchOptions } from "./lib/options.mjs";
import { medianOf } from "./lib/table.mjs";

const BYTES_PER_KEY = 500;
const PARTS = ["memory", "lists"];
const WAIT_MS = 600_000;
/** Ten keys have this start. */
const PATTERN = `${liveKey(500).slice(0, -1)}*`;

const options = readBenchOptions("bench:keys", "Lists of keys among few and many keys, and the memory for each key.", {
  keys: 1_000_000,
  parts: [PARTS, namesFrom(PARTS)],
  rewrites: [3, numberFromZero],
  "value-bytes": 120,
  mechanical: false,
  few: 1000,
  calls: 2000,
  dir: tmpdir(),
  against: "",
});

async function scan(client) {
  let [cursor, found] = ["0", 0];
  do {
    const [next, keys] = await client.must("SCAN", cursor, "MATCH", PATTERN);
    [cursor, found] = [next, found + keys.length];
  } while (cursor !== "0");
  return found;
}

/** The median of the later half of the calls. Each must find `expected` keys. */
async function microseconds(calls, expected, find) {
  const times = [];
  while (times.length < calls) {
    const sinceMs = performance.now();
    const found = await find();
    times.push(performance.now() - sinceMs);
    if (found !== expected) throw new Error(`a list has ${found} keys, not ${expected}`);
  }
  return Math.round(1000 * medianOf(times.slice(calls >> 1)));
}

async function lists(node, keys) {
  const [client, { calls }] = [await node.connect(), options];
  const row = {
    keysUs: await microseconds(calls, 10, async () => (await client.must("KEYS", PATTERN)).length),
    scanUs: await microseconds(calls, 10, () => scan(client)),
    dbsizeUs: await microseconds(calls / 10, keys, () => client.must("DBSIZE")),
    allKeysUs: await microseconds(1, keys, async () => (await node.ask(["KEYS", "*"], WAIT_MS)).length),
  };
  client.close();
  return row;
}

/** A node indexes its names after its start. */
async function indexBytesAtRest(node) {
  let bytes = -1;
  const rests = async () => {
    await pause(500);
    const before = bytes;
    bytes = Number((await node.info()).get("index_bytes"));
    return bytes === before;
  };
  await until("the index is complete", rests, WAIT_MS);
  return bytes;
}

function measure(keys, command) {
  return withHome(options.dir, async (parent) => {
    const size = Math.max(2 ** 26, options.keys * BYTES_PER_KEY);
    // Without cached values, the index has its largest share of the memory.
    const cluster = await Cluster.start({ parent, command, storage: `{ size: ${size}, cache: 1MiB }` });
    await fillNodes(cluster, { sizeBytes: size, keys, value: "v", rewrites: 0 });
    await cluster.startAll();
    const [indexBytes] = await Promise.all(cluster.nodes.map(indexBytesAtRest));
    const residentMib = medianOf(cluster.nodes.map((node) => node.process.memoryMib()));
    return { keys, indexBytes, residentMib, ...(command === undefined ? await lists(cluster.node(0), keys) : {}) };
  });
}

const ratio = (one, other) => Number((one / other).toFixed(2));

async function measureBoth(command) {
  const [few, many] = [await measure(options.few, command), await measure(options.keys, command)];
  if (!options.json) console.table([few, many]);
  const perKey = (field, unit) => ratio((many[field] - few[field]) * unit, many.keys - few.keys);
  return { few, many, indexBytesPerKey: perKey("indexBytes", 1), residentBytesPerKey: perKey("residentMib", 2 ** 20) };
}

const otherCommand = options.against === "" ? null : resolve(options.against, "dist/cli/main.js");

async function measureLists() {
  const own = await measureBoth();
  const other = otherCommand && (await measureBoth(otherCommand));
  const memory = other && {
    indexOfOther: ratio(own.indexBytesPerKey, other.indexBytesPerKey),
    residentOfOther: ratio(own.residentBytesPerKey, other.residentBytesPerKey),
  };
  const times = {
    keysOfFew: ratio(own.many.keysUs, own.few.keysUs),
    scanOfFew: ratio(own.many.scanUs, own.few.scanUs),
  };
  return { ...own, ...times, ...memory };
}

async function measureMemory() {
  const named = (system, rows) => rows.map((row) => ({ system, ...row }));
  const bytesPerKey = [
    ...named("plogdb", await memoryOfNodes(options)),
    ...named("other", otherCommand === null ? [] : await memoryOfNodes(options, otherCommand)),
    ...named("redis", hasRedis ? [await memoryOfRedis(options)] : []),
  ];
  if (!hasRedis) console.error("bench:keys: Redis is skipped (Debian: apt-get install redis-server)");
  if (!options.json) console.table(bytesPerKey);
  return { bytesPerKey };
}

const ofMemory = options.parts.includes("memory") ? await measureMemory() : {};
console.log(JSON.stringify({ ...(options.parts.includes("lists") ? await measureLists() : {}), ...ofMemory }));
