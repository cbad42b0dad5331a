// The comparison that the design was made for: the workload of WeChat's memory cloud on six machines with plogdb, and on nine
// machines with a model of the quorum store that served it before. Everything runs on virtual time.
//
// npm run bench -- quorum [--minutes 0.5] [--rate 1000] [--keys 20000] [--writes 0.05,0.23,0.5] [--skews 0,0.99] [--sticky]
//                         [--seed 1] [--chart FILE.svg] [--json]
//
// One site of three loses its power for `--minutes`. The chart shows the last workload. bench/README.md explains the models,
// the columns and the limits.
import { writeFileSync } from "node:fs";
import { wholeNumber } from "../scripts/options.mjs";
import { chartOf } from "./quorum/chart.mjs";
import { Clients, Phase } from "./quorum/clients.mjs";
import { PlogdbMachines } from "./quorum/plogdb-machines.mjs";
import { QuorumMachines } from "./quorum/quorum-machines.mjs";
import { readBenchOptions, shareOfOne } from "./lib/options.mjs";
import { printTable, quantile } from "./lib/table.mjs";

const shares = (text) => text.split(",").map(shareOfOne);
const options = readBenchOptions(
  "bench:quorum",
  "The memory cloud's workload beside a model of its former quorum store.",
  {
    minutes: 0.5,
    rate: 1000,
    keys: [20_000, wholeNumber()],
    writes: [[0.05, 0.23, 0.5], shares],
    skews: [[0, 0.99], shares],
    sticky: false,
    seed: [1, wholeNumber(0)],
    chart: "",
  },
);
const { minutes, rate, keys, sticky, seed, chart, json } = options;

/** Results are kept for steps of this length. Clients need one step to learn which machines do not answer. */
const STEP_SECONDS = 2;
const STEP_US = STEP_SECONDS * 1_000_000;
const OUTAGE = 5;
const RETURN = OUTAGE + Math.max(2, Math.ceil((minutes * 60) / STEP_SECONDS));
const END = RETURN + 5;
/** The site fails shortly after a step has begun, so that the requests that it takes with it do not count as "before". */
const IN_FLIGHT_US = 100_000;
const PHASES = [
  ["before", 0, OUTAGE],
  ["site fails", OUTAGE, OUTAGE + 1],
  ["without a site", OUTAGE + 1, RETURN],
  ["after", RETURN, END],
];
/** Machines in one data centre: least and most delay of a message. */
const NETWORK_US = [100, 300];
/** Each part of a system has its own keys, and is simulated by itself. */
const SYSTEMS = [
  { system: "plogdb", machines: 6, Model: PlogdbMachines, parts: [{ group: 0 }, { group: 1 }] },
  { system: "quorum, quick", machines: 9, Model: QuorumMachines, parts: [{ copyMs: 0, repairMs: 100 }] },
  { system: "quorum, slow", machines: 9, Model: QuorumMachines, parts: [{ copyMs: 1000, repairMs: 10_000 }] },
];

/** Adds what the clients see during one outage to `steps`. */
function runOutage(machines, site, load, steps) {
  const { time } = machines;
  const startUs = time.nowUs;
  const phaseAt = (nowUs) => steps[Math.floor((nowUs - startUs) / STEP_US)] ?? null;
  const clients = new Clients(machines, { ...load, keys, rate, sticky, phaseAt });
  time.runUntil(startUs + OUTAGE * STEP_US + IN_FLIGHT_US);
  machines.stopSite(site);
  time.runUntil(startUs + RETURN * STEP_US);
  machines.startSite(site);
  clients.forget();
  time.runUntil(startUs + (END + 2) * STEP_US); // the last requests end
  machines.end();
}

/** Each site fails once, because the result depends on where the hottest keys are. */
function run({ Model, parts }, workload) {
  const steps = Array.from({ length: END }, () => new Phase());
  for (const site of [0, 1, 2]) {
    const load = { ...workload, seed: (seed * 3 + site) * 3 };
    for (const [at, part] of parts.entries()) {
      runOutage(new Model({ ...part, seed: load.seed + 1 + at, networkUs: NETWORK_US }), site, load, steps);
    }
  }
  return steps;
}

function figuresOf(steps) {
  const all = new Phase();
  for (const step of steps) all.add(step);
  const { latencies, ...counts } = all;
  const [reads, writes] = [latencies.read, latencies.write].map((list) => Float64Array.from(list).sort());
  return {
    ...counts,
    firstFailuresPpm: Math.round((all.firstFailures / all.requests) * 1_000_000),
    ...{ readP50Ms: quantile(reads, 0.5) / 1000, readP99Ms: quantile(reads, 0.99) / 1000 },
    ...{ writeP50Ms: quantile(writes, 0.5) / 1000, writeP99Ms: quantile(writes, 0.99) / 1000 },
  };
}

const rows = [];
const lastSteps = {};
for (const workload of options.skews.flatMap((skew) => options.writes.map((writes) => ({ skew, writes })))) {
  for (const { system, machines, ...model } of SYSTEMS) {
    lastSteps[system] = run(model, workload);
    for (const [phase, from, to] of PHASES) {
      rows.push({ ...workload, system, machines, phase, ...figuresOf(lastSteps[system].slice(from, to)) });
    }
  }
}
if (chart !== "") writeFileSync(chart, chartOf(lastSteps, [OUTAGE, RETURN], STEP_SECONDS));
if (json) console.log(JSON.stringify({ minutes, rate, keys, sticky, seed, rows }));
else {
  const failures = ["first failures", "uncopied", "collided", "final failures"];
  printTable([
    ["skew", "writes", "system", "phase", "requests", ...failures, "read p50", "p99", "write p50", "p99 ms"],
    ...rows.map((row) => [
      ...[String(row.skew), String(row.writes), row.system, row.phase, row.requests],
      ...[row.firstFailures, row.uncopied, row.collided, row.finalFailures],
      ...[row.readP50Ms, row.readP99Ms, row.writeP50Ms, row.writeP99Ms].map((ms) => ms.toFixed(1)),
    ]),
  ]);
}
