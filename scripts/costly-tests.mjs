// The list of tests that `npm test` leaves out for their CPU time. It is generated from measurements, so a new or renamed
// test runs until the list is updated.
// @ts-check
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";

/**
 * @typedef {Record<string, string[]>} CostlyTests the full names of tests, by file
 * @typedef {{ fullName: string, status: string, tags: string[], meta: { cost?: { own: number, processes: number } } }} Test
 * @typedef {{ testResults: { name: string, assertionResults: Test[] }[] }} Report of vitest
 */

const ROOT = join(import.meta.dirname, "..");
const FILE = join(ROOT, "test/costly-tests.json");
/** CPU seconds. The gap keeps noise from changing the list. */
const LIMIT = { toEnter: 0.3, toStay: 0.2 };

/** @type {() => CostlyTests} */
export const readCostlyTests = () => JSON.parse(readFileSync(FILE, "utf8"));

/**
 * Matches all other tests. A report joins the names of a suite and its test with a blank, and vitest's filter with " > ".
 * @param {CostlyTests} costly
 */
export function patternWithout(costly) {
  const patternOf = (/** @type {string} */ name) => name.split(" ").map(RegExp.escape).join(" (?:> )?");
  return new RegExp(`^(?!(?:${Object.values(costly).flat().map(patternOf).join("|")})$)`);
}

/** @type {(costly: CostlyTests, report: Report) => CostlyTests} What the report has not measured stays as it is. */
export function updated(costly, { testResults }) {
  const all = { ...costly };
  for (const { name, assertionResults } of testResults) {
    const file = relative(ROOT, name);
    const isCostly = (/** @type {Test} */ { fullName, status, tags, meta: { cost } }) => {
      const isListed = costly[file]?.includes(fullName) ?? false;
      if (tags.length > 0) return false; // each tag decides by itself
      if (status !== "passed" || cost === undefined) return isListed;
      return cost.own + cost.processes > (isListed ? LIMIT.toStay : LIMIT.toEnter);
    };
    if (assertionResults.length > 0) all[file] = assertionResults.filter(isCostly).map(({ fullName }) => fullName);
  }
  const files = Object.entries(all).filter(([file, names]) => names.length > 0 && existsSync(join(ROOT, file)));
  return Object.fromEntries(files.sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** Returns the number of listed tests. @param {string} reportFile */
export function updateCostlyTests(reportFile) {
  const costly = updated(readCostlyTests(), JSON.parse(readFileSync(reportFile, "utf8")));
  writeFileSync(FILE, `${JSON.stringify(costly, null, 1)}\n`);
  return Object.values(costly).flat().length;
}
