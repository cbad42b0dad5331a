/**
 * Learning chosen entries, by a commit notice (P13) or by the entry itself (P4, P21). Only `advance` changes the chosen
 * entry of a key. If a different entry appears at a decided position, the replica stops serving the key (P6). This file
 * also writes the records of a key.
 */
import { assert } from "../base/assert.ts";
import { type Ballot, isBallot, isFastBallot, NO_BALLOT, type ReplicaId, sameBallot } from "./ballot.ts";
import type { Context } from "./context.ts";
import type { Effects } from "./effects.ts";
import { type Entry, isAbsent } from "./entry.ts";
import { type AcceptSnapshot, countsAsLive, type KeyInstance, votingRightsOf } from "./key-instance.ts";
import type { AcceptMessage, ChosenMessage, PrepareMessage, SubmitMessage } from "./message.ts";
import { isDataKey, isPageKey, type Key } from "../base/key.ts";
import { ABSENT_HASH, type PLog } from "./plog.ts";
import { isPinning, NO_FIELDS } from "../values/transaction-fields.ts";
import { fillOutline, isOutline, mustRead, sizeOf } from "./outline.ts";

const MAX_RESERVED_BYTES = 512;
const INDEX_BYTES_PER_KEY = 150;
/** The engine takes values of this size until little more than the space for deletions is left (D12). */
export const MAX_SMALL_BYTES = 1024;

/** Hash of the newest chosen entry, for the record above it (P13). */
function baseHashOf(plog: PLog): number {
  return isAbsent(plog.chosen) ? ABSENT_HASH : plog.chosen.hash;
}

/**
 * A store that is out of space takes promises and tombstones, but no values (D12 in engine.md). Small values of the
 * cluster's own keys are allowed too: the collection of dead keys frees space, but has to write such values first. A
 * value can also be too large for this store alone, if another node's store was created with a larger size.
 */
function fitsStore(context: Context, instance: KeyInstance, entry: Entry | null): boolean {
  const { key, plog } = instance;
  if (isNewKey(instance) && (context.space.savesReserve || !takeMemory(context, instance))) return false;
  if (entry !== null && sizeOf(entry) > context.maxEntryBytes) return false;
  if (context.space.mayAccept) return true;
  if (entry === null || isSmallOfCluster(key, sizeOf(entry))) return true;
  if (entry.tombstone && entry.transactions === NO_FIELDS) return true;
  // Small entries may end a transaction, so that its keys can be deleted (T16).
  const mayEnd = entry.tombstone || isPinning(plog.chosen.transactions) || entry.transactions.barrier !== null;
  return mayEnd && sizeOf(entry) <= MAX_SMALL_BYTES;
}

/** A full store has no record of the key, and has granted it no memory yet. */
export function isNewKey({ writes, newInRange }: KeyInstance): boolean {
  return writes === 0 && newInRange >= 0;
}

/** Any record of a new key takes memory. If no majority decides without this replica, it has some to spare (D37). */
export function takeMemory(context: Context, instance: KeyInstance): boolean {
  const bytes = instance.key.length + INDEX_BYTES_PER_KEY;
  if (!context.space.takeKeyMemory(instance.newInRange, bytes)) return false;
  instance.newInRange = -1;
  return true;
}

function hasSpaceFor(context: Context, instance: KeyInstance, entry: Entry | null): boolean {
  if (fitsStore(context, instance, entry)) return true;
  context.space.onNotStored(context.tick);
  return false;
}

export function isSmallOfCluster(key: Key, bytes: number): boolean {
  return !isDataKey(key) && bytes <= MAX_RESERVED_BYTES;
}

/** A promise writes the accepted entry again, and the chosen entry too if that is not on the disk yet. */
export function hasSpaceToPromise(context: Context, instance: KeyInstance): boolean {
  return hasSpaceToVote(context, instance, instance.plog.acceptedEntry, context.space.isNeeded);
}

