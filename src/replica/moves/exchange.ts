/**
 * The messages between replicas while slots move from one group to another. A replica asks what another one holds of
 * some slots, and gets the entries that it lacks. Messages can be lost, repeated or late, so each answer repeats the
 * number of its query.
 */
import type { Key } from "../../base/key.ts";
import type { KeyEntry } from "../../codec/entry-page.ts";
import type { SlotHorizon, SlotInterval } from "../../map/cluster-map.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";

/** A replica of any group. */
export interface Member {
  readonly group: number;
  readonly replica: ReplicaId;
}

/**
 * The newest entry that a replica holds of a key. In a list of changes, hash 0 means that the replica no longer holds
 * the key.
 */
export interface HeldKey {
  readonly key: Key;
  readonly position: number;
  readonly hash: number;
}

/**
 * Where a page of keys begins, in the list of all keys or in the list of changed keys. Only the sender of the pages
 * understands these numbers.
 */
export interface PagePlace {
  /** The version of the sender's lists to which this place belongs. 0 = the first page. */
  readonly edition: number;
  readonly slot: number;
  readonly at: number;
}

export const FIRST_PAGE: PagePlace = { edition: 0, slot: 0, at: 0 };

/** Asks for the keys of some slots. */
export interface KeysQuery extends SlotInterval {
  readonly type: "keys-query";
  readonly query: number;
  readonly from: PagePlace;
}

export interface KeysReply {
  readonly type: "keys";
  readonly query: number;
  /** False if the sender cannot list the keys now. The next query should go to another replica. */
  readonly isListed: boolean;
  /** True if the sender takes no part in these slots any more, so that what it holds does not change. */
  readonly isFinal: boolean;
  readonly keys: readonly HeldKey[];
  /** Null: this was the last page. */
  readonly next: PagePlace | null;
  /**
   * The place from which a later query gets the keys that have changed since this answer. Null if the sender has no
   * such list.
   */
  readonly changes: PagePlace | null;
}

/** Asks for entries that were listed. */
export interface EntriesQuery {
  readonly type: "entries-query";
  readonly query: number;
  readonly keys: readonly HeldKey[];
}

/** An entry can be newer than the listed one. Entries that the sender no longer holds are left out. */
export interface EntriesReply {
  readonly type: "entries";
  readonly query: number;
  readonly entries: readonly KeyEntry[];
}

/** Asks a replica of the same group for the horizons of the slots that it has imported. */
export interface HorizonsQuery extends SlotInterval {
  readonly type: "horizons-query";
  readonly query: number;
}

export interface HorizonsReply {
  readonly type: "horizons";
  readonly query: number;
  /** Empty: the sender has not imported all of the slots. */
  readonly horizons: readonly SlotHorizon[];
}

export type MoveMessage = KeysQuery | KeysReply | EntriesQuery | EntriesReply | HorizonsQuery | HorizonsReply;
