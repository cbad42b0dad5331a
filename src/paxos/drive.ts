/**
 * What a key instance does next. `drive` runs after each input: it ends the rounds and requests that are decided or
 * overdue. Then it starts a round, on the first of the write paths in section 3 of protocol.md that applies.
 */
import { isUntouched, mayVote } from "./acceptor.ts";
import { isBallot, type ReplicaId } from "./ballot.ts";
import { type Context, isAside, isSuspected, isSuspectedOrAvoided } from "./context.ts";
import type { Effects } from "./effects.ts";
import type { Entry } from "./entry.ts";
import { isExpiryInDoubt, mustAwaitTime, proposeTombstone } from "./expiry.ts";
import { buildFold } from "./fold.ts";
import {
  forward,
  forwardTombstone,
  forwardToVoter,
  hasWaitedLong,
  nextTakeBackTick,
  passOnOutrun,
  takeBackForwards,
} from "./forwarding.ts";
import type { Folded, KeyInstance, PendingOperation } from "./key-instance.ts";
import { mayUseFastBallot } from "./leader.ts";
import { hasSpaceToAccept, hasSpaceToPromise } from "./learner.ts";
import { purposeOf, type WriteOutcome } from "../values/operation.ts";
import { endOverdue, finish, refusal, testWaiting } from "./outcome.ts";
import { leaderOf } from "./plog.ts";
import {
  askAll,
  concludeRound,
  mustAskAll,
  repeatRound,
  startFastRound,
  startPrepare,
  startSubmit,
} from "./proposer.ts";
import { askWhetherDecided, confirmByReading, driveReads, refuseReads } from "./reader.ts";
import { driveRestore } from "./restore.ts";
import { abandonRound, limitPause } from "./round.ts";
import { awaitSpace, mustAwaitSpace, refuseIfFull, refuseUnpromised, refuseWithoutPromise } from "./space/waits.ts";
import { hasBlockedWrites, takeBlockedWrites, watchBlockedWrites } from "./blocked.ts";
import { isOutline, mustRead } from "./outline.ts";
import { PURPOSE } from "../values/purpose.ts";

/** Number of retry timeouts that this replica waits while another proposer is active at the position (P12). */
const OTHER_PROPOSER_RETRY_TIMEOUTS = 3;
const MAX_CHECK_DOUBLINGS = 6;
const NEVER = Number.MAX_SAFE_INTEGER;
/** After this many rounds without an answer from the leader, the replica changes to two phases (P12). */
const MAX_SILENT_SUBMITS = 2;

const DIVERGED =
  "this node found two different entries at one position of the key and stopped serving it; use another node";
const UNKNOWN_DIVERGED: WriteOutcome = {
  status: "unknown",
  message: `${DIVERGED}; the write may be applied, so read the key there before you repeat it`,
};

export function drive(context: Context, instance: KeyInstance, effects: Effects): void {
  if (instance.quarantined) {
    stopServing(context, instance, effects);
    return;
  }
  endDecided(context, instance, effects);
  if (context.tick >= instance.nextDeadlineTick) endOverdue(context, instance, effects);
  if (context.space.needsLackingPeer) refuseUnpromised(context, instance, effects);
  driveRestore(context, instance, effects);
  checkUndecided(context, instance, effects);
  endDecided(context, instance, effects);
  proposeTombstone(context, instance);
  endLateRound(context, instance, effects);
  if (instance.round === null) startNext(context, instance, effects);
  driveReads(context, instance, effects);
  // A read can learn a newer entry, confirm failed conditions, find an expired value, or ask for recovery.
  endDecided(context, instance, effects);
  proposeTombstone(context, instance);
  if (instance.round === null) startNext(context, instance, effects);
  const helpTick = hasBlockedWrites(context, instance) ? watchBlockedWrites(context, instance, effects) : NEVER;
  effects.wakeAtTick = nextWake(context, instance, helpTick);
}

/**
 * Ends the round and the operations that the chosen entry decides. Runs after each change of that entry, and before a
 * proposal for the next position (P14).
 */
function endDecided(context: Context, instance: KeyInstance, effects: Effects): void {
  concludeRound(context, instance, effects);
  if (instance.testedPosition !== instance.plog.chosen.position) testWaiting(context, instance, effects);
  if (instance.forwarded.length === 0) return;
  takeBackForwards(context, instance, effects);
  if (instance.testedPosition === -1) testWaiting(context, instance, effects);
}

