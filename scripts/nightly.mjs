// `npm run nightly`: long tests and searches for a given time. nightly/work.mjs lists them, and nightly/schedule.mjs divides
// the time. The last line of standard output is one JSON object: step -> result. Exit code 1 means that something failed,
// that nothing was checked, or that a check of a release has not passed.
// @ts-check
import { randomInt } from "node:crypto";
import { appendFileSync, mkdirSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, resolve } from "node:path";
import { isMachineBusy, runLimited } from "./nightly/process.mjs";
import { Results, RESULTS_FILE } from "./nightly/results.mjs";
import { isSuccess, Schedule } from "./nightly/schedule.mjs";
import { listSearches, releaseSet, stepsOfUnits } from "./nightly/work.mjs";
import { npmScript, positiveNumber, printer } from "./options.mjs";
import { printTable, root, run } from "./steps.mjs";

/** For ending the last command, and for the summary. */
const CLOSING_SECONDS = 3;
/** As in sim.mjs. */
const SEEDS_PER_UNDECIDED = 2000;
/** The steps whose units must each pass once between two releases. */
const DEEP_STEPS = ["long tests", "mutants", "engine mutants", "model", "model mutants", "suite of Redis"];
/** The result of a step is the first of these that one of its parts has. */
const RESULTS = ["FAILED", "not reached", "ok", "left out"];

const command = npmScript("nightly", "Runs long tests and searches, and continues where the last run has ended.")
  .option("--minutes <n>", "end after this time", positiveNumber, 480)
  .option("--scale <n>", "multiply the most work of a night, except of tests, mutants and models", positiveNumber, 1)
  .option("--only <name>", "run only this step, unit or search")
  .option("--list", "print the units and searches with their last results, and run none")
  .option("--release", "run the checks of a release that have not passed with this code; with --only, repeat those")
  .option("--deep", "run the mutants, models, long tests and suites that have not passed since the last release")
  .option("--since <commit>", "with --release: keep the checks that have passed with this commit or a later one")
  .option("--dir <path>", `where results and logs are kept, in place of ${RESULTS_FILE} and build/nightly`);
const { minutes, scale, only, list, release, deep, since, dir, json } = command.parse().opts();
if (deep && (release || scale !== 1)) command.error("error: --deep excludes --release and --scale");
const print = printer(json);
const newSeed = () => randomInt(1e6, 1e9);

Object.assign(process.env, { NO_COLOR: "1", PLOGDB_LONG: "1" });
delete process.env["FORCE_COLOR"];
// Without this cache, most mutants take longer to load than to catch.
process.env["NODE_COMPILE_CACHE"] ??= join(root, "build/compile-cache");
const built = await run("build", [process.execPath, "scripts/build.mjs", "--if-changed"], { show: false });
if (!built.ok) {
  console.error(built.output);
  process.exit(1);
}

const folder = resolve(root, dir ?? "build/nightly");
const stored = new Results(dir === undefined ? join(root, RESULTS_FILE) : join(folder, "results.json"), root);
const logs = join(folder, new Date().toISOString().slice(0, 19).replaceAll(":", "-"));
const logOf = (/** @type {string} */ name) => join(logs, `${name.replaceAll(/\W+/g, "-").slice(0, 200)}.log`);

const isWanted = (/** @type {{ step: string, name: string }} */ one) => [undefined, one.step, one.name].includes(only);

async function chooseChecks() {
  const all = await releaseSet(newSeed());
  if (!list) stored.keepOnly(all.map(({ name }) => name));
  const units = all.filter(isWanted);
  if (units.length === 0) command.error(`error: there is no check ${only}; --release --list names them`);
  return { units, searches: [] };
}

async function chooseWork() {
  const steps = stepsOfUnits(scale, newSeed());
  /** @type {import("./nightly/schedule.mjs").Unit[]} */
  const allUnits = [];
  for (const [step, partsOf] of Object.entries(steps)) {
    if ((only !== undefined && only.split(":")[0] !== step) || (deep && !DEEP_STEPS.includes(step))) continue;
    for (const { part, ...unit } of await partsOf())
      allUnits.push({ ...unit, step, name: part === undefined ? step : `${step}: ${part}` });
  }
  const allSearches = deep ? [] : await listSearches(scale);
  // A smaller scale has other units.
  if (!list && scale === 1) stored.keepOnly([...allUnits, ...allSearches].map(({ name }) => name));
  if (![...allUnits, ...allSearches].some(isWanted)) {
    const names = new Set([...Object.keys(steps), ...allSearches.map(({ step }) => step)]);
    command.error(`error: there is no step ${only}; choose from ${[...names].join("; ")}`);
  }
  return { units: allUnits.filter(isWanted), searches: allSearches.filter(isWanted) };
}

/** By search. @type {Map<string, { seeds: number, count: number }>} */
const undecided = new Map();

/**
 * Each batch tolerates an undecided history, however small it is. So their rate is bounded over all batches of a search.
 * @param {string} name @param {readonly string[]} argv @param {string} output
 */
