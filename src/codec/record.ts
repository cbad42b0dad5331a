/**
 * One record of the storage engine: one position of a key's PLog. It has a header of 64 bytes, which stays in memory,
 * and a value: the entry's own bytes, or nothing for a promise. key-records.ts says what the records of a key mean
 * together.
 *
 * Header, little-endian:
 *
 *   | format 1 | format 2 | content                                                                           |
 *   |----------|----------|-----------------------------------------------------------------------------------|
 *   | 0        | 0        | class, for the engine's counts: 1 live, 2 deleted, 3 never had a value, 4 page    |
 *   | 1        | 1        | flags: 1 chosen, 2 learner, 4 has an entry, 8 pinned, 16 has an intent; 32 × kind |
 *   | 2        | 2        | format                                                                            |
 *   | 3        | 3        | proposer of the entry                                                             |
 *   | 4        | 4        | leader of the next position, as the entry names it                                |
 *   | 5-7      | 5-7      | number of the loss after which the key was restored (P31); see `loss` in PLog     |
 *   | -        | 8-11     | expiry time of the value in seconds since 1970, rounded up, 0 = none (P25)        |
 *   | 8-23     | 12-24    | promised ballot: round + 1 in 7 (5) bytes, replica in 1, incarnation in 8 (7)     |
 *   | 24-39    | 25-37    | accepted ballot, likewise; in a chosen record the ballot at which it was chosen   |
 *   | -        | 38-39    | outline of the entry: lowest byte of its version, and a code; 0 = no outline      |
 *   | 40-47    | 40-47    | hash of the entry, 0 without one                                                  |
 *   | 48-55    | 48-55    | hash of the chosen entry one position below (the base), 0 if there is none        |
 *   | 56-63    | 56-63    | first position at which the writer votes, 0 = from the beginning (P31)            |
 *
 * Sizes in brackets are those of format 2. The engine finds expired keys by bytes 2 and 8 to 11. In format 1 only the
 * value contains the expiry time. Version 0.1.0 wrote format 1, and a header update keeps it. It is also written for
 * ballots whose round does not fit into format 2.
 *
 * The code of an outline (P36) is 1 for a tombstone. For a value it is 2, plus the steps of 4 ms from its expiry time to
 * the next full second. With an outline, bytes 56 to 63 hold the rest of the version, and the writer votes from the
 * beginning. That rest is never above the record's position.
 */
import { assert } from "../base/assert.ts";
import { joinHalves } from "../base/cursor.ts";
import { isPageKey, type Key } from "../base/key.ts";
import { type Ballot, compareBallots, isBallot, NO_BALLOT, type ReplicaId } from "../paxos/ballot.ts";
import type { RecordWrite } from "../paxos/effects.ts";
import { type Kind, KINDS } from "../values/content.ts";
import { isPinning, NO_FIELDS } from "../values/transaction-fields.ts";
import type { Entry } from "../paxos/entry.ts";
import { EXPIRY_STEP_MS, Outline, roundedExpiry } from "../paxos/outline.ts";

export const RECORD_HEADER_BYTES = 64;
/** The highest number of a loss (P31). */
export const MAX_LOSS = 0xff_ffff;

/** The classes of byte 0, by which the engine counts keys. */
export const CLASS_LIVE = 1;
export const CLASS_DELETED = 2;
/** A promise at position 1: the key never had a value here. */
export const CLASS_NOTHING = 3;
/** A live page of a structure (C15). */
export const CLASS_PAGE = 4;

const FORMAT_1 = 1;
const FORMAT_2 = 2;
const FLAG_CHOSEN = 1;
const FLAG_LEARNER = 2;
const FLAG_ENTRY = 4;
const FLAG_PINNED = 8;
const FLAG_INTENT = 16;
/** The eight kinds fill the remaining bits. A further one needs a new format. */
const KIND_SHIFT = 5;
/** A pinned key has this second in place of its expiry time. So the engine finds it as it finds expired keys (T15). */
export const PINNED_SECOND = 1;

const AT_CLASS = 0;
const AT_FLAGS = 1;
const AT_FORMAT = 2;
const AT_PROPOSER = 3;
const AT_LEADER = 4;
const AT_LOSS = 5;
const AT_EXPIRY = 8;
const BALLOTS_1: BallotLayout = {
  promised: 8,
  accepted: 24,
  replica: 7,
  roundMask: 0xff_ffff,
  incarnationMask: 0xffff_ffff,
};
const BALLOTS_2: BallotLayout = { promised: 12, accepted: 25, replica: 5, roundMask: 0xff, incarnationMask: 0xff_ffff };
const AT_VERSION = 38;
const AT_OUTLINE = 39;
const [OUTLINE_TOMBSTONE, OUTLINE_VALUE] = [1, 2];
const AT_ENTRY_HASH = 40;
const AT_BASE_HASH = 48;
const AT_VOTES_FROM = 56;
/** Anti-entropy compares records by the hash at this offset (D20 in engine.md). */
export const RECORD_HASH_OFFSET = AT_ENTRY_HASH;