/** Refuses everything for a key that diverged (P6). Operations that were proposed may still be applied. */
function stopServing(context: Context, instance: KeyInstance, effects: Effects): void {
  for (const pending of [...instance.operations, ...instance.forwarded]) {
    finish(context, instance, pending, pending.since === 0 ? refusal("CORRUPT", DIVERGED) : UNKNOWN_DIVERGED, effects);
  }
  instance.operations = [];
  instance.forwarded = [];
  instance.round = null;
  refuseReads(instance, { status: "refused", code: "CORRUPT", message: DIVERGED }, effects);
}

/**
 * Checks an accepted entry that may or may not have been chosen. At first this replica asks its peers. If the position
 * stays undecided, the replica recovers it (P27, levels 1 and 2).
 */
function checkUndecided(context: Context, instance: KeyInstance, effects: Effects): void {
  if (isUntouched(instance)) return;
  if (instance.undecidedSinceTick === 0) {
    // The entry was found on the disk. Its age is unknown, so ask at once.
    instance.undecidedSinceTick = context.tick;
    instance.foundOnDisk = true;
    instance.nextCheckTick = context.tick;
  }
  if (!isBallot(instance.plog.accepted) || instance.round !== null) return;
  if (instance.nextCheckTick === 0) instance.nextCheckTick = context.tick + context.retryTimeoutTicks * 2;
  if (context.tick < instance.nextCheckTick) return;
  if (isAside(context, context.self)) {
    // The commit notice is probably still unread, and a round of this replica would hold up the others (S3).
    instance.nextCheckTick = context.tick + context.recoverTicks;
    return;
  }
  instance.undecidedChecks++;
  instance.nextCheckTick =
    context.tick + (context.retryTimeoutTicks << Math.min(instance.undecidedChecks, MAX_CHECK_DOUBLINGS));
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const rank = (context.self - leader + context.replicas) % context.replicas;
  const recoverTick = instance.undecidedSinceTick + Math.ceil(context.recoverTicks * (1 + rank / 2));
  if (mayVote(context, instance) && context.tick >= recoverTick) {
    instance.recoverPosition = instance.plog.chosen.position + 1;
    return;
  }
  // The pause before the next check must not delay the recovery of the position.
  if (context.tick < recoverTick) instance.nextCheckTick = Math.min(instance.nextCheckTick, recoverTick);
  askWhetherDecided(context, instance, effects);
}

function endLateRound(context: Context, instance: KeyInstance, effects: Effects): void {
  const { round } = instance;
  if (round === null) return;
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const needsSickVote = round.phase === "fast" && isAside(context, context.self);
  if (needsSickVote || (round.phase === "submit" && isSuspectedOrAvoided(context, leader))) {
    // Change to two phases at once (P10, P17).
    instance.round = null;
    return;
  }
  if (mustAskAll(context, round)) askAll(context, instance, round, effects);
  if (context.tick >= round.untilTick && !repeatRound(context, instance, round, effects))
    abandonRound(context, instance);
}

function startNext(context: Context, instance: KeyInstance, effects: Effects): void {
  if (isOutline(instance.plog.chosen) && instance.testedPosition !== instance.plog.chosen.position) return;
  const blocked = hasBlockedWrites(context, instance) ? takeBlockedWrites(instance) : null;
  startUnblocked(context, instance, effects);
  if (blocked !== null) instance.operations = blocked.concat(instance.operations);
}

function startUnblocked(context: Context, instance: KeyInstance, effects: Effects): void {
  const mustRecover = instance.recoverPosition === instance.plog.chosen.position + 1;
  refuseIfFull(context, instance, effects);
  if (instance.operations.length === 0 && !mustRecover) return;
  limitPause(context, instance);
  if (context.tick < instance.retryTick) return;
  if (!mayVote(context, instance)) forwardToVoter(context, instance, effects);
  else if (mustRecover) startTwoPhases(context, instance, effects);
  else if (mustAwaitSpace(context, instance)) awaitSpace(context, instance, effects);
  else if (!mustAwaitTime(context, instance)) startWrite(context, instance, effects);
}

