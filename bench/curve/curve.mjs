// @ts-check
// Draws the failures and the p99 of each second while bulk work and faults hit a loaded cluster. Each node has a
// processor budget of its own. bench/README.md has the method.
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { namesFrom } from "../../scripts/options.mjs";
import { Cluster } from "../../test/support/cluster.mjs";
import { pause } from "../../test/support/processes.mjs";
import { SHAPES } from "../calls/shapes.mjs";
import { withHome } from "../lib/home.mjs";
import { liveKey } from "../lib/live-key.mjs";
import { fillSystem, runJob } from "../lib/load-job.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { useSlowClock } from "../lib/slow-clock.mjs";
import { printResult } from "../lib/table.mjs";
import { Budgets } from "./budgets.mjs";
import { EVENTS, writeExpiring, writeHashes } from "./events.mjs";
import { figuresOf, Pool } from "./pool.mjs";
import { chartOf, rowsOf, totalsOf, worstOf } from "./report.mjs";
import { StalledDisk } from "./stalled-disk.mjs";

/** @typedef {{ cluster: Cluster, budgets: Budgets, disk: StalledDisk, fillMs: number }} Machines */

const LOAD = { valueBytes: 120, readShare: 0.75, connectionsPerNode: 64 };
/** The hashes of a flush would change the stores for all other events. */
const USUAL_EVENTS = Object.keys(EVENTS).filter((name) => name !== "flush");

const options = readBenchOptions("bench:curve", "Whether failures stay flat through bulk work and faults.", {
  ...{ keys: 30_000, hashes: 120_000, load: 0.4, spike: 2, seconds: 4, limit: 60, cores: 0.33 },
  ...{ runs: 1, sessions: false, "stall-seconds": 8, events: [USUAL_EVENTS, namesFrom(Object.keys(EVENTS))] },
  ...{ "slow-clock": 1, "flush-us": 0, cgroup: "", unlimited: false },
  ...{ svg: join(tmpdir(), "plogdb-curve.svg"), dir: tmpdir() },
});
useSlowClock(options.slowClock, options.flushUs || undefined);
const stepMs = options.seconds * 1000;

/** @param {Cluster} cluster */
const portsOf = ({ nodes }) => nodes.map(({ plan }) => plan.clientPort);

/** The rate of callers who wait for their replies. @param {Cluster} cluster */
async function capacityOf(cluster) {
  /** @type {{ reads: number, writes: number, errors: number, seconds: number }} */
  const { reads, writes, errors, seconds } = await runJob("load.mjs", {
    ...LOAD,
    ports: portsOf(cluster),
    ...{ protocol: "resp", keys: options.keys, clients: LOAD.connectionsPerNode * cluster.nodes.length },
    ...{ warmupMs: stepMs / 4, measureMs: stepMs },
  });
  return { perSecond: Math.round((reads + writes) / seconds), failed: errors };
}

/** The same for the requests of the curve. @param {Cluster} cluster */
async function capacityForCurve(cluster) {
  if (!options.sessions) return capacityOf(cluster);
  const clients = LOAD.connectionsPerNode * cluster.nodes.length;
  /** @type {{ writes: number, errors: number, seconds: number }} */
  const { writes, errors, seconds } = await runJob("application-load.mjs", {
    ...{ ports: portsOf(cluster), shape: "popular-web", clients, connections: clients },
    ...{ warmupMs: stepMs / 4, measureMs: stepMs },
  });
  return { perSecond: Math.round(writes / seconds), failed: errors };
}

/** @returns {import("./pool.mjs").Steps} */
function* getOrSet() {
  const key = liveKey(Math.floor(Math.random() * options.keys));
  const isRead = Math.random() < LOAD.readShare;
  const isNull = yield [isRead ? ["GET", key] : ["SET", key, String(Math.random()).padEnd(LOAD.valueBytes, "v")]];
  return !isNull;
}

/**
 * Runs `body` with a filled and warm cluster, whose budgets do not apply yet.
 * @template T
 * @param {(machines: Machines) => Promise<T>} body
 */
