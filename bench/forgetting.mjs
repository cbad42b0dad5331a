// Measures what it costs to forget dead keys: three nodes with live keys, and keys that expire at a steady rate. The nodes
// run by turns with collections and without them, on the same data.
//
// npm run bench:forgetting -- [--live 100000] [--expirations 1000000] [--rate 0] [--seconds 60] [--runs 2] [--json]
//
// --help explains the columns.
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { parseSize } from "../dist/config/units.js";
import { PROTOCOL_VERSION } from "../dist/base/levels.js";
import { Cluster } from "../test/support/cluster.mjs";
import { until } from "../test/support/processes.mjs";
import { withHome } from "./lib/home.mjs";
import { liveKey } from "./lib/live-key.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { RespConnection } from "./lib/resp-connection.mjs";

const FILL_NODE = fileURLToPath(new URL("keys/fill-node.mjs", import.meta.url));
const VALUE = "v".repeat(120);
const WARM_MS = 5000;
/** A node with ten million keys reads their headers first. */
const START_LIMIT_MS = 600_000;
const LIFE_MS = 2000;
const PAUSE_MS = 10;

const options = readBenchOptions("bench:forgetting", "What it costs to forget dead keys.", {
  live: 100_000,
  expirations: 1_000_000,
  seconds: 60,
  pass: 60,
  clients: 4,
  rate: 0,
  runs: 2,
  size: "1GiB",
  dir: tmpdir(),
});
const { live, expirations, seconds, pass, clients, rate, runs, json } = options;

async function open(cluster, node) {
  const connection = new RespConnection(VALUE);
  await connection.open(cluster.node(node % 3).plan.clientPort);
  return connection;
}

const set = (connection, key) => new Promise((resolve) => connection.set(key, "00000000", resolve));

/**
 * Writes the keys into the stores of all nodes while these are stopped. Through clients, ten million keys would take
 * half an hour. As many are dead as expire during a pass, so each collection finds the usual number of them.
 */
async function fill(cluster) {
  await until("the nodes have met", async () => {
    const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
    return infos.every((info) => info.get("protocol_version") === String(PROTOCOL_VERSION));
  });
  await Promise.all(cluster.nodes.map((node) => node.process.end("SIGTERM")));
  const dead = Math.round((expirations * pass) / 3600);
  const sizeBytes = parseSize(options.size).value;
  const fillOne = async ({ plan }) => {
    const words = [plan.dataDir, plan.id, sizeBytes, live, dead, VALUE].map(String);
    await promisify(execFile)(process.execPath, [FILL_NODE, ...words]);
  };
  await Promise.all(cluster.nodes.map(fillOne));
}

/** Writes keys that expire, at the rate that was asked for, until `isOver`. Returns how many. */
async function writeBriefKeys(cluster, isOver, failures) {
  const client = await cluster.node(0).connect();
  const startMs = performance.now();
  let [written, failed] = [0, 0];
  while (!isOver()) {
    const due = ((performance.now() - startMs) / 3_600_000) * expirations;
    const round = [];
    for (; written < due; written++)
      round.push(client.call(["SET", `brief:${written}`, VALUE, "PX", String(LIFE_MS)], 5000));
    failed += (await Promise.all(round)).filter(({ value }) => value !== "OK").length;
    await sleep(PAUSE_MS);
  }
  client.close();
  failures.count += failed;
  return written - failed;
}

/**
 * Writes to live keys, one after the other. Returns how long each took that began after `startMs`, in ms. With a rate, the
 * time in which a write waited for the one before it counts too.
 */
async function writeLiveKeys(cluster, client, startMs, isOver, failures) {
  const connection = await open(cluster, client);
  const times = [];
  const pauseMs = rate === 0 ? 0 : (clients * 1000) / rate;
  let dueMs = performance.now();
  let counts = false;
  // No two clients write the same key at a time.
  for (let i = client; !isOver(); i += clients) {
    if (!counts && performance.now() >= startMs) {
      counts = true;
      dueMs = performance.now(); // delays before the measurement do not count
    }
    const isLate = performance.now() > dueMs;
    if (!isLate) await sleep(dueMs - performance.now());
    const beganMs = isLate && rate > 0 ? dueMs : performance.now();
    const isDone = await set(connection, liveKey((i * 7919) % live));
    if (counts && isDone) times.push(performance.now() - beganMs);
    else if (counts) failures.count++;
    dueMs += pauseMs;
  }
  connection.close();
  return times;
}

