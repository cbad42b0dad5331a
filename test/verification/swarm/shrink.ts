/**
 * Looks for a smaller run of a failed seed that still fails, with fewer kinds of faults, operations, clients and keys,
 * and less time. It changes only options of the command line, so a short command repeats the result.
 */
import { ENGINE_KINDS, FAULT_KINDS, type FaultKind } from "../../../src/sim/fault-kinds.ts";
import { drawPlan, type PlanOptions, planWords } from "./plan.ts";
import { type RunOptions, runPlan } from "./run.ts";

/** Most runs that are tried. */
const MOST_TRIES = 200;

/** Returns the smallest options found with which the seed still fails. `say` gets the words of each success. */
export function shrink(
  seed: number,
  options: PlanOptions,
  say: (text: string) => void,
  run: RunOptions = {},
): PlanOptions {
  let best = options;
  let tries = 0;
  const improve = (candidate: PlanOptions): boolean => {
    if (tries >= MOST_TRIES) return false;
    tries++;
    if (runPlan(drawPlan(seed, candidate), run).violations.length === 0) return false;
    best = candidate;
    say(planWords(best).join(" "));
    return true;
  };
  const plan = drawPlan(seed, options);
  leaveOut([...plan.kinds], (kinds) => improve({ ...best, without: [...(best.without ?? []), ...kinds] }));
  lower(plan.operations, (operations) => improve({ ...best, operations }));
  lower(plan.clients, (clients) => improve({ ...best, clients }));
  const { counters, registers, mixed, rich } = plan.keys;
  lower(counters + registers + mixed + rich, (keys) => improve({ ...best, keys }));
  lower(plan.faultyMs, (faultyMs) => improve({ ...best, faultyMs }));
  lower(drawPlan(seed, best).operations, (operations) => improve({ ...best, operations }));
  return best;
}

/** Leaves out halves, then quarters and so on, and at last single kinds. */
function leaveOut(kinds: FaultKind[], improve: (without: readonly FaultKind[]) => boolean): void {
  let left = kinds;
  for (let size = Math.ceil(left.length / 2); size >= 1; size = size === 1 ? 0 : Math.ceil(size / 2)) {
    for (let at = 0; at < left.length;) {
      const some = left.slice(at, at + size);
      if (improve(some)) left = left.filter((kind) => !some.includes(kind));
      else at += size;
    }
  }
}

/** Bisects between 1 and `from` for a low value that still fails. */
function lower(from: number, improve: (value: number) => boolean): void {
  let high = from;
  let low = 0;
  while (high - low > Math.max(1, from / 64)) {
    const middle = Math.floor((low + high) / 2);
    if (middle >= 1 && improve(middle)) high = middle;
    else low = middle;
  }
}

/** The kinds of faults that must occur in a run of many seeds with these options. */
export function kindsOf({ engine = "memory", without = [] }: PlanOptions): readonly FaultKind[] {
  return FAULT_KINDS.filter((kind) => !without.includes(kind) && (engine === "native" || !ENGINE_KINDS.has(kind)));
}
