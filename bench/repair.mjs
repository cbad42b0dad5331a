// Measures what clients notice of a node with problems. They use the two other nodes. Each scenario is compared with
// the same load on the healthy cluster.
//
// - `replaced`: a node starts on an empty disk and gets all its data from the others.
// - `slow disk`: each flush of a node takes 50 ms, delayed by strace. Then that node is killed.
//
// npm run bench:repair -- [--runs 5] [--keys 200000] [--json]
//
// --help explains the columns.
import { spawn, spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { withHome } from "./lib/home.mjs";
import { fillSystem, runJob } from "./lib/load-job.mjs";
import { startPlogdb } from "./lib/clusters/plogdb-system.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { medianOf, printResult } from "./lib/table.mjs";

const VALUE_BYTES = 120;
const CLIENTS = 16;
const MEASURE_MS = 5000;
const WARMUP_MS = 1500;
const DURING_MS = 40_000;
const SLICE_MS = 1000;
const POLL_MS = 50;
const REPAIR_MS = 120_000;
const DELAY_US = 50_000;
const VICTIM = 2;

const { runs, keys, dir, json } = readBenchOptions(
  "bench:repair",
  "What clients notice while a node is replaced or its disk is slow.",
  { runs: 5, keys: 200_000, dir: tmpdir() },
);
const canTrace = spawnSync("strace", ["-qq", "-e", "trace=none", "true"]).status === 0;
if (!canTrace) console.error("bench:repair: strace cannot trace processes here, so the slow disk is skipped");

/** Waiting clients that use the two healthy nodes. */
function load(system, measureMs = MEASURE_MS, sliceMs = 0) {
  const ports = system.ports.filter((_, index) => index !== VICTIM);
  const job = { protocol: "resp", ports, clients: CLIENTS, keys, valueBytes: VALUE_BYTES, readShare: 0.5 };
  return runJob("load.mjs", { ...job, warmupMs: WARMUP_MS, measureMs, sliceMs });
}

const rateOf = ({ reads, writes, seconds }) => Math.round((reads + writes) / seconds);
const p99Of = ({ p99Us }) => Number((p99Us / 1000).toFixed(1));

async function filled(home) {
  const system = await startPlogdb(home, { size: "2GiB" });
  await fillSystem(system, keys, VALUE_BYTES);
  return system;
}

async function untilVoter(system) {
  const untilMs = performance.now() + REPAIR_MS;
  for (; performance.now() < untilMs; await sleep(POLL_MS)) {
    const status = await system.statusOf(VICTIM);
    if (status?.mode === "voter" && !status.loss.restoring && status.loss.number > 0) return status;
  }
  throw new Error("the replaced node did not become a voter");
}

/**
 * Runs one load from before the replacement until after it, in slices of one second. The slices before the node is a
 * voter again are `during`.
 */
async function replaced(home) {
  const system = await filled(home);
  const before = await load(system);
  const loading = load(system, DURING_MS, SLICE_MS);
  await sleep(WARMUP_MS);
  const started = performance.now();
  await system.replace(VICTIM);
  await untilVoter(system);
  const seconds = (performance.now() - started) / 1000;
  const { slices, errors } = await loading;
  const during = slices.slice(0, Math.ceil(seconds));
  const after = await load(system);
  const rate = during.reduce((sum, { operations }) => sum + operations, 0) / during.length / (SLICE_MS / 1000);
  const p99s = during.map(p99Of);
  return {
    before: rateOf(before),
    during: Math.round(rate),
    after: rateOf(after),
    share: Number((rate / rateOf(before)).toFixed(2)),
    p99Before: p99Of(before),
    p99Median: medianOf(p99s),
    p99Worst: Math.max(...p99s),
    p99After: p99Of(after),
    errors: before.errors + errors + after.errors,
    seconds: Number(seconds.toFixed(1)),
    keysPerSec: Math.round(keys / seconds),
  };
}

/** Attaches strace to all threads of a process. Resolves with the function that detaches it. */
async function slowFlushes(pid) {
  const inject = `inject=fdatasync,fsync:delay_enter=${DELAY_US}`;
  const words = ["-f", "-qq", "-p", String(pid), "-e", "trace=fdatasync,fsync", "-e", inject, "-o", "/dev/null"];
  const tracer = spawn("strace", words, { stdio: "ignore" });
  const gone = new Promise((resolve) => tracer.once("exit", resolve));
  await sleep(1000);
  return async () => {
    tracer.kill("SIGINT");
    await gone;
  };
}

async function slowDisk(home) {
  const system = await filled(home);
  const well = await load(system);
  const end = await slowFlushes(system.processes[VICTIM].pid);
  // Peers learn of the slow disk with heartbeats, and each key changes its leader with its next write.
  await load(system, 3000);
  const slow = await load(system);
  await end();
  await system.end(VICTIM);
  const dead = await load(system);
  return {
    well: rateOf(well),
    slow: rateOf(slow),
    dead: rateOf(dead),
    p99Well: p99Of(well),
    p99Slow: p99Of(slow),
    p99Dead: p99Of(dead),
    ratio: Number((slow.p99Us / dead.p99Us).toFixed(2)),
    errors: well.errors + slow.errors + dead.errors,
  };
}

const stories = { replaced, ...(canTrace ? { "slow disk": slowDisk } : {}) };
for (const [name, story] of Object.entries(stories)) {
  if (!json) console.log(name);
  for (let run = 0; run < runs; run++) {
    const result = await withHome(dir, story);
    printResult(json ? { story: name, ...result } : result, run === 0, json);
  }
}
process.exit(0);