const TWO_32 = 0x1_0000_0000;
const MAX_U32 = 0xffff_ffff;
/** Format 2 has 40 bits for round + 1. */
const MAX_ROUND_2 = 2 ** 40 - 2;
const NO_BYTES = new Uint8Array(0);
const ZERO_HEADER = new Uint8Array(RECORD_HEADER_BYTES);

interface BallotLayout {
  readonly promised: number;
  readonly accepted: number;
  /** Offset of the replica within a ballot: after the round, and before the incarnation. */
  readonly replica: number;
  /** Masks for the high parts of round and incarnation: the bytes above the lowest four. */
  readonly roundMask: number;
  readonly incarnationMask: number;
}

/**
 * Writes the header of a record into `header`, which has RECORD_HEADER_BYTES. `withExpiry` allows format 2. `key` is
 * needed if it may be a page.
 */
export function encodeHeader(write: RecordWrite, header: Uint8Array, withExpiry: boolean, key?: Key): void {
  const { entry } = write;
  assert(header.length === RECORD_HEADER_BYTES, "a header has its fixed size");
  assert(entry === null || entry.position === write.position, "an entry is recorded at its own position");
  assert(entry !== null || !write.chosen, "a chosen record has an entry");
  assert(write.chosen || isBallot(write.accepted) === (entry !== null), "an undecided entry was accepted at a ballot");
  header.set(ZERO_HEADER); // quicker than `fill`
  header[AT_CLASS] = classOf(key, write);
  const traits = traitsOf(write.newest ?? entry);
  header[AT_FLAGS] =
    traits | (write.chosen ? FLAG_CHOSEN : 0) | (write.learner ? FLAG_LEARNER : 0) | (entry === null ? 0 : FLAG_ENTRY);
  const isFormat2 = (withExpiry || traits !== 0) && Math.max(write.promised.round, write.accepted.round) <= MAX_ROUND_2;
  const ballots = isFormat2 ? BALLOTS_2 : BALLOTS_1;
  header[AT_FORMAT] = isFormat2 ? FORMAT_2 : FORMAT_1;
  if (isFormat2) putU32(header, AT_EXPIRY, (traits & FLAG_PINNED) !== 0 ? PINNED_SECOND : expirySecond(write.expiryMs));
  header[AT_PROPOSER] = write.proposer;
  header[AT_LEADER] = entry === null ? 0 : entry.leader;
  putBallot(header, ballots, ballots.promised, write.promised);
  putBallot(header, ballots, ballots.accepted, write.accepted);
  putU53(header, AT_ENTRY_HASH, entry === null ? 0 : entry.hash);
  putU53(header, AT_BASE_HASH, write.baseHash);
  putU53(header, AT_VOTES_FROM, write.votesFrom);
  assert(write.loss <= MAX_LOSS, "a loss number has 24 bits");
  header[AT_LOSS] = write.loss;
  header[AT_LOSS + 1] = write.loss >>> 8;
  header[AT_LOSS + 2] = write.loss >>> 16;
  if (isFormat2 && entry !== null) addOutline(header, entry, write.votesFrom);
}

/** Completes a header of format 2. An entry with fields of transactions has no outline. */
export function addOutline(header: Uint8Array, entry: Entry, votesFrom: number): void {
  const { position, version, expiryMs } = entry;
  const rest = Math.floor(version / 256);
  const nextVote = ((header[AT_FLAGS] ?? 0) & FLAG_CHOSEN) === 0 ? position : position + 1;
  const steps = (u32At(header, AT_EXPIRY) * 1000 - roundedExpiry(expiryMs)) / EXPIRY_STEP_MS;
  header[AT_VERSION] = header[AT_OUTLINE] = 0;
  if (entry.transactions !== NO_FIELDS || votesFrom > nextVote || rest > position) return;
  if (steps < 0 || steps * EXPIRY_STEP_MS >= 1000 || (entry.tombstone && expiryMs !== 0)) return;
  header[AT_VERSION] = version % 256;
  header[AT_OUTLINE] = entry.tombstone ? OUTLINE_TOMBSTONE : OUTLINE_VALUE + steps;
  putU32(header, AT_VOTES_FROM + 4, 0);
  putU53(header, AT_VOTES_FROM, rest);
}

