// `npm run explore`: a breadth-first search over the real step function of src/paxos, scope by scope, each in a process of
// its own. A scope that ends early leaves its share of states to the others. A violation is printed as the shortest run that
// leads to it.
// The last line of standard output is one JSON object. Exit code 1 means that a violation was found.
// @ts-check
import { fork } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { runScope } from "../test/verification/explore/run-scope.ts";
import { SCOPES } from "../test/verification/explore/scopes.ts";
import { npmScript, printer, wholeNumber } from "./options.mjs";

/**
 * @typedef {import("../test/verification/explore/run-scope.ts").ScopeReport} ScopeReport
 * @typedef {import("../test/verification/explore/scope.ts").Scope} Scope
 */

if (process.argv[2] === "--worker") {
  const [scope = "", states, mutant = "", healEvery] = process.argv.slice(3);
  process.send?.(runScope(scope, Number(states), mutant, Number(healEvery)));
} else {
  await main();
}

async function main() {
  const command = npmScript("explore", "Searches every order of messages, crashes and losses in small scopes.")
    .option("--states <n>", "states in all scopes together", wholeNumber(), 2_000_000)
    .option("--scope <name>", "search only this scope")
    .option("--list", "print the scopes, and what each of them aims at")
    .option("--mutant <name>", "search a mutant of the protocol, which should be found", "")
    .option("--heal-every <n>", "how often a state is healed, which must end every operation", wholeNumber(), 500)
    .option("--jobs <n>", "processes", wholeNumber(), Math.min(2, availableParallelism()));
  /** @type {any} */
  const options = command.parse().opts();
  const print = printer(options.json);

  if (options.list) {
    if (options.json) console.log(JSON.stringify(Object.fromEntries(SCOPES.map(({ name, aims }) => [name, aims]))));
    else for (const { name, aims } of SCOPES) console.log(`${name.padEnd(20)} ${aims}`);
    return;
  }
  const scopes = SCOPES.map(({ name }) => name).filter((name) => [undefined, name].includes(options.scope));
  if (scopes.length === 0) command.error(`error: there is no scope ${options.scope}; --list names them`);

  const started = performance.now();
  const reports = await searchScopes(scopes, options, (report) => printReport(print, report, options));
  const seconds = (performance.now() - started) / 1000;
  const states = reports.reduce((sum, report) => sum + report.states, 0);
  const violations = reports.filter((report) => report.violation !== null).length;
  reports.sort((a, b) => scopes.indexOf(a.scope) - scopes.indexOf(b.scope));
  const table = reports.map(({ scope, states: seen, exhausted, depth, heals }) => [
    scope,
    { states: seen, exhausted, depth, heals },
  ]);
  const statesPerSec = Math.round(states / seconds);
  console.log(JSON.stringify({ states, scopes: Object.fromEntries(table), violations, statesPerSec }));
  process.exitCode = violations > 0 ? 1 : 0;
}

/**
 * @param {readonly string[]} scopes
 * @param {{ states: number, jobs: number, mutant: string, healEvery: number }} options
 * @param {(report: ScopeReport) => void} onReport
 */
async function searchScopes(scopes, { states, jobs, mutant, healEvery }, onReport) {
  /** @type {ScopeReport[]} */
  const reports = [];
  const waiting = [...scopes];
  let reserved = 0; // states that finished scopes took, and that running scopes may take
  const searchNext = async () => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      const share = Math.max(1, Math.ceil((states - reserved) / (waiting.length + 1)));
      reserved += share;
      const report = await searchScope(name, share, mutant, healEvery);
      reserved += report.states - share;
      reports.push(report);
      onReport(report);
    }
  };
  await Promise.all(Array.from({ length: jobs }, searchNext));
  return reports;
}

/**
 * @param {string} scope
 * @param {number} states
 * @param {string} mutant
 * @param {number} healEvery
 * @returns {Promise<ScopeReport>}
 */
function searchScope(scope, states, mutant, healEvery) {
  return new Promise((resolve) => {
    const words = ["--worker", scope, String(states), mutant, String(healEvery)];
    const child = fork(fileURLToPath(import.meta.url), words, { execArgv: ["--max-old-space-size=3000"] });
    /** @type {any} */
    let report = null;
    child.on("message", (message) => {
      report = message;
    });
    child.on("exit", (code) => {
      const violation = `the search ended without a result (exit code ${code})`;
      resolve(report ?? { scope, states: 0, exhausted: false, depth: 0, heals: 0, violation, log: [] });
    });
  });
}

/**
 * @param {(line: string) => void} print
 * @param {ScopeReport} report
 * @param {{ mutant: string, healEvery: number }} options
 */
function printReport(print, { scope, states, exhausted, depth, violation, log }, { mutant, healEvery }) {
  print(`${scope.padEnd(20)} ${String(states).padStart(9)} states, depth ${depth}${exhausted ? ", exhausted" : ""}`);
  if (violation === null) return;
  for (const line of log) print(line);
  print(`${scope}: ${violation}`);
  const variant = mutant === "" ? "" : ` --mutant ${mutant}`;
  print(
    `again: npm run explore -- --scope ${scope} --states ${Math.max(states, 1)}${variant} --heal-every ${healEvery}`,
  );
}
