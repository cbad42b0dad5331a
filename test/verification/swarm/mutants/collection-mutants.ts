/**
 * Mutants of the collection of dead keys (rules F1 to F18). Each replaces one method of the real code during a run, and
 * the swarm must find a violation.
 */
import { Gate } from "../../../../src/replica/gate/gate.ts";
import { HashRanges } from "../../../../src/replica/gate/ranges.ts";
import { Collector } from "../../../../src/replica/collection/collector.ts";
import { Participant } from "../../../../src/replica/collection/participant.ts";
import { HorizonRestore } from "../../../../src/replica/collection/restore.ts";
import { Registers } from "../../../../src/replica/collection/registers.ts";
import { AntiEntropy, type AntiEntropyStats } from "../../../../src/replica/repair/anti-entropy.ts";
import { GENESIS } from "../../../../src/paxos/entry.ts";
import { UNDECIDED } from "../linearizability.ts";
import {
  collectMissedKey,
  collectUnknownWrite,
  decideAfterAbort,
  loseDiskAfterCollection,
  strikeDuringCollection,
  writeDuringCollection,
} from "./collection-scenarios.ts";
import type { MutantSuite } from "./mutant-suite.ts";
import { drawPlan, type PlanOptions } from "../plan.ts";
import { all, around, replaced } from "./replaced.ts";
import { writesWhileFrozen } from "./unasserted.ts";
import { runPlan } from "../run.ts";
import { byScenario, bySeeds, type Kill } from "./seeds.ts";

interface CollectionMutant {
  readonly name: string;
  readonly rule: string;
  readonly plan: PlanOptions;
  /** A short scenario that must catch the mutant. No seeds are tried then. */
  readonly scenario?: () => string | null;
  /** A scenario that is repeated for each step of a collection. */
  readonly atEachStep?: (step: number) => string | null;
  /** Replaces a method. Returns the function that restores it. */
  readonly apply: () => () => void;
}

const SMALL: PlanOptions = { engine: "memory", replicas: 3, operations: 300, keys: 3, collects: true };
const SWARM: PlanOptions = { ...SMALL, profile: "swarm" };
const PROCESSES: PlanOptions = { ...SMALL, profile: "processes" };
const NETWORK: PlanOptions = { ...SMALL, profile: "network" };
const LOSSES: PlanOptions = { ...SMALL, profile: "losses" };

export const COLLECTION_MUTANTS: readonly CollectionMutant[] = [
  {
    name: "forget_positions_restart",
    rule: "F1: an absent key is at position 0 again",
    plan: SWARM,
    apply: () => replaced(HashRanges.prototype, "absentAs", () => () => GENESIS),
  },
  {
    name: "forget_survey_majority",
    rule: "F5: surveys of a majority are enough",
    plan: NETWORK,
    scenario: collectMissedKey,
    apply: () =>
      withoutFirstPass(
        replaced(Collector.prototype, "isEnough", () => (surveys, replicas) => surveys === (replicas + 1) / 2),
      ),
  },
  {
    name: "forget_survey_ignored",
    rule: "F5: live keys are not compared",
    plan: NETWORK,
    scenario: collectMissedKey,
    apply: () => withoutFirstPass(replaced(Collector.prototype, "isSame", () => () => true)),
  },
  {
    name: "forget_undecided_ignored",
    rule: "F5: undecided entries are not compared",
    plan: PROCESSES,
    scenario: collectUnknownWrite,
    apply: () =>
      withoutFirstPass(
        replaced(Participant.prototype, "newestOf", () => ({ chosenPosition, chosenHash }) => ({
          position: chosenPosition,
          hash: chosenHash,
        })),
      ),
  },
  {
    name: "forget_horizon_kept",
    rule: "F5: the horizon does not rise above the positions of the hash range",
    plan: SWARM,
    apply: () => replaced(Collector.prototype, "horizonAbove", () => () => 1),
  },
  {
    name: "forget_frozen_accepts",
    rule: "F4: a frozen replica continues to vote",
    plan: SWARM,
    atEachStep: writeDuringCollection,
    apply: all(
      writesWhileFrozen,
      around(Gate, "stopsInRange", () => false),
    ),
  },
  {
    name: "forget_frozen_answers",
    rule: "F4, F10: a frozen replica answers state queries and reads",
    plan: PROCESSES,
    atEachStep: crashes,
    apply: all(
      writesWhileFrozen,
      around(Gate, "stopsInRange", (stops, [key, input, range]) => {
        const isQuery = input.type === "message" && ["state-query", "state-reply"].includes(input.message.type);
        return !isQuery && input.type !== "read" && input.type !== "tick" && stops(key, input, range);
      }),
    ),
  },
  {
    name: "forget_frozen_in_memory",
    rule: "F4: the frozen state is not durable",
    plan: PROCESSES,
    atEachStep: crashes,
    apply: () => unsaved("freezing"),
  },
  {
    name: "forget_horizon_in_memory",
    rule: "F8: the new horizon is not durable",
    plan: PROCESSES,
    apply: () => unsaved("resuming"),
  },
  {
    name: "forget_deletions_late",
    rule: "F8: the horizon is recorded before the deletions",
    plan: PROCESSES,
    atEachStep: crashes,
    apply: () =>
      replaced(
        Participant.prototype,
        "deleteDead",
        (original) =>
          function (this: Participant, host, range, horizon) {
            host.after(50, () => original.call(this, host, range, horizon));
            return 0;
          },
      ),
  },
  {
    name: "forget_decided_twice",
    rule: "F5, F6: the register is written without a condition",
    plan: NETWORK,
    scenario: decideAfterAbort,
    apply: () =>
      replaced(
        Registers.prototype,
        "decide",
        (original) =>
          function (this: Registers, range, value, _version, done) {
            this.read(range, (state) => original.call(this, range, value, state?.version ?? 0, done));
          },
      ),
  },
  {
    name: "forget_loss_ignored",
    rule: "F14: surveys from before a loss of state count, and horizons are not restored",
    plan: LOSSES,
    scenario: loseDiskAfterCollection,
    apply: () => {
      const putBack = replaced(Collector.prototype, "isCurrent", () => () => true);
      const restored = Object.getOwnPropertyDescriptor(HorizonRestore.prototype, "isRestored");
      Object.defineProperty(HorizonRestore.prototype, "isRestored", { get: () => true, configurable: true });
      return () => {
        putBack();
        if (restored !== undefined) Object.defineProperty(HorizonRestore.prototype, "isRestored", restored);
      };
    },
  },
];