/** Sums over all three nodes, and the longest time in which one had frozen keys. */
async function readCounters(cluster) {
  const sums = { cpuSeconds: 0, bytes: 0, forgotten: 0, longestFrozenMs: 0 };
  for (const node of cluster.nodes) {
    const info = await node.info();
    sums.cpuSeconds += node.process.cpuSeconds();
    sums.bytes += Number(info.get("bytes_written"));
    sums.forgotten += Number(info.get("forgotten_keys"));
    sums.longestFrozenMs = Math.max(sums.longestFrozenMs, Number(info.get("frozen_ticks_most")));
  }
  return sums;
}

/** Starts all nodes again, with or without collections. */
async function restart(cluster, isOn) {
  await cluster.killAll();
  for (const { plan } of cluster.nodes) {
    const text = readFileSync(plan.configFile, "utf8");
    writeFileSync(plan.configFile, text.replace(/enabled: \w+/, `enabled: ${isOn}`));
  }
  for (const node of cluster.nodes) node.spawn();
  await Promise.all(cluster.nodes.map((node) => node.serving(START_LIMIT_MS)));
  // Before that, a node takes part in no collection.
  const haveCompared = async () => {
    const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
    return infos.every((info) => Number(info.get("sweep_passes")) > 0);
  };
  await until("the nodes have compared all keys", haveCompared, START_LIMIT_MS);
}

async function measure(cluster, isOn) {
  await restart(cluster, isOn);
  const startMs = performance.now() + WARM_MS;
  const isOver = () => performance.now() >= startMs + seconds * 1000;
  const failures = { count: 0 };
  const writers = Array.from({ length: clients }, (_, client) =>
    writeLiveKeys(cluster, client, startMs, isOver, failures),
  );
  const briefWriter = writeBriefKeys(cluster, isOver, failures);
  await sleep(WARM_MS);
  const before = await readCounters(cluster);
  const [brief, ...times] = await Promise.all([briefWriter, ...writers]);
  const after = await readCounters(cluster);
  const sorted = times.flat().toSorted((a, b) => a - b);
  return {
    collections: isOn ? "on" : "off",
    writesPerSec: Math.round(sorted.length / seconds),
    failed: failures.count,
    p99Ms: Number((sorted[Math.floor(sorted.length * 0.99)] ?? Number.NaN).toFixed(2)),
    longestMs: Math.round(sorted.at(-1) ?? Number.NaN),
    serverCpu: Number(((after.cpuSeconds - before.cpuSeconds) / seconds).toFixed(3)),
    bytesPerWrite: Math.round((after.bytes - before.bytes) / 3 / (sorted.length + brief)),
    expired: brief,
    forgotten: Math.round((after.forgotten - before.forgotten) / 3),
    longestFrozenMs: after.longestFrozenMs,
  };
}

const rows = [];
await withHome(options.dir, async (home) => {
  const cluster = await Cluster.start({
    parent: home,
    storage: `{ size: ${options.size}, durability: flush }`,
    extra: `logLevel: warn\ncollection: { enabled: false, passSeconds: ${pass} }`,
  });
  const startMs = performance.now();
  await fill(cluster);
  if (!json) console.error(`${live} live keys after ${Math.round((performance.now() - startMs) / 1000)} s`);
  for (let run = 0; run < runs; run++) {
    for (const isOn of run % 2 === 0 ? [true, false] : [false, true]) {
      rows.push({ run, ...(await measure(cluster, isOn)) });
      if (!json) console.error(JSON.stringify(rows.at(-1)));
    }
  }
});
const mean = (name, collections) => {
  const own = rows.filter((row) => row.collections === collections);
  return own.reduce((sum, row) => sum + row[name], 0) / own.length;
};
const ratio = (name) => Number((mean(name, "on") / mean(name, "off")).toFixed(2));
if (!json) console.table(rows);
console.log(
  JSON.stringify({ rows, p99Ratio: ratio("p99Ms"), cpuRatio: ratio("serverCpu"), bytesRatio: ratio("bytesPerWrite") }),
);
