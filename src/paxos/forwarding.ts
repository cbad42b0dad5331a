/**
 * Forwarding of operations to the key instance of another replica: the code of both the sender and the target. A
 * replica forwards to the leader when the position is already in use (P16). A replica without a vote forwards to a
 * voter (P30). The sender takes the operations back when no reply comes in time.
 */
import { assert } from "../base/assert.ts";
import { mayVote } from "./acceptor.ts";
import type { ReplicaId } from "./ballot.ts";
import { type Context, isAside, isFirstDelivery, isSuspected, nextHandoff } from "./context.ts";
import type { Effects } from "./effects.ts";
import { hasRoomFor, type KeyInstance, newPending, type PendingOperation } from "./key-instance.ts";
import { fetchFrom } from "./learner.ts";
import type { ForwardMessage, ForwardReplyMessage } from "./message.ts";
import { sameRequest } from "./request-list.ts";
import { isTransactional, valueBytes, type WriteOutcome } from "../values/operation.ts";
import {
  addOperation,
  BEHIND_CODE,
  finish,
  isOnlyHere,
  noteOvertaken,
  ORIGIN_BEHIND,
  refusal,
  TOO_MANY_WRITES,
  UNKNOWN_TIME,
} from "./outcome.ts";
import { leaderOf } from "./plog.ts";
import { ticksToPass } from "./round.ts";

/** Retry timeouts until an operation is taken back. Other operations may be queued ahead of it at the target. */
const FORWARD_RETRY_TIMEOUTS = 8;
/**
 * The sender of a large value waits longer, by the time of this many transfers of the value. That covers the transfer
 * to the target, from the target to its peers, and the transfers of values queued ahead.
 */
const FORWARD_PASSES = 4;
/** Allows for a late timer at the target of a Forward. */
const RETURN_TICKS = 200;

/** After rounds at this many positions without success, other replicas write the key faster than messages travel. */
const MAX_LOST_POSITIONS = 3;
/**
 * An operation waits for at most this many positions at a replica that is not the leader. If it came by Forward, the
 * writes that followed it have usually arrived by then, and return with it.
 */
const MAX_WAITED_POSITIONS = 8;
/**
 * The limit for an operation that came by Forward at least a retry timeout ago. Between distant replicas each position
 * takes a round trip, so MAX_WAITED_POSITIONS would take most of a client's time. If a write that followed arrives even
 * later, it can be decided first. Then the returned one ends as NOT APPLIED (P15).
 */
const MAX_WAITED_POSITIONS_IF_LATE = 3;

/** True if other replicas have decided many positions while the oldest operation waited. */
export function hasWaitedLong({ operations: [first], plog }: KeyInstance): boolean {
  return first !== undefined && plog.chosen.position >= first.waitsSince + MAX_WAITED_POSITIONS;
}

/**
 * Passes on operations whose rounds come too late, at a replica that is not the leader. Those of this replica go to the
 * leader, even to one that is avoided. Those of other replicas return to their senders (P16).
 */
export function passOnOutrun(context: Context, instance: KeyInstance, leader: ReplicaId, effects: Effects): void {
  const [first] = instance.operations;
  if (first === undefined || leader === context.self) return;
  if (first.origin !== context.self && mustReturn(context, instance, first)) returnForeign(context, instance, effects);
  if (isSuspected(context, leader) || isAside(context, leader)) return;
  const isOutrun = context.avoided[leader] === true ? hasLostPrepares : hasLostRounds;
  if (instance.operations.some(isOutrun)) forward(context, instance, leader, effects);
}

/** True if the oldest operation, which came by Forward, has waited long enough to return to its sender. */
function mustReturn(context: Context, instance: KeyInstance, { waitsSince, arrivedTick }: PendingOperation): boolean {
  const isLate = context.tick >= arrivedTick + context.retryTimeoutTicks;
  return (
    hasWaitedLong(instance) || (isLate && instance.plog.chosen.position >= waitsSince + MAX_WAITED_POSITIONS_IF_LATE)
  );
}

function hasLostPrepares({ client, prepares }: PendingOperation): boolean {
  return client >= 0 && prepares >= MAX_LOST_POSITIONS;
}

function hasLostRounds({ client, submits, prepares, handsOver }: PendingOperation): boolean {
  return client >= 0 && (Math.max(submits, prepares) >= MAX_LOST_POSITIONS || handsOver);
}