/**
 * After a connection was made, a replica joins collections only when anti-entropy has compared all keys. This hides
 * most consequences of these mutants, so they skip it.
 */
function withoutFirstPass(putBack: () => void): () => void {
  const stats = Object.getOwnPropertyDescriptor(AntiEntropy.prototype, "stats");
  const original = stats?.get;
  if (stats === undefined || original === undefined) throw new Error("anti-entropy has statistics");
  const get = function (this: AntiEntropy): AntiEntropyStats {
    return { ...(original.call(this) as AntiEntropyStats), restoring: false };
  };
  Object.defineProperty(AntiEntropy.prototype, "stats", { get, configurable: true });
  return () => {
    putBack();
    Object.defineProperty(AntiEntropy.prototype, "stats", stats);
  };
}

/** The record of this phase is never written. */
function unsaved(phase: "freezing" | "resuming"): () => void {
  return replaced(
    HashRanges.prototype,
    "save",
    (original) =>
      function (this: HashRanges, range, lossAll, token, done) {
        if (range.phase === phase) done();
        else original.call(this, range, lossAll, token, done);
      },
  );
}

/** Events of a collection at which replicas can die, and the replicas that die together. */
const STEPS = 45;
const VICTIMS = [[0], [1], [2], [0, 1], [1, 2], [0, 2], [0, 1, 2]];

function crashes(step: number): string | null {
  for (const victims of VICTIMS) {
    const problem = strikeDuringCollection({ seed: 1, step, victims, kind: "crash" });
    if (problem !== null) return problem;
  }
  return null;
}

/** Seeds until the search for a mutant gives up. */
const SEEDS = 400;

export function huntCollectionMutant(mutant: CollectionMutant, seeds: number, lastSeed?: number): Kill | null {
  const putBack = mutant.apply();
  try {
    if (mutant.scenario !== undefined) return byScenario(mutant.scenario());
    for (let step = 1; step <= STEPS && mutant.atEachStep !== undefined; step++) {
      const violation = mutant.atEachStep(step);
      if (violation !== null) return { count: step, unit: "scenario", where: `step ${step}`, violation };
    }
    return bySeeds(seeds, lastSeed, (seed) =>
      runPlan(drawPlan(seed, mutant.plan)).violations.find((text) => !text.startsWith(UNDECIDED)),
    );
  } finally {
    putBack();
  }
}

export const suite: MutantSuite = {
  name: "forgetting",
  mutants: COLLECTION_MUTANTS,
  kill: (name, effort, lastSeed) => {
    const mutant = COLLECTION_MUTANTS.find((one) => one.name === name);
    if (mutant === undefined) throw new Error(`there is no mutant ${name}`);
    return huntCollectionMutant(mutant, Math.ceil(SEEDS * effort), lastSeed);
  },
};
