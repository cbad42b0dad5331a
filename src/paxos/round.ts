/**
 * The timing of rounds: how long a round waits for answers, when it is given up, and the pause before the next one
 * (P12).
 */
import { type Ballot, compareBallots, NO_BALLOT, type ReplicaId } from "./ballot.ts";
import { type Context, isAside, isSuspected } from "./context.ts";
import type { Entry } from "./entry.ts";
import type { KeyInstance, Round } from "./key-instance.ts";
import { leaderOf } from "./plog.ts";
import { addVote, hasVote, majorityOf } from "./quorum.ts";
import { sizeOf } from "./outline.ts";

/** Retry timeouts until unanswered messages are repeated. Messages are rarely lost while a connection stays open. */
const ROUND_RETRY_TIMEOUTS = 3;
/** A longer entry is sent to all peers at once (P8). */
const MAX_LATE_BYTES = 16 << 10;
/**
 * A round's wait for answers doubles up to this limit, unless its first wait is already longer. The transfer time of a
 * large value is added.
 */
const MAX_WAIT_TICKS = 500;
/** How much of a value an idle connection transfers in one tick: 64 MB/s. */
const BYTES_PER_TICK = 64 << 10;
const MAX_VALUE_DOUBLINGS = 5;
const MAX_BACKOFF_DOUBLINGS = 6;
/** Limit for the pause between rounds, so that many rounds fit into a client's deadline. */
const MAX_BACKOFF_TICKS = 150;
/**
 * Limit for the pause after a slow round lost to another proposer. After a shorter pause, this replica's next round
 * would interrupt the equally slow round of that proposer.
 */
const MAX_COMPETITION_TICKS = 4000;

export function ticksToPass(bytes: number): number {
  return Math.ceil(bytes / BYTES_PER_TICK);
}

/**
 * The tick at which unanswered messages are repeated. Each wait is twice as long as the one before: late answers mostly
 * wait in a queue, and more messages would make it longer.
 */
export function waitUntil(context: Context, entry: Entry, repeats: number): number {
  const first = context.retryTimeoutTicks * ROUND_RETRY_TIMEOUTS;
  const value = ticksToPass(sizeOf(entry));
  const wait = Math.min(first * 2 ** repeats, Math.max(first, MAX_WAIT_TICKS));
  return context.tick + wait + value * 2 ** Math.min(repeats, MAX_VALUE_DOUBLINGS);
}

/** The entry that a Promise most likely brings. */
export function answerOf({ plog }: KeyInstance): Entry {
  return plog.acceptedEntry ?? plog.chosen;
}

/**
 * True if Accept goes only to as many peers as a majority needs (P8). Large values go to all, because a peer that gets
 * a large value late takes long to catch up.
 */
export function mayLeaveOut({ leavesOut }: Context, { bytes }: Entry): boolean {
  return leavesOut && bytes.length <= MAX_LATE_BYTES;
}

export function newRound(
  context: Context,
  instance: KeyInstance,
  phase: Round["phase"],
  ballot: Ballot,
  entry = answerOf(instance),
): Round {
  return {
    position: instance.plog.chosen.position + 1,
    phase,
    ballot,
    entry: null,
    folded: [],
    submitSequence: 0,
    before: [],
    promises: 0,
    votes: 0,
    votesBallot: NO_BALLOT,
    refusals: 0,
    asked: 0,
    askAllTick: phase !== "prepare" && mayLeaveOut(context, entry) ? context.tick + context.lateTicks : 0,
    bestBallot: NO_BALLOT,
    bestEntry: null,
    startedTick: context.tick,
    repeats: 0,
    untilTick: waitUntil(context, entry, 0),
  };
}

/** The current round if a message for `position` belongs to it, else null. */
export function openRound(instance: KeyInstance, position: number): Round | null {
  const { round } = instance;
  return round !== null && round.position === position && position === instance.plog.chosen.position + 1 ? round : null;
}

