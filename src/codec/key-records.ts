/**
 * What the one or two records of a key mean: this file derives the key's PLog from them. For a state query, it derives
 * the key's state from the headers alone. The flag "chosen" is never flushed for its own sake (P13), so the record
 * above has to prove that an entry was chosen (P4).
 *
 * Here p is the newest position, b the record one position below it (the base), and h the horizon of the key's hash
 * range (0 if it was never collected):
 *
 *   | newest record                                        | PLog                                          |
 *   |------------------------------------------------------|-----------------------------------------------|
 *   | none                                                 | chosen = the entry of an absent key (F1)      |
 *   | p, flagged chosen                                    | chosen = p; b does not matter                 |
 *   | not flagged, names no base, p = h + 1                | chosen = as for none, undecided = p           |
 *   | not flagged, names no base, p <= h                   | chosen = p (F13)                              |
 *   | not flagged, names no base, p > h + 1                | damaged: a learner without entries (P13, P30) |
 *   | not flagged, b matches its base hash                 | chosen = b, undecided = p                     |
 *   | not flagged, b missing, empty or another one         | damaged: a learner without entries (P13, P30) |
 *   | a damaged record, or a header out of range           | damaged: a learner without entries (P30)      |
 *
 * After a loss of all state the replica is also a learner for each key whose records are from before that loss. Until
 * all keys are restored (the loss is "open"), it is a learner for keys without a record too (P31).
 *
 * In this file, `absent` is the entry of an absent key, at position h.
 */
import type { Key } from "../base/key.ts";
import { type Ballot, NO_BALLOT, type ReplicaId } from "../paxos/ballot.ts";
import { decodeEntry, type Entry, GENESIS, isAbsent } from "../paxos/entry.ts";
import { ABSENT_HASH, emptyPLog, leaderOf, type PLog } from "../paxos/plog.ts";
import { isOutline } from "../paxos/outline.ts";
import { hasOutline, type Head, headOf, outlineOf } from "./record.ts";

/** What loading needs of a record. */
export interface KeyRecord {
  readonly position: number;
  readonly header: Uint8Array;
  /** Null if the value is on the disk only. These bytes are never overwritten. */
  readonly value: Uint8Array | null;
  readonly valueBytes?: number;
}

/** What loading needs of a key: its records by rising position. Only the first `slots` count. */
export interface KeyRecords {
  readonly slots: 0 | 1 | 2;
  /** A record of the key failed its checksum. */
  readonly corrupt: boolean;
  readonly slot: readonly [KeyRecord, KeyRecord];
}

/** The result of loading a key. */
export type LoadOutcome =
  | { readonly kind: "ready"; readonly plog: PLog }
  /** The state of the key is lost. `plog` is that of a learner without any entry (P30). */
  | { readonly kind: "damaged"; readonly plog: PLog; readonly reason: string }
  /** Read the value at `position`, then load again. */
  | { readonly kind: "needs-value"; readonly position: number };

/** The durable state of a key for a state query (P18). */
export interface KeyState {
  readonly chosenPosition: number;
  readonly chosenBallot: Ballot;
  /** Leader of the position above `chosenPosition`. */
  readonly leader: ReplicaId;
  readonly accepted: Ballot;
  readonly proposer: ReplicaId;
  /** False for a learner. */
  readonly votes: boolean;
}

/** Size of the group, and the losses of this replica, as in Context (P31). */
export interface LoadContext {
  readonly replicas: number;
  readonly loss: number;
  readonly lossAll: number;
  readonly lossOpen: boolean;
}