/** Takes the first path of the table in section 3 of protocol.md that applies. */
function startWrite(context: Context, instance: KeyInstance, effects: Effects): void {
  if (!context.doubtsMajority && !mayBeOutdated(context, instance) && mayUseFastBallot(context, instance)) {
    propose(context, instance, startFastRound, effects);
    return;
  }
  // The entry was probably chosen long ago. The target of a Forward would have to read its list of requests (P36).
  if (isOutline(instance.plog.acceptedEntry) && isLeftToItsProposer(context, instance)) return;
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  passOnOutrun(context, instance, leader, effects);
  if (instance.operations.length === 0) return;
  if (!isPassedOver(context, instance, leader)) {
    if (isUntouched(instance) && instance.submitRefusedAt !== instance.plog.chosen.position + 1) {
      propose(context, instance, startSubmit, effects);
      return;
    }
    forward(context, instance, leader, effects);
    if (instance.operations.length === 0) return;
  }
  // A busy leader leaves no position untouched, so the wait for other proposers must end (P12).
  const mustInterrupt = leader !== context.self && hasWaitedLong(instance);
  if (!mustInterrupt && isLeftToItsProposer(context, instance)) return;
  // Two phases decide a no-op for a failed condition. While in doubt, no fast round follows that would confirm it (P21).
  if (context.doubtsMajority) propose(context, instance, () => startTwoPhases(context, instance, effects), effects);
  else startTwoPhases(context, instance, effects);
}

/**
 * A write that is proposed many positions too low ends as UNKNOWN, because no list of requests reaches back there. A
 * Prepare carries no write, and its answer brings the newest entry (P17).
 */
function mayBeOutdated({ mayBeBehind }: Context, { highestRoundPosition, plog }: KeyInstance): boolean {
  return mayBeBehind && (highestRoundPosition === 0 || highestRoundPosition > plog.chosen.position);
}

/** True if the write bypasses the leader and uses two phases (P10, P12, P17). */
function isPassedOver(context: Context, instance: KeyInstance, leader: ReplicaId): boolean {
  return (
    leader === context.self ||
    context.doubtsMajority ||
    mayBeOutdated(context, instance) ||
    isSuspectedOrAvoided(context, leader) ||
    instance.attempts >= MAX_SILENT_SUBMITS || // the leader is up but does not answer
    (instance.operations[0]?.proposeHere ?? false)
  );
}

function startTwoPhases(context: Context, instance: KeyInstance, effects: Effects): void {
  if (mustRead(instance.plog.acceptedEntry, effects)) return;
  if (hasSpaceToPromise(context, instance)) startPrepare(context, instance, effects);
  else {
    refuseWithoutPromise(context, instance, effects);
    forwardDeletions(context, instance, effects);
    instance.retryTick = context.tick + context.retryTimeoutTicks;
  }
}

/** This replica has no space for the value that they remove. Its peers can decide without it (D12). */
function forwardDeletions(context: Context, instance: KeyInstance, effects: Effects): void {
  // Without memory, only operations that enlarge nothing have come so far (D37).
  const needsSpace =
    !context.space.lacksMemory && instance.operations.some(({ operation }) => purposeOf(operation) === PURPOSE.adds);
  if ((context.doubtsMajority && !context.space.needsLackingPeer) || needsSpace) return;
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const peers = [leader, ...context.peerOrder].filter((one) => one !== context.self && !isSuspected(context, one));
  const to = peers.find((one) => !isAside(context, one)) ?? peers[0];
  if (to === undefined) return;
  forward(context, instance, to, effects);
  // If this replica's vote is needed, no peer can decide the tombstone of an expired value (P25).
  if (!context.space.isNeeded) forwardTombstone(context, instance, to, effects);
}

type Start = (
  context: Context,
  instance: KeyInstance,
  entry: Entry,
  folded: readonly Folded[],
  effects: Effects,
) => void;

/**
 * Starts a round with the waiting operations. If none of them would change the value, a read confirms the failed
 * conditions.
 */
function propose(context: Context, instance: KeyInstance, start: Start, effects: Effects): void {
  const fold = buildFold(context, instance);
  if (fold === null) {
    effects.unread.push(instance.plog.chosen);
    return;
  }
  const { entry, folded } = fold;
  if (entry !== null) {
    // Without the vote of this replica, the leader would be left with an entry that nobody can decide.
    if ((start === startFastRound || context.space.isNeeded) && !hasSpaceToAccept(context, instance, entry))
      startTwoPhases(context, instance, effects);
    else start(context, instance, entry, folded, effects);
  } else confirmFailures(context, instance, folded, effects);
}