/** Remembers the highest round of a ballot, so that the next ballot is above it (P12). */
function noteRound(instance: KeyInstance, position: number, promised: Ballot): void {
  if (instance.highestRoundPosition !== position) {
    instance.highestRoundPosition = position;
    instance.highestRound = 0;
  }
  instance.highestRound = Math.max(instance.highestRound, promised.round);
}

/** True if another proposer is at work: any replica has refused the round, this one included. */
export function isRefused({ plog }: KeyInstance, round: Round): boolean {
  return round.refusals !== 0 || (round.phase !== "submit" && compareBallots(plog.promised, round.ballot) > 0);
}

/** True if the replicas that are not suspected and have not refused form a majority. */
export function canReachMajority(context: Context, refusals: number): boolean {
  let reachable = 0;
  for (let replica = 0; replica < context.replicas; replica++) {
    if (!hasVote(refusals, replica) && !isSuspected(context, replica)) reachable++;
  }
  return reachable >= majorityOf(context.replicas);
}

/** Ends the round if a majority is out of reach, or if its fast ballot has failed. */
function giveUpIfHopeless(context: Context, instance: KeyInstance, round: Round): void {
  if (canReachMajority(context, round.refusals) && !hasFastBallotFailed(context, instance, round)) return;
  abandonRound(context, instance);
}

/** True if the leader has refused it, or if it now needs the vote of a peer that has stepped aside (S3). */
function hasFastBallotFailed(context: Context, instance: KeyInstance, { phase, refusals, votes }: Round): boolean {
  if (phase === "prepare" || phase === "accept") return false;
  if (hasVote(refusals, leaderOf(instance.key, instance.plog.chosen, context.replicas))) return true;
  const silent = context.peerOrder.filter((peer) => isAside(context, peer) && !hasVote(votes, peer));
  return !canReachMajority(context, silent.reduce(addVote, refusals));
}

/**
 * Lets the round wait while no majority is reachable. It repeats no messages, because they would be lost. The waiting
 * time does not lengthen later waits and pauses (P12).
 */
export function waitForMajority(context: Context, round: Round): void {
  round.repeats = 0;
  round.startedTick = context.tick;
  round.untilTick = context.tick + Math.max(context.retryTimeoutTicks * ROUND_RETRY_TIMEOUTS, MAX_BACKOFF_TICKS);
}

export function noteRefusal(
  context: Context,
  instance: KeyInstance,
  round: Round,
  from: ReplicaId,
  promised: Ballot,
): void {
  noteRound(instance, round.position, promised);
  round.refusals = addVote(round.refusals, from);
  giveUpIfHopeless(context, instance, round);
}

/** Ends the round. The next one starts after a random pause that grows with each attempt (P12). */
export function abandonRound(context: Context, instance: KeyInstance): void {
  const { round } = instance;
  // An event-loop stall does not lengthen the pause: count at most the time that the round was meant to wait.
  const isCompeting = round !== null && isRefused(instance, round);
  const competingTicks = isCompeting ? Math.min(context.tick, round.untilTick) - round.startedTick : 0;
  instance.round = null;
  const doublings = Math.min(instance.attempts, MAX_BACKOFF_DOUBLINGS);
  const pause = Math.min(Math.max(1, context.retryTimeoutTicks >> 1) * 2 ** doublings, MAX_BACKOFF_TICKS);
  const longPause = Math.min(competingTicks * 2 ** Math.min(doublings, 2), MAX_COMPETITION_TICKS);
  // A refusal can come at once, while the other proposer needs seconds for a large value.
  const valuePause = isCompeting ? ticksToPass(sizeOf(answerOf(instance))) * 2 ** doublings : 0;
  instance.attempts++;
  instance.retryTick = context.tick + 1 + context.random.below(Math.max(pause, longPause, valuePause));
}

/** The long pause for a large value is meant for a proposer that is still at work. */
export function limitPause(context: Context, instance: KeyInstance): void {
  if (isSuspected(context, instance.plog.promised.replica))
    instance.retryTick = Math.min(instance.retryTick, context.tick + MAX_COMPETITION_TICKS);
}
