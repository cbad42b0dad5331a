/**
 * The proposer runs one round at a time, at the position above the newest chosen entry. A round uses the fast ballot of
 * this replica or of another leader (P7), or two phases (P11). drive.ts decides which.
 */
import { assert } from "../base/assert.ts";
import { accept, answerAccept, answerPrepare, mayVote, noteUndecided, sendAccept } from "./acceptor.ts";
import {
  type Ballot,
  compareBallots,
  isBallot,
  isFastBallot,
  NO_BALLOT,
  ordinaryBallot,
  type ReplicaId,
  sameBallot,
} from "./ballot.ts";
import { type Context, isSuspected, nextHandoff } from "./context.ts";
import type { Effects } from "./effects.ts";
import type { Entry } from "./entry.ts";
import { buildFold, buildNoop } from "./fold.ts";
import type { Folded, KeyInstance, Round } from "./key-instance.ts";
import { firstVoters, grantFastBallot } from "./leader.ts";
import { advanceByNotice, hasSpaceToAccept, learn, persistPosition, sendChosenEntry } from "./learner.ts";
import type { AcceptedMessage, BehindMessage, PromiseMessage, SubmitRefusedMessage } from "./message.ts";
import { endOverdue, finish, testWaiting } from "./outcome.ts";
import { leaderOf } from "./plog.ts";
import { addVote, ALL, countVotes, hasVote, majorityOf, withoutVote } from "./quorum.ts";
import {
  answerOf,
  canReachMajority,
  isRefused,
  newRound,
  noteRefusal,
  openRound,
  waitForMajority,
  waitUntil,
} from "./round.ts";
import { isOutline, mustRead } from "./outline.ts";
import { noteLargeResult } from "./large-results.ts";
import { mustAwaitTime } from "./expiry.ts";

/** From now on these requests may have been proposed at `position` (P14). */
function noteProposed(folded: readonly Folded[], position: number): void {
  for (const { pending, outcome } of folded) {
    noteLargeResult(pending, outcome, folded, position);
    if (pending.since === 0) pending.since = position;
    pending.lastProposed = position;
  }
}

/** Proposes the entry at this replica's own fast ballot (P7, P8). */
export function startFastRound(
  context: Context,
  instance: KeyInstance,
  entry: Entry,
  folded: readonly Folded[],
  effects: Effects,
): void {
  const round = newRound(context, instance, "fast", NO_BALLOT, entry);
  round.entry = entry;
  round.folded = folded;
  noteProposed(folded, round.position);
  instance.round = round;
  round.asked = firstVoters(context, context.self, entry);
  if (round.asked === ALL) round.askAllTick = 0;
  round.ballot = grantFastBallot(context, instance, entry, context.self, round.asked, effects);
}

/** Submits the entry to the leader, for its fast ballot (P7). */
export function startSubmit(
  context: Context,
  instance: KeyInstance,
  entry: Entry,
  folded: readonly Folded[],
  effects: Effects,
): void {
  const round = newRound(context, instance, "submit", NO_BALLOT, entry);
  round.entry = entry;
  round.folded = folded;
  round.before = folded.map(({ pending }) => ({ pending, since: pending.since, lastProposed: pending.lastProposed }));
  for (const { pending } of folded) if (pending.lastProposed < round.position) pending.submits++;
  noteProposed(folded, round.position);
  instance.round = round;
  sendSubmit(context, instance, round, entry, null, effects);
}

function sendSubmit(
  context: Context,
  instance: KeyInstance,
  round: Round,
  entry: Entry,
  base: Entry | null,
  effects: Effects,
): void {
  const to = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  const sequence = nextHandoff(context, to);
  round.submitSequence = sequence;
  const { incarnation } = context;
  const targetIncarnation = context.peerIncarnations[to] ?? 0;
  const { position } = round;
  const baseBallot = instance.plog.chosenBallot;
  effects.send.push({
    to,
    message: {
      type: "submit",
      key: instance.key,
      position,
      entry,
      baseBallot,
      base,
      incarnation,
      targetIncarnation,
      sequence,
    },
  });
}

/**
 * Phase one, with a ballot above all known ones. Prepare is sent before this replica's own promise is durable. That
 * promise counts as a vote only when it is durable (P11).
 */
