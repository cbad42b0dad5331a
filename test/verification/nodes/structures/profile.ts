/** Structures on tiny pages, which are freed without delay, while nodes fail and slots move. */
import { oneOf } from "../../draw.ts";
import type { Profile } from "../profile.ts";
import { drawCommits } from "../transactions/tuning.ts";
import { STRUCTURE_MUTANTS, TASK_MUTANTS } from "./mutants.ts";
import { StructureWorkload } from "./workload.ts";

export const STRUCTURES: Profile = {
  name: "structures",
  plan: (random) => ({
    ...oneOf(random, [
      { nodes: 3, changes: [], thinkMs: 20 },
      { nodes: 6, changes: [], thinkMs: 40 },
      { nodes: 3, changes: ["grow"] },
      { nodes: 3, changes: ["replace"], thinkMs: 100 },
      { nodes: 6, changes: ["shrink"] },
    ] as const),
    tuning: {
      ...drawCommits(random),
      pages: {
        sizes: { rootBytes: 100, pageBytes: oneOf(random, [128, 256]), maxChildren: 4 },
        cacheBytes: oneOf(random, [0, 0, 10_000]),
        freeDelayMs: 0,
        sweepPauseMs: oneOf(random, [120, 600]),
        sweepStepMs: 5,
        fenceAfterMs: 0,
      },
    },
  }),
  workload: (world) => new StructureWorkload(world),
  mustOccur: [
    "pop",
    "move",
    "trim",
    "hand-off",
    "forgotten",
    "grow",
    "replace",
    "shrink",
    "pages: freed",
    "pages: swept",
    "pages: fences",
  ],
  mutants: STRUCTURE_MUTANTS,
};

/** The same with limits so low that strings lie in pages, and that copies, removals and reads become tasks. */
export const TASKS: Profile = {
  name: "tasks",
  plan: (random) => {
    const plan = STRUCTURES.plan?.(random) ?? {};
    const sizes = { ...plan.tuning?.pages?.sizes, longElements: oneOf(random, [1, 4]), plainBytes: 40 };
    return { ...plan, tuning: { ...plan.tuning, pages: { ...plan.tuning?.pages, sizes } } };
  },
  workload: (world) => new StructureWorkload(world, [], "long"),
  mustOccur: [
    "rename",
    "cut",
    "paged string",
    "one task",
    "several tasks",
    "grow",
    "replace",
    "shrink",
    "pages: swept",
  ],
  mutants: TASK_MUTANTS,
};
