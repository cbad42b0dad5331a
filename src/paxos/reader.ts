/**
 * Strong reads (P18 to P21). A read asks voters for their state of the key and derives the read position: all writes
 * acknowledged before the query lie at or below it. The newest chosen entry is the answer as soon as it is at or above
 * that position. The same query confirms a failed condition, and checks an undecided position (P27).
 */
import { assert } from "../base/assert.ts";
import { mayVote } from "./acceptor.ts";
import { type Ballot, isBallot, isFastBallot, NO_BALLOT, type ReplicaId, sameBallot } from "./ballot.ts";
import { type Context, isSuspected, isSuspectedOrLagging } from "./context.ts";
import type { Effects } from "./effects.ts";
import type { Entry } from "./entry.ts";
import { awaitTombstone, isExpiryInDoubt, mayHaveExpired, refusalOfExpired } from "./expiry.ts";
import {
  durablyAccepted,
  type KeyInstance,
  type PendingOperation,
  type PendingRead,
  type ReadRound,
} from "./key-instance.ts";
import { advanceByNotice, matchesNotice, learn, sendChosenEntry } from "./learner.ts";
import type { FetchMessage, StateQueryMessage, StateReplyMessage } from "./message.ts";
import type { ReadOutcome } from "../values/operation.ts";
import { leaderOf } from "./plog.ts";
import { addVote, countVotes, hasVote, majorityOf } from "./quorum.ts";
import { isOutline, mustRead } from "./outline.ts";

/** A state reply carries the chosen entry up to this size (P21). */
const MAX_PIGGYBACKED_BYTES = 1024;
/** The limit for a reader that holds no bytes of the key at all. */
const MAX_WANTED_BYTES = 256 << 10;

const EMPTY = new Uint8Array(0);

/** As `knownPosition`, it asks what a replica stores, to count the copies of a key. */
export const INSPECTION = Number.MAX_SAFE_INTEGER;

/** Answers the query of a reader. An accept is reported only when it is durable (P18). */
export function onStateQuery(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: StateQueryMessage,
  effects: Effects,
): void {
  if (instance.baseUnsaved && message.knownPosition === INSPECTION) return; // an entry only in memory is no copy
  const { plog } = instance;
  const accepted = durablyAccepted(instance);
  const newer = plog.chosen.position > message.knownPosition && !isOutline(plog.chosen);
  const mostBytes = message.knownPosition === 0 ? MAX_WANTED_BYTES : MAX_PIGGYBACKED_BYTES;
  effects.send.push({
    to: from,
    message: {
      type: "state-reply",
      key: instance.key,
      query: message.query,
      votes: mayVote(context, instance),
      chosenPosition: plog.chosen.position,
      chosenBallot: plog.chosenBallot,
      leader: leaderOf(instance.key, plog.chosen, context.replicas),
      accepted,
      proposer: instance.durableAccept.proposer,
      entry: newer && plog.chosen.bytes.length <= mostBytes ? plog.chosen : null,
    },
  });
}

/**
 * Sends the newest chosen entry if it is at or above the requested position. A learner can also ask to recover that
 * position (P30).
 */
export function onFetch(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: FetchMessage,
  effects: Effects,
): void {
  const { position } = instance.plog.chosen;
  if (position >= message.position) {
    sendChosenEntry(instance, from, effects);
    return;
  }
  if (message.recover && position === message.position - 1 && instance.round === null && mayVote(context, instance)) {
    instance.recoverPosition = message.position;
  }
}

const QUERY_INCARNATIONS = 2 ** 12;
const QUERIES_PER_INCARNATION = 2 ** 40;

/** Query numbers differ between incarnations, so that an answer to an old query never counts for a new one (P18). */
export function nextQuery(context: Context): number {
  context.lastQuery++;
  return (context.incarnation % QUERY_INCARNATIONS) * QUERIES_PER_INCARNATION + context.lastQuery;
}

