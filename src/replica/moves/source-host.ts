/** What the sending side of a move needs of its replica. */
import type { ClusterMap, SlotInterval } from "../../map/cluster-map.ts";
import type { Store } from "../../storage/store.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import type { SlotNotes } from "../gate/slot-notes.ts";
import type { Member, MoveMessage } from "./exchange.ts";
import type { HeldKeys } from "./held-keys.ts";
import type { SlotIndex } from "./slot-index.ts";
import type { ValueReads } from "./value-reads.ts";

export interface SourceHost {
  readonly group: number;
  readonly store: Store;
  /** See Sizes. */
  readonly mostPageKeys: number;
  readonly open: OpenSlots;
  readonly index: SlotIndex;
  readonly notes: SlotNotes;
  readonly held: HeldKeys;
  readonly reads: ValueReads;
  readonly map: () => ClusterMap | null;
  /** True if this replica has frozen the slots, and knows what it holds there. */
  readonly isFrozen: (slots: SlotInterval) => boolean;
  /** True if this replica serves, and has a vote for every key of its slots. */
  readonly isWhole: () => boolean;
  /** Returns false if the message was not sent. */
  readonly send: (to: Member, message: MoveMessage) => boolean;
  readonly tick: () => number;
  /** Submits the store's batch soon, and with it the reads. */
  readonly schedule: () => void;
}
