/**
 * The PLog of a key: the newest chosen entry and at most one undecided position above it. It is the whole durable state
 * of the key, and the database record too.
 */
import { hashKey } from "../base/hash.ts";
import type { Key } from "../base/key.ts";
import { type Ballot, NO_BALLOT, type ReplicaId } from "./ballot.ts";
import { type Entry, GENESIS, isAbsent } from "./entry.ts";

/** The base hash in a record that builds on the entry of an absent key (F1). */
export const ABSENT_HASH = 0;

export interface PLog {
  /** For a key that is not held: GENESIS, or the tombstone at the horizon (F1). */
  chosen: Entry;
  /**
   * The ballot at which `chosen` was chosen. NO_BALLOT if the entry was fetched, or if only the record above it proves
   * that it was chosen.
   */
  chosenBallot: Ballot;
  /** The state of the undecided position, chosen.position + 1. */
  promised: Ballot;
  accepted: Ballot;
  acceptedEntry: Entry | null;
  /** Proposer of acceptedEntry. */
  acceptedProposer: ReplicaId;
  /** This replica has no vote for the key (P30). */
  learner: boolean;
  /** The first position at which this replica votes after a loss, 0 = from the beginning (P31). */
  votesFrom: number;
  /**
   * Number of the loss after which the key was restored. For a learner: only a poll of the peers with this loss number
   * or a higher one may restore the key (P31).
   */
  loss: number;
}

/** Whether this replica votes for the key, and from which position on. Each record of the key stores these fields. */
export type VotingRights = Pick<PLog, "learner" | "votesFrom" | "loss">;

export function emptyPLog(absent = GENESIS): PLog {
  return {
    chosen: absent,
    chosenBallot: NO_BALLOT,
    promised: NO_BALLOT,
    accepted: NO_BALLOT,
    acceptedEntry: null,
    acceptedProposer: 0,
    learner: false,
    votesFrom: 0,
    loss: 0,
  };
}

/**
 * The leader of the position above the newest chosen entry. For an absent key it is a function of key and group. The
 * number in an entry is taken modulo the size of the group, because a larger group may have held the key before (M2).
 */
export function leaderOf(key: Key, chosen: Entry, replicas: number): ReplicaId {
  return ((isAbsent(chosen) ? hashKey(key) : chosen.leader) % replicas) | 0; // V8 then stores a small integer
}
