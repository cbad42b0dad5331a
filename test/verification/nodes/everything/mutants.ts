/**
 * The faults of writers beside Paxos. Random seeds hunt those without a scenario. A plan only fixes some of the profile's
 * draws, which few seeds have together. The operations, the sizes and the moments of all faults are still drawn.
 */
import { OldRecords } from "../../../../src/replica/flush/old-records.ts";
import { RecordWriter } from "../../../../src/replica/loop/record-writer.ts";
import { TurnLoop } from "../../../../src/replica/loop/turn.ts";
import { Dropper } from "../../../../src/replica/moves/dropper.ts";
import { SlotIndex } from "../../../../src/replica/moves/slot-index.ts";
import { all, around } from "../../swarm/mutants/replaced.ts";
import type { NodesMutant } from "../profile.ts";
import { importBesideFlush } from "./interrupted-copy.ts";

type Patch = NodesMutant["apply"];

function during<T>(patch: Patch, run: () => T): T {
  const remove = patch();
  try {
    return run();
  } finally {
    remove();
  }
}

const deletesAnyPosition = around(RecordWriter, "dropThrough", (_dropThrough, [key], writer) => writer.erase(key));
const noBatchEnds = around(TurnLoop, "hasEnded", () => false);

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
    plan: {
      ...{ nodes: 3, changes: [], faults: [], thinkMs: 150 },
      ...{ slowDiskMs: 50, hasEagerWriters: true, starved: null },
    },
    apply: all(
      deletesAnyPosition,
      around(OldRecords, "onHidden", (onHidden, given) => during(noBatchEnds, () => onHidden(...given))),
    ),
  },
  {
    name: "given-up-copy-passes-for-complete",
    rule: "M16",
    plan: { nodes: 1, changes: ["grow"], pausesMoves: true, faults: ["kill", "pause"], hasVictim: true },
    apply: dropsUnnoticed,
  },
  {
    name: "flush-deletes-imported-key",
    rule: "D41",
    scenario: () => importBesideFlush().violations[0] ?? null,
    apply: deletesAnyPosition,
  },
];