/** The PLog of a key, by the table above. With "outlines", it can have outlines for values on the disk (P36). */
export function loadPLog(
  records: KeyRecords,
  context: LoadContext,
  absent = GENESIS,
  form: "whole" | "outlines" = "whole",
): LoadOutcome {
  const outcome = loadRecords(records, context, absent);
  if (outcome.kind === "ready" && form === "whole") {
    const { chosen, acceptedEntry } = outcome.plog;
    if (isOutline(chosen)) return { kind: "needs-value", position: chosen.position };
    if (isOutline(acceptedEntry)) return { kind: "needs-value", position: acceptedEntry.position };
  }
  if (outcome.kind === "damaged") {
    // Peers may still count votes from before this loss (P31).
    outcome.plog.loss = context.loss + 1;
    outcome.plog.learner = true;
  } else if (outcome.kind === "ready") {
    const { plog } = outcome;
    plog.learner ||= isLearner(records, plog.loss, context);
    plog.loss = Math.max(plog.loss, context.lossAll);
    if (plog.learner && isAbsent(plog.chosen)) forgetAbsence(plog);
  }
  return outcome;
}

/**
 * A learner without an entry must not treat the key as absent, because its peers may hold an entry below the horizon
 * (F14).
 */
function forgetAbsence(plog: PLog): void {
  if (plog.chosen === GENESIS) return;
  plog.chosen = GENESIS;
  plog.promised = NO_BALLOT;
  plog.accepted = NO_BALLOT;
  plog.acceptedEntry = null;
  plog.acceptedProposer = 0;
}

/**
 * True if the key's records are from before the last loss of all state. Also true if the key has no record, and not all
 * keys were restored since that loss (P31).
 */
function isLearner(records: KeyRecords, loss: number, context: LoadContext): boolean {
  return records.slots === 0 ? context.lossOpen : loss < context.lossAll;
}

function loadRecords(records: KeyRecords, context: LoadContext, absent: Entry): LoadOutcome {
  const { replicas } = context;
  if (records.corrupt) return damaged("a record is damaged");
  if (records.slots === 0) return { kind: "ready", plog: emptyPLog(absent) };
  const top = records.slot[records.slots === 2 ? 1 : 0];
  const below = records.slots === 2 ? records.slot[0] : null;
  const topHead = headOf(top.header, replicas);
  if (topHead === null || top.position < 1) return damaged("the header of a record is out of range");
  if (below !== null && below.position >= top.position) return damaged("the positions of its records do not rise");
  if (topHead.chosen) return loadChosen(top, topHead, replicas);
  if (!namesBase(topHead) && top.position > 1 && isVoid(topHead, context)) return loadWithoutEntry(topHead, GENESIS);
  if (!isCollectedAround(top.position, topHead, context, absent.position)) {
    return loadUndecided(top, topHead, below, replicas, isVoid(topHead, context) ? GENESIS : absent);
  }
  return topHead.hasEntry ? loadChosen(top, topHead, replicas) : loadWithoutEntry(topHead, absent);
}

/** True if the votes in the record do not count (P30, P31). Then the record does not prove what was chosen either. */
function isVoid({ learner, loss }: Head, { lossAll }: LoadContext): boolean {
  return learner || loss < lossAll;
}

/**
 * True if the record's position counts as decided because of a collection of dead keys. A key that was alive during a
 * collection keeps its record, and the horizon is now at or above the record's position. Everything up to the horizon
 * was decided, so the record needs neither the flag "chosen" nor a record above it (F13).
 */
function isCollectedAround(position: number, head: Head, context: LoadContext, horizon: number): boolean {
  return !head.chosen && !namesBase(head) && position <= horizon && !isVoid(head, context);
}

/** For a record without an entry, which only stores this replica's voting rights. */
function loadWithoutEntry(head: Head, absent: Entry): LoadOutcome {
  const plog = emptyPLog(absent);
  takeVotingRights(plog, head, null);
  return { kind: "ready", plog };
}

function loadChosen(record: KeyRecord, head: Head, replicas: number): LoadOutcome {
  if (isUnknown(record)) return { kind: "needs-value", position: record.position };
  const chosen = entryOf(record, head, replicas);
  if (chosen === null) return damaged("an entry does not match the header of its record");
  const plog = emptyPLog();
  plog.chosen = chosen;
  plog.chosenBallot = head.accepted;
  takeVotingRights(plog, head, null);
  return { kind: "ready", plog };
}

