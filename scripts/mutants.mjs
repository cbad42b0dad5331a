// `npm run mutants`: every mutant of the protocol and of the cluster must be caught, by a walk, a search or a scripted
// scenario. The last line of standard output is one JSON object: name -> seeds, states or scenarios until the mutant was
// caught, or null. Exit code 1 means that a mutant survived.
// @ts-check
import { join } from "node:path";
import { dropFromTable, readTable, SEEDS_FILE, storeInTable } from "./nightly/results.mjs";
import { npmScript, positiveNumber, printer } from "./options.mjs";
import { root } from "./steps.mjs";

/** Modules of test/verification that export a `suite`. */
const SUITES = [
  "swarm/mutants/mutant-suite.ts",
  "swarm/mutants/cluster-mutants.ts",
  "swarm/mutants/collection-mutants.ts",
  "nodes/mutants.ts",
  "fast/mutants.ts",
  "messages/mutants.ts",
  "ranges/mutants.ts",
  "commits/mutants.ts",
];

const { only, effort, list, json } = npmScript(
  "mutants",
  "Breaks the protocol on purpose, and checks that the tests notice.",
)
  .option("--only <name>", "run only this mutant; a * at its end stands for any text")
  .option("--effort <n>", "give each n times the seeds and states", positiveNumber, 1)
  .option("--list", "print the names of the mutants")
  .parse()
  .opts();
const print = printer(json);

/** @typedef {import("../test/verification/swarm/mutants/seeds.ts").Kill | null} Kill */
/** @type {import("../test/verification/swarm/mutants/mutant-suite.ts").MutantSuite<Kill | Promise<Kill>>[]} */
const suites = await Promise.all(SUITES.map(async (module) => (await import(`../test/verification/${module}`)).suite));
if (list) {
  const names = [...new Set(suites.flatMap(({ mutants }) => mutants.map(({ name }) => name)))];
  console.log(json ? JSON.stringify(names) : names.join("\n"));
  process.exit(0);
}

const seedsFile = join(root, SEEDS_FILE);
const present = new Set(suites.flatMap((suite) => suite.mutants.map(({ name }) => `${suite.name} ${name}`)));
dropFromTable(seedsFile, (name) => !present.has(name));
/** The seed that last caught each mutant. It is tried first. @type {Record<string, number>} */
const lastSeeds = readTable(seedsFile);
/** @type {Record<string, number | null>} */
const caughtAfter = {};
for (const suite of suites) {
  for (const { name, rule } of suite.mutants) {
    if (only !== undefined && only !== name && !(only.endsWith("*") && name.startsWith(only.slice(0, -1)))) continue;
    const started = performance.now();
    const kill = await suite.kill(name, effort, lastSeeds[`${suite.name} ${name}`]);
    if (kill?.seed !== undefined) storeInTable(seedsFile, `${suite.name} ${name}`, kill.seed);
    const seconds = ((performance.now() - started) / 1000).toFixed(1);
    const outcome =
      kill === null ? "SURVIVED" : `${kill.count} ${kill.unit} (${kill.where}): ${kill.violation.slice(0, 100)}`;
    print(`${suite.name} ${name} (${rule}), ${seconds} s: ${outcome}`);
    if (caughtAfter[name] !== null) caughtAfter[name] = kill?.count ?? null; // two suites can use one name
  }
}
const counts = Object.values(caughtAfter);
if (counts.length === 0) console.error(`mutants: there is no mutant ${only}`);
console.log(JSON.stringify(caughtAfter));
process.exitCode = counts.length > 0 && !counts.includes(null) ? 0 : 1;
