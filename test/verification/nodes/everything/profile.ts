/**
 * The profile "everything" of `npm run sim`: all work that writes or deletes records beside key instances, side by side. Each
 * seed draws a subset of it (swarm testing, Groce et al., 2012), and the sizes of its steps.
 */
import type { Random } from "../../../../src/base/random.ts";
import { type Sizes, USUAL_SIZES } from "../../../../src/base/sizes.ts";
import { DEFAULT_REPAIR } from "../../../../src/replica/common/options.ts";
import { Participant } from "../../../../src/replica/collection/participant.ts";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import { AIMED_COUNTS } from "../aimed-crashes.ts";
import { SMALL_STORES } from "../connections/ballast.ts";
import { COPY_COUNTS } from "../joint/copied-files.ts";
import { NODE_FAULTS } from "../faults.ts";
import { drawOutage } from "../joint/outages.ts";
import type { NodesPlan, Profile, World } from "../profile.ts";
import { ShortLives } from "../short-lives.ts";
import { checkSlotIndexes } from "./index-check.ts";
import { EVERYTHING_MUTANTS } from "./mutants.ts";
import { starveWork } from "./starvation.ts";
import { EverythingWorkload } from "./workload.ts";

/** A fault that needs a walk of several steps can also need steps of several keys. So the range is wide. */
function drawSizes(random: Random): Sizes {
  return {
    stepKeys: oneOf(random, [2, 7, 20, 20, USUAL_SIZES.stepKeys]),
    pageKeys: oneOf(random, [1, 4, 20, USUAL_SIZES.pageKeys]),
    batchBytes: oneOf(random, [300, 3000, USUAL_SIZES.batchBytes, USUAL_SIZES.batchBytes]),
    windowBytes: oneOf(random, [2048, USUAL_SIZES.windowBytes, USUAL_SIZES.windowBytes]),
    delayTicks: oneOf(random, [100, 500, 1500]),
  };
}

function drawCluster(random: Random): Partial<NodesPlan> {
  return oneOf<Partial<NodesPlan>>(random, [
    { nodes: 3, changes: [] },
    { nodes: 3, changes: [] },
    { nodes: 3, changes: [] },
    { nodes: 3, changes: [], ...SMALL_STORES },
    { nodes: 5, changes: [] },
    { nodes: 3, changes: ["replace"] },
    { nodes: 1, changes: ["grow"] },
    { nodes: 1, changes: ["grow"] },
    { nodes: 3, changes: ["grow"] },
    { nodes: 3, changes: ["grow"] },
    { nodes: 5, changes: ["three-copies"] },
    { nodes: 6, changes: ["shrink"] },
  ]);
}

function plan(random: Random): Partial<NodesPlan> {
  const others = [...NODE_FAULTS, "restart-storm", "crash-in-recovery"] as const;
  const collection = { collects: random.chance(0.5), passSeconds: oneOf(random, [0.5, 2]), retryMs: 20 };
  return {
    ...drawCluster(random),
    isCoarse: true,
    faults: [
      ...(["kill", "pause"] as const).filter(() => random.chance(0.7)),
      ...others.filter(() => random.chance(0.15)),
    ],
    faultEveryMs: oneOf(random, [200, 600]),
    faultyMs: 4000,
    faultyMsPerChange: 3000,
    hasVictim: random.chance(0.7),
    slowDiskMs: oneOf(random, [0, 0, 20, 100, 300]),
    hasEagerWriters: random.chance(0.7),
    starved: oneOf(random, [null, null, "flush", "flush", "flush", "collection", "repair", "expiry"] as const),
    pausesMoves: random.chance(0.7),
    fillsStores: random.chance(0.3),
    clients: 2 + random.below(3),
    thinkMs: oneOf(random, [150, 400]),
    patienceMs: 2000 * DEFAULT_REPAIR.verifySeconds,
    tuning: {
      sizes: drawSizes(random),
      collection: { ...collection, atOnce: oneOf(random, [1, 4, 16]) },
      repair: random.chance(0.5) ? { manyKeys: 0 } : {},
    },
    putsCopyBack: random.chance(0.5),
  };
}

function probes(world: World): (() => () => void)[] {
  return [
    ...checkSlotIndexes(world),
    ...starveWork(world),
    around(Participant, "deleteDead", (deleteDead, all) => {
      const deleted = deleteDead(...all);
      world.count("collected key", deleted);
      return deleted;
    }),
  ];
}

export const EVERYTHING: Profile = {
  name: "everything",
  plan,
  workload: (world) => new ShortLives(world, new EverythingWorkload(world)),
  probes,
  epilogue: drawOutage,
  changingWays: 0.5,
  mustOccur: [
    ...["FLUSHDB", "ASYNC", "FLUSHALL", "MULTI", "backup", "collected key", "DISKFULL"],
    ...["burst of writes", "burst of deletions", "burst of expiring", "imported key", "indexed key"],
    ...["grow", "replace", "shrink", "paused moves", "slow-disk", "kill", "restart-storm"],
    ...["short life", ...AIMED_COUNTS, ...COPY_COUNTS],
  ],
  mutants: EVERYTHING_MUTANTS,
};
