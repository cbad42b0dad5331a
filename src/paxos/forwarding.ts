/**
 * Forwarding of operations to the key instance of another replica: the code of both the sender and the target. A
 * replica forwards to the leader when the position is already in use (P16). A replica without a vote forwards to a
 * voter (P30). The sender takes the operations back when no reply comes in time.
 */
import { mayVote } from "./acceptor.js";
import type { ReplicaId } from "./ballot.js";
import { type Context, isFirstDelivery, isSuspected, nextHandoff } from "./context.js";
import type { Effects } from "./effects.js";
import { type KeyInstance, MAX_INSTANCE_OPERATIONS, newPending, type PendingOperation } from "./key-instance.js";
import type { ForwardMessage, ForwardReplyMessage } from "./message.js";
import { sameRequest, valueBytes, type WriteOutcome } from "./operation.js";
import { addOperation, BEHIND_CODE, finish, refusal, TOO_MANY_WRITES } from "./outcome.js";
import { leaderOf } from "./plog.js";
import { ticksToPass } from "./round.js";

/** Retry timeouts until an operation is taken back. Other operations may be queued ahead of it at the target. */
const FORWARD_RETRY_TIMEOUTS = 8;
/**
 * The sender of a large value waits longer, by the time of this many transfers of the value. That covers the transfer
 * to the target, from the target to its peers, and the transfers of values queued ahead.
 */
const FORWARD_PASSES = 4;

/**
 * Forwards the waiting operations of this replica's own clients. The tombstone of an expired value stays here if this
 * replica can propose it. A learner has to forward the tombstone, because the other replicas may never notice the
 * expired value.
 */
export function forward(context: Context, instance: KeyInstance, to: ReplicaId, effects: Effects): void {
  const stay: PendingOperation[] = [];
  const canPropose = mayVote(context, instance);
  for (const pending of instance.operations) {
    const isOwnTombstone = canPropose && pending.operation.kind === "expire-due";
    if (pending.origin !== context.self || pending.proposeHere || isOwnTombstone) {
      stay.push(pending);
      continue;
    }
    // From now on the target may propose the operation. This key instance may too, after it has taken it back (P14).
    if (pending.since === 0) pending.since = instance.plog.chosen.index + 1;
    const sequence = nextHandoff(context, to);
    effects.send.push({
      to,
      message: {
        type: "forward",
        key: instance.key,
        request: pending.request,
        operation: pending.operation,
        since: pending.since,
        remainingTicks: Math.max(0, pending.deadlineTick - context.tick),
        targetIncarnation: context.peerIncarnations[to] ?? 0,
        sequence,
      },
    });
    pending.forwardedTo = to;
    pending.forwardSequence = sequence;
    const value = ticksToPass(valueBytes(pending.operation));
    pending.forwardUntilTick =
      context.tick + context.retryTimeoutTicks * FORWARD_RETRY_TIMEOUTS + value * FORWARD_PASSES;
    instance.forwarded.push(pending);
  }
  instance.operations = stay;
}

/**
 * A replica without a vote forwards its clients' writes (P30). It does not know which peer can vote, so it tries the
 * leader first, then the next peer after each refusal. After a refusal from each of them it pauses.
 */
export function forwardToVoter(context: Context, instance: KeyInstance, effects: Effects): void {
  if (instance.operations.length === 0) return;
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const others = [leader, ...context.peerOrder.filter((replica) => replica !== leader)];
  const usable = others.filter((replica) => replica !== context.self && !isSuspected(context, replica));
  const to = usable[instance.forwardRefusals % usable.length];
  if (to === undefined) return;
  // A refused operation can be forwarded again. An operation whose Forward got no answer may still be applied, so it
  // waits here for its deadline.
  for (const pending of instance.operations) if (pending.forwardedTo === -1) pending.proposeHere = false;
  forward(context, instance, to, effects);
}

