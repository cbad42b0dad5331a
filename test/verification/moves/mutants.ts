/**
 * Mutants of the rules for moving slots (M1 to M13 in docs/moving-slots.md). Each replaces one method of the real code, or one step of the
 * coordinators, during short random walks. One of them must find a violation.
 */
import { MoveAgreement } from "../../../src/replica/moves/agreement.js";
import { SlotStates } from "../../../src/replica/gate/slot-states.js";
import { HeldKeys } from "../../../src/replica/moves/held-keys.js";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.js";
import type { MutantSuite } from "../swarm/mutants/mutant-suite.js";
import { replaced } from "../swarm/mutants/replaced.js";
import { coordination } from "./groups.js";
import { type MoveWalkOptions, walkMoves } from "./walk.js";

interface MoveMutant {
  readonly name: string;
  readonly rule: string;
  /** A seed that catches it. */
  readonly seed: number;
  /** Few seeds catch it, so only long runs look for one. */
  readonly isHard?: boolean;
  readonly options?: Partial<MoveWalkOptions>;
  /** Replaces a method. Returns the function that restores it. */
  readonly apply: () => () => void;
}

function switched(name: "writesBlindly" | "revertsTake"): () => void {
  coordination[name] = true;
  return () => {
    coordination[name] = false;
  };
}

function all(...restore: readonly (() => void)[]): () => void {
  return () => {
    for (const run of restore) run();
  };
}

export const MOVE_MUTANTS: readonly MoveMutant[] = [
  {
    name: "move_frozen_serves",
    rule: "a frozen replica continues to vote and to serve",
    seed: 6,
    apply: () =>
      replaced(
        SlotStates.prototype,
        "stateOf",
        (stateOf) =>
          function (this: SlotStates, range, slot) {
            return stateOf.call(this, range.stage === "close" ? { ...range, stage: "copy" } : range, slot);
          },
      ),
  },
  {
    name: "move_old_map",
    rule: "a restarted replica acts on an older map than before",
    seed: 13,
    isHard: true,
    apply: () => replaced(SlotNotes.prototype, "isOutdated", () => () => false),
  },
  {
    name: "move_one_report",
    rule: "the report of one replica is enough",
    seed: 27,
    isHard: true,
    options: { faults: ["cut"] },
    apply: () =>
      all(
        replaced(MoveAgreement.prototype, "agreedState", () => (_before, now) => {
          const one = now.find((report) => report !== null && report.frozen !== null)?.frozen ?? null;
          return one && { digest: one.digest, horizon: one.horizon };
        }),
        // Otherwise such a move would seldom get so far.
        replaced(MoveAgreement.prototype, "isCopied", () => ({ digest }, fresh) => {
          return fresh.some((report) => report?.copy === digest);
        }),
      ),
  },
  {
    name: "move_undecided_ignored",
    rule: "undecided entries do not count",
    seed: 9,
    apply: () =>
      replaced(
        HeldKeys.prototype,
        "stateIn",
        (stateIn) =>
          function (this: HeldKeys, key, position, header, _wanted, horizon) {
            return stateIn.call(this, key, position, header, "chosen", horizon);
          },
      ),
  },
  {
    name: "move_starts_empty",
    rule: "a new replica votes before it has imported the range",
    seed: 7,
    isHard: true,
    apply: () =>
      all(
        replaced(SlotStates.prototype, "hasImported", () => () => true),
        replaced(MoveAgreement.prototype, "isCopied", () => () => true),
      ),
  },
  {
    name: "move_reverted",
    rule: "a range that is being taken over returns to the old group",
    seed: 1,
    apply: () => switched("revertsTake"),
  },
  {
    name: "move_blind_map",
    rule: "a coordinator writes the map over one that it does not know",
    seed: 5,
    isHard: true,
    apply: () => switched("writesBlindly"),
  },
];

/** What the walk with this seed finds with the mutant, or null. */
export function huntMoveMutant({ apply, options }: MoveMutant, seed: number): string | null {
  const restore = apply();
  try {
    return walkMoves({ seed, isShort: true, ...options }).violations[0] ?? null;
  } catch (error) {
    return String(error);
  } finally {
    restore();
  }
}

/** Seeds that are tried for a mutant. */
const MOST_SEEDS = 200;

export const suite: MutantSuite = {
  name: "moves",
  mutants: MOVE_MUTANTS,
  kill: (name, effort) => {
    const mutant = MOVE_MUTANTS.find((one) => one.name === name);
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
    const most = Math.ceil(MOST_SEEDS * effort);
    for (let seed = mutant.seed, count = 1; count <= most; seed = count++) {
      const violation = huntMoveMutant(mutant, seed);
      if (violation !== null) return { count, unit: "seeds", where: `seed ${seed}`, violation };
    }
    return null;
  },
};
