/** The profile "mixed" of `npm run sim`: each seed draws some of all faults, and workloads that run side by side. */
import { DEFAULT_REPAIR } from "../../../src/replica/common/options.ts";
import { oneOf, shuffled } from "../draw.ts";
import { before } from "./clients.ts";
import { CONNECTIONS } from "./connections/profile.ts";
import { ALL_FAULTS } from "./faults.ts";
import { KeyWorkload } from "./keys.ts";
import { LOG_KEYS, LOGS } from "./logs.ts";
import type { Client, Profile, Workload, World } from "./profile.ts";
import { STRUCTURES } from "./structures/profile.ts";
import { StructureWorkload } from "./structures/workload.ts";
import { TRANSACTIONS } from "./transactions/profile.ts";

/** Each has keys of its own. */
const WORKLOADS: readonly Profile["workload"][] = [
  (world) => new KeyWorkload(world),
  (world) => new StructureWorkload(world, LOG_KEYS),
  TRANSACTIONS.workload,
  LOGS.workload,
];

/** A server takes the one listener of its node, which the logs need, and writes pages that the structures do not expect. */
const WITH_SERVERS: typeof WORKLOADS = [CONNECTIONS.workload, (world) => new KeyWorkload(world)];

function together(world: World): Workload {
  const { random } = world;
  const chosen = random.chance(0.2) ? WITH_SERVERS : shuffled(random, WORKLOADS).slice(random.below(WORKLOADS.length));
  const all = chosen.map((workload) => workload(world));
  return {
    next: (client) => oneOf(random, all).next(client),
    finish: (client) => finishEach(all, client),
    waitsFor: () => all.map((one) => one.waitsFor?.() ?? null).find((text) => text !== null) ?? null,
    check() {
      for (const one of all) one.check();
    },
  };
}

function finishEach([first, ...later]: readonly Workload[], client: Client): void {
  if (first === undefined) return client.done(true);
  if (first.finish === undefined) finishEach(later, client);
  else first.finish(before(client, () => finishEach(later, client)));
}

export const MIXED: Profile = {
  name: "mixed",
  plan: (random) => ({
    tuning: STRUCTURES.plan?.(random).tuning ?? {},
    thinkMs: 80,
    ...oneOf(random, [
      { nodes: 3, changes: [] },
      { nodes: 3, changes: [], thinkMs: 20 },
      { nodes: 5, changes: [] },
      { nodes: 6, changes: [], zones: 3 },
      { nodes: 3, changes: ["grow"] },
      { nodes: 3, changes: ["replace"] },
      { nodes: 5, changes: ["three-copies"] },
      { nodes: 6, changes: ["shrink"] },
    ] as const),
    faults: ALL_FAULTS.filter(() => random.chance(0.3)),
    faultEveryMs: oneOf(random, [100, 300]),
    faultyMs: 3000,
    // A replica that has missed the deletion of a page may learn of it only from the next comparison of all data.
    patienceMs: 2000 * DEFAULT_REPAIR.verifySeconds,
  }),
  workload: together,
  mustOccur: [
    ...ALL_FAULTS,
    "routed",
    "pages: freed",
    "several keys changed",
    "appended",
    "messages",
    "grow",
    "replace",
    "shrink",
  ],
  seedsForAll: 500,
};
