// `npm run sim`: runs simulated clusters, one per seed, in several processes. test/verification/swarm defines what happens in
// a run. The last line of standard output is one JSON object. Exit code 1 means that a run violated something, or that a kind
// of fault never occurred.
// @ts-check
import { fork, spawnSync } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { Option } from "commander";
import { alsoNamed, namesFrom, npmScript, printer, wholeNumber } from "./options.mjs";
import { buildVerification, fromVerification, root } from "./steps.mjs";

/** In a run of the swarm with this many seeds, every kind of fault must occur. */
const SEEDS_FOR_ALL_KINDS = 200;
/** Seeds that a worker gets at a time. */
const CHUNK = 10;
const LOG_LINES = 400;
/** A long run reports its progress on standard error. */
const SEEDS_PER_PROGRESS_LINE = 5000;
const MAX_FAILED_SEEDS = 20;

/**
 * @typedef {typeof import("../test/verification/swarm/index.js")} Swarm
 * @typedef {import("../test/verification/swarm/index.js").PlanOptions} PlanOptions
 * @typedef {ReturnType<typeof runSeed>} SeedResult
 */

const isWorker = process.argv[2] === "--worker";
if (!isWorker) buildVerification();
/** @type {Swarm} */
const swarm = await fromVerification("swarm/index.js");

/**
 * The result is plain data, because workers send it to their parent.
 * @param {number} seed
 * @param {PlanOptions} plan
 */
function runSeed(seed, plan, withLog = false) {
  const before = process.cpuUsage();
  const result = swarm.runPlan(swarm.drawPlan(seed, plan), { withLog });
  const { user, system } = process.cpuUsage(before);
  const { operations, violations, traceHash, undecided, virtualMs, forgotten, log } = result;
  const faults = result.hits.report();
  return {
    seed,
    operations,
    violations,
    faults,
    traceHash,
    undecided,
    virtualMs,
    forgotten,
    log,
    cpuUs: user + system,
  };
}

function work() {
  process.on("message", (/** @type {{ seeds: number[], plan: PlanOptions }} */ { seeds, plan }) => {
    for (const seed of seeds) process.send?.(runSeed(seed, plan));
    process.send?.("more");
  });
  process.send?.("more");
}

/**
 * @param {{ first: number, seeds: number, jobs: number, plan: PlanOptions }} options
 * @param {(result: SeedResult) => boolean} onResult returns whether to go on
 */
function runInWorkers({ first, seeds, jobs, plan }, onResult) {
  let next = first;
  let goesOn = true;
  const runWorker = () =>
    new Promise((resolve, reject) => {
      const worker = fork(fileURLToPath(import.meta.url), ["--worker"], { cwd: root });
      worker.on("message", (/** @type {any} */ message) => {
        if (message !== "more") {
          if (!onResult(message)) goesOn = false;
          return;
        }
        const count = goesOn ? Math.min(CHUNK, first + seeds - next) : 0;
        if (count <= 0) {
          worker.disconnect();
          return;
        }
        worker.send({ seeds: Array.from({ length: count }, (_, i) => next + i), plan });
        next += count;
      });
      worker.on("exit", (code, signal) => {
        if (code === 0) resolve(undefined);
        else reject(new Error(`a worker ended with ${signal ?? code}; seeds around ${next - CHUNK}`));
      });
    });
  return Promise.all(Array.from({ length: Math.min(jobs, Math.ceil(seeds / CHUNK)) }, runWorker));
}

/** @returns {any} the options of the command line; `plan` has those that a run needs */
function readOptions() {
  const command = npmScript("sim", "Runs simulated clusters under faults, one per seed, and checks every answer.")
    .option("--seeds <n>", "how many seeds", wholeNumber(), 100)
    .option("--seed <s>", "the first one", wholeNumber(0), 1)
    .addOption(new Option("--profile <name>", "which faults").choices(swarm.PROFILES).default("swarm"))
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
    .option("--jobs <n>", "processes", wholeNumber(), availableParallelism())
    .option("--log", "print every event; a single seed that fails prints its last events anyway")
    .option("--shrink", "look for the smallest run in which the first failed seed still fails")
    .option("--keep-going", `do not stop after ${MAX_FAILED_SEEDS} failed seeds`);
  alsoNamed(command, "--in-space", "inNamespace");
  alsoNamed(command, "--story", "log");
  const { seed: first, replicas, ops: operations, ...given } = command.parse().opts();
  const { engine, profile, clients, keys, faultyMs, distantMs, without, inNamespace, collects } = given;
  const plan = { engine, profile, operations, clients, keys, faultyMs, distantMs, without, inNamespace, collects };
  const drawn = Object.entries({ ...plan, replicas: replicas && Number(replicas) }).filter(
    ([, value]) => value !== undefined,
  );
  return { ...given, first, plan: Object.fromEntries(drawn) };
}

