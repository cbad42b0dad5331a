/** The profiles of `npm run sim` that run whole nodes. */
import { oneOf } from "../draw.ts";
import { FEATURES } from "../model/operations.ts";
import { BACKUPS } from "./backups/profile.ts";
import { CONNECTIONS } from "./connections/profile.ts";
import { COPIES } from "./copies.ts";
import { EVERYTHING } from "./everything/profile.ts";
import { FILLING } from "./filling.ts";
import { JOINT } from "./joint/profile.ts";
import { KeyWorkload } from "./keys.ts";
import { LOGS } from "./logs.ts";
import { MEMORY } from "./memory.ts";
import { MIXED } from "./mixed.ts";
import { MOVE_MUTANTS } from "./move-mutants.ts";
import type { Profile } from "./profile.ts";
import { REPLACEMENT_MUTANTS } from "./replacement-mutants.ts";
import { ROUTER_MUTANTS } from "./router-mutants.ts";
import { SHARE_PROFILES } from "./shares/profile.ts";
import { STRUCTURES, TASKS } from "./structures/profile.ts";
import { TRANSACTIONS } from "./transactions/profile.ts";
import { LISTS, RANGES } from "./lists/profile.ts";
import { GUARANTEES } from "./lists/guarantees.ts";
import { FLUSHES } from "./flushes/profile.ts";
import { overloadProfile } from "./overload/profile.ts";
import { sicknessProfile, VERDICTS } from "./sickness/profile.ts";

const workload: Profile["workload"] = (world) => new KeyWorkload(world);

/** Three nodes grow to six, one is replaced before or after that, and three leave. */
const NODES: Profile = {
  name: "nodes",
  workload,
  mustOccur: [...FEATURES, "routed", "effects checked", "grow", "replace", "shrink"],
  mutants: ROUTER_MUTANTS,
};

/** One change that moves slots, under many faults. Groups of one and of five nodes occur too. */
const MOVES: Profile = {
  name: "moves",
  plan: (random) => ({
    ...oneOf(random, [
      { nodes: 3, changes: ["grow"] },
      { nodes: 1, changes: ["grow"] },
      { nodes: 5, changes: ["three-copies"] },
      { nodes: 6, changes: ["shrink"] },
    ] as const),
    faultEveryMs: 200,
    thinkMs: 60,
  }),
  workload,
  mustOccur: ["grow", "three-copies", "shrink"],
  mutants: MOVE_MUTANTS,
};

/** Machines are replaced in place, and run on (P33). */
const REPLACEMENT: Profile = {
  name: "replacement",
  plan: (random) => ({
    nodes: oneOf(random, [3, 3, 5, 6]),
    changes: ["replace", "replace", "replace"],
    faultEveryMs: 200,
    thinkMs: 60,
  }),
  workload,
  mustOccur: ["replace"],
  mutants: REPLACEMENT_MUTANTS,
};

/** Two nodes in each zone pass calls to each other: two machines over a shortcut, or two workers of one machine. */
const ZONES: Profile = {
  name: "zones",
  plan: (random) => ({
    ...oneOf(random, [
      { nodes: 6, zones: 3 },
      { nodes: 6, zones: 3, groups: "separate" },
      { nodes: 3, workers: 2 },
    ]),
    changes: oneOf(random, [["replace"], ["replace", "shrink"], ["shrink"]] as const),
    faultyMs: 5000,
    thinkMs: 60,
  }),
  workload,
  mustOccur: ["routed", "replace", "shrink"],
};

export const NODE_PROFILES: readonly Profile[] = [
  NODES,
  MOVES,
  COPIES,
  REPLACEMENT,
  ZONES,
  LOGS,
  STRUCTURES,
  TASKS,
  TRANSACTIONS,
  JOINT,
  ...SHARE_PROFILES,
  MIXED,
  CONNECTIONS,
  LISTS,
  RANGES,
  GUARANTEES,
  FLUSHES,
  BACKUPS,
  EVERYTHING,
  FILLING,
  MEMORY,
  overloadProfile(),
  sicknessProfile(),
  VERDICTS,
];
