// Goal: slots move between groups while clients continue, and nothing acknowledged is lost or read stale. Method: random walks of
// whole replicas on virtual time. Processes die, connections are cut, disks get lost, and dead keys are collected. Mutants of the
// rules must be caught.
import { describe, expect, it } from "vitest";
import { MOVE_MUTANTS, suite } from "./mutants.js";
import { type MoveWalkOptions, walkMoves } from "./walk.js";

const LONG = process.env["PLOGDB_LONG"] === "1";

const WALKS: readonly (Omit<MoveWalkOptions, "seed"> & { readonly name: string; readonly seeds: number })[] = [
  { name: "through three groups", seeds: 1 },
  { name: "with collections", seeds: 1, collects: true },
  { name: "of few keys, under many faults", seeds: 6, isShort: true },
  { name: "to a group with fewer replicas", seeds: 1, isShort: true, sizes: [5, 3] },
  { name: "from a single node", seeds: 1, isShort: true, sizes: [1, 3] },
];

const SLOW = ["through three groups", "with collections", "of few keys, under many faults"];

describe("moving slots loses nothing in random walks", () => {
  for (const { name, seeds, ...options } of WALKS) {
    it(name, { tags: SLOW.includes(name) ? "slow" : [] }, () => {
      for (let seed = 1; seed <= seeds; seed++) {
        const { violations, counts } = walkMoves({ seed, ...options });
        expect(violations, `seed ${seed}`).toEqual([]);
        expect(counts["operations"]).toBeGreaterThan(100);
      }
    });
  }
});

describe("mutants of the rules for moves", { tags: "slow" }, () => {
  for (const mutant of MOVE_MUTANTS) {
    it.runIf(LONG || mutant.isHard !== true)(`${mutant.name} (${mutant.rule}) is caught`, () => {
      const kill = suite.kill(mutant.name, 1);
      expect(kill, "no seed catches it").not.toBe(null);
      // A change of the messages gives the seed other events. Then another seed has to catch the mutant.
      if (kill !== null && kill.count > 1)
        console.log(`seed ${mutant.seed} does not catch it any more; ${kill.where} does`);
    });
  }
});