export function startPrepare(context: Context, instance: KeyInstance, effects: Effects): void {
  assert(mayVote(context, instance), "only a voter proposes");
  const { plog } = instance;
  const position = plog.chosen.position + 1;
  const seen = instance.highestRoundPosition === position ? instance.highestRound : 0;
  const round = Math.max(plog.promised.round, seen, 0) + 1;
  const ballot = ordinaryBallot(round, context.self, context.incarnation);
  const [oldest] = instance.operations;
  if (oldest !== undefined && instance.highestRoundPosition !== position) {
    oldest.prepares++;
    if (oldest.origin === context.self) oldest.waitsSince = plog.chosen.position;
  }
  instance.highestRoundPosition = position;
  instance.highestRound = round;
  instance.round = newRound(context, instance, "prepare", ballot);
  assert(compareBallots(ballot, plog.promised) >= 0, "a promise never falls (P1)");
  plog.promised = ballot;
  persistPosition(instance, effects);
  noteUndecided(context, instance);
  sendPrepare(context, instance, ballot, ALL, effects);
  answerPrepare(instance, context.self, ballot, true, effects);
}

function sendPrepare(context: Context, instance: KeyInstance, ballot: Ballot, peers: number, effects: Effects): void {
  const position = instance.plog.chosen.position + 1;
  const baseBallot = instance.plog.chosenBallot;
  for (const to of context.peerOrder) {
    if (!hasVote(peers, to)) continue;
    effects.send.push({
      to,
      message: { type: "prepare", key: instance.key, position, ballot, baseBallot, base: null },
    });
  }
}

export function onPromise(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: PromiseMessage,
  effects: Effects,
): void {
  const round = openRound(instance, message.position);
  if (round === null || round.phase !== "prepare" || !sameBallot(round.ballot, message.ballot)) return;
  // The Promise names an accepted ballot but lacks the entry, so it cannot count as a vote.
  if (isBallot(message.accepted) && message.entry === null) return;
  if (message.entry !== null && compareBallots(message.accepted, round.bestBallot) > 0) {
    if (message.entry.position !== message.position) return;
    round.bestBallot = message.accepted;
    round.bestEntry = message.entry;
  }
  if (!message.granted) {
    noteRefusal(context, instance, round, from, message.promised);
    return;
  }
  round.promises = addVote(round.promises, from);
  if (countVotes(round.promises) >= majorityOf(context.replicas)) startAccept(context, instance, round, effects);
}

/**
 * Starts phase two. It proposes the accepted entry with the highest ballot in all Promises, or a new entry if no
 * Promise has one (P11).
 */
function startAccept(context: Context, instance: KeyInstance, round: Round, effects: Effects): void {
  let entry = round.bestEntry;
  if (entry === null) {
    // Propose nothing for a client whose deadline has passed (P12).
    if (context.tick >= instance.nextDeadlineTick) endOverdue(context, instance, effects);
    const { chosen } = instance.plog;
    // The bytes of an outline can have arrived since the last step, which could not look the operations up (P14).
    if (!isOutline(chosen) && instance.testedPosition !== chosen.position) testWaiting(context, instance, effects);
    const isUntested = instance.testedPosition !== chosen.position;
    const fold = isUntested || mustAwaitTime(context, instance) ? null : buildFold(context, instance);
    if ((fold?.entry ?? null) === null && mustRead(chosen, effects)) return;
    entry = fold?.entry ?? buildNoop(context, instance);
    if (fold !== null && fold.entry !== null) {
      round.folded = fold.folded;
      noteProposed(fold.folded, round.position);
    }
  }
  round.phase = "accept";
  round.entry = entry;
  round.repeats = 0;
  round.untilTick = waitUntil(context, entry, 0);
  round.refusals = 0;
  proposeEntry(context, instance, round, entry, ALL, effects);
}

/** Sends Accept to a set of peers, and accepts the entry here unless that was done before. */
function proposeEntry(
  context: Context,
  instance: KeyInstance,
  { ballot }: Round,
  entry: Entry,
  peers: number,
  effects: Effects,
): void {
  sendAccept(context, instance, peers, ballot, entry, context.self, effects);
  if (
    mayVote(context, instance) &&
    !sameBallot(instance.plog.accepted, ballot) &&
    hasSpaceToAccept(context, instance, entry) &&
    compareBallots(ballot, instance.plog.promised) >= 0
  ) {
    accept(context, instance, ballot, entry, context.self, effects);
    answerAccept(instance, context.self, ballot, entry, true, effects);
  }
}

