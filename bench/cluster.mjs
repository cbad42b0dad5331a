// Throughput and latency of three real nodes on this machine. With --peer, another system is measured in the same run,
// in turns.
//
// npm run bench -- cluster [--clients 16,64,256] [--seconds 5] [--runs 1] [--points mixed,write,read]
//                          [--peer etcd,redis,bare,tls,six,workers] [--against DIR] [--flush-ms 0] [--isolated] [--json]
//
// --help explains the columns.
import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import { namesFrom, positiveNumber } from "../scripts/options.mjs";
import { canMakeCertificates } from "../test/support/certificates.mjs";
import { hasRedis } from "../test/support/redis-server.mjs";
import { startBare } from "./lib/clusters/bare-system.mjs";
import { etcdVersion, startEtcd } from "./lib/clusters/etcd-system.mjs";
import { withHome } from "./lib/home.mjs";
import { measureLeastWrite } from "./lib/least-write.mjs";
import { fillSystem, measureLoad } from "./lib/load-job.mjs";
import { PIPELINE_POINTS, pipelineOf, SETS_PER_PIPELINE } from "./lib/pipelines.mjs";
import { startPlogdb } from "./lib/clusters/plogdb-system.mjs";
import { startRedis } from "./lib/clusters/redis-system.mjs";
import { useSlowClock } from "./lib/slow-clock.mjs";
import { medianRow } from "./lib/table.mjs";
import { compareTransfers, TRANSFER_POINTS } from "./lib/transfers.mjs";
import { readBenchOptions } from "./lib/options.mjs";

/** Shares of reads. `mixed` has 3.3 reads per write, like the workload that plogdb was designed for. */
const READ_SHARES = { mixed: 3.3 / 4.3, write: 0, read: 1 };
const PEERS = ["etcd", "redis", "bare", "tls", "six", "workers"];
/** With several sizes, large values get fewer keys, so that all stay in the cache. */
const MOST_DATA_BYTES = 64 << 20;
/** A directory whose files are in memory. */
const MEMORY_DIR = "/dev/shm";

function readOptions() {
  const options = readBenchOptions("bench:cluster", "Throughput and latency of a cluster of three real nodes.", {
    clients: [[64], (text) => text.split(",").map(positiveNumber)],
    seconds: 5,
    runs: 1,
    points: [
      Object.keys(READ_SHARES),
      namesFrom([...Object.keys(READ_SHARES), "shared", ...PIPELINE_POINTS, ...TRANSFER_POINTS]),
    ],
    peer: [[], namesFrom(PEERS)],
    workers: 2,
    keys: 10_000,
    "transfer-keys": 200_000,
    "value-bytes": [[120], (text) => text.split(",").map(positiveNumber)],
    size: "1GiB",
    dir: "",
    against: "",
    "flush-ms": 0,
    isolated: false,
    "node-flags": "",
  });
  return {
    ...options,
    points: options.points.filter((point) => !TRANSFER_POINTS.includes(point)),
    transfers: options.points.filter((point) => TRANSFER_POINTS.includes(point)),
    sizes: options.valueBytes.map((bytes) => Math.max(8, bytes)), // the first eight bytes change with every write
    dir: options.dir || (options.isolated ? MEMORY_DIR : tmpdir()),
    nodeFlags: options.nodeFlags.split(" ").filter((flag) => flag !== ""),
  };
}

/** Gives this process, and all that it starts, priority over other processes. */
function takePriority() {
  const { status } = spawnSync("chrt", ["--rr", "--pid", "1", String(process.pid)]);
  if (status !== 0)
    console.error("bench:cluster: real-time priority is not allowed; other processes can disturb this run");
}