function hasTooManyUndecided(name, argv, output) {
  const sum = undecided.get(name) ?? { seeds: 0, count: 0 };
  const count = output.split("  tolerated:").length - 1;
  sum.seeds += Number(argv[argv.indexOf("--seeds") + 1]) || 0;
  sum.count += count;
  undecided.set(name, sum);
  return count > 0 && sum.count > Math.ceil(sum.seeds / SEEDS_PER_UNDECIDED);
}

/** @returns {import("./nightly/schedule.mjs").Host} */
function realHost() {
  mkdirSync(logs, { recursive: true });
  const interrupt = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => interrupt.abort());
  interrupt.signal.addEventListener("abort", () => {
    process.exitCode = 130;
  });
  return {
    cores: availableParallelism(),
    now: () => (performance.timeOrigin + performance.now()) / 1000,
    secondsLeft: () => (interrupt.signal.aborted ? 0 : 60 * minutes - CLOSING_SECONDS - process.uptime()),
    newSeed,
    run: async (name, argv, limitSeconds) => {
      print(`${new Date().toISOString()} ${name}: ${argv.join(" ").slice(0, 200)}`);
      const isBusy = argv.includes("vitest") && (await isMachineBusy());
      process.env["PLOGDB_BUSY"] = isBusy ? "1" : "0";
      const ended = await runLimited(argv, { log: logOf(name), limitSeconds, signal: interrupt.signal });
      if (!hasTooManyUndecided(name, argv, ended.output)) return { ...ended, wasBusy: isBusy };
      return { ...ended, code: 1, output: ended.output.replaceAll("  tolerated:", "  again:") };
    },
    // For a release, even a model that has not changed runs again.
    recall: (name) => {
      const entry = stored.recall(name);
      return deep && entry !== undefined ? { ...entry, inputs: "" } : entry;
    },
    keep: (name, entry) => {
      const isNew = entry.at > (stored.recall(name)?.at ?? 0);
      stored.keep(name, entry);
      print(`  ${name}: ${isNew ? `${entry.result}, ${Math.round(entry.seconds)} s` : "the time was over"}`);
      // The next seeds of a search can pass, and must not hide this finding.
      if (isNew && entry.result === "FAILED") appendFileSync(join(folder, "failures.txt"), `${name}: ${logOf(name)}\n`);
    },
  };
}

/** @param {Awaited<ReturnType<Schedule["run"]>>} outcomes */
function summarise(outcomes) {
  const having = (/** @type {string} */ wanted, among = outcomes) => among.filter(({ result }) => result === wanted);
  for (const { name, note } of having("not reached"))
    print(
      `not reached: ${name}${note && `: ${note}`}${stored.recall(name)?.result === "FAILED" ? " (FAILED in its last run)" : ""}`,
    );
  for (const { name, note } of having("left out")) print(`left out: ${name}: ${note}`);
  for (const [name, { seeds, count }] of undecided)
    if (count > 0) print(`undecided: ${name}: ${count} of ${seeds} seeds`);
  for (const { name, note } of having("FAILED")) print(`FAILED: ${name}: ${note}\n  ${logOf(name)}`);
  const steps = [...new Set(outcomes.map(({ step }) => step))].sort().map((step) => {
    const own = outcomes.filter((one) => one.step === step);
    const counts = RESULTS.map((result) => having(result, own).length);
    return { step, counts, seconds: Math.round(own.reduce((sum, one) => sum + one.seconds, 0)) };
  });
  const rows = steps.map(({ step, counts, seconds }) => [step, ...counts.map(String), `${seconds} s`]);
  if (!json) printTable([["step", ...RESULTS, "time"], ...rows]);
  const results = steps.map(({ step, counts }) => [step, RESULTS[counts.findIndex((count) => count > 0)]]);
  console.log(JSON.stringify(Object.fromEntries(results)));
  if (having("FAILED").length > 0) process.exitCode = 1;
  if (!isSuccess(outcomes, release === true || deep === true)) process.exitCode ??= 1;
}

const { units, searches } = await (release ? chooseChecks() : chooseWork());
if (list) {
  const last = [...units, ...searches].map(({ name }) => ({ name, result: "not reached", ...stored.recall(name) }));
  const rows = last.map(({ name, result, commit = "", seconds = "" }) => [result, commit, String(seconds), name]);
  if (json) console.log(JSON.stringify(Object.fromEntries(last.map(({ name, result }) => [name, result]))));
  else printTable([["last result", "commit", "seconds", "name"], ...rows]);
} else {
  const hasPassed = (/** @type {{ name: string }} */ { name }) =>
    deep ? stored.hasPassedSinceRelease(name) : release && only === undefined && stored.hasPassed(name, since);
  const passed = units.filter(hasPassed);
  const open = units.filter((unit) => !passed.includes(unit));
  if (passed.length > 0) print(`${passed.length} of ${units.length} checks have passed in earlier runs`);
  const outcomes = await new Schedule(realHost()).run(open, searches);
  for (const { step, name } of passed) outcomes.push({ step, name, result: "ok", seconds: 0, note: "" });
  summarise(outcomes);
}
