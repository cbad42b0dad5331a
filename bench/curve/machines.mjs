// @ts-check
// What a machine gains: the capacities of three, four and six nodes, each with a processor budget of its own. The clusters take
// turns. --help explains the loads.
import { tmpdir } from "node:os";
import { namesFrom } from "../../scripts/options.mjs";
import { Cluster } from "../../test/support/cluster.mjs";
import { startSpare } from "../../test/support/spare.mjs";
import { resize } from "../copies/resize.mjs";
import { withHome } from "../lib/home.mjs";
import { fillSystem, runJob } from "../lib/load-job.mjs";
import { readBenchOptions } from "../lib/options.mjs";
import { anyOf } from "../lib/requests.mjs";
import { useSlowClock } from "../lib/slow-clock.mjs";
import { medianOf, printResult } from "../lib/table.mjs";
import { Budgets } from "./budgets.mjs";

/** @typedef {{ size: number, ports: number[], masters: number[] }} Machines */
/** @typedef {{ callers: number, commands?: string[][], isClusterClient?: boolean }} Load */

const SIZES = [3, 4, 6];
const VALUE_BYTES = 120;
const READ_SHARE = 3.3 / 4.3;
const PIPELINE = 200;
const STORAGE = "{ size: 512MiB }";
const EXTRA = "logLevel: warn\nmasters: all";
const TRANSFER = "redis.call('decrby', KEYS[1], 1) return redis.call('incrby', KEYS[2], 1)";
const NAMES = ["single", "cluster-client", "pipeline", "mixed-pipeline", "mset10", "transfer"];

const options = readBenchOptions("bench:machines", "The capacities of three, four and six machines.", {
  ...{ loads: [NAMES, namesFrom(NAMES)], keys: 30_000, seconds: 2, runs: 3, "warm-up": 6 },
  ...{ cores: 0.2, "slow-clock": 1, cgroup: "", unlimited: false, dir: tmpdir() },
});
useSlowClock(options.slowClock);

const key = `string:${anyOf(options.keys)}`;
const set = ["SET", key, "v".repeat(VALUE_BYTES)];
/** @param {(at: number) => string[]} commandAt */
const pipelineOf = (commandAt) => Array.from({ length: PIPELINE }, (_, at) => commandAt(at));

/** `callers`: for each node. Without `commands`, each sends single GETs and SETs. @type {Record<string, Load>} */
const LOADS = {
  single: { callers: 32 },
  "cluster-client": { callers: 32, isClusterClient: true },
  pipeline: { callers: 1, commands: pipelineOf(() => set) },
  "mixed-pipeline": { callers: 1, commands: pipelineOf((at) => (at % 4 === 0 ? set : ["GET", key])) },
  mset10: { callers: 8, commands: [["MSET", ...Array.from({ length: 10 }, () => set.slice(1)).flat()]] },
  transfer: {
    callers: 16,
    commands: [["EVAL", TRANSFER, "2", `a:${anyOf(options.keys)}`, `b:${anyOf(options.keys)}`]],
  },
};

/**
 * Four machines are three that have grown, because no cluster can begin with four.
 * @param {string} parent
 * @param {number} size
 * @param {Budgets} budgets
 * @returns {Promise<Machines>}
 */
async function startMachines(parent, size, budgets) {
  const nodes = size - (size % 3);
  const hosts = Array.from({ length: nodes }, () => budgets.addHost());
  const extra = `${EXTRA}\ngroups: separate`;
  const cluster = await Cluster.start({ parent, nodes, hosts, extra, storage: STORAGE, nodeFlags: [] });
  await cluster.allServing();
  if (size > nodes) {
    const spare = await startSpare(cluster, "n4", "d", STORAGE, EXTRA);
    await resize(cluster, "add", ["n4"]);
    budgets.addProcess(Number(/process_id:(\d+)/.exec(String(await spare.insist(["INFO", "server"])))?.[1]));
  }
  const ports = [...cluster.nodes, ...cluster.spares].map(({ plan }) => plan.clientPort);
  await fillSystem({ protocol: "resp", ports }, options.keys, VALUE_BYTES);
  const ranges = /** @type {[number, number, [string, number]][]} */ (await cluster.node(0).ask(["CLUSTER", "SLOTS"]));
  return { size, ports, masters: ranges.map(([, , [, port]]) => Number(port)) };
}

/**
 * The commands per second of callers who wait for their replies.
 * @param {Machines} machines
 * @param {Load} load
 * @param {number} seconds
 */
async function measure({ size, ports, masters }, { callers, commands, isClusterClient }, seconds) {
  /** @type {{ reads: number, writes: number, errors: number, seconds: number }} */
  const result = await runJob("load.mjs", {
    ...(isClusterClient === true ? { ports: masters, shares: masters.length } : { ports }),
    ...(commands === undefined ? { readShare: READ_SHARE } : { requests: [commands] }),
    ...{ protocol: "resp", keys: options.keys, valueBytes: VALUE_BYTES, clients: callers * size },
    ...{ warmupMs: 500 / options.slowClock, measureMs: 1000 * seconds },
  });
  return { rate: ((result.reads + result.writes) * (commands?.length ?? 1)) / result.seconds, failed: result.errors };
}

/**
 * @param {string} name
 * @param {readonly Machines[]} all
 */
async function compare(name, all) {
  const load = /** @type {Load} */ (LOADS[name]);
  // These clients need masters with equal ranges, which four machines do not have.
  const sides = all.filter(({ size }) => load.isClusterClient !== true || size % 3 === 0);
  budgets.lift();
  // A warm-up needs CPU time, so a slow clock does not stretch it.
  for (const side of sides) await measure(side, load, (options.warmUp * side.size) / 3 / options.slowClock);
  budgets.apply();
  /** @type {Map<number, number>[]} */
  const runs = [];
  let failed = 0;
  while (runs.length < options.runs) {
    const rates = new Map();
    for (const side of sides) {
      const result = await measure(side, load, options.seconds);
      rates.set(side.size, result.rate);
      failed += result.failed;
    }
    runs.push(rates);
  }
  const ratioOf = (/** @type {number} */ size) =>
    sides.some((side) => side.size === size)
      ? Number(medianOf(runs.map((rates) => (rates.get(size) ?? 0) / (rates.get(3) ?? 0))).toFixed(2))
      : null;
  const three = Math.round(medianOf(runs.map((rates) => rates.get(3))));
  return { load: name, three, fourOfThree: ratioOf(4), sixOfThree: ratioOf(6), failed };
}

const budgets = new Budgets(options.unlimited ? 0 : options.cores, options.cgroup);
await withHome(
  options.dir,
  async (parent) => {
    const all = [];
    for (const size of SIZES) all.push(await startMachines(parent, size, budgets));
    for (const [at, name] of options.loads.entries()) printResult(await compare(name, all), at === 0, options.json);
  },
  () => budgets.remove(),
);