export function hasSpaceToAccept(context: Context, instance: KeyInstance, entry: Entry): boolean {
  const { promised } = instance.plog;
  return hasSpaceToVote(
    context,
    instance,
    entry,
    context.space.isNeeded && isBallot(promised) && !isFastBallot(promised),
  );
}

/**
 * `isRecovery`: a round of two phases needs this replica. If it refused a value that was under way when the stores filled,
 * nobody could read or delete its key. So a small one counts like a promise then. Ordinary writes take the fast ballot.
 */
function hasSpaceToVote(context: Context, instance: KeyInstance, entry: Entry | null, isRecovery: boolean): boolean {
  return (
    hasSpaceFor(context, instance, isRecovery ? unlessSmall(entry) : entry) &&
    (!instance.baseUnsaved ||
      hasSpaceFor(context, instance, isRecovery ? unlessSmall(instance.plog.chosen) : instance.plog.chosen))
  );
}

function unlessSmall(entry: Entry | null): Entry | null {
  return entry !== null && sizeOf(entry) > MAX_SMALL_BYTES ? entry : null;
}

/** Writes the state of the undecided position. The record proves that the entry below was chosen (P4, P13). */
export function persistPosition(instance: KeyInstance, effects: Effects): void {
  const { plog } = instance;
  const position = plog.chosen.position + 1;
  const newest = plog.acceptedEntry ?? plog.chosen;
  if (instance.baseUnsaved) persistChosen(instance, plog.chosen, effects);
  const { learner, votesFrom, loss } = votingRightsOf(instance);
  noteErase(instance, effects);
  effects.persist.push({
    position,
    floor: position - 1,
    promised: plog.promised,
    accepted: plog.accepted,
    entry: plog.acceptedEntry,
    proposer: plog.acceptedProposer,
    chosen: false,
    baseHash: baseHashOf(plog),
    learner,
    votesFrom,
    loss,
    live: countsAsLive(instance, newest),
    expiryMs: newest.expiryMs,
    newest,
  });
  instance.writes++;
  if (isBallot(plog.accepted)) {
    const snapshot: AcceptSnapshot = {
      sequence: instance.writes,
      position,
      accepted: plog.accepted,
      proposer: plog.acceptedProposer,
    };
    instance.pendingAccepts.push(snapshot);
  }
}

/** Writes an entry in a record with the flag "chosen". */
export function persistChosen(instance: KeyInstance, entry: Entry, effects: Effects): void {
  const { learner, votesFrom, loss } = votingRightsOf(instance);
  noteErase(instance, effects);
  effects.persist.push({
    position: entry.position,
    floor: entry.position,
    promised: NO_BALLOT,
    accepted: NO_BALLOT,
    entry,
    proposer: 0,
    chosen: true,
    baseHash: 0,
    learner,
    votesFrom,
    loss,
    live: countsAsLive(instance, entry),
    expiryMs: entry.expiryMs,
    newest: entry,
  });
  instance.writes++;
  instance.baseUnsaved = false;
}

/** The next batch erases damaged records. Otherwise the key would be damaged again after a restart (P30). */
function noteErase(instance: KeyInstance, effects: Effects): void {
  if (!instance.damaged) return;
  instance.damaged = false;
  effects.erase = true;
}

/** All records and header updates up to `sequence` are durable. */
export function onPersisted(instance: KeyInstance, sequence: number, effects: Effects): void {
  assert(sequence <= instance.writes, "only a record that was written can be durable");
  if (sequence <= instance.durable) return;
  instance.durable = sequence;
  noteRestored(instance, effects);
  while (instance.pendingAccepts.length > 0) {
    const first = instance.pendingAccepts[0];
    if (first === undefined || first.sequence > sequence) break;
    instance.durableAccept = first;
    instance.pendingAccepts.shift();
  }
}

/** Only a durable record gives the vote back (P31). */
function noteRestored(instance: KeyInstance, effects: Effects): void {
  const { plog, restore } = instance;
  if (restore === null || restore.sequence === 0 || instance.durable < restore.sequence) return;
  plog.learner = false;
  plog.votesFrom = restore.votesFrom;
  plog.loss = restore.loss;
  instance.restore = null;
  effects.restored = true;
}

