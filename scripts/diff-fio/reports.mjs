// Compares the JSON reports of one job file. Both must list the same results in the same order, and ours must count what its
// trace shows. compare.mjs compares those amounts with fio's.
// @ts-check
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { transfersOf } from "./compare.mjs";

/**
 * @typedef {{ total_ios: number, io_bytes: number }} Side
 * @typedef {{ jobname: string, groupid: number, read: Side, write: Side }} Result
 * @typedef {{ cwd: string, trace: import("./trace.mjs").Trace }} Run
 */

export const REPORT = "report.log";

/** @type {(run: Run) => Result[]} fio puts warnings before its JSON, and can add an empty result. */
function resultsOf({ cwd }) {
  try {
    const text = readFileSync(join(cwd, REPORT), "utf8");
    return JSON.parse(text.slice(text.search(/^\{/m))).jobs.filter((/** @type {Result} */ one) => one.groupid >= 0);
  } catch {
    return []; // a difference like any other
  }
}

/** @type {(run: Run) => Map<string, number>} The columns of each log; 0 if it is empty. */
function logsOf({ cwd }) {
  const names = readdirSync(cwd).filter((name) => name.endsWith(".log") && name !== REPORT);
  return new Map(
    names.map((name) => [name, /^.+/.exec(readFileSync(join(cwd, name), "utf8"))?.[0].split(",").length ?? 0]),
  );
}

/** @type {(theirs: Run, ours: Run, sections: import("./jobs.mjs").Section[]) => import("./compare.mjs").Difference[]} */
export function compareLogs(theirs, ours, sections) {
  const found = logsOf(ours);
  return [...logsOf(theirs)].flatMap(([name, columns]) => {
    const own = found.get(name);
    const agrees = own !== undefined && (own === columns || own === 0 || columns === 0);
    return agrees ? [] : [{ sections, aspect: `columns of ${name}`, theirs: `${columns}`, ours: `${own}` }];
  });
}

/** @type {(theirs: Run, ours: Run, sections: import("./jobs.mjs").Section[]) => import("./compare.mjs").Difference[]} */
export function compareReports(theirs, ours, sections) {
  const [expected, found] = [resultsOf(theirs), resultsOf(ours)];
  /** @type {(aspect: string, a: string, b: string) => import("./compare.mjs").Difference[]} */
  const differ = (aspect, a, b) => (a === b ? [] : [{ sections, aspect: `report, ${aspect}`, theirs: a, ours: b }]);
  const namesOf = (/** @type {Result[]} */ all) => all.map((one) => `${one.jobname} of group ${one.groupid}`).join();
  if (namesOf(expected) !== namesOf(found)) return differ("results", namesOf(expected), namesOf(found));
  // A trace does not show the operations of a ring, or where a ramp ends.
  if (sections.some(({ options }) => options.ioengine === "io_uring" || options.ramp_time)) return [];
  return /** @type {const} */ (["read", "write"]).flatMap((direction) => {
    /** @type {(run: Run) => number[][]} for each section, the sizes of its operations */
    const traced = ({ trace }) =>
      sections.map((one) =>
        transfersOf(trace, one).flatMap(({ isRead, bytes }) => (isRead === (direction === "read") ? bytes : [])),
      );
    const sum = (/** @type {number[]} */ list) => list.reduce((a, b) => a + b, 0);
    const [sizes, sides] = [traced(ours).flat(), found.map((one) => one[direction])];
    const reported = `${sum(sides.map((one) => one.total_ios))}, ${sum(sides.map((one) => one.io_bytes))} bytes`;
    const ofTrace = differ(
      `${direction}s of plogdb's trace, in place of fio`,
      `${sizes.length}, ${sum(sizes)} bytes`,
      reported,
    );
    // With equal traces, each position has the same count, unless chance divides it among numjobs.
    const isEqual = String(traced(theirs)) === String(traced(ours));
    const countsOf = (/** @type {Result[]} */ all) => all.map((one) => one[direction].total_ios).join();
    return [...ofTrace, ...(isEqual ? differ(`${direction}s`, countsOf(expected), countsOf(found)) : [])];
  });
}
