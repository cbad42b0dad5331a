// `npm run nightly`: long tests and searches for a given time. nightly/work.mjs lists them, and nightly/schedule.mjs divides
// the time. The last line of standard output is one JSON object: step -> result. Exit code 1 means that something failed.
// @ts-check
import { randomInt } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { isMachineBusy, runLimited } from "./nightly/process.mjs";
import { Schedule } from "./nightly/schedule.mjs";
import { listSearches, stepsOfUnits } from "./nightly/work.mjs";
import { npmScript, positiveNumber, printer } from "./options.mjs";
import { buildVerification, printTable, root, run } from "./steps.mjs";

/** For ending the last command, and for the summary. */
const CLOSING_SECONDS = 3;
/** As in sim.mjs. */
const SEEDS_PER_UNDECIDED = 2000;
/** The result of a step is the first of these that one of its parts has. */
const RESULTS = ["FAILED", "not reached", "ok", "left out"];

const command = npmScript("nightly", "Runs long tests and searches, and continues where the last run has ended.")
  .option("--minutes <n>", "end after this time", positiveNumber, 480)
  .option("--scale <n>", "multiply the most work of a night, except of tests, mutants and models", positiveNumber, 1)
  .option("--only <name>", "run only this step, unit or search")
  .option("--list", "print the units and searches with their last results, and run none")
  .option("--dir <path>", "where results and logs are kept", "build/nightly");
const { minutes, scale, only, list, dir, json } = command.parse().opts();
const print = printer(json);
const newSeed = () => randomInt(1e6, 1e9);

Object.assign(process.env, { NO_COLOR: "1", PLOGDB_LONG: "1" });
delete process.env["FORCE_COLOR"];
const built = await run("build", [process.execPath, "scripts/build.mjs", "--if-changed"], { show: false });
if (!built.ok) {
  console.error(built.output);
  process.exit(1);
}
buildVerification();

const resultsFile = resolve(root, dir, "results.json");
/** @type {Record<string, import("./nightly/schedule.mjs").Entry>} */
const entries = existsSync(resultsFile) ? JSON.parse(readFileSync(resultsFile, "utf8")) : {};
const logs = resolve(root, dir, new Date().toISOString().slice(0, 19).replaceAll(":", "-"));
const logOf = (/** @type {string} */ name) => join(logs, `${name.replaceAll(/\W+/g, "-").slice(0, 200)}.log`);

async function chooseWork() {
  const steps = stepsOfUnits(scale, newSeed());
  /** @type {import("./nightly/schedule.mjs").Unit[]} */
  const allUnits = [];
  for (const [step, partsOf] of Object.entries(steps)) {
    if (only !== undefined && only.split(":")[0] !== step) continue;
    for (const { part, ...unit } of await partsOf())
      allUnits.push({ ...unit, step, name: part === undefined ? step : `${step}: ${part}` });
  }
  const allSearches = await listSearches(scale);
  const isWanted = (/** @type {{ step: string, name: string }} */ one) =>
    [undefined, one.step, one.name].includes(only);
  if (![...allUnits, ...allSearches].some(isWanted)) {
    const names = new Set([...Object.keys(steps), ...allSearches.map(({ step }) => step)]);
    command.error(`error: there is no step ${only}; choose from ${[...names].join("; ")}`);
  }
  return { units: allUnits.filter(isWanted), searches: allSearches.filter(isWanted) };
}

/** The tests that ran beside other work. @type {Set<string>} */
const untimed = new Set();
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
    now: () => (performance.timeOrigin + performance.now()) / 1000,
    secondsLeft: () => (interrupt.signal.aborted ? 0 : 60 * minutes - CLOSING_SECONDS - process.uptime()),
    newSeed,
    run: async (name, argv, limitSeconds) => {
      print(`${new Date().toISOString()} ${name}: ${argv.join(" ").slice(0, 200)}`);
      const isBusy = argv.includes("vitest") && (await isMachineBusy());
      if (isBusy) untimed.add(name);
      process.env["PLOGDB_BUSY"] = isBusy ? "1" : "0";
      const ended = await runLimited(argv, { log: logOf(name), limitSeconds, signal: interrupt.signal });
      if (!hasTooManyUndecided(name, argv, ended.output)) return ended;
      return { ...ended, code: 1, output: ended.output.replaceAll("  tolerated:", "  again:") };
    },
    recall: (name) => entries[name],
    keep: (name, entry) => {
      const isNew = entry.at > (entries[name]?.at ?? 0);
      entries[name] = entry;
      writeFileSync(`${resultsFile}.new`, JSON.stringify(entries, null, 1), { flush: true });
      renameSync(`${resultsFile}.new`, resultsFile);
      print(isNew ? `  ${entry.result}, ${Math.round(entry.seconds)} s` : "  the time was over");
      // The next seeds of a search can pass, and must not hide this finding.
      if (isNew && entry.result === "FAILED")
        appendFileSync(resolve(root, dir, "failures.txt"), `${name}: ${logOf(name)}\n`);
    },
  };
}

/** @param {Awaited<ReturnType<Schedule["run"]>>} outcomes */
function summarise(outcomes) {
  const having = (/** @type {string} */ wanted, among = outcomes) => among.filter(({ result }) => result === wanted);
  for (const { name } of having("not reached"))
    print(`not reached: ${name}${entries[name]?.result === "FAILED" ? " (FAILED in its last run)" : ""}`);
  for (const { name, note } of having("left out")) print(`left out: ${name}: ${note}`);
  for (const name of untimed) print(`pauses and rates not judged, because the machine was busy: ${name}`);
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
}

const { units, searches } = await chooseWork();
if (list) {
  const last = [...units, ...searches].map(({ name }) => [name, entries[name]?.result ?? "not reached"]);
  if (json) console.log(JSON.stringify(Object.fromEntries(last)));
  else printTable([["last result", "name"], ...last.map((row) => row.toReversed())]);
} else summarise(await new Schedule(realHost()).run(units, searches));