/** Stops the key and raises the alarm. Its state stays for inspection (P6). */
export function quarantine(instance: KeyInstance, effects: Effects, finding: string): void {
  instance.quarantined = true;
  effects.alarm = `${finding}; this node no longer serves the key and keeps its state; report this, it is a bug`;
}

/** Makes `entry` the chosen one. Promises and accepts at or below it have no meaning any more. */
function advance(instance: KeyInstance, entry: Entry, ballot: Ballot): void {
  const { plog } = instance;
  assert(entry.position > plog.chosen.position, "the chosen position only rises");
  plog.chosen = entry;
  plog.chosenBallot = ballot;
  plog.promised = NO_BALLOT;
  plog.accepted = NO_BALLOT;
  plog.acceptedEntry = null;
  plog.acceptedProposer = 0;
  instance.baseUnsaved = false;
  instance.undecidedSinceTick = 0;
  instance.expiredUntilTick = 0;
  instance.foundOnDisk = false;
  instance.nextCheckTick = 0;
  instance.undecidedChecks = 0;
  instance.attempts = 0;
  instance.forwardRefusals = 0;
  instance.retryTick = 0;
  if (instance.recoverPosition <= entry.position) instance.recoverPosition = 0;
}

/** Takes a chosen entry whose record the host has written (J5). The next step acts on it. */
export function takeStored(instance: KeyInstance, entry: Entry): void {
  if (entry.position > instance.plog.chosen.position) advance(instance, entry, NO_BALLOT);
}

/**
 * Takes the accepted entry as chosen. Its record stays as it is, and the engine keeps the entry below until a record
 * says "chosen" (D13 in disk-format.md). When the store is out of space, a tombstone is therefore recorded as chosen at
 * once, which frees the value below it. The tombstone of a page always is. A proposer whose round has ended
 * informs its peers here (P13).
 */
export function advanceByNotice(context: Context, instance: KeyInstance, effects: Effects): void {
  const { plog } = instance;
  const entry = plog.acceptedEntry;
  assert(entry !== null && entry.position === plog.chosen.position + 1, "a commit notice names an accepted entry");
  if (isOwnWithoutRound(context, instance, entry)) sendNotices(context, instance, effects);
  advance(instance, entry, plog.accepted);
  const freesNow = (!context.space.hasEnough || isPageKey(instance.key)) && !isOutline(entry);
  if (freesNow && context.storeWorks && entry.tombstone && entry.transactions === NO_FIELDS) {
    persistChosen(instance, entry, effects);
    return;
  }
  effects.updateHeaderAt = entry.position;
  instance.writes++;
}

/**
 * True if this replica proposed the accepted entry at a fast ballot, and its round ended before the votes came. Then no
 * round announces the entry, and the peers that were left out know nothing of it (P8, P13).
 */
function isOwnWithoutRound({ self }: Context, { plog, round }: KeyInstance, accepted: Entry): boolean {
  return plog.acceptedProposer === self && isFastBallot(plog.accepted) && round?.entry?.hash !== accepted.hash;
}

/** Sends the commit notice of the accepted entry to all peers. */
function sendNotices({ peerOrder }: Context, { key, plog }: KeyInstance, effects: Effects): void {
  const notice: ChosenMessage = { type: "chosen", key, position: plog.chosen.position + 1, ballot: plog.accepted };
  for (const to of peerOrder) effects.send.push({ to, message: notice });
}

/**
 * True if a commit notice for `ballot` means the entry accepted here (P13). A replica without a vote at the position
 * does not trust its accepted ballot, and fetches the entry instead. Its disk may be an old copy. Before the peers
 * recognised the copy, the replica may have used the same ballot again for another entry (P29).
 */
export function matchesNotice({ plog }: KeyInstance, ballot: Ballot): boolean {
  const votes = !plog.learner && plog.chosen.position + 1 >= plog.votesFrom;
  return votes && sameBallot(plog.accepted, ballot);
}