function confirmFailures(context: Context, instance: KeyInstance, folded: readonly Folded[], effects: Effects): void {
  const chosenPosition = instance.plog.chosen.position;
  const unconfirmed: PendingOperation[] = [];
  for (const { pending, outcome } of folded) {
    if (pending.lastProposed > chosenPosition)
      instance.recoverPosition = chosenPosition + 1; // its own proposal is undecided
    else if (pending.confirmedAt === chosenPosition) finish(context, instance, pending, outcome, effects);
    else unconfirmed.push(pending);
  }
  instance.operations = instance.operations.filter((pending) => !pending.done);
  confirmByReading(instance, unconfirmed);
}

/**
 * True while this replica waits for another proposer that is active at the position. Two rounds at once would only slow
 * each other down (P12).
 */
function isLeftToItsProposer(context: Context, instance: KeyInstance): boolean {
  const { plog } = instance;
  if (instance.undecidedSinceTick === 0) return false;
  // No proposer is at work on an entry that was found on the disk. Wait only for the answers of the first check.
  if (instance.foundOnDisk) return instance.undecidedChecks === 1 && instance.read !== null;
  if (context.tick >= instance.undecidedSinceTick + context.retryTimeoutTicks * OTHER_PROPOSER_RETRY_TIMEOUTS)
    return false;
  const proposer = isBallot(plog.accepted) ? plog.acceptedProposer : plog.promised.replica;
  return proposer !== context.self && !isSuspected(context, proposer) && !isAside(context, proposer);
}

/** The earliest tick at which time alone changes something for this key, 0 = never. */
function nextWake(context: Context, instance: KeyInstance, latest: number): number {
  let wake = latest;
  if (instance.operations.length > 0 || instance.forwarded.length > 0) wake = Math.min(wake, instance.nextDeadlineTick);
  const { round, read } = instance;
  if (round !== null) wake = Math.min(wake, round.untilTick, round.askAllTick > 0 ? round.askAllTick : wake);
  else if (instance.operations.length > 0 || instance.recoverPosition > 0) {
    if (instance.retryTick > context.tick) wake = Math.min(wake, instance.retryTick);
    else if (mustAwaitSpace(context, instance)) wake = Math.min(wake, context.tick + context.retryTimeoutTicks);
    else if (instance.undecidedSinceTick > 0) {
      wake = Math.min(wake, instance.undecidedSinceTick + context.retryTimeoutTicks * OTHER_PROPOSER_RETRY_TIMEOUTS);
    }
    if (!mayVote(context, instance)) wake = Math.min(wake, context.tick + context.retryTimeoutTicks);
  }
  if (instance.forwarded.length > 0) wake = Math.min(wake, nextTakeBackTick(instance));
  if (instance.nextCheckTick > 0 && round === null) wake = Math.min(wake, instance.nextCheckTick);
  if (read !== null) wake = Math.min(wake, read.retryTick, read.refreshTick > 0 ? read.refreshTick : wake);
  if (instance.nextReads.length + instance.expiredReads.length + (read?.readers.length ?? 0) > 0) {
    wake = Math.min(wake, instance.nextReadDeadlineTick);
  }
  if (instance.expiredReads.length > 0 && context.space.isNeeded) {
    const { tick, retryTimeoutTicks } = context;
    wake = Math.min(wake, instance.expiredUntilTick > tick ? instance.expiredUntilTick : tick + retryTimeoutTicks);
  }
  const mayAwaitTime = instance.expiredReads.length > 0 || (round === null && instance.operations.length > 0);
  if (mayAwaitTime && isExpiryInDoubt(context, instance.plog.chosen)) {
    const leftMs = instance.plog.chosen.expiryMs - context.wallMs;
    wake = Math.min(wake, context.tick + Math.min(leftMs, context.retryTimeoutTicks));
  }
  if (instance.restore?.sequence === 0) wake = Math.min(wake, instance.restore.untilTick);
  if (wake === NEVER) return 0;
  return Math.max(wake, context.tick + 1);
}