export function hasOutline(header: Uint8Array): boolean {
  return header[AT_FORMAT] === FORMAT_2 && header[AT_OUTLINE] !== 0;
}

/** The header must be valid and have an outline. `size`: length of the record's value. */
export function outlineOf(header: Uint8Array, position: number, size: number): Entry {
  const code = header[AT_OUTLINE] ?? 0;
  const tombstone = code === OUTLINE_TOMBSTONE;
  const version = outlinedVersion(header);
  const expiryMs = tombstone ? 0 : u32At(header, AT_EXPIRY) * 1000 - (code - OUTLINE_VALUE) * EXPIRY_STEP_MS;
  const leader = header[AT_LEADER] ?? 0;
  const hash = u53At(header, AT_ENTRY_HASH);
  return new Outline({ position, tombstone, version, expiryMs, leader, kind: kindOf(header), hash }, size);
}

/** 0: the header has no outline. */
export function outlinedVersion(header: Uint8Array): number {
  return hasOutline(header) ? u53At(header, AT_VOTES_FROM) * 256 + (header[AT_VERSION] ?? 0) : 0;
}

export function isChosen(header: Uint8Array): boolean {
  return ((header[AT_FLAGS] ?? 0) & FLAG_CHOSEN) !== 0;
}

/** True if the record has an entry without the flag "chosen". */
export function isUndecided(header: Uint8Array): boolean {
  return ((header[AT_FLAGS] ?? 0) & (FLAG_CHOSEN | FLAG_ENTRY)) === FLAG_ENTRY;
}

/** The value of a record: the entry as its proposer encoded it. */
export function recordValue(write: Pick<RecordWrite, "entry">): Uint8Array {
  return write.entry === null ? NO_BYTES : write.entry.bytes;
}

function classOf(key: Key | undefined, write: RecordWrite): number {
  if (write.live) return key !== undefined && isPageKey(key) ? CLASS_PAGE : CLASS_LIVE;
  return write.entry === null && write.position === 1 ? CLASS_NOTHING : CLASS_DELETED;
}

/** From this second on, a value that expires at `expiryMs` is expired. */
export function expirySecond(expiryMs: number): number {
  return Math.min(Math.ceil(expiryMs / 1000), MAX_U32);
}

/**
 * The second from which on the value of a record is expired, 0 = never. Null for format 1, where only the value
 * contains the expiry time.
 */
export function expiryTimeOf(header: Uint8Array): number | null {
  return header[AT_FORMAT] === FORMAT_2 ? u32At(header, AT_EXPIRY) : null;
}

/** True if the value has expired at `wallMs`. False also if the header does not name the expiry time. */
export function isPastDeadline(header: Uint8Array, wallMs: number): boolean {
  const expiry = expiryTimeOf(header) ?? 0;
  return expiry > 0 && expiry * 1000 <= wallMs && !isPinned(header);
}

/** True if the record shows that the key is deleted. */
export function isChosenTombstone(header: Uint8Array): boolean {
  return header[AT_CLASS] === CLASS_DELETED && isChosen(header) && !isPinned(header);
}

/** True if the key may have a value at `wallMs`. Only a read shows whether a key with an intent has one. */
export function mayBeLive(header: Uint8Array, wallMs: number): boolean {
  return hasIntent(header) || (header[AT_CLASS] === CLASS_LIVE && !isPastDeadline(header, wallMs));
}

/** The flags that describe the key's newest entry. */
export function traitsOf(newest: Entry | null): number {
  if (newest === null) return 0;
  const { kind, transactions } = newest;
  const ofKind = kind === "string" ? 0 : KINDS.indexOf(kind) << KIND_SHIFT;
  if (!isPinning(transactions)) return ofKind;
  return ofKind | FLAG_PINNED | (transactions.intents.length > 0 ? FLAG_INTENT : 0);
}

/** True if the key's newest entry has an intent or a transaction record. */
export function isPinned(header: Uint8Array): boolean {
  return ((header[AT_FLAGS] ?? 0) & FLAG_PINNED) !== 0;
}

export function hasIntent(header: Uint8Array): boolean {
  return ((header[AT_FLAGS] ?? 0) & FLAG_INTENT) !== 0;
}

/** The kind of the value in the key's newest entry. */
export function kindOf(header: Uint8Array): Kind {
  return KINDS[(header[AT_FLAGS] ?? 0) >> KIND_SHIFT] ?? "string";
}

