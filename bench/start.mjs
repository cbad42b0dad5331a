// How fast a new cluster answers while V8 still compiles its code: writes in each half second after the start. With
// --rest, also what a node costs when the clients are gone. With --rest-writes, one client stays and writes a little.
//
// npm run bench:start -- [--seconds 12] [--clients 64] [--runs 1] [--rest 0] [--rest-writes 0] [--node-flags "..."]
//                        [--against DIR] [--json]
//
// --help explains the columns.
import { resolve } from "node:path";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { withHome } from "./lib/home.mjs";
import { runJob } from "./lib/load-job.mjs";
import { readBenchOptions } from "./lib/options.mjs";
import { startPlogdb } from "./lib/clusters/plogdb-system.mjs";
import { KEY_BYTES, RespConnection } from "./lib/resp-connection.mjs";
import { medianOf } from "./lib/table.mjs";

const SLICE_MS = 500;
const VALUE_BYTES = 120;

const options = readBenchOptions("bench:start", "Writes of a new cluster in each half second after its start.", {
  seconds: 12,
  clients: 64,
  runs: 1,
  rest: 0,
  "rest-writes": 0,
  keys: 10_000,
  size: "64MiB",
  dir: tmpdir(),
  "read-share": 0,
  "node-flags": "",
  against: "",
});

/** Waits for `seconds`. Meanwhile, one client writes to the first node at the rate of --rest-writes. */
async function rest({ ports }, seconds) {
  const untilMs = performance.now() + seconds * 1000;
  if (options.restWrites === 0) return sleep(seconds * 1000);
  const connection = new RespConnection("v".repeat(VALUE_BYTES));
  await connection.open(ports[0]);
  while (performance.now() < untilMs) {
    const written = new Promise((done) => connection.set("r".repeat(KEY_BYTES), "0", done));
    const [isOk] = await Promise.all([written, sleep(1000 / options.restWrites)]);
    if (!isOk) throw new Error("a write to the resting cluster failed");
  }
  connection.close();
}

/** Waits for `seconds`, and measures for as long again. The figures are those of the most expensive node. */
async function measureRest(system, seconds) {
  const { processes } = system;
  await rest(system, seconds);
  const before = processes.map((node) => node.cpuSeconds());
  await rest(system, seconds);
  const cpuSeconds = Math.max(...processes.map((node, i) => node.cpuSeconds() - before[i]));
  return {
    restCpuPercent: Number(((100 * cpuSeconds) / seconds).toFixed(2)),
    restMemoryMib: Math.max(...processes.map((node) => node.memoryMib())),
  };
}

async function once(command) {
  return withHome(options.dir, async (home) => {
    const nodeFlags = options.nodeFlags.split(" ").filter((flag) => flag !== "");
    const system = await startPlogdb(home, { size: options.size, nodeFlags, command });
    const cpu = () => system.processes.reduce((sum, server) => sum + server.cpuSeconds(), 0);
    const cpuAt = [];
    let isMeasuring = false;
    const job = {
      protocol: system.protocol,
      ports: system.ports,
      clients: options.clients,
      keys: options.keys,
      valueBytes: VALUE_BYTES,
      readShare: options.readShare,
      warmupMs: 0,
      measureMs: options.seconds * 1000,
      sliceMs: SLICE_MS,
    };
    const load = runJob("load.mjs", job, (event) => {
      isMeasuring = event === "measuring";
    });
    while (!isMeasuring) await sleep(1);
    for (; isMeasuring; await sleep(SLICE_MS)) cpuAt.push(cpu());
    const { slices, errors } = await load;
    const rates = slices.map(({ operations }) => (operations * 1000) / SLICE_MS);
    const steady = medianOf(rates.slice(-4));
    const half = rates.findIndex((rate) => rate >= steady / 2);
    return {
      system: system.name,
      errors,
      steadyOpsPerSec: Math.round(steady),
      halfRateAfterSeconds: ((half + 1) * SLICE_MS) / 1000,
      ...(options.rest > 0 ? await measureRest(system, options.rest) : {}),
      opsPerSec: rates.map(Math.round),
      p99Ms: slices.map(({ p99Us }) => Math.round(p99Us / 1000)),
      cpuUsPerOp: slices.map(({ operations }, i) => Math.round(((cpuAt[i + 1] - cpuAt[i]) * 1e6) / operations)),
    };
  });
}

const commands = [undefined, ...(options.against === "" ? [] : [resolve(options.against, "dist/cli/main.js")])];
for (let run = 0; run < options.runs; run++)
  for (const command of commands) console.log(JSON.stringify(await once(command)));
