/**
 * What all key instances of one replica share: its identity, the time, and its view of the peers. The host, which is
 * the node that runs the consensus core, sets these fields before each step. So the consensus core reads no clock and
 * has no random source of its own.
 */
import type { Random } from "../base/random.ts";
import type { ReplicaId } from "./ballot.ts";
import type { HandoffLog } from "./handoffs.ts";
import type { Space } from "./space/space.ts";

/**
 * What other replicas may conclude from the answers of a replica (P29, P30).
 * - "voter": it votes, and vouches for its disk.
 * - "witness": it gives no new votes. But its disk has all earlier ones, so it still vouches for that.
 * - "unproven": its disk may lack what it has acknowledged. So what it does not have proves nothing.
 * - "bootstrapping": it starts for the first time, on an empty disk that no peer has objected to. That proves nothing either.
 */
export type Voice = "voter" | "witness" | "unproven" | "bootstrapping";

export interface Context {
  readonly self: ReplicaId;
  /** Size of the group, an odd number. */
  readonly replicas: number;
  /**
   * After a loss of state, the replica raises its incarnation above every one that its peers remember of it. It sends
   * nothing before that (P29).
   */
  incarnation: number;
  /**
   * The protocol version that all nodes of the cluster support. It is durable and only rises. Everything that this
   * replica or a peer stores must have a format that this version can read (P35).
   */
  level: number;
  readonly random: Random;
  /** Monotonic time. One tick is 1 ms. */
  tick: number;
  /** Length of the last event-loop stall, in ticks. Messages of this turn can be as old as that (P12). 0 = no stall. */
  stallTicks: number;
  /**
   * Number of the host's turn, which handles the inputs of one poll of the event loop. All messages of a turn leave at
   * its end, so the reads of one turn share a query (P18).
   */
  turn: number;
  /** Wall clock in ms. It decides when keys expire, and nothing else (P25). */
  wallMs: number;
  /** The time may be later by this much, because clocks differ or are not known yet. */
  doubtMs: number;
  voice: Voice;
  /** The voice is "voter". */
  mayVote: boolean;
  /** Number of this replica's last loss of state. Its peers have to bind this number (P31). */
  loss: number;
  /** Number of the last loss of all state, 0 = none. Records from before that loss give no vote. */
  lossAll: number;
  /**
   * Not all keys were restored since the loss `lossAll`. So a key without a record may have had one before that loss.
   */
  lossOpen: boolean;
  /** False once the store has failed. No record can become durable any more. */
  storeWorks: boolean;
  /** The free space of this replica and of its group. */
  readonly space: Space;
  /** No request that a record up to this LSN lists can still be waiting. It is advice (P14). */
  restedLsn: number;
  /** Length of the largest entry that fits into the store (D1 in disk-format.md). */
  readonly maxEntryBytes: number;
  /**
   * True unless a majority answers and votes for all keys. Writes then use two phases, which propose nothing before a
   * majority has promised. So a write that finds no majority ends as NOT APPLIED (P10).
   */
  doubtsMajority: boolean;
  /** Advice: this replica has restarted, and has not compared its keys with those of the others yet (P17). */
  mayBeBehind: boolean;
  /** Indexed by replica: true if that replica is suspected to have failed (P10). A replica never suspects itself. */
  readonly suspected: boolean[];
  /** Indexed by replica: true for a peer that answers late, or has stepped aside (S1, S3). */
  readonly lagging: boolean[];
  /**
   * The replica that new entries name as the next leader: this one, unless its disk is slow or its node is drained
   * (P17).
   */
  nextLeader: ReplicaId;
  /**
   * Indexed by replica: true if its disk is slow, it lags, or its node is drained or was just restarted. Where
   * such a replica is the leader, writes bypass it and use two phases, until they have lost several positions (P17).
   */
  readonly avoided: boolean[];
  /** Indexed by replica, this one included: true if its node is sick, and the others are a healthy majority (S3). */
  readonly aside: boolean[];
  /** The peers, the quickest first. */
  readonly peerOrder: ReplicaId[];
  /** The retry timeout: how long to wait for the answer of a running peer. */
  retryTimeoutTicks: number;
  /**
   * True if Accept goes at first only to as many peers as a majority needs. The remaining peers get it when a vote is
   * late (P8).
   */
  leavesOut: boolean;
  /** A vote that takes longer than this is late. The value is several times the usual duration of a vote. */
  lateTicks: number;
  /**
   * The peers whose votes were late, as a set (quorum.ts). The core adds them, and the host moves them to the end of
   * `peerOrder`.
   */
  lateVoters: number;
  /** How long a position may stay undecided before its leader recovers it (P27, level 2). */
  recoverTicks: number;
  /** Incarnation of each peer as this replica has bound it, 0 = not bound. */
  readonly peerIncarnations: number[];
  /**
   * A handoff is a Submit or a Forward. Indexed by peer: the number of the last handoff sent to the peer, and the
   * numbers of the handoffs received from it (P16).
   */
  readonly handoffsSent: number[];
  readonly handoffsTaken: HandoffLog[];
  /** Counter of the last request id. */
  lastRequest: number;
  /** Counter of the last state query. */
  lastQuery: number;
}

export function isSuspected(context: Context, replica: ReplicaId | -1): boolean {
  return context.suspected[replica] ?? false;
}

export function isAside(context: Context, replica: ReplicaId | -1): boolean {
  return context.aside[replica] ?? false;
}

export function isSuspectedOrLagging(context: Context, replica: ReplicaId): boolean {
  return isSuspected(context, replica) || context.lagging[replica] === true;
}

export function isSuspectedOrAvoided(context: Context, replica: ReplicaId): boolean {
  return isSuspected(context, replica) || context.avoided[replica] === true;
}

/** Number for the next Submit or Forward to that peer. */
export function nextHandoff(context: Context, to: ReplicaId): number {
  const sequence = (context.handoffsSent[to] ?? 0) + 1;
  context.handoffsSent[to] = sequence;
  return sequence;
}

/**
 * True if a Submit or Forward is addressed to this replica's current incarnation, comes from the sender's current
 * incarnation, and arrives for the first time (P16).
 */
export function isFirstDelivery(
  context: Context,
  from: ReplicaId,
  incarnation: number,
  message: { readonly targetIncarnation: number; readonly sequence: number },
): boolean {
  if (message.targetIncarnation !== context.incarnation) return false;
  if (incarnation !== context.peerIncarnations[from]) return false;
  return context.handoffsTaken[from]?.take(message.sequence) ?? false;
}