function loadUndecided(
  top: KeyRecord,
  head: Head,
  below: KeyRecord | null,
  replicas: number,
  absent: Entry,
): LoadOutcome {
  const baseHead = below === null || !namesBase(head) ? null : headOf(below.header, replicas);
  const problem = baseProblem(top, head, below, baseHead, absent.position);
  if (problem !== null) return damaged(problem);
  const plog = emptyPLog(absent);
  takeVotingRights(plog, head, baseHead);
  if (below !== null && baseHead !== null) {
    if (isUnknown(below)) return { kind: "needs-value", position: below.position };
    const chosen = entryOf(below, baseHead, replicas);
    if (chosen === null) return damaged("an entry does not match the header of its record");
    plog.chosen = chosen;
    plog.chosenBallot = baseBallot(baseHead);
  }
  plog.promised = head.promised;
  if (head.hasEntry) {
    if (isUnknown(top)) return { kind: "needs-value", position: top.position };
    const accepted = entryOf(top, head, replicas);
    if (accepted === null) return damaged("an entry does not match the header of its record");
    plog.accepted = head.accepted;
    plog.acceptedEntry = accepted;
    plog.acceptedProposer = head.proposer;
  }
  return { kind: "ready", plog };
}

/**
 * The voting rights come from the newest record. But if the record below has the flag "learner", the replica is a
 * learner.
 */
function takeVotingRights(plog: PLog, head: Head, base: Head | null): void {
  plog.learner = head.learner || (base?.learner ?? false);
  plog.votesFrom = head.votesFrom;
  plog.loss = base === null ? head.loss : Math.min(head.loss, base.loss);
}

/** False for the first record of a key's lifetime: it builds on the entry of an absent key (F13). */
function namesBase({ baseHash }: Head): boolean {
  return baseHash !== ABSENT_HASH;
}

/** Why the record below is not the chosen entry that the undecided position builds on (P13); null if it is. */
function baseProblem(
  top: KeyRecord,
  head: Head,
  below: KeyRecord | null,
  baseHead: Head | null,
  horizon: number,
): string | null {
  if (!namesBase(head)) {
    return top.position === horizon + 1 ? null : "an undecided position names no chosen entry below it";
  }
  if (top.position === 1) return "position 1 names an entry below it";
  if (below === null) return "the chosen entry below an undecided position is missing";
  if (baseHead === null) return "the header of a record is out of range";
  if (below.position !== top.position - 1) return "the chosen entry below an undecided position is missing";
  if (!baseHead.hasEntry) return "the record below an undecided position has no entry";
  return baseHead.entryHash === head.baseHash ? null : "the entry below an undecided position is not the chosen one";
}

/** The record above proves that the base was chosen, but not at which ballot. */
function baseBallot(head: Head): Ballot {
  return head.chosen ? head.accepted : NO_BALLOT;
}

/**
 * The state that loadPLog would find, from the headers alone. Null if they are not enough, or if the key is damaged.
 */
export function stateOf(key: Key, records: KeyRecords, context: LoadContext, absent = GENESIS): KeyState | null {
  const { replicas } = context;
  if (records.corrupt) return null;
  if (records.slots === 0) return untouched(key, context, context.lossOpen ? GENESIS : absent);
  const [first, second] = records.slot;
  const top = records.slots === 2 ? second : first;
  const below = records.slots === 2 ? first : null;
  const head = headOf(top.header, replicas);
  if (head === null || top.position < 1 || (below !== null && below.position >= top.position)) return null;
  const wasCollectedAround = isCollectedAround(top.position, head, context, absent.position);
  if (wasCollectedAround && !head.hasEntry) return null;
  if (!head.chosen && !namesBase(head) && top.position > 1 && isVoid(head, context)) return null;
  if (head.chosen || wasCollectedAround) {
    return {
      chosenPosition: top.position,
      chosenBallot: head.accepted,
      leader: head.leader,
      accepted: NO_BALLOT,
      proposer: 0,
      votes: votesAbove(top.position, head, null, context),
    };
  }
  const base = below === null || !namesBase(head) ? null : headOf(below.header, replicas);
  // The horizon says nothing about a record whose votes are void.
  const horizon = isVoid(head, context) ? 0 : absent.position;
  if (baseProblem(top, head, below, base, horizon) !== null) return null;
  return {
    chosenPosition: top.position - 1,
    chosenBallot: base === null ? NO_BALLOT : baseBallot(base),
    leader: base === null ? leaderOf(key, absent, replicas) : base.leader,
    accepted: head.accepted,
    proposer: head.hasEntry ? head.proposer : 0,
    votes: votesAbove(top.position - 1, head, base, context),
  };
}