/** A decoded header. */
export interface Head {
  readonly chosen: boolean;
  readonly learner: boolean;
  readonly hasEntry: boolean;
  readonly proposer: ReplicaId;
  readonly leader: ReplicaId;
  readonly promised: Ballot;
  readonly accepted: Ballot;
  readonly entryHash: number;
  readonly baseHash: number;
  readonly votesFrom: number;
  readonly loss: number;
}

/** Null if the header is out of range. */
export function headOf(header: Uint8Array, replicas: number): Head | null {
  const format = header[AT_FORMAT];
  if (header.length !== RECORD_HEADER_BYTES || (format !== FORMAT_1 && format !== FORMAT_2)) return null;
  const ballots = format === FORMAT_2 ? BALLOTS_2 : BALLOTS_1;
  const kind = header[AT_CLASS] ?? 0;
  const flags = header[AT_FLAGS] ?? 0;
  const proposer = header[AT_PROPOSER] ?? 0;
  const leader = (header[AT_LEADER] ?? 0) % replicas; // as in leaderOf
  if (kind < CLASS_LIVE || kind > CLASS_PAGE) return null;
  if (proposer >= replicas) return null;
  const promised = ballotAt(header, ballots, ballots.promised, replicas);
  const accepted = ballotAt(header, ballots, ballots.accepted, replicas);
  const entryHash = u53At(header, AT_ENTRY_HASH);
  const baseHash = u53At(header, AT_BASE_HASH);
  const votesFrom = Math.min(u53At(header, AT_VOTES_FROM), hasOutline(header) ? 0 : Infinity);
  const loss = (header[AT_LOSS] ?? 0) | ((header[AT_LOSS + 1] ?? 0) << 8) | ((header[AT_LOSS + 2] ?? 0) << 16);
  if (promised === null || accepted === null || entryHash < 0 || baseHash < 0 || votesFrom < 0) return null;
  const chosen = (flags & FLAG_CHOSEN) !== 0;
  const hasEntry = (flags & FLAG_ENTRY) !== 0;
  if (chosen && !hasEntry) return null;
  // An accept raises the promised ballot to its own (P1).
  if (!chosen && (isBallot(accepted) !== hasEntry || compareBallots(accepted, promised) > 0)) return null;
  const learner = (flags & FLAG_LEARNER) !== 0;
  return { chosen, learner, hasEntry, proposer, leader, promised, accepted, entryHash, baseHash, votesFrom, loss };
}

function putU32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

function u32At(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16);
  return low + (bytes[at + 3] ?? 0) * 0x100_0000;
}

function putU53(bytes: Uint8Array, at: number, value: number): void {
  if (value >>> 0 === value) {
    // The usual case, without a division. The header is zeroed already.
    putU32(bytes, at, value);
    return;
  }
  assert(Number.isSafeInteger(value) && value >= 0, "an integer below 2^53");
  putU32(bytes, at, value >>> 0);
  putU32(bytes, at + 4, Math.floor(value / TWO_32));
}

/** Negative if the eight bytes hold no integer below 2^53. */
function u53At(bytes: Uint8Array, at: number): number {
  const high = u32At(bytes, at + 4);
  return high > 0x1f_ffff ? -1 : joinHalves(high, u32At(bytes, at));
}

/**
 * The fields must be written from left to right. `putU53` can write eight bytes into a shorter field, which clears the
 * first bytes of the next one.
 */
function putBallot(header: Uint8Array, { replica }: BallotLayout, at: number, ballot: Ballot): void {
  putU53(header, at, ballot.round + 1);
  header[at + replica] = ballot.replica;
  putU53(header, at + replica + 1, ballot.incarnation);
}

/** Null if the bytes hold no ballot of the group. */
function ballotAt(header: Uint8Array, layout: BallotLayout, at: number, replicas: number): Ballot | null {
  const replica = header[at + layout.replica] ?? 0;
  const incarnationAt = at + layout.replica + 1;
  const roundHigh = (u32At(header, at + 4) & layout.roundMask) >>> 0;
  const incarnationHigh = (u32At(header, incarnationAt + 4) & layout.incarnationMask) >>> 0;
  if (replica >= replicas || roundHigh > 0x1f_ffff || incarnationHigh > 0x1f_ffff) return null;
  const round = joinHalves(roundHigh, u32At(header, at)) - 1;
  const incarnation = joinHalves(incarnationHigh, u32At(header, incarnationAt));
  return round < 0 ? NO_BALLOT : { round, replica, incarnation };
}
