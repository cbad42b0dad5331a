/**
 * Votes are sets of replicas, so that duplicates do not count (P5). The bits of a number hold such a set, which limits
 * a group to 31 replicas.
 */
import type { ReplicaId } from "./ballot.ts";

/** The set of all replicas. */
export const ALL = -1;

export function majorityOf(replicas: number): number {
  return (replicas >> 1) + 1;
}

export function addVote(votes: number, voter: ReplicaId): number {
  return votes | (1 << voter);
}

export function withoutVote(votes: number, voter: ReplicaId): number {
  return votes & ~(1 << voter);
}

export function hasVote(votes: number, voter: ReplicaId): boolean {
  return ((votes >> voter) & 1) === 1;
}

export function countVotes(votes: number): number {
  let count = 0;
  for (let rest = votes; rest !== 0; rest &= rest - 1) count++;
  return count;
}
