/**
 * The leader of a position grants its fast ballot to one entry (P7). It refuses other Submits, and their senders
 * forward the operations instead (P16).
 */
import { assert } from "../base/assert.ts";
import { accept, answerAccept, isUntouched, mayVote, sendAccept } from "./acceptor.ts";
import { type Ballot, fastBallot, NO_BALLOT, type ReplicaId } from "./ballot.ts";
import { type Context, isFirstDelivery, isSuspectedOrAvoided } from "./context.ts";
import type { Effects } from "./effects.ts";
import type { Entry } from "./entry.ts";
import { revivesValue } from "./expiry.ts";
import type { KeyInstance } from "./key-instance.ts";
import { catchUpTo, hasSpaceToAccept, sendBehind } from "./learner.ts";
import type { SubmitMessage } from "./message.ts";
import { leaderOf } from "./plog.ts";
import { addVote, ALL, countVotes, hasVote, majorityOf } from "./quorum.ts";
import { mayLeaveOut } from "./round.ts";
import { hasBlockedWrites } from "./blocked.ts";
import { mustRead } from "./outline.ts";

/** True if this replica can grant its fast ballot at the position above the newest chosen entry (P7). */
export function mayUseFastBallot(context: Context, instance: KeyInstance): boolean {
  return (
    mayVote(context, instance) &&
    leaderOf(instance.key, instance.plog.chosen, context.replicas) === context.self &&
    isUntouched(instance) &&
    instance.fastBallotUsedAt <= instance.plog.chosen.position
  );
}

/**
 * The set of peers that get Accept at once: just enough to form a majority with the leader. The proposer is taken
 * first, then the quickest peers. If a vote is late, the remaining peers get Accept too (P8).
 */
export function firstVoters(context: Context, proposer: ReplicaId, entry: Entry): number {
  const { self, peerOrder } = context;
  if (!mayLeaveOut(context, entry) || !isQuick(context, proposer)) return ALL;
  const needed = majorityOf(context.replicas) - 1;
  let first = proposer === self ? 0 : addVote(0, proposer);
  for (const peer of peerOrder) {
    if (countVotes(first) < needed && isQuick(context, peer)) first = addVote(first, peer);
  }
  return countVotes(first) < needed ? ALL : first;
}

function isQuick(context: Context, replica: ReplicaId): boolean {
  return !isSuspectedOrAvoided(context, replica) && !hasVote(context.lateVoters, replica);
}

/**
 * Starts the leader's own accept and sends Accept to `voters` at the same time. All votes go to `proposer` (P8).
 * Returns the ballot.
 */
export function grantFastBallot(
  context: Context,
  instance: KeyInstance,
  entry: Entry,
  proposer: ReplicaId,
  voters: number,
  effects: Effects,
): Ballot {
  const position = instance.plog.chosen.position + 1;
  assert(mayUseFastBallot(context, instance), "the leader grants its fast ballot once, at an untouched position");
  assert(entry.position === position, "the fast ballot is for the position above the newest chosen entry");
  instance.fastBallotUsedAt = position; // it stays set even if the leader's own record fails
  const ballot = fastBallot(context.self, context.incarnation);
  accept(context, instance, ballot, entry, proposer, effects);
  sendAccept(context, instance, voters, ballot, entry, proposer, effects);
  answerAccept(instance, proposer, ballot, entry, true, effects);
  return ballot;
}

export function onSubmit(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: SubmitMessage,
  effects: Effects,
): void {
  const { position, entry } = message;
  if (instance.plog.chosen.position >= position && mustRead(instance.plog.chosen, effects)) return;
  if (entry.position !== position || !isFirstDelivery(context, from, message.incarnation, message)) return;
  if (instance.plog.chosen.position >= position || !mayVote(context, instance)) {
    refuseSubmit(instance, from, message, NO_BALLOT, effects);
    return;
  }
  if (!catchUpTo(context, instance, position, message.baseBallot, message.base, effects)) {
    sendBehind(instance, from, message, NO_BALLOT, message.sequence, effects);
    return;
  }
  const { plog } = instance;
  if (!hasSpaceToAccept(context, instance, entry) || revivesValue(context, plog.chosen, entry)) {
    refuseSubmit(instance, from, message, NO_BALLOT, effects);
    return;
  }
  // After a long event-loop stall of this node, the sender has already given up or changed to two phases (P12).
  const isLate = context.stallTicks > context.retryTimeoutTicks;
  // A Submit can bring the commit notice that frees the position. Writes that waited here for that come first (P7).
  const [waiting] = instance.operations;
  const canStart =
    waiting !== undefined && !waiting.confirming && context.space.hasEnough && !hasBlockedWrites(context, instance);
  const isDueHere = canStart && waiting.waitsSince < plog.chosen.position;
  if (mayUseFastBallot(context, instance) && !isLate && !isDueHere) {
    grantFastBallot(context, instance, entry, from, firstVoters(context, from, entry), effects);
    return;
  }
  const own = fastBallot(context.self, context.incarnation);
  // The position is in use, or is about to be. A ballot in the refusal says that this leader is running.
  refuseSubmit(instance, from, message, plog.promised.round < 0 ? own : plog.promised, effects);
}

/**
 * NO_BALLOT as `promised` means that this replica cannot accept at the position, so the sender need not wait for this
 * leader.
 */
function refuseSubmit(
  instance: KeyInstance,
  to: ReplicaId,
  message: SubmitMessage,
  promised: Ballot,
  effects: Effects,
): void {
  effects.send.push({
    to,
    message: {
      type: "submit-refused",
      key: instance.key,
      position: message.position,
      sequence: message.sequence,
      promised,
      chosenPosition: instance.plog.chosen.position,
      entry: instance.plog.chosen.position >= message.position ? instance.plog.chosen : null,
    },
  });
}
