/**
 * The state of one key at one replica while anything about the key is in flight: the PLog, how much of it is durable,
 * and the unfinished writes and reads. It exists in memory only. After a crash a new key instance starts from the PLog
 * on the disk. This file defines the shape; the other files of this folder change it.
 */
import { isDataKey, type Key } from "../base/key.ts";
import { type Ballot, isBallot, NO_BALLOT, type ReplicaId } from "./ballot.ts";
import { type Entry, isLikelyLive } from "./entry.ts";
import type { AppliedRequest, RequestId } from "./request-list.ts";
import type { StateReplyMessage } from "./message.ts";
import { type AnyOperation, isTransactional, type WriteOutcome } from "../values/operation.ts";
import type { PLog, VotingRights } from "./plog.ts";

/** Limit for the waiting operations of a key. One more is refused as BUSY. */
export const MAX_INSTANCE_OPERATIONS = 4096;
/** Limit for the requests that are folded into one entry (P14). */
export const MAX_FOLD = 64;

/** Transactions have additional room, because only their operations can end the wait of blocked writes (T8). */
export function hasRoomFor(operation: AnyOperation, waiting: number): boolean {
  return waiting < MAX_INSTANCE_OPERATIONS || (isTransactional(operation) && waiting < 2 * MAX_INSTANCE_OPERATIONS);
}

/** An unfinished write, in `KeyInstance.operations` or `KeyInstance.forwarded`. */
export interface PendingOperation {
  /** The number by which the node identifies the client, -1 = no client of this replica waits. */
  readonly client: number;
  /** The replica whose client waits. A peer gets the outcome as a ForwardReply. */
  readonly origin: ReplicaId;
  readonly request: RequestId;
  readonly operation: AnyOperation;
  readonly deadlineTick: number;
  /** The lowest position at which any replica may have proposed the request, 0 = none (P14). */
  since: number;
  /** The highest position at which this key instance proposed it, 0 = none. */
  lastProposed: number;
  /** The operation waits for a strong read that confirms its failed condition. */
  confirming: boolean;
  /** Position of the chosen entry on which a strong read confirmed the failure, -1 = none (P21). */
  confirmedAt: number;
  /**
   * The target of a Forward that may still propose the operation, -1 = none. Until the target answers, this replica
   * must not report NOT APPLIED (P16).
   */
  forwardedTo: ReplicaId | -1;
  /** Number of the Forward with which this replica sent the operation, or with which it received the operation. */
  forwardSequence: number;
  forwardUntilTick: number;
  /** The chosen position when it arrived here, or when `prepares` last rose for a write of this replica. */
  waitsSince: number;
  /** The tick at which it arrived by Forward, 0 for a write of this replica. */
  arrivedTick: number;
  /**
   * A Forward got no answer, or its target returned the operation. The operation is proposed here and not forwarded
   * again.
   */
  proposeHere: boolean;
  /**
   * Number of positions at which this key instance submitted it to a leader. A write that waits behind forwarded ones
   * begins at the limit, so that it is forwarded too.
   */
  submits: number;
  /** Number of positions at which this key instance began two phases while this was its oldest operation. */
  prepares: number;
  /**
   * The operation is handed over, or will be with its next Forward. Then only the target may propose it, and this
   * replica never takes it back (P16).
   */
  handsOver: boolean;
  /** A later write of this replica was decided. So this one is not proposed or forwarded any more (P15). */
  isOvertaken: boolean;
  /** When the host is next asked for help, because the write is blocked (T8). 0 = it was never blocked. */
  helpTick: number;
  /** When the write stops waiting for free space (D12). 0 = it has never waited. */
  spaceUntilTick: number;
  /** Then its refusal names that cause, even if some space has just become free. */
  hasLackedSpace: boolean;
  /** What this key instance has evaluated for it at `lastProposed`, if the list of requests cannot keep the result (P14). */
  largeResults: readonly LargeResult[] | null;
  /** An entry lists it, but only the target of its Forward has the result. Nothing proposes it any more. */
  awaitsResult: boolean;
  done: boolean;
}

export interface LargeResult {
  readonly position: number;
  /** The requests of the proposed entry up to this one. Its result depends only on them, and on the entry below. */
  readonly requests: readonly Pick<AppliedRequest, "id" | "refusal" | "version">[];
  readonly outcome: WriteOutcome;
}

export function newPending(
  client: number,
  origin: ReplicaId,
  request: RequestId,
  operation: AnyOperation,
  deadlineTick: number,
): PendingOperation {
  return {
    client,
    origin,
    request,
    operation,
    deadlineTick,
    since: 0,
    lastProposed: 0,
    confirming: false,
    confirmedAt: -1,
    forwardedTo: -1,
    forwardSequence: 0,
    forwardUntilTick: 0,
    waitsSince: 0,
    arrivedTick: 0,
    proposeHere: false,
    submits: 0,
    prepares: 0,
    handsOver: false,
    isOvertaken: false,
    helpTick: 0,
    spaceUntilTick: 0,
    hasLackedSpace: false,
    largeResults: null,
    awaitsResult: false,
    done: false,
  };
}

