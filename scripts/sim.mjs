// `npm run sim`: runs simulated clusters, one per seed and profile, in several processes. test/verification/searches.ts lists
// the profiles. The last line of standard output is one JSON object. Exit code 1 means that a run violated something, or that
// a kind of fault or operation never occurred.
// @ts-check
import { fork, spawnSync } from "node:child_process";
import { hash } from "node:crypto";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { Option } from "commander";
import { SEARCHES, UNDECIDED } from "../test/verification/searches.ts";
import * as swarm from "../test/verification/swarm/index.ts";
import { namesFrom, npmScript, printer, wholeNumber } from "./options.mjs";
import { root } from "./steps.mjs";

/** A search passes with at most one undecided run in this many seeds. */
const SEEDS_PER_UNDECIDED = 2000;
/** Options that only the profiles of one group have. */
const GROUP_OPTIONS = ["replicas", "ops", "keys", "distantMs", "inNamespace", "collects", "shrink"];
/** The most seeds that a worker gets at a time. */
const CHUNK = 10;
const LOG_LINES = 400;
/** A long run reports its progress on standard error. */
const SEEDS_PER_PROGRESS_LINE = 5000;
const MAX_FAILED_SEEDS = 20;

/**
 * @typedef {import("../test/verification/swarm/index.ts").PlanOptions} PlanOptions
 * @typedef {import("../test/verification/searches.ts").Search} Search
 * @typedef {Awaited<ReturnType<typeof runSeed>>} SeedResult
 */

const isWorker = process.argv[2] === "--worker";

/**
 * The result is plain data, because workers send it to their parent.
 * @param {Search} search
 * @param {number} seed
 * @param {PlanOptions} plan
 */
async function runSeed(search, seed, plan, withLog = false) {
  const before = process.cpuUsage();
  const { operations, violations, traceHash, counts, virtualMs, log, hits } = await search.run(seed, plan, withLog);
  const { user, system } = process.cpuUsage(before);
  const figures = { operations, virtualMs, cpuUs: user + system };
  return { seed, violations, faults: hits.report(), counts, figures, traceHash, log };
}

function work() {
  process.on(
    "message",
    async (/** @type {{ name: string, seeds: number[], plan: PlanOptions }} */ { name, seeds, plan }) => {
      const search = SEARCHES.find((one) => one.name === name);
      if (search === undefined) throw new Error(`there is no profile ${name}`);
      for (const seed of seeds) process.send?.(await runSeed(search, seed, plan));
      process.send?.("more");
    },
  );
  process.send?.("more");
}

/**
 * @param {Search} search
 * @param {{ first: number, seeds: number, jobs: number, plan: PlanOptions }} options
 * @param {(result: SeedResult) => boolean} onResult returns whether to go on
 */
function runInWorkers({ name }, { first, seeds, jobs, plan }, onResult) {
  let next = first;
  let goesOn = true;
  const chunk = Math.min(CHUNK, Math.ceil(seeds / jobs / 4));
  const runWorker = () =>
    new Promise((resolve, reject) => {
      const worker = fork(fileURLToPath(import.meta.url), ["--worker"], { cwd: root });
      worker.on("message", (/** @type {any} */ message) => {
        if (message !== "more") {
          if (!onResult(message)) goesOn = false;
          return;
        }
        const count = goesOn ? Math.min(chunk, first + seeds - next) : 0;
        if (count <= 0) {
          worker.disconnect();
          return;
        }
        worker.send({ name, seeds: Array.from({ length: count }, (_, i) => next + i), plan });
        next += count;
      });
      worker.on("exit", (code, signal) => {
        if (code === 0) resolve(undefined);
        else reject(new Error(`a worker ended with ${signal ?? code}; seeds around ${next - chunk}`));
      });
    });
  return Promise.all(Array.from({ length: Math.min(jobs, seeds) }, runWorker));
}