/** Takes a chosen entry from another replica, if it is newer than the one held here. */
export function learn(context: Context, instance: KeyInstance, entry: Entry, effects: Effects): void {
  const { plog } = instance;
  fillOutline(plog, entry);
  if (entry.position <= plog.chosen.position) {
    // A late message about an earlier lifetime of the key (F2).
    if (isAbsent(plog.chosen)) return;
    if (entry.position === plog.chosen.position && entry.hash !== plog.chosen.hash) {
      quarantine(instance, effects, `two different entries were chosen at position ${String(entry.position)}`);
    }
    return;
  }
  const accepted = plog.acceptedEntry;
  if (accepted?.position === entry.position && accepted.hash === entry.hash && matchesNotice(instance, plog.accepted)) {
    // One ballot has one entry, so the ballot accepted here serves as the commit notice.
    advanceByNotice(context, instance, effects);
    return;
  }
  advance(instance, entry, NO_BALLOT);
  if (isAbsent(entry)) return; // an absent key has no record
  if (context.storeWorks && hasSpaceFor(context, instance, entry)) {
    const { restore } = instance;
    // The restore has waited for this entry. So the entry's record also gives the vote back (P31).
    if (restore?.sequence === 0 && entry.position >= restore.position) restore.sequence = instance.writes + 1;
    persistChosen(instance, entry, effects);
  } else instance.baseUnsaved = true;
}

/**
 * Learns the entry at position - 1 from what a message for `position` carries. Returns false if the message is not enough, so
 * that the sender has to attach that entry (P4).
 */
export function catchUpTo(
  context: Context,
  instance: KeyInstance,
  position: number,
  baseBallot: Ballot,
  base: Entry | null,
  effects: Effects,
): boolean {
  const { plog } = instance;
  if (plog.chosen.position >= position - 1) return true;
  if (plog.chosen.position === position - 2 && isBallot(baseBallot) && matchesNotice(instance, baseBallot)) {
    advanceByNotice(context, instance, effects);
    return true;
  }
  if (base === null || base.position !== position - 1) return false;
  learn(context, instance, base, effects);
  return !instance.quarantined;
}

/** Tells the sender that the entry below the position of its message is missing here (P4). */
export function sendBehind(
  instance: KeyInstance,
  to: ReplicaId,
  message: PrepareMessage | AcceptMessage | SubmitMessage,
  ballot: Ballot,
  sequence: number,
  effects: Effects,
): void {
  const { position, type: phase } = message;
  const chosenPosition = instance.plog.chosen.position;
  effects.send.push({
    to,
    message: { type: "behind", key: instance.key, position, ballot, phase, chosenPosition, sequence },
  });
}

/** A replica that did not accept the entry at that ballot fetches it (P13). */
export function onChosen(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  message: ChosenMessage,
  effects: Effects,
): void {
  const { plog } = instance;
  if (message.position <= plog.chosen.position) return;
  if (message.position === plog.chosen.position + 1 && matchesNotice(instance, message.ballot)) {
    advanceByNotice(context, instance, effects);
    return;
  }
  fetchFrom(context, instance, from, message.position, effects);
}

/** Sends at most one Fetch per retry timeout, however many messages show that this replica is behind (P26). */
export function fetchFrom(
  context: Context,
  instance: KeyInstance,
  from: ReplicaId,
  position: number,
  effects: Effects,
): void {
  if (from === context.self) return;
  if (instance.fetchedTick !== 0 && context.tick < instance.fetchedTick + context.retryTimeoutTicks) return;
  instance.fetchedTick = context.tick;
  effects.send.push({ to: from, message: { type: "fetch", key: instance.key, position, recover: false } });
}

/** The newest chosen entry is all that a replica needs to catch up. */
export function sendChosenEntry(instance: KeyInstance, to: ReplicaId, effects: Effects): void {
  if (instance.plog.chosen.position === 0 || mustRead(instance.plog.chosen, effects)) return;
  effects.send.push({ to, message: { type: "learn", key: instance.key, entry: instance.plog.chosen } });
}