/**
 * @param {number} seed
 * @param {PlanOptions} options
 */
function commandOf(seed, { engine, ...plan }) {
  const words = swarm.planWords(engine === undefined || engine === "native" ? plan : { ...plan, engine });
  return ["npm run sim -- --seeds 1 --seed", seed, ...words].join(" ");
}

function commit() {
  const git = spawnSync("git", ["rev-parse", "--short=12", "HEAD"], { cwd: root, encoding: "utf8" });
  return git.status === 0 ? { commit: git.stdout.trim() } : {};
}

async function main() {
  const options = readOptions();
  const { plan, seeds, first } = options;
  const print = printer(options.json);
  const total = { seeds: 0, operations: 0, cpuUs: 0, undecided: 0, virtualMs: 0, forgotten: 0 };
  /** @type {Record<string, number>} */
  const faults = {};
  /** @type {number[]} */
  const failed = [];
  /** @param {SeedResult} result */
  const add = (result) => {
    total.seeds++;
    for (const name of /** @type {const} */ (["operations", "cpuUs", "undecided", "virtualMs", "forgotten"]))
      total[name] += result[name];
    for (const [kind, hits] of Object.entries(result.faults)) faults[kind] = (faults[kind] ?? 0) + hits;
    if (result.violations.length === 0) return;
    failed.push(result.seed);
    print(`seed ${result.seed}:`);
    for (const violation of result.violations) print(`  ${violation.replaceAll("\n", "\n    ")}`);
    print(`  again: ${commandOf(result.seed, plan)}`);
  };

  let traceHash;
  if (seeds === 1) {
    let result = runSeed(first, plan, options.log);
    traceHash = result.traceHash;
    if (result.violations.length > 0 && !options.log) result = runSeed(first, plan, true);
    for (const line of result.log.slice(options.log ? 0 : -LOG_LINES)) print(line);
    add(result);
  } else {
    await runInWorkers(options, (result) => {
      add(result);
      if (total.seeds % SEEDS_PER_PROGRESS_LINE === 0)
        console.error(`${new Date().toISOString()} ${total.seeds} seeds, ${total.operations} operations`);
      return options.keepGoing || failed.length < MAX_FAILED_SEEDS;
    });
  }
  failed.sort((a, b) => a - b);
  if (options.shrink && failed[0] !== undefined) {
    const smallest = swarm.shrink(failed[0], plan, (text) => print(`  shrinking: ${text}`));
    print(`  smallest: ${commandOf(failed[0], smallest)}`);
  }
  const mustMeetAll = plan.profile === "swarm" && total.seeds >= SEEDS_FOR_ALL_KINDS;
  const missed = mustMeetAll ? swarm.kindsOf(plan).filter((kind) => faults[kind] === 0) : [];
  for (const kind of missed) print(`fault ${kind}: never occurred in ${total.seeds} seeds`);
  const { operations, undecided } = total;
  const opsPerSecPerCore = Math.round(operations / (total.cpuUs / 1e6));
  const virtualSeconds = Math.round(total.virtualMs / 1000);
  const failedSeeds = failed.length > 0 ? { failedSeeds: failed } : {};
  const counts = { seeds: total.seeds, operations, violations: failed.length, faults, opsPerSecPerCore, undecided };
  const forgotten = plan.collects === true ? { forgotten: total.forgotten } : {};
  console.log(JSON.stringify({ ...counts, ...forgotten, virtualSeconds, traceHash, ...commit(), ...failedSeeds }));
  process.exitCode = failed.length > 0 || missed.length > 0 ? 1 : 0;
}

if (isWorker) work();
else await main();