/** @returns {any} the options of the command line; `plan` has those that a run needs */
function readOptions() {
  const names = SEARCHES.map(({ name }) => name);
  const command = npmScript("sim", "Runs simulated clusters under faults, one per seed, and checks every answer.")
    .option("--seeds <n>", "how many seeds", wholeNumber(), 100)
    .option("--seed <s>", "the first one", wholeNumber(0), 1)
    .option("--profile <names>", `${names.join(", ")} (default: nodes,swarm)`, namesFrom(names))
    .addOption(new Option("--engine <name>", "which store").choices(["native", "memory"]).default("native"))
    .addOption(
      new Option("--replicas <n>", "replicas; this and the next four depend on the seed unless given").choices([
        "3",
        "5",
      ]),
    )
    .option("--ops <n>", "operations of all clients", wholeNumber())
    .option("--clients <n>", "clients", wholeNumber())
    .option("--keys <n>", "keys", wholeNumber())
    .option("--faulty-ms <n>", "virtual milliseconds with faults", wholeNumber())
    .option("--distant-ms <n>", "additional delay of all frames to one replica", wholeNumber())
    .option("--without <faults>", "kinds of faults to leave out", namesFrom(swarm.FAULT_KINDS))
    .option("--in-namespace", "store records in a namespace of a shared store, as in a cluster of many groups")
    .option("--collects", "collect dead keys at a high rate")
    .option("--older <folder>", "a built checkout of an earlier release, which some of the whole nodes run")
    .option("--jobs <n>", "processes", wholeNumber(), availableParallelism())
    .option("--log", "print every event; a single seed that fails prints its last events anyway")
    .option("--shrink", "look for the smallest run in which the first failed seed still fails")
    .option("--keep-going", `do not stop after ${MAX_FAILED_SEEDS} failed seeds`);
  const { seed: first, replicas, ops: operations, ...given } = command.parse().opts();
  const { engine, clients, keys, faultyMs, distantMs, without, inNamespace, collects, older } = given;
  const plan = { engine, operations, clients, keys, faultyMs, distantMs, without, inNamespace, collects, older };
  const drawn = Object.entries({ ...plan, replicas: replicas && Number(replicas) }).filter(
    ([, value]) => value !== undefined,
  );
  const isForGroup = GROUP_OPTIONS.some((name) => command.opts()[name] !== undefined);
  const wanted = given["profile"] ?? (isForGroup ? ["swarm"] : ["nodes", "swarm"]);
  const searches = SEARCHES.filter(({ name }) => wanted.includes(name));
  if (isForGroup && searches.some(({ runsNodes }) => runsNodes))
    command.error("error: for whole nodes, only --engine, --clients, --faulty-ms, --older and --without change a run");
  return { ...given, searches, first, plan: Object.fromEntries(drawn) };
}

/**
 * @param {Search} search
 * @param {number} seed
 * @param {PlanOptions} options
 */
function commandOf({ name }, seed, { engine, ...plan }) {
  const words = swarm.planWords(engine === undefined || engine === "native" ? plan : { ...plan, engine });
  return ["npm run sim -- --seeds 1 --seed", seed, "--profile", name, ...words].join(" ");
}

function commit() {
  const git = spawnSync("git", ["rev-parse", "--short=12", "HEAD"], { cwd: root, encoding: "utf8" });
  return git.status === 0 ? { commit: git.stdout.trim() } : {};
}

/**
 * @param {Record<string, number>} sums
 * @param {Readonly<Record<string, number>>} more
 */
function addTo(sums, more) {
  for (const [name, count] of Object.entries(more)) sums[name] = (sums[name] ?? 0) + count;
  return sums;
}

/**
 * Runs all seeds of one profile.
 * @param {Search} search
 * @param {any} options
 */
