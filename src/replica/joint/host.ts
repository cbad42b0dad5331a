/** What joint commits need of their replica. */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { JointMessage } from "../../codec/joint.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Context } from "../../paxos/context.ts";
import type { Entry } from "../../paxos/entry.ts";
import type { KeyInstance } from "../../paxos/key-instance.ts";
import type { VotingRights } from "../../paxos/plog.ts";
import type { Store } from "../../storage/store.ts";
import type { Keys } from "../../values/keys.ts";
import type { Counters } from "../common/counters.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import type { HashRanges } from "../gate/ranges.ts";

/** The batches of the store. */
export interface Batches {
  /** The token of the batch that is being filled. */
  readonly nextToken: number;
  /** All batches up to this token are durable. */
  readonly endedThrough: number;
  hasEnded(token: number): boolean;
}

export interface JointRecords {
  readonly batchBytes: number;
  readonly maxBatchBytes: number;
  takes(key: Key, range: number): boolean;
  writeChosen(key: Key, range: number, entry: Entry, rights: VotingRights): void;
  /** Counts a record that is put into the store directly. Unless it `isAwaited`, its batch may stay open for a while. */
  onOwnRecord(bytes: number, isAwaited: boolean): void;
  submit(): void;
  submitIfLarge(): void;
}

/** The key instances, and what waits for them. */
export interface JointKeys {
  instanceOf(key: Key): KeyInstance | undefined;
  /** A value of the key is being read for an instance, or a record is being written without one. */
  isTaken(key: Key): boolean;
  /** A commit that changes the key is held (C28). */
  onHeld(key: Key): void;
  onChange(key: Key, before: Entry, chosen: Entry): void;
  /** No commit holds these keys any more, and inputs or instances have waited for that. */
  onReleased(keys: readonly Key[]): void;
  /** Sends the peer the chosen entry of the key, if that lies above `position`. */
  offerNewer(peer: ReplicaId, key: Key, position: number): void;
  sendChosen(peer: ReplicaId, key: Key, entry: Entry): void;
}

export interface JointHost {
  readonly context: Context;
  readonly clock: Clock;
  readonly store: Store;
  readonly ranges: HashRanges;
  readonly slots: OpenSlots;
  readonly counters: Counters;
  readonly batches: Batches;
  readonly records: JointRecords;
  readonly keys: JointKeys;
  /** Reads and writes keys of the group, as any client does. */
  readonly clients: Keys;
  /** A message to this replica arrives in the next turn. */
  send(to: ReplicaId, message: JointMessage): void;
  isReady(peer: ReplicaId): boolean;
  isServing(): boolean;
  boundLoss(replica: ReplicaId): number;
  afterTurn(run: () => void): void;
  onAlarm(key: Key, text: string): void;
  /** The replicas no longer agree, so the node has to stop. */
  onContradiction(text: string): void;
}