/** The round takes over the lists of what waits for the next query. */
function newReadRound(context: Context, instance: KeyInstance): ReadRound {
  const states: (StateReplyMessage | null)[] = [];
  while (states.length < context.replicas) states.push(null);
  return {
    query: nextQuery(context),
    turn: context.turn,
    readers: instance.nextReads,
    confirming: instance.nextConfirms,
    states,
    asked: 0,
    readPosition: -1,
    readPositionBallot: NO_BALLOT,
    startedTick: context.tick,
    retryTick: 0,
    refreshTick: 0,
  };
}

/** A read joins a query that was started in the same turn of the event loop, or waits for the next query (P18). */
export function addRead(context: Context, instance: KeyInstance, read: PendingRead): void {
  const { read: current } = instance;
  instance.nextReadDeadlineTick = Math.min(instance.nextReadDeadlineTick, read.deadlineTick);
  if (current !== null && current.turn === context.turn && current.readPosition < 0) current.readers.push(read);
  else instance.nextReads.push(read);
}

/**
 * Answers with the chosen entry, which the key once had. Returns false if a strong read is needed: a learner may lack a
 * live key (F14), and an expired value needs its tombstone (P25).
 */
export function answerFromPast(context: Context, instance: KeyInstance, client: number, effects: Effects): boolean {
  if (instance.quarantined || !mayVote(context, instance) || mayHaveExpired(context, instance.plog.chosen))
    return false;
  if (lacksValue(instance.plog.chosen)) return false;
  effects.readReplies.push({ client, outcome: readOutcome(instance.plog.chosen) });
  return true;
}

/** Asks whether the entry on which these conditions failed is the newest one (P21). */
export function confirmByReading(instance: KeyInstance, pendings: readonly PendingOperation[]): void {
  for (const pending of pendings) {
    if (pending.confirming) continue;
    pending.confirming = true;
    instance.nextConfirms.push(pending);
  }
}

/** Asks the others whether the undecided position was decided (P27, level 1). */
export function askWhetherDecided(context: Context, instance: KeyInstance, effects: Effects): void {
  if (instance.read === null) startRead(context, instance, effects);
}

function startRead(context: Context, instance: KeyInstance, effects: Effects): void {
  const round = newReadRound(context, instance);
  instance.nextReads = [];
  instance.nextConfirms = [];
  instance.read = round;
  ask(context, instance, round, majorityOf(context.replicas) - (mayVote(context, instance) ? 1 : 0), effects);
  findReadPosition(context, instance, round, effects);
}

/** Queries the `count` quickest peers that were not asked yet. Suspected ones come last. */
function ask(context: Context, instance: KeyInstance, round: ReadRound, count: number, effects: Effects): void {
  let left = count;
  for (const wantSuspected of [false, true]) {
    for (const to of context.peerOrder) {
      if (left <= 0) break;
      if (hasVote(round.asked, to) || isSuspected(context, to) !== wantSuspected) continue;
      round.asked = addVote(round.asked, to);
      sendQuery(instance, round, to, effects);
      if (!wantSuspected) left--; // a suspected peer is asked in addition, as it may not answer
    }
  }
  round.retryTick = context.tick + Math.max(2, context.retryTimeoutTicks >> 1);
}

function lacksValue(entry: Entry): boolean {
  return isOutline(entry) && !entry.tombstone;
}

/** A replica that would have to read the value from its disk names no position. So it gets a peer's cached copy (P36). */
function sendQuery({ key, plog }: KeyInstance, { query, readers }: ReadRound, to: ReplicaId, effects: Effects): void {
  const knownPosition = readers.length > 0 && lacksValue(plog.chosen) ? 0 : plog.chosen.position;
  effects.send.push({ to, message: { type: "state-query", key, query, knownPosition } });
}

export function onStateReply(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: StateReplyMessage,
  effects: Effects,
): void {
  const round = instance.read;
  if (round === null || round.query !== message.query || from === context.self) return;
  round.states[from] = message;
  if (message.entry !== null) learn(context, instance, message.entry, effects);
  if (round.readPosition >= 0) return;
  // Ask another peer at once in place of a learner. If this waited for the next repetition, a read with a short
  // deadline would fail (P18).
  if (!message.votes && countVotes(round.asked) < context.replicas - 1) ask(context, instance, round, 1, effects);
  findReadPosition(context, instance, round, effects);
}