async function runSearch(search, options) {
  const { plan, first } = options;
  const print = printer(options.json);
  /** @type {Record<"faults" | "counts" | "figures", Record<string, number>>} */
  const sums = { faults: {}, counts: {}, figures: {} };
  /** @type {number[]} */
  const failed = [];
  let [seeds, undecided] = [0, 0];
  /** @type {string[]} in the order of the seeds */
  const traces = [];
  /** @param {SeedResult} result */
  const add = ({ seed, violations, ...result }) => {
    if (++seeds % SEEDS_PER_PROGRESS_LINE === 0) console.error(`${new Date().toISOString()} ${seeds} seeds`);
    for (const name of /** @type {const} */ (["faults", "counts", "figures"])) addTo(sums[name], result[name]);
    traces[seed - first] = result.traceHash;
    if (violations.length === 0) return true;
    const isUndecided = violations.every((violation) => violation.startsWith(UNDECIDED));
    const hasFailed = !isUndecided || ++undecided > Math.ceil((options.seeds - 1) / SEEDS_PER_UNDECIDED);
    if (hasFailed) failed.push(seed);
    print(`seed ${seed}:`);
    for (const violation of violations) print(`  ${violation.replaceAll("\n", "\n    ")}`);
    // The nightly run takes "again:" for a finding.
    print(`  ${hasFailed ? "again" : "tolerated"}: ${commandOf(search, seed, plan)}`);
    return options.keepGoing || failed.length < MAX_FAILED_SEEDS;
  };

  if (options.seeds === 1) {
    let result = await runSeed(search, first, plan, options.log);
    if (result.violations.length > 0 && !options.log) result = await runSeed(search, first, plan, true);
    for (const line of result.log.slice(options.log ? 0 : -LOG_LINES)) print(line);
    add(result);
  } else await runInWorkers(search, options, add);
  failed.sort((a, b) => a - b);
  if (options.shrink && failed[0] !== undefined) {
    const say = (/** @type {string} */ text) => print(`  shrinking: ${text}`);
    const { profile: _, ...smallest } = swarm.shrink(failed[0], { ...plan, profile: search.name }, say);
    print(`  smallest: ${commandOf(search, failed[0], smallest)}`);
  }
  const missed = search.mustOccur(seeds, plan).filter((name) => !sums.faults[name] && !sums.counts[name]);
  for (const name of missed) print(`${name}: never occurred in ${seeds} seeds of ${search.name}`);
  return { ...sums, seeds, undecided, failed, missed, traceHash: hashOfAll(traces) };
}

/**
 * Equal for two commits only if each seed has the same events in both.
 * @param {readonly string[]} traces
 */
function hashOfAll(traces) {
  if (traces.length === 1) return traces[0];
  return hash("sha256", traces.join(" ")).slice(0, 16);
}

async function main() {
  const options = readOptions();
  /** @type {Awaited<ReturnType<typeof runSearch>>[]} */
  const all = [];
  for (const search of options.searches) all.push(await runSearch(search, options));
  const sumOf = (/** @type {"faults" | "counts" | "figures"} */ name) => all.map((one) => one[name]).reduce(addTo, {});
  const { operations = 0, cpuUs = 0, virtualMs = 0 } = sumOf("figures");
  const { forgotten, ...counts } = sumOf("counts");
  const [failed, missed] = [all.flatMap((one) => one.failed), all.flatMap((one) => one.missed)];
  const summary = {
    seeds: Math.min(...all.map(({ seeds }) => seeds)),
    operations,
    violations: failed.length,
    faults: sumOf("faults"),
    counts,
    opsPerSecPerCore: Math.round(operations / (cpuUs / 1e6)),
    undecided: all.reduce((sum, { undecided }) => sum + undecided, 0),
    forgotten,
    virtualSeconds: Math.round(virtualMs / 1000),
    cpuSeconds: Math.round(cpuUs / 1e6),
    traceHash: all.map(({ traceHash }) => traceHash).join("") || undefined,
    ...commit(),
    ...(failed.length > 0 ? { failedSeeds: failed } : {}),
    ...(missed.length > 0 ? { missed } : {}),
  };
  console.log(JSON.stringify(summary));
  process.exitCode = failed.length > 0 || missed.length > 0 ? 1 : 0;
}

if (isWorker) work();
else await main();
