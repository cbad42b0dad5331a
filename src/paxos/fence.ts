/**
 * The fence against a peer that lost state (P31). All votes of the peer from before its loss are void, including those
 * that a round has already counted. Entries that the peer reported stay known, because it is always safe to propose an
 * entry again.
 */
import type { ReplicaId } from "./ballot.ts";
import type { KeyInstance } from "./key-instance.ts";
import { withoutVote } from "./quorum.ts";

export function forgetVotes(instance: KeyInstance, replica: ReplicaId): void {
  const { round, read } = instance;
  if (round !== null) {
    round.promises = withoutVote(round.promises, replica);
    round.votes = withoutVote(round.votes, replica);
  }
  if (read !== null) read.states[replica] = null;
}