interface VoterState {
  readonly replica: ReplicaId;
  readonly chosenPosition: number;
  readonly chosenBallot: Ballot;
  readonly leader: ReplicaId;
  readonly accepted: Ballot;
  readonly proposer: ReplicaId;
}

/** The states that count: the replies of voters, and the current state of this replica if it votes (P18). */
function voterStates(context: Context, instance: KeyInstance, round: ReadRound): VoterState[] {
  const states: VoterState[] = [];
  for (let replica = 0; replica < context.replicas; replica++) {
    const state = round.states[replica];
    if (state?.votes !== true) continue;
    const { chosenPosition, chosenBallot, leader, accepted, proposer } = state;
    states.push({ replica, chosenPosition, chosenBallot, leader, accepted, proposer });
  }
  if (mayVote(context, instance)) {
    states.push({
      replica: context.self,
      chosenPosition: instance.plog.chosen.position,
      chosenBallot: instance.plog.chosenBallot,
      leader: leaderOf(instance.key, instance.plog.chosen, context.replicas),
      accepted: durablyAccepted(instance),
      proposer: instance.durableAccept.proposer,
    });
  }
  return states;
}

/** Derives the read position from the states (P19, P20). */
function findReadPosition(context: Context, instance: KeyInstance, round: ReadRound, effects: Effects): void {
  const states = voterStates(context, instance, round);
  const majority = majorityOf(context.replicas);
  if (states.length < majority) return;
  let newest: VoterState | undefined;
  for (const state of states) if (newest === undefined || state.chosenPosition > newest.chosenPosition) newest = state;
  assert(newest !== undefined, "a majority is not empty");
  const top = newest.chosenPosition;
  const holders = states.filter((state) => state.chosenPosition === top && isBallot(state.accepted));
  if (states.length - holders.length >= majority) {
    setReadPosition(context, instance, round, top, newest.chosenBallot, effects);
    return;
  }
  for (const holder of holders) {
    const same = holders.filter((other) => sameBallot(other.accepted, holder.accepted));
    const leaderVoted = same.some((other) => other.replica === holder.leader);
    if (same.length >= majority && (!isFastBallot(holder.accepted) || leaderVoted)) {
      setReadPosition(context, instance, round, top + 1, holder.accepted, effects);
      return;
    }
  }
  if (countVotes(round.asked) < context.replicas - 1) ask(context, instance, round, context.replicas, effects);
  else if (holders.some((holder) => isStuck(context, holder))) {
    recoverFor(context, instance, round, top + 1, effects);
  }
  if (round.refreshTick === 0 && hasClients(round) && awaitsLaggingPeer(context, round)) {
    const { tick, lateTicks } = context;
    round.refreshTick = tick + (Math.max(lateTicks, tick - round.startedTick) >> 1);
  }
}

function hasClients({ readers, confirming }: ReadRound): boolean {
  return readers.length > 0 || confirming.some((pending) => !pending.done);
}

function awaitsLaggingPeer(context: Context, { states }: ReadRound): boolean {
  return context.lagging.some((lags, peer) => lags && !isSuspected(context, peer) && states[peer] === null);
}

/**
 * Repeats the query to the peers that have answered, because the position may be decided by now. The query keeps its
 * number, so the answer of the lagging peer still counts (P18).
 */
function refreshStates(context: Context, instance: KeyInstance, round: ReadRound, effects: Effects): void {
  round.refreshTick = 0;
  if (round.readPosition >= 0) return;
  for (const to of context.peerOrder) if (round.states[to] !== null) sendQuery(instance, round, to, effects);
}

/**
 * True if the accepted entry will not be decided soon: the proposer or the ballot's owner is suspected or lags, or the
 * owner has restarted since (P20).
 */
function isStuck(context: Context, holder: VoterState): boolean {
  const { replica: owner, incarnation } = holder.accepted;
  const present = owner === context.self ? context.incarnation : (context.peerIncarnations[owner] ?? 0);
  if (incarnation < present) return true;
  return [owner, holder.proposer].some((replica) => isSuspectedOrLagging(context, replica));
}