/** Takes operations back when the target does not answer in time or is suspected. The target may still apply them. */
export function takeBackForwards(context: Context, instance: KeyInstance): void {
  const first = instance.forwarded[0];
  if (first === undefined) return;
  const isBack = (pending: PendingOperation): boolean =>
    context.tick >= pending.forwardUntilTick || isSuspected(context, pending.forwardedTo);
  if (!isBack(first)) return;
  // All of them come back together, so that the writes of one client stay in order.
  for (const pending of instance.forwarded) pending.proposeHere = true;
  instance.operations = [...instance.forwarded, ...instance.operations];
  instance.forwarded = [];
  // Look the operations up again in the chosen entry's list of requests. While they were forwarded, the result
  // "unknown" of that look-up did not end them (P14).
  instance.testedIndex = -1;
}

/** Takes another replica's operation into this key instance (P16). */
export function onForward(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: ForwardMessage,
  effects: Effects,
): void {
  // Only the sender's current incarnation counts: an earlier one may have sent the same operation already.
  const { request, sequence } = message;
  if (request.replica !== from || !isFirstDelivery(context, from, request.incarnation, message)) return;
  if (!mayVote(context, instance)) {
    replyToForward(instance, from, message, refusal("BUSY", "this replica has no vote for the key"), effects);
    return;
  }
  if (instance.operations.length >= MAX_INSTANCE_OPERATIONS) {
    replyToForward(instance, from, message, TOO_MANY_WRITES, effects);
    return;
  }
  const deadlineTick = context.tick + message.remainingTicks - context.stallTicks;
  const pending = newPending(-1, from, request, message.operation, deadlineTick);
  pending.since = message.since;
  pending.forwardSequence = sequence;
  addOperation(instance, pending);
  // The new operation was not looked up in the chosen entry's list of requests yet (P14).
  instance.testedIndex = -1;
}

function replyToForward(
  instance: KeyInstance,
  to: ReplicaId,
  message: ForwardMessage,
  outcome: WriteOutcome,
  effects: Effects,
): void {
  effects.send.push({
    to,
    message: {
      type: "forward-reply",
      key: instance.key,
      request: message.request,
      outcome,
      index: 0,
      sequence: message.sequence,
    },
  });
}

/** Handles the reply to a Forward. It brings the final outcome, or it returns the operation to this replica. */
export function onForwardReply(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: ForwardReplyMessage,
  effects: Effects,
): void {
  const { request, outcome } = message;
  const isIt = (pending: PendingOperation): boolean => sameRequest(pending.request, request);
  const pending = instance.forwarded.find(isIt) ?? instance.operations.find(isIt);
  if (pending === undefined || pending.forwardedTo !== from || pending.forwardSequence !== message.sequence) return;
  const final =
    outcome.status === "ok" ||
    outcome.status === "unknown" ||
    (outcome.status === "failed" && pending.lastProposed <= message.index);
  if (final) finish(context, instance, pending, outcome, effects);
  instance.forwarded = instance.forwarded.filter((other) => other !== pending);
  // The target's clock says that the value has not expired yet. Pause before asking again.
  if (pending.operation.kind === "expire-due") instance.retryTick = context.tick + context.retryTimeoutTicks;
  if (final) {
    instance.operations = instance.operations.filter((other) => other !== pending);
    return;
  }
  // The target will never propose the operation, so this key instance may.
  pending.forwardedTo = -1;
  // If it was not proposed here either, no replica ever did.
  if (pending.lastProposed === 0) pending.since = 0;
  // Look the operation up again in the chosen entry's list of requests. While it was forwarded, the result "unknown" of
  // that look-up did not end it (P14).
  instance.testedIndex = -1;
  if (!pending.proposeHere) instance.operations.push(pending);
  if (!mayVote(context, instance)) {
    instance.forwardRefusals = (instance.forwardRefusals + 1) % (context.replicas - 1);
    if (instance.forwardRefusals === 0) instance.retryTick = context.tick + context.retryTimeoutTicks;
  }
  pending.proposeHere = outcome.status !== "not-applied" || outcome.code !== BEHIND_CODE;
}