async function measure(system, point, clients, options) {
  const { keys, valueBytes, seconds } = options;
  const job = {
    clients,
    keys,
    valueBytes,
    readShare: READ_SHARES[point] ?? READ_SHARES.mixed,
    setUp: point === "pipe-by-key" ? [["CLIENT", "ORDER", "KEY"]] : undefined,
    warmupMs: Math.min(2_000, seconds * 400),
    measureMs: seconds * 1000,
  };
  const isPipeline = PIPELINE_POINTS.includes(point);
  const load = await measureLoad(
    system,
    isPipeline ? { ...job, requests: [pipelineOf(point, valueBytes)] } : job,
    point === "shared" ? "shared-connection.mjs" : "load.mjs",
  );
  if (isPipeline) load.writes *= SETS_PER_PIPELINE;
  const perWrite = (name) => {
    const value = load.counters[name] / load.writes;
    return Number.isFinite(value) ? Number(value.toFixed(3)) : null;
  };
  const operations = load.reads + load.writes;
  return {
    point,
    peer: system.name,
    clients,
    valueBytes,
    opsPerSec: Math.round(operations / load.seconds),
    cpuUsPerOp: Number(((load.cpuSeconds * 1e6) / operations).toFixed(1)),
    p50Us: load.p50Us,
    p99Us: load.p99Us,
    p999Us: load.p999Us,
    errors: load.errors,
    flushesPerWrite: perWrite("flushes"),
    messagesPerWrite: perWrite("messages"),
    framesPerWrite: perWrite("frames"),
    serverCpu: Number((load.cpuSeconds / load.seconds).toFixed(2)),
  };
}

const COLUMNS = [
  ["point", 13],
  ["peer", 7],
  ["clients", 7],
  ["valueBytes", 10],
  ["opsPerSec", 9],
  ["cpuUsPerOp", 10],
  ["p50Us", 7],
  ["p99Us", 7],
  ["p999Us", 7],
  ["errors", 6],
  ["flushesPerWrite", 15],
  ["messagesPerWrite", 16],
  ["framesPerWrite", 14],
  ["serverCpu", 9],
];

function printRow(values) {
  console.log(COLUMNS.map(([name, width]) => String(values[name] ?? "-").padStart(width)).join("  "));
}

/** The medians of several runs of one point. Errors are added. */
function mediansOf(results) {
  return { ...medianRow(results), errors: results.reduce((sum, one) => sum + one.errors, 0) };
}

/** Ratios of the medians of plogdb to those of the other systems. */
function summarise(medians, options) {
  const ratios = {};
  for (const own of medians.filter(({ peer }) => peer === "plogdb")) {
    const isSame = ({ point, clients, peer }) => point === own.point && clients === own.clients && peer !== own.peer;
    for (const other of medians.filter(isSame)) {
      const name = options.clients.length === 1 ? own.point : `${own.point}${own.clients}`;
      ratios[`${name}OpsVs${other.peer}`] = Number((own.opsPerSec / other.opsPerSec).toFixed(2));
      ratios[`${name}CpuVs${other.peer}`] = Number((own.cpuUsPerOp / other.cpuUsPerOp).toFixed(2));
    }
    const sets = medians.find(({ point, peer }) => point === "pipe" && peer === own.peer);
    if (sets !== undefined && own.point.startsWith("pipe-"))
      ratios[`${own.point}OpsVspipe`] = Number((own.opsPerSec / sets.opsPerSec).toFixed(2));
  }
  const errors = medians.reduce((sum, result) => sum + result.errors, 0);
  return { summary: "bench:cluster", valueBytes: options.valueBytes, results: medians.length, errors, ...ratios };
}

/** Compares the writes of a single client with one flush and two round trips: to the node, and on to its peer. */
function summariseOneClient(medians, leastWrites) {
  const writes = medians.filter(({ point, clients }) => point === "write" && clients === 1);
  if (writes.length === 0) return {};
  const { flushUs, roundTripUs } = medianRow(leastWrites);
  const ratioOf = (name) => {
    const write = writes.find(({ peer }) => peer === name);
    return Number((write.p50Us / (flushUs + 2 * roundTripUs)).toFixed(1));
  };
  const bare = writes.some(({ peer }) => peer === "bare") ? { bareWrite1TimeVsLeast: ratioOf("bare") } : {};
  return { flushUs, roundTripUs, write1TimeVsLeast: ratioOf("plogdb"), ...bare };
}