/**
 * True if Accept has to go to the remaining peers too: a peer that got it at once is late with its vote, or is
 * suspected (P8).
 */
export function mustAskAll(
  context: Context,
  { askAllTick, asked, votes }: Pick<Round, "askAllTick" | "asked" | "votes">,
): boolean {
  if (askAllTick === 0) return false;
  if (context.tick >= askAllTick) return true;
  for (const peer of context.peerOrder) {
    if (isSuspected(context, peer) && hasVote(asked, peer) && !hasVote(votes, peer)) return true;
  }
  return false;
}

/** Sends Accept to the peers that were left out (P8). */
export function askAll(context: Context, instance: KeyInstance, round: Round, effects: Effects): void {
  const { accepted, acceptedEntry } = instance.plog;
  round.askAllTick = context.tick + context.lateTicks;
  // In a round that began with a Submit, this replica holds the entry only if the leader has granted it the fast
  // ballot.
  if (acceptedEntry === null || acceptedEntry.hash !== round.entry?.hash) return;
  // If only the leader's vote is missing, more peers do not help, because no other vote can replace it (P9).
  if (countVotes(withoutVote(round.votes, accepted.replica)) >= majorityOf(context.replicas) - 1) return;
  round.askAllTick = 0;
  context.lateVoters |= round.asked & ~round.votes;
  const leftOut = withoutVote(~(round.votes | round.asked), accepted.replica);
  sendAccept(context, instance, leftOut, accepted, acceptedEntry, context.self, effects);
}

/**
 * Repeats the unanswered messages with the same ballot, so that late answers count. A new ballot would void all answers
 * in transit. If answers are always late because they queue behind large values, nothing would ever be chosen. Returns
 * false if the round has to end (P12).
 */
export function repeatRound(context: Context, instance: KeyInstance, round: Round, effects: Effects): boolean {
  // A Submit is never repeated (P12).
  if (round.phase === "submit") return false;
  if (instance.operations.length === 0 && instance.recoverPosition !== round.position) return false;
  if (!mayVote(context, instance) || isRefused(instance, round)) return false;
  if (!canReachMajority(context, 0)) {
    waitForMajority(context, round);
    return true;
  }
  // Only the leader's own vote is missing, because its disk is slow. Two phases need no vote of the leader (P9, P12).
  const lacksOwn = round.phase === "fast" && !hasVote(round.votes, context.self);
  if (lacksOwn && countVotes(round.votes) >= majorityOf(context.replicas)) return false;
  round.repeats++;
  round.untilTick = waitUntil(context, round.entry ?? answerOf(instance), round.repeats);
  const answered = round.phase === "prepare" ? round.promises : round.votes;
  if (round.entry === null) sendPrepare(context, instance, round.ballot, ~answered, effects);
  else proposeEntry(context, instance, round, round.entry, ~answered, effects);
  return true;
}

export function onAccepted(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: AcceptedMessage,
  effects: Effects,
): void {
  const round = openRound(instance, message.position);
  if (round === null || round.entry === null || message.entryHash !== round.entry.hash) return;
  const expected =
    round.phase === "accept" || round.phase === "fast"
      ? sameBallot(round.ballot, message.ballot)
      : round.phase === "submit" && isFastBallot(message.ballot);
  if (!expected) return;
  if (!message.granted) {
    noteRefusal(context, instance, round, from, message.promised);
    return;
  }
  if (!sameBallot(round.votesBallot, message.ballot)) {
    // The leader has restarted between two Submits. Votes of two ballots never add up (P5).
    round.votesBallot = message.ballot;
    round.votes = 0;
  }
  round.votes = addVote(round.votes, from);
  if (countVotes(round.votes) < majorityOf(context.replicas)) return;
  const leader = leaderOf(instance.key, instance.plog.chosen, context.replicas);
  // The leader's vote is required (P9).
  if (isFastBallot(message.ballot) && !hasVote(round.votes, leader)) return;
  declareChosen(context, instance, round.entry, message.ballot, effects);
}