/** An operation in a proposed entry, with its outcome if that entry is chosen. */
export interface Folded {
  readonly pending: PendingOperation;
  readonly outcome: WriteOutcome;
}

/**
 * The fields `since` and `lastProposed` of a request before a Submit. They are restored if the leader refuses the
 * Submit (P14).
 */
export interface ProposedSoFar {
  readonly pending: PendingOperation;
  readonly since: number;
  readonly lastProposed: number;
}

/** An attempt to get an entry chosen at `position`. A key instance has at most one. */
export interface Round {
  readonly position: number;
  /** "fast": own fast ballot. "submit": fast ballot of another leader. "prepare" and "accept": two phases. */
  phase: "fast" | "submit" | "prepare" | "accept";
  /** NO_BALLOT in phase "submit". */
  ballot: Ballot;
  entry: Entry | null;
  folded: readonly Folded[];
  /** Phase "submit": number of the latest Submit, and where its requests had been proposed before it. */
  submitSequence: number;
  before: readonly ProposedSoFar[];
  /** The voters that promised, and those that accepted (see quorum.ts). */
  promises: number;
  votes: number;
  /**
   * The ballot of `votes`. A leader that restarts grants another fast ballot, and votes of two ballots never add up
   * (P5).
   */
  votesBallot: Ballot;
  refusals: number;
  /** Phase "fast": the peers that got Accept at once (P8). */
  asked: number;
  /** The tick at which Accept also goes to the peers that did not get it at once (P8). 0 = it was sent to all peers. */
  askAllTick: number;
  /** The accepted entry with the highest ballot in all answers (P11). */
  bestBallot: Ballot;
  bestEntry: Entry | null;
  /** The tick at which the round started, or at which it last found no majority reachable. */
  startedTick: number;
  /**
   * How often the unanswered messages were repeated. At `untilTick` they are repeated again, or the round ends (P12).
   */
  repeats: number;
  untilTick: number;
}

export interface PendingRead {
  readonly client: number;
  readonly deadlineTick: number;
}

/** One question to the voters about their state of the key, and the answers (P18). */
export interface ReadRound {
  readonly query: number;
  /** The turn (`Context.turn`) in which the query was sent. Reads of later turns need a new query (P18). */
  turn: number;
  readonly readers: PendingRead[];
  /** Operations whose failed condition this read confirms. */
  readonly confirming: PendingOperation[];
  readonly states: (StateReplyMessage | null)[];
  asked: number;
  /** All writes acknowledged before the query lie at or below this position (P21), -1 = not known yet. */
  readPosition: number;
  /** A ballot at which the read position was chosen. */
  readPositionBallot: Ballot;
  readonly startedTick: number;
  /** Tick at which the replica asks again. */
  retryTick: number;
  /** While the read waits for a lagging peer: the tick at which the other peers are queried again. Otherwise 0. */
  refreshTick: number;
}

/** An accept that is being written. State replies show an accept only when it is durable (P18). */
export interface AcceptSnapshot {
  readonly sequence: number;
  readonly position: number;
  readonly accepted: Ballot;
  readonly proposer: ReplicaId;
}

export interface KeyInstance {
  readonly key: Key;
  readonly plog: PLog;
  /** Number of the latest record or header update that was asked for, and of the latest durable one. */
  writes: number;
  durable: number;
  /** The newest durable accept. */
  durableAccept: AcceptSnapshot;
  readonly pendingAccepts: AcceptSnapshot[];
  /**
   * The chosen entry was learned while the store was out of space. So it is not on the disk yet, and is written
   * together with the next record above it.
   */
  baseUnsaved: boolean;
  /** The hash range of a client's key or page that had no record when it was loaded; otherwise -1 (D37). */
  newInRange: number;
  /** The entry at this position had rested when it was loaded, so the next one does not carry its requests on (P14). */
  restedPosition: number;
  /** The records on disk are damaged (P30), or void and above the log (F14). The next record replaces them all. */
  damaged: boolean;
  /** Set while this replica gets its vote for the key back (P31). */
  restore: Restore | null;
  /** The highest position at which this incarnation granted its fast ballot (P7). */
  fastBallotUsedAt: number;
  /** Two entries were found at one position. The key is not served any more (P6). */
  quarantined: boolean;

  operations: PendingOperation[];
  /** At or before the earliest deadline of all operations here. */
  nextDeadlineTick: number;
  /** Writes whose Forward awaits its reply, and the writes that wait for them, all in their order (P16). */
  forwarded: PendingOperation[];
  /** The chosen position when the first of them was forwarded. -1 = later writes have to wait in any case. */
  forwardedAt: number;
  round: Round | null;
  /** No round starts before this tick. */
  retryTick: number;
  /** Number of rounds that were given up at this position. */
  attempts: number;
  /**
   * While this replica has no vote: the number of peers that have refused its forwarded operations. The count returns
   * to 0 when all peers have refused (P30).
   */
  forwardRefusals: number;
  /** The highest round of a ballot that was seen at position `highestRoundPosition`. */
  highestRound: number;
  highestRoundPosition: number;
  /** The leader refused a Submit at this position, so operations are forwarded to it (P16). 0 = none. */
  submitRefusedAt: number;
  /** Position to recover with two phases, 0 = none. */
  recoverPosition: number;
  /** All waiting operations were looked up in the list of requests of the chosen entry at this position (P14). */
  testedPosition: number;

