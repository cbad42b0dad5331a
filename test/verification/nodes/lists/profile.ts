/** The profiles "lists" and "ranges" of `npm run sim`, and mutants that each break one rule of docs/internals/lists.md. */
import { RunLists } from "../../../../src/executor/lists/run-lists.ts";
import { isDeadMark } from "../../../../src/replica/gate/dead-marks.ts";
import { GroupNames } from "../../../../src/replica/group-names.ts";
import { ClusterKeys } from "../../../../src/services/keys/cluster-keys.ts";
import { GroupPoll } from "../../../../src/services/keys/group-poll.ts";
import { oneOf } from "../../draw.ts";
import { around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant, Profile } from "../profile.ts";
import { ListWorkload } from "./workload.ts";
import { PrefixWatch } from "../../../../src/services/keys/prefix-watch.ts";

const BUSY = {
  nodes: 3,
  changes: [],
  thinkMs: 15,
  faultyMs: 700,
  faults: ["slow-disk", "clog"],
  faultEveryMs: 100,
} as const;

const MUTANTS: readonly NodesMutant[] = [
  { name: "one-member-lists", rule: "L2", plan: BUSY, apply: around(GroupPoll, "quorumOf", () => 1) },
  {
    name: "doubtful-keys-unread",
    rule: "L2",
    plan: BUSY,
    apply: around(ClusterKeys, "absentAmong", (absentAmong, [, filter]) => absentAmong([], filter)),
  },
  {
    name: "lists-moved-slots",
    rule: "L3",
    plan: { nodes: 3, changes: ["grow"], thinkMs: 60, faults: ["partition", "clog", "pause"], faultEveryMs: 100 },
    apply: around(GroupNames, "takesPartIn", () => true),
  },
  {
    name: "counts-without-digests",
    rule: "L4",
    plan: { ...BUSY, faults: ["partition", "clog", "slow-disk"] },
    apply: around(GroupNames, "tally", (tally, all) => {
      const found = tally(...all);
      return found && { ...found, doubtful: [], digests: found.digests.map(() => 0) };
    }),
  },
  {
    name: "count-ignores-own-keys",
    rule: "L6",
    plan: BUSY,
    apply: around(RunLists, "count", (count, all) => count(...all) - 1),
  },
];

/** A run has few keys, so L9 is tried for each doubtful one. */
const PROBES = () => [around(ClusterKeys, "mostToRead", () => 0)];

export const LISTS: Profile = {
  name: "lists",
  plan: (random) =>
    oneOf(random, [
      { nodes: 3, changes: [], thinkMs: 25, faultyMs: 700, faultEveryMs: 150 },
      { nodes: 3, changes: [], thinkMs: 80, faultyMs: 3000, faultEveryMs: 200 },
      { nodes: 5, changes: [], thinkMs: 40, faultyMs: 1000 },
      { nodes: 6, groups: "separate", changes: [], thinkMs: 30, faultyMs: 800 },
      { nodes: 3, changes: ["grow"], thinkMs: 150, faultyMs: 500 },
      { nodes: 3, changes: ["replace"], thinkMs: 100, faultyMs: 500 },
    ] as const),
  workload: (world) => new ListWorkload(world, "commands"),
  mustOccur: ["KEYS", "SCAN", "DBSIZE", "RANDOMKEY", "FLUSHDB", "script", "MULTI", "kill", "grow", "replace"],
  probes: PROBES,
  mutants: MUTANTS,
};

const CUT = {
  nodes: 6,
  groups: "separate",
  changes: [],
  thinkMs: 40,
  faults: ["partition", "kill"],
  faultyMs: 1500,
  faultEveryMs: 200,
} as const;

const RANGE_MUTANTS: readonly NodesMutant[] = [
  { name: "one-member-ranges", rule: "L7", plan: BUSY, apply: around(GroupPoll, "quorumOf", () => 1) },
  {
    name: "range-trusts-doubtful-keys",
    rule: "L7",
    plan: BUSY,
    apply: around(ClusterKeys, "namesIn", function* (namesIn, all) {
      const found = yield* namesIn(...all);
      return "code" in found ? found : { ...found, versions: found.versions.map((one) => Math.max(0, one)) };
    }),
  },
  {
    name: "undecided-tombstones-count",
    rule: "L9",
    plan: BUSY,
    apply: around(ClusterKeys, "isDead", (_isDead, [majority, at]) =>
      majority.some(({ marks }) => isDeadMark(marks[at] ?? "")),
    ),
  },
  { name: "watch-ignores-gaps", rule: "L8", plan: CUT, apply: around(PrefixWatch, "onGap", () => undefined) },
  { name: "watch-keeps-deleted-keys", rule: "L8", plan: CUT, apply: around(PrefixWatch, "missingIn", () => []) },
];

export const RANGES: Profile = {
  name: "ranges",
  plan: (random) =>
    oneOf(random, [
      { nodes: 3, changes: [], thinkMs: 25, faultyMs: 700, faultEveryMs: 150 },
      { nodes: 3, changes: [], thinkMs: 80, faultyMs: 3000, faultEveryMs: 200 },
      { nodes: 6, groups: "separate", changes: [], thinkMs: 40, faultyMs: 1500, faultEveryMs: 200 },
      { nodes: 6, changes: ["shrink"], thinkMs: 150, faultyMs: 500 },
      { nodes: 3, changes: ["grow"], thinkMs: 150, faultyMs: 500 },
      { nodes: 3, changes: ["replace"], thinkMs: 100, faultyMs: 500 },
    ] as const),
  workload: (world) => new ListWorkload(world, "library"),
  mustOccur: [
    "range of names",
    "range of values",
    "watched deletions",
    "FLUSHDB",
    "kill",
    "partition",
    "grow",
    "shrink",
  ],
  probes: PROBES,
  mutants: RANGE_MUTANTS,
};