/** Takes the entry as chosen. In the same step, `concludeRound` informs clients and peers. */
function declareChosen(context: Context, instance: KeyInstance, entry: Entry, ballot: Ballot, effects: Effects): void {
  const { plog } = instance;
  if (sameBallot(plog.accepted, ballot)) advanceByNotice(context, instance, effects);
  else {
    learn(context, instance, entry, effects);
    plog.chosenBallot = ballot;
  }
}

/** The peers that have the entry get the commit notice (P13). Those that were left out get the entry itself. */
function announce(context: Context, instance: KeyInstance, round: Round, effects: Effects): void {
  const { key, plog } = instance;
  const { chosen, chosenBallot: ballot } = plog;
  if (!isBallot(ballot)) return; // another replica has decided the position and announces that
  for (const to of context.peerOrder) {
    if (round.askAllTick > 0 && !hasVote(round.votes | round.asked, to)) sendChosenEntry(instance, to, effects);
    else effects.send.push({ to, message: { type: "chosen", key, position: chosen.position, ballot } });
  }
}

/**
 * Ends the round if its position is decided. If the round's own entry was chosen, its operations end with the outcomes
 * that were computed when the entry was built (fold.ts).
 */
export function concludeRound(context: Context, instance: KeyInstance, effects: Effects): void {
  const { round, plog } = instance;
  if (round === null || round.position > plog.chosen.position) return;
  instance.round = null;
  if (round.position !== plog.chosen.position || round.entry?.hash !== plog.chosen.hash) return;
  announce(context, instance, round, effects);
  if (round.folded.length === 0) return;
  for (const { pending, outcome } of round.folded) {
    if (!pending.done) finish(context, instance, pending, outcome, effects);
  }
  instance.operations = instance.operations.filter((pending) => !pending.done);
}

/** The leader is running but its fast ballot is taken. The operations are forwarded to it instead (P16). */
export function onSubmitRefused(
  context: Context,
  instance: KeyInstance,
  message: SubmitRefusedMessage,
  effects: Effects,
): void {
  const round = openRound(instance, message.position);
  if (round === null || round.phase !== "submit" || round.submitSequence !== message.sequence) return;
  instance.round = null;
  for (const { pending, since, lastProposed } of round.before) {
    // The entry was never proposed (P16).
    pending.since = since;
    pending.lastProposed = lastProposed;
  }
  if (message.entry !== null) {
    learn(context, instance, message.entry, effects);
    return;
  }
  if (isBallot(message.promised)) {
    instance.submitRefusedAt = message.position;
    noteUndecided(context, instance);
  } else {
    // The leader cannot vote there. Change to two phases at once.
    instance.recoverPosition = message.position;
  }
}

/** Repeats the message with the missing entry attached (P4). */
export function onBehind(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: BehindMessage,
  effects: Effects,
): void {
  const { plog, round } = instance;
  const { position } = message;
  if (plog.chosen.position !== position - 1) {
    if (plog.chosen.position > message.chosenPosition) sendChosenEntry(instance, from, effects);
    return;
  }
  const { key } = instance;
  const base = plog.chosen;
  if (mustRead(base, effects) || mustRead(plog.acceptedEntry, effects)) return;
  const baseBallot = instance.plog.chosenBallot;
  switch (message.phase) {
    case "prepare":
      if (round?.phase !== "prepare" || !sameBallot(round.ballot, message.ballot)) return;
      effects.send.push({
        to: from,
        message: { type: "prepare", key, position, ballot: round.ballot, baseBallot, base },
      });
      return;
    case "submit":
      // Only the latest Submit is repeated. An earlier one may have been replaced after a refusal (P16).
      if (round?.phase !== "submit" || round.entry === null || round.submitSequence !== message.sequence) return;
      sendSubmit(context, instance, round, round.entry, base, effects);
      return;
    case "accept": {
      // The sender of an Accept holds its entry: as its own vote, or in its round.
      let entry: Entry | null = null;
      let proposer = context.self;
      if (sameBallot(plog.accepted, message.ballot)) {
        entry = plog.acceptedEntry;
        proposer = plog.acceptedProposer;
      } else if (round?.phase === "accept" && sameBallot(round.ballot, message.ballot)) entry = round.entry;
      if (entry === null) return;
      const { ballot } = message;
      effects.send.push({
        to: from,
        message: { type: "accept", key, position, ballot, entry, proposer, baseBallot, base },
      });
      return;
    }
  }
}
