// @ts-check
// Draws the failures and the p99 of each second while bulk work and faults hit a loaded cluster. Then it compares six
// machines with three. Each node has a processor budget of its own. bench/README.md has the method.
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Cluster } from "../../test/support/cluster.mjs";
import { pause } from "../../test/support/processes.mjs";
import { stepChart } from "../lib/chart.mjs";
import { withHome } from "../lib/home.mjs";
import { fillSystem, runJob } from "../lib/load-job.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { useSlowClock } from "../lib/slow-clock.mjs";
import { printResult } from "../lib/table.mjs";
import { Budgets } from "./budgets.mjs";
import { EVENTS, writeExpiring } from "./events.mjs";
import { figuresOf, LOAD, Pool } from "./pool.mjs";

/** @typedef {ReturnType<typeof figuresOf>} Figures */

const options = readBenchOptions("bench -- curve", "Whether failures stay flat through bulk work and faults.", {
  ...{ keys: 30_000, load: 0.4, spike: 2, seconds: 4, limit: 25, cores: 0.33, "compared-cores": 0.2 },
  ...{ "slow-clock": 1, "flush-us": 0, cgroup: "", unlimited: false, "skip-curve": false, "skip-comparison": false },
  ...{ svg: join(tmpdir(), "plogdb-curve.svg"), dir: tmpdir() },
});
useSlowClock(options.slowClock, options.flushUs || undefined);
const stepMs = options.seconds * 1000;

/** @param {Cluster} cluster */
const portsOf = ({ nodes }) => nodes.map(({ plan }) => plan.clientPort);

/**
 * The rate of callers who wait for their replies.
 * @param {Cluster} cluster
 * @param {"plain" | "cluster"} kind cluster clients send each key to its master
 */
async function capacityOf(cluster, kind) {
  const ranges = /** @type {[number, number, [string, number]][]} */ (await cluster.node(0).ask(["CLUSTER", "SLOTS"]));
  const masters = { ports: ranges.map(([, , [, port]]) => Number(port)), shares: ranges.length };
  /** @type {{ reads: number, writes: number, errors: number, seconds: number }} */
  const { reads, writes, errors, seconds } = await runJob("load.mjs", {
    ...LOAD,
    ...(kind === "cluster" ? masters : { ports: portsOf(cluster) }),
    ...{ protocol: "resp", keys: options.keys, clients: LOAD.connectionsPerNode * cluster.nodes.length },
    ...{ warmupMs: stepMs / 4, measureMs: stepMs },
  });
  return { perSecond: Math.round((reads + writes) / seconds), failed: errors };
}

/**
 * Runs `body` with a filled and warm cluster, whose budgets do not apply yet.
 * @template T
 * @param {number} nodes
 * @param {number} cores
 * @param {(cluster: Cluster, budgets: Budgets, fillMs: number) => Promise<T>} body
 */
function withMachines(nodes, cores, body) {
  const budgets = new Budgets(options.unlimited ? 0 : cores, options.cgroup);
  const run = async (/** @type {string} */ parent) => {
    const hosts = Array.from({ length: nodes }, () => budgets.addHost());
    const extra = "logLevel: warn\ngroups: separate\nmasters: all";
    const cluster = await Cluster.start({ parent, nodes, hosts, extra, storage: "{ size: 1GiB }", nodeFlags: [] });
    await cluster.allServing();
    const beganMs = performance.now();
    await fillSystem({ protocol: "resp", ports: portsOf(cluster) }, options.keys, LOAD.valueBytes);
    const fillMs = performance.now() - beganMs;
    for (let warmed = 0; warmed < nodes; warmed += 3) await capacityOf(cluster, "plain");
    return body(cluster, budgets, fillMs);
  };
  return withHome(options.dir, run, () => budgets.remove());
}

/**
 * @param {Cluster} cluster
 * @param {Budgets} budgets
 * @param {number} fillMs
 */
async function runEvents(cluster, budgets, fillMs) {
  const expiryMs = Math.round(Date.now() + 1.5 * fillMs + 2.5 * stepMs + 2000);
  await writeExpiring(cluster, options.keys, expiryMs);
  budgets.apply();
  const { perSecond: capacity, failed } = await capacityOf(cluster, "plain");
  if (failed > 0) throw new Error(`${failed} requests failed while the capacity was measured`);
  const pool = new Pool(options.keys);
  for (const port of portsOf(cluster)) await pool.use(port);
  if (Date.now() + 1000 > expiryMs) throw new Error("the keys expire before the load has begun; raise --seconds");
  pool.start(options.load * capacity);
  await pause(expiryMs - Date.now());
  const spans = [{ event: "healthy", from: 0, to: pool.elapsedSeconds, complete: true }];
  for (const [event, run] of Object.entries(EVENTS)) {
    const from = pool.elapsedSeconds;
    const complete = await run({ cluster, pool, capacity, options });
    spans.push({ event, from, to: pool.elapsedSeconds, complete });
    await pause(Math.max(1000, stepMs));
  }
  await pool.stop();
  return { capacity, spans, seconds: pool.seconds };
}

/** @param {Awaited<ReturnType<typeof runEvents>>} run */
function report({ capacity, spans, seconds }) {
  for (const [at, { event, from, to, complete }] of spans.entries()) {
    const figures = figuresOf(seconds.slice(Math.floor(from), Math.floor(spans[at + 1]?.from ?? Infinity)));
    printResult({ event, seconds: Number((to - from).toFixed(1)), complete, ...figures }, at === 0, options.json);
  }
  const machines = options.unlimited ? "shared cores" : `${(options.cores * options.slowClock).toFixed(2)} cores each`;
  const chart = stepChart({
    systems: { [`plogdb, three nodes with ${machines}`]: seconds.slice(0, -1).map((second) => figuresOf([second])) },
    panels: [
      { title: "requests per second", valueOf: (/** @type {Figures} */ { offered }) => offered },
      { title: "failed requests per second", valueOf: (/** @type {Figures} */ { failed }) => failed },
      { title: "p99 in ms", valueOf: (/** @type {Figures} */ { p99Ms }) => p99Ms, isLogarithmic: true },
    ],
    shaded: spans.slice(1).flatMap(({ from, to }) => [from, to]),
    times: spans.slice(1).map(({ event, from, to }) => [(from + to) / 2, event]),
    caption: `${seconds.length - 1} seconds at ${Math.round(options.load * 100)} % of ${capacity} requests per second, on ${options.keys} keys. Grey: an event is under way.`,
  });
  writeFileSync(options.svg, chart);
  const { svg, json } = options;
  console.log(json ? JSON.stringify({ capacity, svg }) : `capacity: ${capacity} per second; the curve is in ${svg}\n`);
}

async function compareSizes() {
  let first = 0;
  for (const nodes of [3, 6]) {
    await withMachines(nodes, options.comparedCores, async (cluster, budgets) => {
      // On so small a budget, the first measurement would mostly show what is left of the warm-up.
      for (let warmed = 0; warmed < 2; warmed++) await capacityOf(cluster, "plain");
      budgets.apply();
      await capacityOf(cluster, "plain");
      for (const clients of /** @type {const} */ (["plain", "cluster"])) {
        const result = await capacityOf(cluster, clients);
        const isFirst = first === 0;
        first ||= result.perSecond;
        const ratio = Number((result.perSecond / first).toFixed(2));
        printResult({ nodes, clients, ...result, ratio }, isFirst, options.json);
      }
    });
  }
}

if (!options.skipCurve) report(await withMachines(3, options.cores, runEvents));
if (!options.skipComparison) await compareSizes();
