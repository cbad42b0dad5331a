/**
 * Mutants of the rules for moving slots (M1 to M13 in docs/internals/moving-slots.md). Each replaces methods of the
 * real code.
 */
import { type ClusterMap, heldRange } from "../../../src/map/cluster-map.ts";
import { ClusterMapService } from "../../../src/node/cluster-map-service.ts";
import { MoveAgreement } from "../../../src/replica/moves/agreement.ts";
import { SlotStates } from "../../../src/replica/gate/slot-states.ts";
import { HeldKeys } from "../../../src/replica/moves/held-keys.ts";
import { SlotNotes } from "../../../src/replica/gate/slot-notes.ts";
import { replaced } from "../swarm/mutants/replaced.ts";
import { lateCoordinator, replicaBehindAtClose, restartWithOldMap, undecidedAtClose } from "./move-scenarios.ts";
import type { NodesMutant, NodesPlan } from "./profile.ts";

/** All slots move from one group to a few others, with many clients and faults. */
const BUSY: Partial<NodesPlan> = {
  isCoarse: true,
  nodes: 5,
  changes: ["three-copies"],
  clients: 8,
  thinkMs: 30,
  faultEveryMs: 60,
  faultyMs: 0,
};

/** The map in which a range that is being taken over is back in its old group. */
function reverted(map: ClusterMap): ClusterMap {
  const ranges = map.ranges.map((one) => (one.stage === "take" ? heldRange(one, one.group, one.wasMoved) : one));
  return { ...map, ranges };
}

function all(...restore: readonly (() => void)[]): () => void {
  return () => {
    for (const run of restore) run();
  };
}

export const MOVE_MUTANTS: readonly NodesMutant[] = [
  {
    name: "move_frozen_serves",
    rule: "a frozen replica continues to vote and to serve",
    plan: BUSY,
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
    scenario: restartWithOldMap,
    apply: () => replaced(SlotNotes.prototype, "isOutdated", () => () => false),
  },
  {
    name: "move_one_report",
    rule: "the report of one replica is enough",
    scenario: replicaBehindAtClose,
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
    scenario: undecidedAtClose,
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
    plan: BUSY,
    apply: () =>
      all(
        replaced(SlotStates.prototype, "hasImported", () => () => true),
        replaced(MoveAgreement.prototype, "isCopied", () => () => true),
      ),
  },
  {
    name: "move_reverted",
    rule: "a range that is being taken over returns to the old group",
    plan: BUSY,
    apply: () =>
      replaced(
        ClusterMapService.prototype,
        "change",
        (change) =>
          function (this: ClusterMapService, edit, done) {
            const reverts = (map: ClusterMap): boolean =>
              map.version % 2 === 0 && map.ranges.some(({ stage }) => stage === "take");
            change.call(this, (map) => (reverts(map) ? reverted(map) : edit(map)), done);
          },
      ),
  },
  {
    name: "move_blind_map",
    rule: "a coordinator writes the map over one that it does not know",
    scenario: lateCoordinator,
    apply: () =>
      replaced(
        ClusterMapService.prototype,
        "change",
        (change) =>
          function (this: ClusterMapService, edit, done) {
            const known = this.map;
            change.call(this, () => edit(known), done);
          },
      ),
  },
];
