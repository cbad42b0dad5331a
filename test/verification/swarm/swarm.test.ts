/**
 * Goal: simulated clusters violate no rule, and a seed always gives the same run. Method: some seeds of `npm run sim`,
 * and several seeds run twice. Each failure prints the command that replays it.
 */
import { describe, expect, it } from "vitest";
import { drawPlan, type Plan, planWords } from "./plan.ts";
import { runPlan } from "./run.ts";
import { loseAcknowledged } from "./mutants/loss-mutants.ts";
import { CLUSTER_MUTANTS, huntMutant, runMutant } from "./mutants/mutants.ts";
import { shrink } from "./shrink.ts";

const LONG = process.env["PLOGDB_LONG"] === "1";
const SEEDS = Number(process.env["PLOGDB_SEEDS"] ?? (LONG ? 40 : 8));
const FEW = LONG ? 10 : 6;
const TWICE = LONG ? 100 : 12;
/** Each needs several seconds, so only the long run hunts them. */
const HARD_TO_CATCH = ["cluster_never_catches_up", "cluster_read_ignores_accepted"];

function violationsOf(seed: number, engine: "native" | "memory"): readonly string[] {
  const { violations } = runPlan(drawPlan(seed, { engine }));
  return violations.length === 0
    ? []
    : [`npm run sim -- --seeds 1 --seed ${seed} --profile swarm --engine ${engine}`, ...violations];
}

describe("the swarm", () => {
  it(`finds nothing in ${SEEDS} seeds on the native engine`, { tags: "slow" }, () => {
    for (let seed = 1; seed <= SEEDS; seed++) expect(violationsOf(seed, "native")).toEqual([]);
  });

  it(`finds nothing in ${FEW} seeds on the store in memory`, () => {
    for (let seed = 1; seed <= FEW; seed++) expect(violationsOf(seed, "memory")).toEqual([]);
  });

  it(`finds nothing in ${FEW} seeds whose nodes use a namespace of a shared store`, { tags: "slow" }, () => {
    for (let seed = 1; seed <= FEW; seed++) {
      const { violations } = runPlan(drawPlan(seed, { engine: "native", inNamespace: true }));
      expect(violations, `npm run sim -- --seeds 1 --seed ${seed} --in-namespace`).toEqual([]);
    }
  });

  it.each([1, 2, 3])("finds the writes of a hot key in the order of their calls, seed %i", (seed) => {
    const options = { engine: "memory", clients: 20, keys: 2, without: ["reorder", "duplicate"] } as const;
    const { violations } = runPlan(drawPlan(seed, options));
    expect(violations, `npm run sim -- --seeds 1 --seed ${seed} ${planWords(options).join(" ")}`).toEqual([]);
  });

  it.each([1, 2])("finds the writes in that order during collections too, seed %i", (seed) => {
    const options = { engine: "memory", profile: "repair", clients: 16, keys: 1, collects: true } as const;
    const { violations } = runPlan(drawPlan(seed, options));
    expect(violations, `npm run sim -- --seeds 1 --seed ${seed} ${planWords(options).join(" ")}`).toEqual([]);
  });

  it(`finds nothing in ${FEW} seeds with a distant replica and a hot key`, () => {
    const options = { engine: "memory", clients: 20, keys: 1, distantMs: 8 } as const;
    for (let seed = 1; seed <= FEW; seed++) {
      const { violations } = runPlan(drawPlan(seed, options));
      expect(violations, `npm run sim -- --seeds 1 --seed ${seed} ${planWords(options).join(" ")}`).toEqual([]);
    }
  });

  it("finds nothing while dead keys are collected", { tags: "slow" }, () => {
    const runs = [
      { seed: 1, profile: "swarm" },
      { seed: 2, profile: "losses" },
      { seed: 3, profile: "repair" },
    ] as const;
    for (const { seed, profile } of runs) {
      const { violations } = runPlan(drawPlan(seed, { engine: "memory", collects: true, profile }));
      expect(violations, `npm run sim -- --seeds 1 --seed ${seed} --profile ${profile} --collects`).toEqual([]);
    }
  });

  it(`has the same trace and the same bytes on all disks when a seed runs again, for ${TWICE} seeds`, {
    tags: "slow",
  }, () => {
    const resultOf = (plan: Plan): readonly unknown[] => {
      let disks: readonly string[] = [];
      const { traceHash, events } = runPlan(plan, {
        onEnd: (cluster) => {
          disks = cluster.disks.map((disk) => disk.fingerprint());
        },
      });
      return [traceHash, events, disks];
    };
    for (let seed = 1; seed <= TWICE; seed++) {
      const plan = drawPlan(seed, { engine: seed % 4 === 0 ? "memory" : "native", operations: 50, faultyMs: 600 });
      expect(resultOf(plan), `seed ${seed}`).toEqual(resultOf(plan));
    }
  });

  it("has the same trace with and without a log", () => {
    const plan = drawPlan(3, { engine: "native", operations: 100 });
    expect(runPlan(plan, { withLog: true }).traceHash).toBe(runPlan(plan).traceHash);
  });
});

describe("an acknowledged value whose replicas were lost", () => {
  it.each(["down", "lost later", "lost at once"] as const)("is not answered from what is left: one is %s", (then) => {
    expect(loseAcknowledged(then)).toBe(null);
  });
});

describe("mutants of clusters", { tags: "slow" }, () => {
  for (const mutant of CLUSTER_MUTANTS) {
    it(`${mutant.name} (${mutant.rule}) is caught`, {
      timeout: 600_000,
      tags: HARD_TO_CATCH.includes(mutant.name) ? ["long"] : [],
    }, () => {
      expect(huntMutant(mutant, 80), "no seed catches it").not.toBe(null);
    });
  }

  it("fail with a log and a smaller command: a majority of one", () => {
    const [mutant] = CLUSTER_MUTANTS;
    if (mutant === undefined) throw new Error("no mutant");
    expect(mutant.name).toBe("cluster_majority_of_one");
    expect(runMutant(mutant, 1).violations.length).toBeGreaterThan(0);
    const smallest = shrink(2, { engine: "memory" }, () => undefined, { tamper: mutant.make() });
    expect(smallest.operations).toBeLessThan(30);
    const { violations, log } = runPlan(drawPlan(2, smallest), { tamper: mutant.make(), withLog: true });
    expect(violations.length).toBeGreaterThan(0);
    expect(log.some((line) => line.includes("VIOLATION"))).toBe(true);
  });
});
