/**
 * What a step of the consensus core asks its host, the node, to do. A message in `sendWhenDurable` may leave only when
 * all records that this key instance has asked to write are durable, those of the current step included (P2). If a
 * message is addressed to this replica itself, the host passes it back as an input. One object is reused for all steps.
 */
import { empty } from "../base/lists.ts";
import type { Ballot, ReplicaId } from "./ballot.ts";
import type { Entry } from "./entry.ts";
import type { Message } from "./message.ts";
import type { ReadOutcome, WriteOutcome } from "../values/operation.ts";

/** The state of one position, to be written as one record. See D5 in disk-format.md for position and floor. */
export interface RecordWrite {
  readonly position: number;
  /** Lowest retained position: the one below an undecided position, or the chosen one itself. */
  readonly floor: number;
  readonly promised: Ballot;
  readonly accepted: Ballot;
  /** Null for a promise without an accepted entry. */
  readonly entry: Entry | null;
  /** Proposer of the accepted entry. */
  readonly proposer: ReplicaId;
  /** The flag "chosen" of the record: its entry was chosen. */
  readonly chosen: boolean;
  /** Hash of the chosen entry one position below (P13). 0 at position 1, and in chosen records. */
  readonly baseHash: number;
  /** This replica is a learner for the key. The record keeps that fact across a restart (P30). */
  readonly learner: boolean;
  /** As in PLog (P31). */
  readonly votesFrom: number;
  readonly loss: number;
  /** The key counts as live: a client wrote it, and its newest entry is no tombstone. */
  readonly live: boolean;
  /** Wall-clock time at which the key's newest entry expires, 0 = never (P25). */
  readonly expiryMs: number;
  /** The key's newest entry, where that is not `entry`. The header shows its kind and whether it is pinned. */
  readonly newest?: Entry;
}

export interface Envelope {
  readonly to: ReplicaId;
  readonly message: Message;
}

export interface WriteReply {
  readonly client: number;
  readonly outcome: WriteOutcome;
}

export interface ReadReply {
  readonly client: number;
  readonly outcome: ReadOutcome;
}

/** A value of `wakeAtTick`: the wake-up that the key instance asked for earlier stays valid. */
export const SAME_WAKE = -1;

export class Effects {
  /** Records to write, all in one batch. */
  readonly persist: RecordWrite[] = [];
  /** The key's records on disk are damaged. The batch that writes the new ones erases them (P30). */
  erase = false;
  /**
   * Position whose record now holds a chosen entry, 0 = none. The host updates the record's header in memory; nothing
   * is flushed for it (P13).
   */
  updateHeaderAt = 0;
  readonly send: Envelope[] = [];
  readonly sendWhenDurable: Envelope[] = [];
  readonly writeReplies: WriteReply[] = [];
  readonly readReplies: ReadReply[] = [];
  /** Outlines whose bytes the step lacked. The host fills them in, and then repeats the step's message (P36). */
  readonly unread: Entry[] = [];
  /** The host runs the next step at this tick or earlier. 0 = no wake-up needed. */
  wakeAtTick = SAME_WAKE;
  /** This replica votes for the key again (P31). */
  restored = false;
  /** Writes have waited for an intent or a claim for some time (T8). */
  isBlocked = false;
  /** Text of the alarm that has stopped the key (P6). */
  alarm: string | null = null;

  clear(): void {
    empty(this.persist);
    this.erase = false;
    this.updateHeaderAt = 0;
    empty(this.send);
    empty(this.sendWhenDurable);
    empty(this.writeReplies);
    empty(this.readReplies);
    empty(this.unread);
    this.wakeAtTick = SAME_WAKE;
    this.restored = false;
    this.isBlocked = false;
    this.alarm = null;
  }
}
