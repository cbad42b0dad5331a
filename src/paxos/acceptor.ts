/**
 * The acceptor: it promises and accepts at one position, the one above the newest chosen entry. Each vote leaves
 * through `sendWhenDurable`, because its record must be durable first (P2).
 */
import { assert } from "../base/assert.ts";
import { isDataKey } from "../base/key.ts";
import { type Ballot, compareBallots, isBallot, isFastBallot, type ReplicaId, sameBallot } from "./ballot.ts";
import type { Context } from "./context.ts";
import type { Effects } from "./effects.ts";
import type { Entry } from "./entry.ts";
import { revivesValue } from "./expiry.ts";
import type { KeyInstance } from "./key-instance.ts";
import {
  catchUpTo,
  hasSpaceToAccept,
  hasSpaceToPromise,
  isNewKey,
  persistPosition,
  quarantine,
  sendBehind,
  sendChosenEntry,
  takeMemory,
} from "./learner.ts";
import type { AcceptMessage, PrepareMessage } from "./message.ts";
import { leaderOf } from "./plog.ts";
import { hasVote } from "./quorum.ts";
import { mustRead } from "./outline.ts";

/** Messages that would raise the promised round by more than this are ignored (section 8 of protocol.md). */
const MAX_ROUND_JUMP = 1_000_000;

/**
 * True if this replica has a vote at the position above the newest chosen entry, and its store can make that vote
 * durable (P29 to P31).
 */
export function mayVote(context: Context, instance: KeyInstance): boolean {
  const { plog } = instance;
  const votesHere = !plog.learner && plog.chosen.position + 1 >= plog.votesFrom;
  return context.mayVote && context.storeWorks && votesHere && !instance.quarantined;
}

/**
 * The checks that Prepare and Accept share. True if the message is about the position above the newest chosen entry,
 * and this replica can vote there. Otherwise the caller sends nothing: this function has already sent the chosen entry
 * or a Behind, if either helps the sender.
 */
function positionIsOpen(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: PrepareMessage | AcceptMessage,
  effects: Effects,
): boolean {
  if (instance.plog.chosen.position >= message.position) {
    // Never answer as if a decided position were empty (P4).
    sendChosenEntry(instance, from, effects);
    return false;
  }
  if (!mayVote(context, instance)) return false;
  if (message.ballot.round > Math.max(instance.plog.promised.round, 0) + MAX_ROUND_JUMP) return false;
  if (!catchUpTo(context, instance, message.position, message.baseBallot, message.base, effects)) {
    sendBehind(instance, from, message, message.ballot, 0, effects);
    return false;
  }
  return instance.plog.chosen.position === message.position - 1;
}

/**
 * Notes the tick at which the position became undecided. If an entry is accepted there, also schedules the check
 * whether that entry was chosen (P27).
 */
export function noteUndecided(context: Context, instance: KeyInstance): void {
  if (instance.undecidedSinceTick === 0) instance.undecidedSinceTick = context.tick;
  if (instance.nextCheckTick === 0 && isBallot(instance.plog.accepted)) {
    instance.nextCheckTick = context.tick + context.retryTimeoutTicks * 2;
  }
}

export function onPrepare(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: PrepareMessage,
  effects: Effects,
): void {
  if (isFastBallot(message.ballot) || !positionIsOpen(context, instance, from, message, effects)) return;
  const { plog } = instance;
  if (mustRead(plog.acceptedEntry, effects)) return;
  const order = compareBallots(message.ballot, plog.promised);
  if (order > 0) {
    if (context.space.savesReserve && from !== context.self && isDataKey(instance.key)) {
      if (!context.space.ignoredPrepares.isRepeated(message)) return;
      if (isNewKey(instance) && !takeMemory(context, instance)) return;
    }
    if (!hasSpaceToPromise(context, instance)) return;
    plog.promised = message.ballot;
    persistPosition(instance, effects);
    noteUndecided(context, instance);
  }
  answerPrepare(instance, from, message.ballot, order >= 0, effects);
}

/** Granted or refused, a Promise reports what is promised and accepted (P1). */
export function answerPrepare(
  instance: KeyInstance,
  to: ReplicaId,
  ballot: Ballot,
  granted: boolean,
  effects: Effects,
): void {
  const { plog } = instance;
  assert(!granted || !plog.learner, "a learner promises nothing (P30)");
  assert(!granted || sameBallot(ballot, plog.promised), "a granted promise is the recorded one (P1)");
  effects.sendWhenDurable.push({
    to,
    message: {
      type: "promise",
      key: instance.key,
      position: plog.chosen.position + 1,
      ballot,
      granted,
      promised: plog.promised,
      accepted: plog.accepted,
      entry: plog.acceptedEntry,
      chosenPosition: plog.chosen.position,
    },
  });
}