function withMachines(body) {
  const budgets = new Budgets(options.unlimited ? 0 : options.cores, options.cgroup);
  const run = async (/** @type {string} */ parent) => {
    const disk = new StalledDisk(parent);
    const hosts = Array.from({ length: 3 }, (_, at) => {
      const host = budgets.addHost();
      return at === 2 ? { ...host, enter: [...host.enter, ...disk.enter] } : host;
    });
    const extra = "logLevel: warn\nmasters: all";
    const cluster = await Cluster.start({ parent, nodes: 3, hosts, extra, storage: "{ size: 1GiB }", nodeFlags: [] });
    await cluster.allServing();
    const beganMs = performance.now();
    await fillSystem({ protocol: "resp", ports: portsOf(cluster) }, options.keys, LOAD.valueBytes);
    const fillMs = performance.now() - beganMs;
    await capacityOf(cluster);
    return body({ cluster, budgets, disk, fillMs });
  };
  return withHome(options.dir, run, () => budgets.remove());
}

/** @param {Machines} machines */
async function runEvents({ cluster, budgets, disk, fillMs }) {
  if (options.events.includes("flush")) await writeHashes(cluster, options.hashes);
  if (options.sessions) for (let warmed = 0; warmed < 2; warmed++) await capacityForCurve(cluster);
  const expiryMs = Math.round(Date.now() + 1.5 * fillMs + 2.5 * stepMs + 2000);
  const expires = options.events.includes("expiry");
  if (expires) await writeExpiring(cluster, options.keys, expiryMs);
  budgets.apply();
  const { perSecond: capacity, failed } = await capacityForCurve(cluster);
  if (failed > 0) throw new Error(`${failed} requests failed while the capacity was measured`);
  const healthyMs = expires ? expiryMs - Date.now() : 1000 + stepMs;
  if (healthyMs < 1000) throw new Error("the keys expire before the load has begun; raise --seconds");
  const servers = cluster.nodes.map(({ plan }) => plan);
  const pool = new Pool(servers, options.sessions ? SHAPES["popular-web"] : getOrSet);
  await pool.open(LOAD.connectionsPerNode);
  pool.start(options.load * capacity);
  await pause(healthyMs);
  const spans = [{ event: "healthy", from: 0, to: pool.elapsedSeconds, complete: true }];
  for (const [event, run] of Object.entries(EVENTS).filter(([name]) => options.events.includes(name))) {
    const from = pool.elapsedSeconds;
    const complete = await run({ cluster, pool, disk, capacity, options });
    spans.push({ event, from, to: pool.elapsedSeconds, complete });
    await pause(Math.max(1000, stepMs));
  }
  const loadSeconds = Math.floor(pool.elapsedSeconds);
  await pool.stop();
  return { capacity, spans, loadSeconds, seconds: pool.seconds, errors: pool.errors };
}

/** @param {readonly import("./report.mjs").Run[]} runs */
function drawWorst(runs) {
  const run = worstOf(runs);
  const machines = options.unlimited ? "shared cores" : `${(options.cores * options.slowClock).toFixed(2)} cores each`;
  const title = `plogdb, three nodes with ${machines}${runs.length > 1 ? `: the worst of ${runs.length} runs` : ""}`;
  const work = options.sessions ? "Sessions" : `GET and SET of ${options.keys.toLocaleString("en")} keys`;
  const load = `${Math.round(options.load * 100)} % of the highest rate (${run.capacity.toLocaleString("en")} per second)`;
  writeFileSync(options.svg, chartOf(run, title, `${work}, at ${load}. Grey: an event is under way.`));
}

async function runCurves() {
  const { svg, json } = options;
  const runs = [];
  while (runs.length < options.runs) {
    const run = await withMachines(runEvents);
    runs.push(run);
    drawWorst(runs);
    for (const [at, row] of rowsOf(run).entries()) printResult(row, at === 0, json);
    const { capacity, errors } = run;
    const text = `capacity: ${capacity} per second; error replies: ${JSON.stringify(errors)}; the curve is in ${svg}\n`;
    console.log(json ? JSON.stringify({ capacity, errors, svg }) : text);
  }
  if (runs.length === 1) return;
  for (const [at, row] of totalsOf(runs).entries()) printResult(row, at === 0, json);
  const { offered, failed } = figuresOf(runs.flatMap(({ seconds }) => seconds));
  const text = `${failed} of ${offered} requests have failed in ${runs.length} runs\n`;
  console.log(json ? JSON.stringify({ runs: runs.length, offered, failed }) : text);
}

await runCurves();