function returnForeign(context: Context, instance: KeyInstance, effects: Effects): void {
  instance.operations = instance.operations.filter((pending) => {
    if (pending.origin === context.self || !isOnlyHere(instance, pending)) return true;
    finish(context, instance, pending, ORIGIN_BEHIND, effects);
    return false;
  });
}

/**
 * True for the operations of this replica's own clients. The tombstone of an expired value stays here if this replica
 * can propose it. A learner has to forward the tombstone, because the other replicas may never notice the expired
 * value. A voter without space uses `forwardTombstone`.
 */
function isForwardable(context: Context, instance: KeyInstance, pending: PendingOperation): boolean {
  return pending.origin === context.self && (pending.operation.kind !== "expire-due" || !mayVote(context, instance));
}

export function forward(context: Context, instance: KeyInstance, to: ReplicaId, effects: Effects): void {
  forwardThose(context, instance, (pending) => isForwardable(context, instance, pending), to, effects);
}

/** For a voter that has no space to propose the tombstone of an expired value (D12). */
export function forwardTombstone(context: Context, instance: KeyInstance, to: ReplicaId, effects: Effects): void {
  const isIt: Filter = ({ origin, operation }) => origin === context.self && operation.kind === "expire-due";
  forwardThose(context, instance, isIt, to, effects);
}

type Filter = (pending: PendingOperation) => boolean;

function forwardThose(context: Context, instance: KeyInstance, isOwn: Filter, to: ReplicaId, effects: Effects): void {
  const own = instance.operations.filter(isOwn);
  // The operations leave together or not at all, so that they stay in order.
  if (own.length === 0 || own.some(({ proposeHere }) => proposeHere)) return;
  const handsOver = own.some((pending) => pending.handsOver) && own.every((pending) => isOnlyHere(instance, pending));
  instance.operations = instance.operations.filter((pending) => !isOwn(pending));
  for (const pending of own) {
    pending.handsOver = handsOver;
    sendForward(context, instance, pending, to, effects);
  }
  instance.forwarded = [...own, ...instance.forwarded];
  if (own.some(keepsOrder)) instance.forwardedAt = handsOver ? -1 : instance.plog.chosen.position;
}

/** False for the operations of transactions. They must not wait for writes that are blocked at the target (T8). */
function keepsOrder({ operation, awaitsResult }: PendingOperation): boolean {
  return !awaitsResult && !isTransactional(operation);
}

/** True if a new write has to stay behind forwarded ones. */
export function mustFollow(context: Context, instance: KeyInstance, pending: PendingOperation): boolean {
  return instance.forwarded.some(keepsOrder) && keepsOrder(pending) && isForwardable(context, instance, pending);
}

/**
 * Adds a write behind the forwarded ones. It leaves at once only if it has the same `since`. Otherwise the target could
 * return the earlier writes for its short list of requests, and apply this one before them (P16).
 */
export function follow(context: Context, instance: KeyInstance, pending: PendingOperation, effects: Effects): void {
  const last = instance.forwarded.findLast(keepsOrder);
  addOperation(instance, pending, instance.forwarded);
  if (last !== undefined && last.forwardedTo !== -1 && instance.forwardedAt === instance.plog.chosen.position) {
    sendForward(context, instance, pending, last.forwardedTo, effects);
  } else pending.submits = MAX_LOST_POSITIONS; // it is forwarded too when its turn has come
}

/**
 * A target without a majority answers NOT APPLIED only at its deadline. That deadline is this much earlier than the
 * client's, so that the answer arrives in time (P10).
 */
function ticksToReturn({ doubtsMajority, retryTimeoutTicks }: Context): number {
  return doubtsMajority ? RETURN_TICKS + retryTimeoutTicks : 0;
}

function sendForward(
  context: Context,
  instance: KeyInstance,
  pending: PendingOperation,
  to: ReplicaId,
  effects: Effects,
): void {
  assert(pending.origin === context.self && to !== context.self, "only its origin forwards an operation (P16)");
  // From now on the target may propose the operation. This key instance may too, after it has taken it back (P14).
  if (pending.since === 0) pending.since = instance.plog.chosen.position + 1;
  const sequence = nextHandoff(context, to);
  const remainingTicks = Math.max(0, pending.deadlineTick - context.tick);
  effects.send.push({
    to,
    message: {
      type: "forward",
      key: instance.key,
      request: pending.request,
      operation: pending.operation,
      // Only the target proposes an operation that is handed over. So it need not look the request up first.
      since: pending.handsOver ? 0 : pending.since,
      remainingTicks: Math.max(remainingTicks - ticksToReturn(context), remainingTicks >> 1),
      targetIncarnation: context.peerIncarnations[to] ?? 0,
      sequence,
    },
  });
  pending.forwardedTo = to;
  pending.forwardSequence = sequence;
  const value = ticksToPass(valueBytes(pending.operation));
  const waitTicks = context.retryTimeoutTicks * FORWARD_RETRY_TIMEOUTS + value * FORWARD_PASSES;
  // An operation that is handed over ends as UNKNOWN when its time is up. So a slow target gets more time for it.
  const halfTicks = pending.handsOver ? Math.floor((pending.deadlineTick - context.tick) / 2) : 0;
  pending.forwardUntilTick = context.tick + Math.max(waitTicks, halfTicks);
}