export function onAccept(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: AcceptMessage,
  effects: Effects,
): void {
  if (message.entry.position !== message.position) return;
  if (!positionIsOpen(context, instance, from, message, effects)) return;
  const { plog } = instance;
  const { ballot, entry } = message;
  if (sameBallot(plog.accepted, ballot)) {
    // A repeated Accept is granted again. The same ballot with another entry means that a replica broke the protocol
    // (P1).
    const same = plog.acceptedEntry?.hash === entry.hash;
    if (!same)
      quarantine(
        instance,
        effects,
        `two different entries were proposed at one ballot, at position ${String(message.position)}`,
      );
    answerAccept(instance, message.proposer, ballot, entry, same, effects);
    return;
  }
  const granted = mayAccept(context, instance, ballot, entry);
  if (granted) {
    // Without space there is no answer, as if the message were lost.
    if (!hasSpaceToAccept(context, instance, entry)) return;
    accept(context, instance, ballot, entry, message.proposer, effects);
  }
  answerAccept(instance, message.proposer, ballot, entry, granted, effects);
}

function mayAccept(context: Context, instance: KeyInstance, ballot: Ballot, entry: Entry): boolean {
  const { plog } = instance;
  if (isFastBallot(ballot)) {
    // A fast ballot is accepted only at an untouched position, and only if it belongs to the position's leader (P3).
    return (
      !isBallot(plog.promised) &&
      !isBallot(plog.accepted) &&
      ballot.replica === leaderOf(instance.key, plog.chosen, context.replicas) &&
      !revivesValue(context, plog.chosen, entry)
    );
  }
  return compareBallots(ballot, plog.promised) >= 0;
}

/** Accepts the entry in memory and writes the record. The caller has checked the ballot. */
export function accept(
  context: Context,
  instance: KeyInstance,
  ballot: Ballot,
  entry: Entry,
  proposer: ReplicaId,
  effects: Effects,
): void {
  const { plog } = instance;
  assert(compareBallots(ballot, plog.promised) >= 0, "a promise never falls (P1)");
  assert(entry.position === plog.chosen.position + 1, "an entry is accepted directly above the chosen one (P4)");
  assert(!plog.learner && entry.position >= plog.votesFrom, "a learner accepts nothing (P30)");
  plog.promised = ballot;
  plog.accepted = ballot;
  plog.acceptedEntry = entry;
  plog.acceptedProposer = proposer;
  persistPosition(instance, effects);
  noteUndecided(context, instance);
}

/** Sends Accept to `peers`, a bit set (quorum.ts). Each Accept repeats the commit notice of the entry below (P13). */
export function sendAccept(
  context: Context,
  instance: KeyInstance,
  peers: number,
  ballot: Ballot,
  entry: Entry,
  proposer: ReplicaId,
  effects: Effects,
): void {
  const { key, plog } = instance;
  const { position } = entry;
  const baseBallot = plog.chosenBallot;
  for (const to of context.peerOrder) {
    if (!hasVote(peers, to)) continue;
    effects.send.push({
      to,
      message: { type: "accept", key, position, ballot, entry, proposer, baseBallot, base: null },
    });
  }
}

/**
 * A vote names position, ballot and entry. It goes to the proposer, which need not be the sender of the Accept (P5,
 * P8).
 */
export function answerAccept(
  instance: KeyInstance,
  proposer: ReplicaId,
  ballot: Ballot,
  entry: Entry,
  granted: boolean,
  effects: Effects,
): void {
  const { plog } = instance;
  assert(!granted || plog.acceptedEntry?.hash === entry.hash, "a vote is for the recorded entry (P2)");
  effects.sendWhenDurable.push({
    to: proposer,
    message: {
      type: "accepted",
      key: instance.key,
      position: entry.position,
      ballot,
      entryHash: entry.hash,
      granted,
      promised: plog.promised,
      accepted: plog.accepted,
      chosenPosition: plog.chosen.position,
    },
  });
}

/** True if nothing is promised or accepted at the position above the newest chosen entry. */
export function isUntouched(instance: KeyInstance): boolean {
  return !isBallot(instance.plog.promised) && !isBallot(instance.plog.accepted);
}
