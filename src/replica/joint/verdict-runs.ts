/** The content of a register: runs of successive commits with the same ruling. The fewer there are, the smaller it is (J6). */
import { isAfter, type Ruling, type Serial } from "../../codec/joint.ts";
import type { VerdictRun } from "../../codec/verdicts.ts";

function covers({ incarnation, first, last }: VerdictRun, id: Serial): boolean {
  return id.incarnation === incarnation && id.sequence >= first && id.sequence <= last;
}

/** A verdict takes the place of "sure", whose run can still be there. */
export function rulingOn(id: Serial, runs: readonly VerdictRun[]): Ruling | null {
  const all = runs.filter((run) => covers(run, id));
  return (all.find(({ verdict }) => verdict !== "sure") ?? all[0])?.verdict ?? null;
}

export function runOf({ incarnation, sequence }: Serial, verdict: Ruling): VerdictRun {
  return { incarnation, first: sequence, last: sequence, verdict };
}

/** The part of the run behind `through`. */
export function partAfter(through: Serial, run: VerdictRun): VerdictRun[] {
  if (!isAfter({ incarnation: run.incarnation, sequence: run.last }, through)) return [];
  const isWhole = through.incarnation < run.incarnation || through.sequence < run.first;
  return [isWhole ? run : { ...run, first: through.sequence + 1 }];
}

/**
 * The same rulings in rising order, in as few runs as possible, none of which overlap. Most commits need no register, and would
 * leave gaps. So a run of "commit" also takes those behind it for which `isCommitted` holds.
 */
export function compacted(runs: readonly VerdictRun[], isCommitted: (id: Serial) => boolean): VerdictRun[] {
  const verdicts = runs.filter(({ verdict }) => verdict !== "sure").sort(compareRuns);
  const undecided = runs.flatMap((run) => (run.verdict === "sure" ? partsOutside(verdicts, run) : []));
  const joined: VerdictRun[] = [];
  for (const run of verdicts.concat(undecided).sort(compareRuns)) {
    const before = joined.pop();
    if (before === undefined) joined.push(run);
    else if (before.incarnation !== run.incarnation) joined.push(before, run);
    else joined.push(...join(before, run, isCommitted));
  }
  return joined;
}

function compareRuns(a: VerdictRun, b: VerdictRun): number {
  return a.incarnation - b.incarnation || a.first - b.first;
}

/** `others` are in rising order. */
function partsOutside(others: readonly VerdictRun[], run: VerdictRun): VerdictRun[] {
  const parts: VerdictRun[] = [];
  let { first } = run;
  for (const other of others) {
    if (other.incarnation !== run.incarnation || other.last < first || other.first > run.last) continue;
    if (other.first > first) parts.push({ ...run, first, last: other.first - 1 });
    first = other.last + 1;
  }
  return first > run.last ? parts : [...parts, { ...run, first }];
}

/** For two runs of one incarnation, of which `before` does not begin later. */
function join(before: VerdictRun, run: VerdictRun, isCommitted: (id: Serial) => boolean): VerdictRun[] {
  const { incarnation, verdict } = before;
  let { last } = before;
  while (verdict === "commit" && last + 1 < run.first && isCommitted({ incarnation, sequence: last + 1 })) last++;
  if (verdict === run.verdict && last + 1 >= run.first) return [{ ...before, last: Math.max(last, run.last) }];
  return [{ ...before, last }, ...partAfter({ incarnation, sequence: last }, run)];
}