/**
 * Recovers the `position`, once this replica holds the entry below it. A learner asks a voter to do that (P20,
 * P30).
 */
function recoverFor(
  context: Context,
  instance: KeyInstance,
  round: ReadRound,
  position: number,
  effects: Effects,
): void {
  if (mayVote(context, instance)) {
    if (instance.plog.chosen.position === position - 1 && instance.round === null) instance.recoverPosition = position;
    return;
  }
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const isVoter = (replica: ReplicaId): boolean =>
    round.states[replica]?.votes === true && !isSuspected(context, replica);
  const to = [leader, ...context.peerOrder].find(isVoter);
  if (to !== undefined)
    effects.send.push({ to, message: { type: "fetch", key: instance.key, position, recover: true } });
}

function setReadPosition(
  context: Context,
  instance: KeyInstance,
  round: ReadRound,
  position: number,
  ballot: Ballot,
  effects: Effects,
): void {
  assert(round.readPosition < 0, "one set of states gives one read position (P19)");
  round.readPosition = position;
  round.readPositionBallot = ballot;
  obtainEntry(context, instance, round, effects);
}

/**
 * Gets the entry at the read position. If the entry accepted here was chosen, this replica takes it. Otherwise it
 * fetches the entry from a peer (P21).
 */
function obtainEntry(context: Context, instance: KeyInstance, round: ReadRound, effects: Effects): void {
  const { plog } = instance;
  if (plog.chosen.position >= round.readPosition) return;
  if (
    plog.chosen.position === round.readPosition - 1 &&
    isBallot(round.readPositionBallot) &&
    matchesNotice(instance, round.readPositionBallot)
  ) {
    advanceByNotice(context, instance, effects);
    return;
  }
  round.retryTick = context.tick + context.retryTimeoutTicks;
  for (const to of context.peerOrder) {
    const state = round.states[to];
    const holds = state !== null && state !== undefined && state.chosenPosition >= round.readPosition;
    const accepted =
      state?.chosenPosition === round.readPosition - 1 &&
      isBallot(round.readPositionBallot) &&
      sameBallot(state.accepted, round.readPositionBallot);
    if (!holds && !accepted) continue;
    if (accepted) {
      // The peer does not know yet that its accepted entry was chosen. After the commit notice it can send the entry.
      const notice = {
        type: "chosen",
        key: instance.key,
        position: round.readPosition,
        ballot: round.readPositionBallot,
      } as const;
      effects.send.push({ to, message: notice });
    }
    effects.send.push({
      to,
      message: { type: "fetch", key: instance.key, position: round.readPosition, recover: false },
    });
    return;
  }
}

/** Runs in every step. Ends overdue reads, answers those that can be answered, and repeats or starts the query. */
export function driveReads(context: Context, instance: KeyInstance, effects: Effects): void {
  if (context.tick >= instance.nextReadDeadlineTick) endOverdueReads(context, instance, effects);
  answerExpired(context, instance, effects);
  completeRead(context, instance, effects);
  const round = instance.read;
  if (round !== null && round.refreshTick > 0 && context.tick >= round.refreshTick) {
    refreshStates(context, instance, round, effects);
  }
  if (round !== null && context.tick >= round.retryTick) {
    if (hasClients(round)) {
      // The peer that was to send the entry may be gone, so ask again even if the read position is known.
      askAgain(context, instance, round, effects);
      return;
    }
    // No client waits for this query. It checked an undecided position, and the next check follows by itself (P27).
    instance.read = null;
  }
  if (instance.read !== null || (instance.nextReads.length === 0 && instance.nextConfirms.length === 0)) return;
  startRead(context, instance, effects);
  completeRead(context, instance, effects);
}

/**
 * Repeats the query to all peers, for the same readers. It keeps its number, so that late answers count. Otherwise no
 * read would end whose round trip is longer than the pause between repetitions (P18).
 */
