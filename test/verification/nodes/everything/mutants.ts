/** The faults of writers beside Paxos. Only random seeds hunt them: each shows that the profile reaches a narrow window. */
import { OldRecords } from "../../../../src/replica/flush/old-records.js";
import { TurnLoop } from "../../../../src/replica/loop/turn.js";
import { Dropper } from "../../../../src/replica/moves/dropper.js";
import { SlotIndex } from "../../../../src/replica/moves/slot-index.js";
import { NativeStore } from "../../../../src/storage/native/native-store.js";
import { around } from "../../swarm/mutants/replaced.js";
import { BACKUP_MUTANTS } from "../backups/profile.js";
import type { NodesMutant } from "../profile.js";

type Patch = NodesMutant["apply"];

function all(...patches: readonly Patch[]): Patch {
  return () => {
    const removals = patches.map((apply) => apply());
    return () => {
      for (const remove of removals.toReversed()) remove();
    };
  };
}

function during<T>(patch: Patch, run: () => T): T {
  const remove = patch();
  try {
    return run();
  } finally {
    remove();
  }
}

const deletesAnyPosition = around(NativeStore, "drop", (drop, [key]) => drop(key));
const noBatchEnds = around(TurnLoop, "hasEnded", () => false);

/** A replica binds `note` when it opens, so the patch must be there all the time. */
function dropsUnnoticed(): () => void {
  let isDropping = false;
  return all(
    around(SlotIndex, "note", (note, given) => (isDropping ? undefined : note(...given))),
    around(Dropper, "beat", (beat) => {
      isDropping = true;
      beat();
      isDropping = false;
    }),
  )();
}

export const EVERYTHING_MUTANTS: readonly NodesMutant[] = [
  {
    name: "second-flush-deletes-new-record",
    rule: "D41",
    apply: all(
      deletesAnyPosition,
      around(OldRecords, "onHidden", (onHidden, given) => during(noBatchEnds, () => onHidden(...given))),
    ),
  },
  {
    name: "given-up-copy-passes-for-complete",
    rule: "M16",
    apply: dropsUnnoticed,
  },
  {
    name: "flush-deletes-imported-key",
    rule: "D41",
    // Few seeds draw all of this: the receiver of a move dies, and is slow to delete flushed records.
    plan: {
      ...{ nodes: 1, changes: ["grow"], pausesMoves: false, starved: "flush" },
      ...{ faults: ["kill"], faultEveryMs: 3000, hasVictim: true },
    },
    apply: deletesAnyPosition,
  },
  ...BACKUP_MUTANTS.slice(0, 1).map((mutant) => ({ ...mutant, name: `${mutant.name}-beside-everything` })),
];
