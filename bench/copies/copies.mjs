// Measures how long three nodes need to repair a lost disk, and to give a fourth machine its share of the keys. Redis fills
// a new replica, and Redis Cluster rebalances from three masters to four.
//
// npm run bench -- copies [--keys 500000] [--runs 3] [--json]
//
// --help says what is timed. Needs Debian's redis-server and redis-tools.
// @ts-check
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Cluster, runCommand } from "../../test/support/cluster.mjs";
import { freePort, until } from "../../test/support/processes.mjs";
import { hasRedis, RedisServer } from "../../test/support/redis-server.mjs";
import { startSpare } from "../../test/support/spare.mjs";
import { withHome } from "../lib/home.mjs";
import { liveKey } from "../lib/live-key.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { resize } from "./resize.mjs";
import { medianRow, printResult } from "../lib/table.mjs";

const VALUE_BYTES = 120;
const BATCH = 1000;
const BYTES_PER_KEY = 2000;
const LIMIT_MS = 3_600_000;

const { keys, runs, dir, json } = readBenchOptions(
  "bench:copies",
  "The time to repair a lost disk and to add a machine, beside Redis.",
  { keys: 500_000, runs: 3, dir: tmpdir() },
);
if (!hasRedis) {
  console.error("bench:copies: needs Redis: sudo apt-get install -y redis-server redis-tools");
  process.exit(3);
}

const tenths = (/** @type {number} */ seconds) => Number(seconds.toFixed(1));

/** @param {() => Promise<unknown>} work */
async function secondsOf(work) {
  const beganMs = performance.now();
  await work();
  return tenths((performance.now() - beganMs) / 1000);
}

/** @type {(what: string, found: unknown) => void} */
function requireAllKeys(what, found) {
  if (found !== keys) throw new Error(`${what} has ${String(found)} of ${keys} keys`);
}

/** @type {(home: string, name: string, words?: string[]) => Promise<RedisServer>} */
async function startRedis(home, name, words = []) {
  mkdirSync(join(home, name));
  return RedisServer.start(await freePort(), join(home, name), ["--bind", "127.0.0.1", ...words]);
}

/**
 * Offers all keys to a server. A master of Redis Cluster refuses those of the other masters.
 * @param {RedisServer} server
 */
async function fill({ client }) {
  const valueOf = (/** @type {string} */ key) =>
    createHash("shake128", { outputLength: VALUE_BYTES / 2 })
      .update(key)
      .digest("hex");
  for (let at = 0; at < keys; at += BATCH) {
    const names = Array.from({ length: Math.min(BATCH, keys - at) }, (_, i) => liveKey(at + i));
    client.send(...names.map((name) => ["SET", name, valueOf(name)]));
    await client.receiveMany(names.length);
  }
}

/** @type {(server: RedisServer) => Promise<number>} */
const countAt = async ({ client }) => Number(await client.must("DBSIZE"));

/** @type {(home: string, primary: RedisServer) => Promise<number>} */
function fillReplica(home, primary) {
  return secondsOf(async () => {
    const { client } = await startRedis(home, "replica", ["--replicaof", `127.0.0.1 ${primary.port}`]);
    const isInSync = async () => String(await client.must("INFO", "replication")).includes("master_link_status:up");
    await until("the replica has all keys", isInSync, LIMIT_MS);
  });
}

/** @param {string} home */
async function addMaster(home) {
  /** @type {RedisServer[]} */
  const servers = [];
  for (const name of ["r1", "r2", "r3", "r4"])
    servers.push(await startRedis(home, name, ["--cluster-enabled", "yes", "--cluster-port", `${await freePort()}`]));
  const [first = "", second = "", third = "", fourth = ""] = servers.map(({ port }) => `127.0.0.1:${port}`);
  const manage = (/** @type {string[]} */ ...words) =>
    promisify(execFile)("redis-cli", ["--cluster", ...words, "--cluster-yes"], { maxBuffer: 2 ** 28 });
  await manage("create", first, second, third);
  await manage("add-node", fourth, first);
  for (const { client } of servers) {
    const isReady = async () => /state:ok.*known_nodes:4/s.test(String(await client.must("CLUSTER", "INFO")));
    await until("the masters know each other", isReady);
  }
  for (const server of servers.slice(0, 3)) await fill(server);
  const seconds = await secondsOf(() =>
    manage("rebalance", first, "--cluster-use-empty-masters", "--cluster-pipeline", `${BATCH}`),
  );
  const counts = await Promise.all(servers.map(countAt));
  if (counts.includes(0)) throw new Error("a master of Redis Cluster has no keys");
  requireAllKeys(
    "Redis Cluster",
    counts.reduce((sum, count) => sum + count),
  );
  return seconds;
}

/**
 * @param {string} home
 * @param {string} snapshot of Redis, with the keys
 */
async function repairAndGrow(home, snapshot) {
  const storage = `{ size: ${Math.ceil((keys * BYTES_PER_KEY) / 2 ** 30)}GiB, cache: 2GiB }`;
  const cluster = await Cluster.start({ parent: home, storage, extra: "logLevel: warn" });
  const [first, victim] = [cluster.node(0), cluster.node(2)];
  const plogdb = async (/** @type {string[]} */ ...words) => {
    const { exitCode, stderr } = await runCommand([...words, "--config", first.plan.configFile], home, LIMIT_MS);
    if (exitCode !== 0) throw new Error(`plogdb ${words.join(" ")}: ${stderr}`);
  };
  const settle = () => plogdb("cluster", "wait");
  await plogdb("import", snapshot);
  await settle();

  await victim.kill();
  victim.eraseData();
  const repair = await secondsOf(() => victim.start().then(settle));
  const repaired = await victim.report(["REPLICA", "STATUS"]);
  if (!(repaired.keys >= keys)) throw new Error(`the repaired node has ${repaired.keys} of ${keys} keys`);

  const spare = await startSpare(cluster, "n4", "a", storage);
  const add = tenths(await resize(cluster, "add", ["n4"]));
  requireAllKeys("the larger cluster", await spare.insist(["DBSIZE"]));
  return { repair, add };
}

/** @param {string} home */
async function measureReplicas(home) {
  const primary = await startRedis(home, "primary");
  await fill(primary);
  requireAllKeys("Redis", await countAt(primary));
  await primary.client.must("SAVE");
  const repairRedis = await fillReplica(home, primary);
  return { repairRedis, ...(await repairAndGrow(home, join(home, "primary", "dump.rdb"))) };
}

const rows = [];
for (let run = 1; run <= runs; run++) {
  const { repair, repairRedis, add } = await withHome(dir, measureReplicas);
  rows.push({ run: String(run), repair, repairRedis, add, addRedis: await withHome(dir, addMaster) });
  printResult(rows.at(-1), run === 1, json);
}
if (runs > 1) printResult({ ...medianRow(rows), run: "median" }, false, json);
process.exit(0);