/** True while the target of a Forward has not answered. */
function awaitsReply({ forwardedTo }: PendingOperation): boolean {
  return forwardedTo !== -1;
}

/**
 * A replica without a vote forwards its clients' writes (P30). It does not know which peer can vote, so it tries the
 * leader first, then the next peer after each refusal. After a refusal from each of them it pauses.
 */
export function forwardToVoter(context: Context, instance: KeyInstance, effects: Effects): void {
  const { self } = context;
  passToVoter(context, instance, (one) => one.origin === self && keepsOrder(one), effects);
  passToVoter(context, instance, (one) => one.origin === self && !keepsOrder(one) && !awaitsReply(one), effects);
}

function passToVoter(context: Context, instance: KeyInstance, isOwn: Filter, effects: Effects): void {
  const own = instance.operations.filter(isOwn);
  // An operation whose Forward got no answer may still be applied, so it cannot be forwarded again. It waits for the
  // answer until its deadline, unless it holds up later writes for too long.
  const unanswered = own.filter(awaitsReply);
  if (unanswered.length === own.length || unanswered.some((pending) => context.tick < pending.forwardUntilTick)) return;
  if (context.doubtsMajority && own.some((pending) => awaitsRefusal(context, pending))) return;
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const others = [leader, ...context.peerOrder.filter((replica) => replica !== leader)];
  const usable = others.filter((replica) => replica !== context.self && !isSuspected(context, replica));
  const to = usable[instance.forwardRefusals % usable.length];
  if (to === undefined) return;
  for (const pending of unanswered) finish(context, instance, pending, UNKNOWN_TIME, effects);
  instance.operations = instance.operations.filter(({ done }) => !done);
  for (const pending of own) pending.proposeHere = false;
  forwardThose(context, instance, isOwn, to, effects);
}

/** True if the operation can still end as NOT APPLIED, but would end as UNKNOWN after a further Forward. */
function awaitsRefusal(context: Context, pending: PendingOperation): boolean {
  if (awaitsReply(pending)) return !isSuspected(context, pending.forwardedTo);
  return pending.proposeHere && pending.deadlineTick - context.tick <= ticksToReturn(context);
}

/**
 * Returns the writes in `forwarded` to the queue when all replies are there. That also happens when the target does not
 * answer in time, is suspected or has stepped aside. Then the target may still apply them.
 */
export function takeBackForwards(context: Context, instance: KeyInstance, effects: Effects): void {
  const isAwaited = (pending: PendingOperation): boolean =>
    awaitsReply(pending) &&
    context.tick < pending.forwardUntilTick &&
    (!isSuspected(context, pending.forwardedTo) || isHandedDecision(pending)) &&
    (!isAside(context, pending.forwardedTo) || pending.handsOver);
  // Writes that keep an order come back together, and the others one by one.
  const first = instance.forwarded.find(awaitsInOrder);
  const areOrderedAwaited = first !== undefined && isAwaited(first);
  endLostResults(context, instance, effects);
  const stays = (pending: PendingOperation): boolean =>
    keepsOrder(pending) ? areOrderedAwaited : pending.awaitsResult || isAwaited(pending);
  if (instance.forwarded.every(stays)) return;
  const back = instance.forwarded.filter((pending) => !stays(pending));
  instance.forwarded = instance.forwarded.filter(stays);
  for (const pending of back.filter(awaitsReply)) {
    if (pending.handsOver) finish(context, instance, pending, UNKNOWN_TIME, effects);
    else pending.proposeHere = true;
  }
  instance.operations = [...back.filter(({ done }) => !done), ...instance.operations];
  // Look the operations up again in the chosen entry's list of requests. While they were forwarded, the result
  // "unknown" of that look-up did not end them (P14).
  instance.testedPosition = -1;
}

