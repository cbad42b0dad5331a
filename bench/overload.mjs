// Measures a cluster under more load than it can serve. Each run first measures the peak throughput with waiting
// clients. Then requests arrive at a multiple of that rate. At the end, the peak is measured again.
//
// npm run bench:overload -- [--times 4] [--seconds 8] [--runs 5] [--read-share 0] [--json]
//
// --help explains the columns.
import { tmpdir } from "node:os";
import { withHome } from "./lib/home.mjs";
import { fillSystem, runJob } from "./lib/load-job.mjs";
import { startPlogdb } from "./lib/clusters/plogdb-system.mjs";
import { readBenchOptions, shareOfOne } from "./lib/options.mjs";
import { medianOf, printResult } from "./lib/table.mjs";

const KEYS = 10_000;
const VALUE_BYTES = 120;
/** Numbers of waiting clients. The better result is the peak. */
const PEAK_CLIENTS = [256, 600];
const CONNECTIONS = 600;
/** Commands that a client sends together. */
const BURST = 8;
/** A reply that takes longer counts as useless. */
const USEFUL_MS = 1000;
const SAMPLE_MS = 200;

const { times, seconds, runs, readShare, dir, json } = readBenchOptions(
  "bench:overload",
  "What a cluster does when clients ask for more than it can serve.",
  { times: 4, seconds: 8, runs: 5, "read-share": [0, shareOfOne], dir: tmpdir() },
);

async function closedLoop(system, clients) {
  const { ports } = system;
  const job = { protocol: "resp", ports, clients, keys: KEYS, valueBytes: VALUE_BYTES, readShare };
  const {
    reads,
    writes,
    errors,
    seconds: measured,
  } = await runJob("load.mjs", { ...job, warmupMs: 1500, measureMs: 4000 });
  return { rate: Math.round((reads + writes) / measured), errors };
}

function residentMib(system) {
  return Math.max(...system.processes.map((process) => process.memoryMib()));
}

async function once(home) {
  const system = await startPlogdb(home, { size: "1GiB", extra: "timeouts: { overloadMs: 0 }" });
  await fillSystem(system, KEYS, VALUE_BYTES);
  const before = [];
  for (const clients of PEAK_CLIENTS) before.push(await closedLoop(system, clients));
  const peak = Math.max(...before.map(({ rate }) => rate));
  const mibBefore = residentMib(system);
  let mib = mibBefore;
  const sampler = setInterval(() => {
    mib = Math.max(mib, residentMib(system));
  }, SAMPLE_MS);
  const common = { ports: system.ports, keys: KEYS, valueBytes: VALUE_BYTES };
  const load = { ...common, connections: CONNECTIONS, burst: BURST, patienceMs: USEFUL_MS, readShare, seconds };
  const flood = await runJob("open-load.mjs", { ...load, perSecond: peak * times });
  clearInterval(sampler);
  const after = await closedLoop(system, PEAK_CLIENTS[0]);
  const { goodPerSec, refusedPerSec, late, errors, unanswered } = flood;
  return {
    peak,
    offered: Math.round(flood.offered / flood.seconds),
    good: goodPerSec,
    share: Number((goodPerSec / peak).toFixed(2)),
    goodP99Ms: Math.round(flood.goodP99Us / 1000),
    busy: refusedPerSec,
    busyP50Ms: Math.round(flood.refusedP50Us / 1000),
    busyP99Ms: Math.round(flood.refusedP99Us / 1000),
    late,
    otherErrors: Object.values(errors).reduce((sum, count) => sum + count, 0) + unanswered,
    mibBefore,
    mib,
    after: after.rate,
    calmErrors: [...before, after].reduce((sum, one) => sum + one.errors, 0),
  };
}

const results = [];
for (let i = 0; i < runs; i++) {
  const result = await withHome(dir, once);
  results.push(result);
  printResult(result, i === 0, json);
}
const shares = results.map(({ share }) => share);
const summary = {
  summary: "bench:overload",
  times,
  runs,
  medianShare: medianOf(shares),
  leastShare: Math.min(...shares),
};
console.log(
  json
    ? JSON.stringify(summary)
    : `goodput in shares of the peak: median ${summary.medianShare}, least ${summary.leastShare}`,
);
process.exit(0);