  read: ReadRound | null;
  /** Reads and failed conditions that wait for the next query. */
  nextReads: PendingRead[];
  nextConfirms: PendingOperation[];
  /** Reads that found a value which may have expired. They wait until that is certain, and then for its tombstone (P25). */
  expiredReads: PendingRead[];
  /** From this tick on, they do not wait for a tombstone that no majority can store. 0 = no read has found the value. */
  expiredUntilTick: number;
  /** At or before the earliest deadline of all reads here. */
  nextReadDeadlineTick: number;

  /** The tick since which the position above the chosen entry has had a ballot, 0 = it has none. */
  undecidedSinceTick: number;
  /** The ballot of the undecided position was found on the disk, so no proposer is known to be at work. */
  foundOnDisk: boolean;
  /** Tick of the next check of an undecided accepted entry (P27), and the number of checks so far. */
  nextCheckTick: number;
  undecidedChecks: number;
  /**
   * Tick of the last Fetch. Within a retry timeout, one Fetch is enough, however many messages show that this replica
   * is behind (P26).
   */
  fetchedTick: number;
}

/**
 * How a learner gets its vote for the key back (P31). The restore ends when the record that gives the vote back is
 * durable.
 */
export interface Restore {
  readonly loss: number;
  readonly votesFrom: number;
  /**
   * Position of the chosen entry that the replica must learn first, and the tick until which it waits for that entry.
   */
  readonly position: number;
  readonly untilTick: number;
  /** Number of the record that gives the vote back, 0 = not written yet. */
  sequence: number;
}

/**
 * Creates a key instance from the PLog that was loaded from the disk. `damaged`: the records are of no use, and the
 * PLog is that of a learner.
 */
export function newKeyInstance(key: Key, plog: PLog, damaged = false): KeyInstance {
  return {
    key,
    plog,
    writes: 0,
    durable: 0,
    durableAccept: {
      sequence: 0,
      position: isBallot(plog.accepted) ? plog.chosen.position + 1 : 0,
      accepted: plog.accepted,
      proposer: plog.acceptedProposer,
    },
    pendingAccepts: [],
    baseUnsaved: false,
    newInRange: -1,
    restedPosition: 0,
    damaged,
    restore: null,
    fastBallotUsedAt: 0,
    quarantined: false,
    operations: [],
    nextDeadlineTick: Number.MAX_SAFE_INTEGER,
    forwarded: [],
    forwardedAt: -1,
    round: null,
    retryTick: 0,
    attempts: 0,
    forwardRefusals: 0,
    highestRound: 0,
    highestRoundPosition: 0,
    submitRefusedAt: 0,
    recoverPosition: 0,
    testedPosition: plog.chosen.position,
    read: null,
    nextReads: [],
    nextConfirms: [],
    expiredReads: [],
    expiredUntilTick: 0,
    nextReadDeadlineTick: Number.MAX_SAFE_INTEGER,
    undecidedSinceTick: 0,
    foundOnDisk: false,
    nextCheckTick: 0,
    undecidedChecks: 0,
    fetchedTick: 0,
  };
}

/** True if the key counts as a live key or page, as long as `entry` is its newest one. */
export function countsAsLive({ key }: KeyInstance, entry: Entry): boolean {
  return isDataKey(key) && isLikelyLive(entry);
}

/**
 * The voting rights to write into the next record. The record that completes a restore, and every later one, has the
 * restored rights.
 */
export function votingRightsOf(instance: KeyInstance): VotingRights {
  const { plog, restore } = instance;
  if (restore === null || restore.sequence === 0) return plog;
  return { learner: false, votesFrom: restore.votesFrom, loss: restore.loss };
}

/** The ballot that is durably accepted above the chosen entry, or NO_BALLOT (P18). */
export function durablyAccepted(instance: KeyInstance): Ballot {
  const { durableAccept, plog } = instance;
  return durableAccept.position === plog.chosen.position + 1 ? durableAccept.accepted : NO_BALLOT;
}

/** True if the node can drop the key instance: the disk holds all its state, and nobody waits for it. */
export function isIdle(instance: KeyInstance): boolean {
  return (
    instance.durable === instance.writes &&
    instance.operations.length === 0 &&
    instance.forwarded.length === 0 &&
    instance.round === null &&
    instance.read === null &&
    instance.nextReads.length === 0 &&
    instance.nextConfirms.length === 0 &&
    instance.expiredReads.length === 0 &&
    instance.recoverPosition === 0 &&
    instance.restore === null &&
    !isBallot(instance.plog.accepted) &&
    !instance.quarantined
  );
}
