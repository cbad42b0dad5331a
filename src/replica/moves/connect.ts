/** Creates the slot gate of a replica, with what it needs of the turn loop. */
import type { Context } from "../../paxos/context.js";
import type { Store } from "../../storage/store.js";
import type { HashRanges } from "../gate/ranges.js";
import type { Pauses } from "../loop/pauses.js";
import { HeldKeys } from "./held-keys.js";
import { SlotGate } from "../gate/slot-gate.js";
import { SlotIndex } from "./slot-index.js";
import type { SlotNotes } from "../gate/slot-notes.js";

interface GateParts {
  readonly store: Store;
  readonly context: Context;
  readonly slotNotes: SlotNotes;
  readonly ranges: HashRanges;
}

interface Turns {
  readonly endedThrough: number;
  hasEnded(token: number): boolean;
  putApart(put: () => void): number;
  readonly pauses: Pauses;
}

export function newSlotGate({ store, slotNotes, context, ranges }: GateParts, turns: Turns): SlotGate {
  const host = {
    store,
    held: new HeldKeys(store, context, ranges),
    submit: () => turns.putApart(() => undefined),
    endedThrough: () => turns.endedThrough,
    hasEnded: turns.hasEnded.bind(turns),
  };
  // Another replica may still ask for a page of a key list from an earlier start. So each start numbers the editions of
  // its lists differently.
  const index = new SlotIndex(host, context.incarnation + 1);
  return new SlotGate(slotNotes, index, context, (inputs) => turns.pauses.sendElsewhere(inputs));
}