/** What the newest record of a key says by itself, for anti-entropy (P28). */
export interface HeldState {
  readonly chosenPosition: number;
  readonly chosenHash: number;
  readonly acceptedHash: number;
  readonly learner: boolean;
  /** This replica has a vote above the chosen position. See KeyState in anti-entropy.ts. */
  readonly votes: boolean;
  /** For a learner: only a poll of the peers with this loss number or a higher one may restore the key (P31). */
  readonly loss: number;
}

/**
 * `horizon` returns the horizon of the key's hash range. It is called only if the result depends on it. If the result
 * has a chosen position above `position`, the record is a promise from an earlier lifetime, and the key counts as not
 * held.
 */
export function heldState(
  position: number,
  header: Uint8Array,
  context: LoadContext,
  horizon: () => number = () => 0,
): HeldState | null {
  const head = headOf(header, context.replicas);
  if (head === null || position < 1) return null;
  const { entryHash, baseHash, hasEntry } = head;
  const above = head.chosen || namesBase(head) ? 0 : horizon();
  const wasCollectedAround = isCollectedAround(position, head, context, above);
  const chosen = head.chosen || (wasCollectedAround && hasEntry);
  const learner = head.learner || head.loss < context.lossAll;
  const loss = Math.max(head.loss, context.lossAll);
  const chosenPosition = chosen ? position : wasCollectedAround ? above : position - 1;
  const chosenHash = chosen ? entryHash : baseHash;
  const acceptedHash = !chosen && hasEntry ? entryHash : 0;
  return {
    chosenPosition,
    chosenHash,
    acceptedHash,
    learner,
    votes: votesAbove(chosenPosition, head, null, context),
    loss,
  };
}

/** Whether the replica votes above `position`. It must agree with loadPLog. */
function votesAbove(position: number, head: Head, base: Head | null, { lossAll }: LoadContext): boolean {
  if (head.learner || head.loss < lossAll || position + 1 < head.votesFrom) return false;
  return base === null || (!base.learner && base.loss >= lossAll);
}

function untouched(key: Key, { replicas, lossOpen }: LoadContext, absent: Entry): KeyState {
  return {
    chosenPosition: absent.position,
    chosenBallot: NO_BALLOT,
    leader: leaderOf(key, absent, replicas),
    accepted: NO_BALLOT,
    proposer: 0,
    votes: !lossOpen,
  };
}

function damaged(reason: string): LoadOutcome {
  const plog = emptyPLog();
  plog.learner = true;
  return { kind: "damaged", plog, reason };
}

function isUnknown({ value, header }: KeyRecord): boolean {
  return value === null && !hasOutline(header);
}

/** The entry in a record, or its outline; null if the value does not match the header. */
function entryOf(record: KeyRecord, head: Head, replicas: number): Entry | null {
  if (record.value === null) return outlineOf(record.header, record.position, record.valueBytes ?? 0);
  const entry = decodeEntry(record.value);
  if (entry === null || entry.hash !== head.entryHash) return null;
  return entry.position === record.position && entry.leader % replicas === head.leader ? entry : null;
}