function askAgain(context: Context, instance: KeyInstance, round: ReadRound, effects: Effects): void {
  const undecided = instance.round === null && context.tick - round.startedTick >= context.recoverTicks;
  if (undecided) recoverFor(context, instance, round, instance.plog.chosen.position + 1, effects);
  round.states.fill(null);
  round.asked = 0;
  round.readPosition = -1;
  ask(context, instance, round, context.replicas, effects);
  findReadPosition(context, instance, round, effects);
}

/** Ends the read if the chosen entry is at or above its read position (P21). */
function completeRead(context: Context, instance: KeyInstance, effects: Effects): void {
  const round = instance.read;
  if (round === null || round.readPosition < 0 || instance.plog.chosen.position < round.readPosition) return;
  if (round.readers.length > 0 && lacksValue(instance.plog.chosen)) {
    effects.unread.push(instance.plog.chosen);
    round.retryTick = context.tick + context.recoverTicks; // the voters have answered
    return;
  }
  instance.read = null;
  for (const pending of round.confirming) {
    pending.confirming = false;
    pending.confirmedAt = instance.plog.chosen.position;
  }
  if (mayHaveExpired(context, instance.plog.chosen)) {
    awaitTombstone(context, instance, round.readers);
    return;
  }
  if (round.readers.length === 0) return;
  const outcome = readOutcome(instance.plog.chosen);
  for (const reader of round.readers) effects.readReplies.push({ client: reader.client, outcome });
}

/** Answers the reads that found an expired value, once a newer entry is chosen or none can be (P25). */
function answerExpired(context: Context, instance: KeyInstance, effects: Effects): void {
  if (instance.expiredReads.length === 0) return;
  const { chosen } = instance.plog;
  const refusal = refusalOfExpired(context, instance);
  if (refusal === null && (mayHaveExpired(context, chosen) || mustRead(chosen, effects))) return;
  const outcome = refusal ?? readOutcome(chosen);
  for (const reader of instance.expiredReads) effects.readReplies.push({ client: reader.client, outcome });
  instance.expiredReads = [];
}

export function readOutcome(chosen: Entry): Extract<ReadOutcome, { status: "ok" }> {
  return {
    status: "ok",
    found: !chosen.tombstone,
    value: chosen.tombstone ? EMPTY : chosen.value,
    version: chosen.tombstone ? 0 : chosen.version,
    expiryMs: chosen.expiryMs,
    position: chosen.position,
    kind: chosen.kind,
    stamp: chosen.version,
    transactions: chosen.transactions,
  };
}

export const READ_NOT_ANSWERED: ReadOutcome = {
  status: "refused",
  code: "NOQUORUM",
  message: "no majority of the key's replicas answered in time; repeat the read",
};

const TIME_IN_DOUBT: ReadOutcome = {
  status: "refused",
  code: "NOQUORUM",
  message: "the key may have expired: the clocks of the reachable nodes differ; set them, or start the missing nodes",
};

export function endOverdueReads(context: Context, instance: KeyInstance, effects: Effects): void {
  let next = Number.MAX_SAFE_INTEGER;
  const outcome = isExpiryInDoubt(context, instance.plog.chosen) ? TIME_IN_DOUBT : READ_NOT_ANSWERED;
  const waits = (reader: PendingRead): boolean => {
    if (context.tick < reader.deadlineTick) {
      next = Math.min(next, reader.deadlineTick);
      return true;
    }
    effects.readReplies.push({ client: reader.client, outcome });
    return false;
  };
  instance.nextReads = instance.nextReads.filter(waits);
  instance.expiredReads = instance.expiredReads.filter(waits);
  const { read } = instance;
  if (read !== null) {
    const left = read.readers.filter(waits);
    read.readers.splice(0, read.readers.length, ...left);
  }
  instance.nextReadDeadlineTick = next;
}

/** Refuses all reads of a key that is not served any more. */
export function refuseReads(instance: KeyInstance, outcome: ReadOutcome, effects: Effects): void {
  const all = [...instance.nextReads, ...instance.expiredReads, ...(instance.read?.readers ?? [])];
  for (const reader of all) effects.readReplies.push({ client: reader.client, outcome });
  instance.nextReads = [];
  instance.expiredReads = [];
  instance.nextConfirms = [];
  instance.read = null;
}