async function startSystems(home, { workers, ...options }) {
  const systems = [await startPlogdb(home, options)];
  if (options.peer.includes("etcd")) {
    if (etcdVersion() === null) throw new Error("etcd is not installed (Debian: apt-get install etcd-server)");
    systems.push(await startEtcd(home));
  }
  if (options.peer.includes("redis")) {
    if (!hasRedis) throw new Error("redis-server is not installed (Debian: apt-get install redis-server)");
    systems.push(await startRedis(home));
  }
  if (options.peer.includes("bare")) systems.push(await startBare(home));
  if (options.peer.includes("tls")) {
    if (!canMakeCertificates) throw new Error("openssl is not installed (Debian: apt-get install openssl)");
    systems.push(await startPlogdb(home, { ...options, tls: true }));
  }
  if (options.peer.includes("six")) {
    const six = await startPlogdb(home, { ...options, nodes: 6 });
    systems.push(Object.assign(six, { name: "six" }));
  }
  if (options.peer.includes("workers")) {
    const system = await startPlogdb(home, { ...options, workers });
    systems.push(
      { ...system, name: "workers" },
      { ...system, name: "direct", ports: system.workerPorts, shares: workers },
    );
  }
  if (options.against !== "") {
    const command = resolve(options.against, "dist/cli/main.js");
    systems.push(await startPlogdb(home, { ...options, command }));
  }
  return systems;
}

async function compare(home, options) {
  const { sizes, transfers } = options;
  if (transfers.length > 0) await compareTransfers(home, transfers, { ...options, valueBytes: sizes[0] });
  if (options.points.length === 0) return 0;
  const systems = await startSystems(home, options);
  let errors = 0;
  for (const valueBytes of sizes) {
    const keys = Math.min(options.keys, sizes.length > 1 ? Math.ceil(MOST_DATA_BYTES / valueBytes) : Infinity);
    errors += await compareSize(home, systems, { ...options, valueBytes, keys });
  }
  return errors === 0 ? 0 : 1;
}

/** Returns the number of failed requests. */
async function compareSize(home, systems, options) {
  const print = (result) => {
    if (options.json) console.log(JSON.stringify(result));
    else printRow(result);
  };
  for (const system of systems) await fillSystem(system, options.keys, options.valueBytes);
  if (!options.json) printRow(Object.fromEntries(COLUMNS.map(([name]) => [name, name])));
  /** Results of all runs, for each point, number of clients and system. */
  const results = new Map();
  const leastWrites = [];
  const withClients = (point) =>
    (PIPELINE_POINTS.includes(point) ? [1] : options.clients).map((count) => [point, count]);
  for (let run = 0; run < options.runs; run++) {
    if (options.clients.includes(1)) leastWrites.push(await measureLeastWrite(home, systems[0].ports[0]));
    for (const [point, clients] of options.points.flatMap(withClients)) {
      for (const system of systems) {
        if (PIPELINE_POINTS.includes(point) && ["etcd", "bare"].includes(system.name)) continue;
        if (point === "shared" && (["etcd", "bare"].includes(system.name) || system.ca)) continue;
        const result = await measure(system, point, clients, options);
        const name = `${point} ${clients} ${system.name}`;
        results.set(name, [...(results.get(name) ?? []), result]);
        print(result);
      }
    }
  }
  const medians = [...results.values()].map(mediansOf);
  if (options.runs > 1) {
    if (!options.json) console.log(`\nmedians of ${options.runs} runs`);
    for (const result of medians) print(options.json ? { ...result, runs: options.runs } : result);
  }
  const summary = { ...summarise(medians, options), ...summariseOneClient(medians, leastWrites) };
  if (options.json) console.log(JSON.stringify(summary));
  else {
    const ratios = Object.entries(summary).filter(([name]) => name.includes("Vs") || name.endsWith("Us"));
    for (const [name, ratio] of ratios) console.log(`${name}: ${ratio}`);
  }
  return summary.errors;
}

const options = readOptions();
if (options.flushMs > 0 && options.peer.includes("etcd")) {
  console.error(
    "bench:cluster: --flush-ms cannot slow etcd down, which does not use the C library; remove it from --peer",
  );
  process.exit(2);
}
useSlowClock(1, Math.round(options.flushMs * 1000));
if (options.isolated) takePriority();
withHome(options.dir, (home) => compare(home, options)).then(
  (code) => process.exit(code),
  (error) => {
    console.error(`bench:cluster: ${error.message}`);
    process.exit(1);
  },
);