/** Only the target has the large result of a decided write (P14). The write waits for it while the target seems alive. */
function endLostResults(context: Context, instance: KeyInstance, effects: Effects): void {
  for (const pending of instance.forwarded) {
    if (!pending.awaitsResult || context.tick < pending.forwardUntilTick) continue;
    pending.forwardUntilTick = context.tick + FORWARD_RETRY_TIMEOUTS * context.retryTimeoutTicks;
    if (!isSuspected(context, pending.forwardedTo)) continue;
    finish(context, instance, pending, UNKNOWN_TIME, effects);
    instance.forwarded = instance.forwarded.filter((other) => other !== pending);
  }
}

/** Such a write outlasts a suspicion, which is often wrong under load. A whole batch of calls would end as UNKNOWN. */
function isHandedDecision({ handsOver, operation }: PendingOperation): boolean {
  const { kind } = operation.kind === "chain" ? operation.change : operation;
  return handsOver && (kind === "replace" || kind === "commit");
}

function awaitsInOrder(pending: PendingOperation): boolean {
  return awaitsReply(pending) && keepsOrder(pending);
}

/** The tick at which `takeBackForwards` ends the first wait. */
export function nextTakeBackTick({ forwarded }: KeyInstance): number {
  let tick = forwarded.find(awaitsInOrder)?.forwardUntilTick ?? Number.MAX_SAFE_INTEGER;
  for (const pending of forwarded) if (!keepsOrder(pending)) tick = Math.min(tick, pending.forwardUntilTick);
  return tick;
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
  if (!hasRoomFor(message.operation, instance.operations.length)) {
    replyToForward(instance, from, message, TOO_MANY_WRITES, effects);
    return;
  }
  const deadlineTick = context.tick + message.remainingTicks - context.stallTicks;
  const pending = newPending(-1, from, request, message.operation, deadlineTick);
  pending.since = message.since;
  pending.forwardSequence = sequence;
  pending.arrivedTick = context.tick;
  addOperation(instance, pending);
  // The new operation was not looked up in the chosen entry's list of requests yet (P14).
  instance.testedPosition = -1;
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
      position: 0,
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
  // The entry of this replica may have been chosen, whose result the target cannot know (P14).
  if (outcome.status === "unknown" && pending.largeResults !== null && !pending.awaitsResult) return;
  const final =
    outcome.status === "ok" ||
    outcome.status === "unknown" ||
    (outcome.status === "failed" && pending.lastProposed <= message.position);
  if (pending.operation.kind === "expire-due") {
    // The target's clock may say that the value has not expired yet. Pause before asking again.
    instance.retryTick = context.tick + context.retryTimeoutTicks;
    // Reads wait for the tombstone itself, and its notice may have brought no entry.
    if (message.position > instance.plog.chosen.position) fetchFrom(context, instance, from, message.position, effects);
  }
  if (!final && pending.awaitsResult) {
    finish(context, instance, pending, UNKNOWN_TIME, effects);
    instance.forwarded = instance.forwarded.filter((other) => other !== pending);
    return;
  }
  if (!final) {
    noteReturned(context, instance, pending, outcome.status === "not-applied" && outcome.code === BEHIND_CODE);
    return;
  }
  if (outcome.status !== "unknown" && noteOvertaken(instance, pending)) instance.testedPosition = -1;
  finish(context, instance, pending, outcome, effects);
  instance.forwarded = instance.forwarded.filter((other) => other !== pending);
  instance.operations = instance.operations.filter((other) => other !== pending);
}

/** The target will never propose the operation, so this key instance may. It keeps its place in the order. */
function noteReturned(context: Context, instance: KeyInstance, pending: PendingOperation, wasBehind: boolean): void {
  pending.forwardedTo = -1;
  instance.forwardedAt = -1;
  // Each position at which this replica proposed the operation is decided without it. So it is as good as new.
  if (pending.lastProposed < pending.since) pending.since = pending.lastProposed = 0;
  // Look the operation up again in the chosen entry's list of requests. While it was forwarded, the result "unknown" of
  // that look-up did not end it (P14).
  instance.testedPosition = -1;
  pending.proposeHere = !wasBehind;
  pending.handsOver = wasBehind;
  // A learner tries another peer after a refusal. A target that has a vote but returns the operation did not refuse it.
  if (wasBehind || mayVote(context, instance)) return;
  instance.forwardRefusals = (instance.forwardRefusals + 1) % (context.replicas - 1);
  if (instance.forwardRefusals === 0) instance.retryTick = context.tick + context.retryTimeoutTicks;
}
