/**
 * An entry: what is decided at a position. It holds a full value or a tombstone, never a delta. Its proposer encodes it
 * once. Disks and networks carry those bytes unchanged, and the entry's hash is their hash. The list of requests (P14)
 * is decoded only where it is needed.
 */
import { assert } from "../base/assert.ts";
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { knownHashes } from "../base/known-hashes.ts";
import { newBytes } from "../base/small-bytes.ts";
import { FAIL_REASONS, type FailReason, type LiveValue, NO_EXPIRY, type Result } from "../values/operation.ts";
import type { ReplicaId } from "./ballot.ts";
import { type Kind, KINDS } from "../values/content.ts";
import {
  intendedOf,
  NO_FIELDS,
  readFields,
  type TransactionFields,
  writeFields,
} from "../values/transaction-fields.ts";

/** Names one write permanently. It is never made from a clock. */
export interface RequestId {
  readonly replica: ReplicaId;
  readonly incarnation: number;
  readonly counter: number;
}

export function sameRequest(a: RequestId, b: RequestId): boolean {
  return a.counter === b.counter && a.replica === b.replica && a.incarnation === b.incarnation;
}

/** A request that was decided at `position`, with its result (P14). */
export interface AppliedRequest {
  readonly id: RequestId;
  readonly position: number;
  /** Why the condition failed; null if the request was applied. */
  readonly refusal: FailReason | null;
  /** "large" stands for a result that is too large for the list. */
  readonly result: Result | "large";
  /** Version of the key after the request. 0 if the request was applied and has kept the version. */
  readonly version: number;
}

export interface Entry {
  readonly position: number;
  /** True for a deleted key, and for position 0 (never written). The value is empty then. */
  readonly tombstone: boolean;
  /** Grows by one with each applied request that changes the key. No-ops keep it. */
  readonly version: number;
  /** Wall-clock time of expiry in ms, 0 = none. */
  readonly expiryMs: number;
  /** Leader of the next position. */
  readonly leader: ReplicaId;
  /** Lowest position for which the list of requests is complete. */
  readonly coveredFrom: number;
  readonly value: Uint8Array;
  readonly kind: Kind;
  readonly transactions: TransactionFields;
  /** The encoded entry: all fields and the list of requests. */
  readonly bytes: Uint8Array;
  /** hashBytes(bytes) */
  readonly hash: number;
}

const FORMAT = 1;
const FLAG_TOMBSTONE = 1;
const FLAG_TRANSACTIONS = 2;
/** The bits above the flags hold the index of the kind. */
const KIND_SHIFT = 2;
const RESULT_NULL = 0;
const RESULT_NUMBER = 1;
const RESULT_TEXT = 2;
const RESULT_LARGE = 3;
const FLAG_REFUSED = 4;
const RESULT_BITS = 3;
/** The request has the replica and the incarnation of the one before it in the list. */
const FLAG_SAME_ORIGIN = 8;
const ALL_REQUEST_BITS = 15;
/** A difference between two counters is doubled to hold its sign, and must still fit 53 bits. */
const MAX_DELTA = 2 ** 52;
const MAX_TEXT_RESULT = 32;

const EMPTY = new Uint8Array(0);
const scratch = new ByteWriter(4096);

/** Position 0: never written. Its field `leader` is unused, because leaderOf derives it from key and group. */
export const GENESIS: Entry = {
  position: 0,
  tombstone: true,
  version: 0,
  expiryMs: 0,
  leader: 0,
  coveredFrom: 1,
  value: EMPTY,
  kind: "string",
  transactions: NO_FIELDS,
  bytes: EMPTY,
  hash: 0,
};

/**
 * An entry raises the version by at most 65: by one for each of up to 64 requests, and by one if the previous value has
 * expired (F17).
 */
export const VERSIONS_PER_POSITION = 128;

/**
 * The chosen entry of a key that a replica does not hold: a tombstone at the horizon of the key's hash range (F1). Its
 * list of requests covers nothing. It travels like any entry, but is never written to a disk.
 */
export function absentEntry(horizon: number): Entry {
  if (horizon === 0) return GENESIS;
  const version = horizon * VERSIONS_PER_POSITION;
  const fields = { position: horizon, tombstone: true, version, expiryMs: 0, leader: 0, value: EMPTY };
  const entry = makeEntry({ ...fields, coveredFrom: horizon + 1 }, []);
  // This entry is kept as long as the node runs. A copy does not keep the shared buffer of `newBytes` in memory.
  return { ...entry, value: EMPTY, bytes: new Uint8Array(entry.bytes) };
}

/** True for GENESIS, and for any other entry of a key that is not held. */
export function isAbsent(entry: Entry): boolean {
  return entry.coveredFrom > entry.position;
}

export interface EntryFields extends Omit<Entry, "kind" | "transactions" | "bytes" | "hash"> {
  readonly kind?: Kind;
  readonly transactions?: TransactionFields;
}

/** Requests in the bytes of a list. */
export interface EncodedRequests {
  readonly count: number;
  readonly bytes: Uint8Array;
}

/** Encodes an entry. `requests`: the newest position first. `older` follow them. */
export function makeEntry(fields: EntryFields, requests: readonly AppliedRequest[], older?: EncodedRequests): Entry {
  assert(fields.position >= 1, "positions begin at 1");
  assert(!fields.tombstone || fields.value.length === 0, "a tombstone has no value");
  const { kind = "string", transactions = NO_FIELDS } = fields;
  const flags = (fields.tombstone ? FLAG_TOMBSTONE : 0) | (transactions === NO_FIELDS ? 0 : FLAG_TRANSACTIONS);
  const out = scratch;
  out.reset();
  out.u8(FORMAT);
  out.u8(kind === "string" ? flags : flags | (KINDS.indexOf(kind) << KIND_SHIFT));
  out.u8(fields.leader);
  out.varint(fields.position);
  out.varint(fields.version);
  out.varint(fields.expiryMs);
  out.varint(fields.coveredFrom);
  out.varint(requests.length + (older?.count ?? 0));
  let previous: AppliedRequest | null = null;
  for (const request of requests) {
    writeRequest(out, request, fields.position, previous);
    previous = request;
  }
  if (older !== undefined) out.bytes(older.bytes);
  if (transactions !== NO_FIELDS) writeFields(out, transactions);
  const bytes = newBytes(out.length + fields.value.length);
  out.copyInto(bytes);
  bytes.set(fields.value, out.length);
  const { position, tombstone, version, expiryMs, leader, coveredFrom } = fields;
  const value = bytes.subarray(out.length);
  const hash = knownHashes.hashOf(bytes);
  return { position, tombstone, version, expiryMs, leader, coveredFrom, value, kind, transactions, bytes, hash };
}

/** Size of the request in the list of an entry at `position`, for the limit of P14. */
export function requestBytes(request: AppliedRequest, position: number, previous: AppliedRequest | null): number {
  scratch.reset();
  writeRequest(scratch, request, position, previous);
  return scratch.length;
}

/** True if the list of requests does not keep the result. */
export function isLarge(result: Result): boolean {
  if (typeof result === "string") return result === "large" || result.length > MAX_TEXT_RESULT;
  return result instanceof Uint8Array;
}

function writeRequest(
  out: ByteWriter,
  request: AppliedRequest,
  position: number,
  previous: AppliedRequest | null,
): void {
  const { id } = request;
  const sameOrigin =
    previous !== null &&
    previous.id.replica === id.replica &&
    previous.id.incarnation === id.incarnation &&
    Math.abs(id.counter - previous.id.counter) < MAX_DELTA;
  let shape = RESULT_NULL;
  if (isLarge(request.result)) shape = RESULT_LARGE;
  else if (typeof request.result === "number") shape = RESULT_NUMBER;
  else if (typeof request.result === "string") shape = RESULT_TEXT;
  out.u8(shape | (request.refusal === null ? 0 : FLAG_REFUSED) | (sameOrigin ? FLAG_SAME_ORIGIN : 0));
  if (request.refusal !== null) out.u8(FAIL_REASONS.indexOf(request.refusal));
  if (!sameOrigin) {
    out.u8(id.replica);
    out.varint(id.incarnation);
    out.varint(id.counter);
  } else {
    const delta = id.counter - previous.id.counter;
    out.varint(delta >= 0 ? delta * 2 : -delta * 2 - 1);
  }
  out.varint(position - request.position);
  out.varint(request.version);
  if (shape === RESULT_NUMBER) out.varint(Number(request.result));
  else if (shape === RESULT_TEXT) out.latin1(String(request.result));
}

/**
 * Decodes an entry; null if `bytes` are not one. The entry keeps `bytes`, so nobody may overwrite them. The list of
 * requests is checked but not built. `expectedHash` only saves time: the caller still compares it.
 */
export function decodeEntry(bytes: Uint8Array, expectedHash = 0): Entry | null {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  const flags = reader.u8();
  const leader = reader.u8();
  const position = reader.varint();
  const version = reader.varint();
  const expiryMs = reader.varint();
  const coveredFrom = reader.varint();
  const count = reader.varint();
  const kind = KINDS[flags >> KIND_SHIFT];
  if (reader.failed || format !== FORMAT || kind === undefined || position < 1 || count > bytes.length) return null;
  if (coveredFrom < 1 || coveredFrom > position + 1) return null;
  // Only the entry of an absent key covers nothing (F1).
  const isOfAbsentKey = coveredFrom > position;
  if (isOfAbsentKey && (flags !== FLAG_TOMBSTONE || count > 0 || version !== position * VERSIONS_PER_POSITION))
    return null;
  const end = endOfPlainRequests(bytes, reader.position, count, position);
  if (end >= 0) reader.rewind(end);
  else walkRequests(reader, count, position);
  const transactions = (flags & FLAG_TRANSACTIONS) === 0 ? NO_FIELDS : readFields(reader, viewOfBlob);
  const value = reader.bytes(reader.remaining);
  const tombstone = (flags & FLAG_TOMBSTONE) !== 0;
  if (reader.failed || (tombstone && (value.length > 0 || kind !== "string"))) return null;
  const hash = knownHashes.hashOf(bytes, expectedHash);
  return { position, tombstone, version, expiryMs, leader, coveredFrom, value, kind, transactions, bytes, hash };
}

/**
 * Fails the reader unless the list of requests is valid: its positions must not rise, nor lie above the entry's own.
 * The list is copied into the next entry. Without this check, bytes from a peer could fail an assertion while that
 * entry is encoded.
 */
function walkRequests(reader: ByteReader, count: number, position: number): void {
  let counter = 0;
  let newestAge = 0;
  for (let i = 0; i < count && !reader.failed; i++) {
    const shape = reader.u8();
    const refused = (shape & FLAG_REFUSED) !== 0;
    const sameOrigin = (shape & FLAG_SAME_ORIGIN) !== 0;
    let valid = shape <= ALL_REQUEST_BITS && !(sameOrigin && i === 0);
    if (refused && reader.u8() >= FAIL_REASONS.length) valid = false;
    if (sameOrigin) counter += unzigzag(reader.varint());
    else {
      reader.u8();
      reader.varint();
      counter = reader.varint();
    }
    const age = reader.varint();
    valid &&= counter >= 0 && counter <= Number.MAX_SAFE_INTEGER && age >= newestAge && age < position;
    newestAge = age;
    reader.varint();
    if ((shape & RESULT_BITS) === RESULT_NUMBER) reader.varint();
    else if ((shape & RESULT_BITS) === RESULT_TEXT) valid &&= reader.blob().length <= MAX_TEXT_RESULT;
    if (!valid) reader.failed = true;
  }
}

/**
 * A faster `walkRequests` for a valid list of applied requests without results, whose counters have at most 49 bits.
 * Returns the offset behind the list, or -1 for any other list.
 */
function endOfPlainRequests(bytes: Uint8Array, at: number, count: number, position: number): number {
  let counter = -1;
  let newestAge = 0;
  for (let i = 0; i < count; i++) {
    const shape = bytes[at++];
    if (shape === RESULT_NULL) at = afterVarint(bytes, at + 1);
    else if (shape !== FLAG_SAME_ORIGIN || i === 0) return -1;
    const end = afterVarint(bytes, at);
    if (end >= bytes.length) return -1;
    let number = 0;
    for (let from = end - 1; from >= at; from--) number = number * 0x80 + ((bytes[from] ?? 0) & 0x7f);
    if (shape === RESULT_NULL) counter = number;
    else counter += ((bytes[at] ?? 0) & 1) === 0 ? number * 0.5 : (number + 1) * -0.5;
    const age = bytes[end] ?? 0;
    if (counter < 0 || counter > MAX_DELTA || age >= 0x80 || age < newestAge || age >= position) return -1;
    newestAge = age;
    at = afterVarint(bytes, end + 1);
  }
  return at <= bytes.length ? at : -1;
}

/** Beyond the end of `bytes`, if the number is cut off or has more than seven bytes. */
function afterVarint(bytes: Uint8Array, at: number): number {
  const end = Math.min(bytes.length, at + 7);
  while (at < end) if ((bytes[at++] ?? 0) < 0x80) return at;
  return bytes.length + 1;
}

function viewOfBlob(reader: ByteReader): Uint8Array {
  return reader.blob();
}

function unzigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

/** The offset of the number of requests. */
function requestsAt({ bytes }: Entry): number {
  let at = 3;
  for (let field = 0; field < 4; field++) while ((bytes[at++] ?? 0) >= 0x80);
  return at;
}

function atRequests(entry: Entry): ByteReader {
  const reader = new ByteReader(entry.bytes);
  reader.rewind(requestsAt(entry));
  return reader;
}

/** Joint commits add no request, so the entries of many keys have none. */
export function hasRequests(entry: Entry): boolean {
  return !isAbsent(entry) && entry.bytes[requestsAt(entry)] !== 0;
}

const aged = new Uint8Array(1024);

/**
 * The requests of a valid entry from position `coveredFrom` on, for the next entry. Only the first one is decoded, because
 * its bytes depend on the request before it. `older` is valid until the next call. Null for a long or unusual list.
 */
export function carriedBytes(
  entry: Entry,
  coveredFrom: number,
): { readonly first: AppliedRequest; readonly older: EncodedRequests } | null {
  const { bytes, position } = entry;
  const reader = atRequests(entry);
  const all = reader.varint();
  const [first] = readRequests(reader, Math.min(1, all), position);
  if (first === undefined || first.position < coveredFrom) return null;
  const from = reader.position;
  let at = from;
  let count = 0;
  for (; count < all - 1; count++) {
    const shape = bytes[at];
    if (shape !== RESULT_NULL && shape !== FLAG_SAME_ORIGIN) return null;
    const ageAt = afterVarint(bytes, shape === RESULT_NULL ? afterVarint(bytes, at + 2) : at + 1);
    const end = afterVarint(bytes, ageAt + 1);
    const age = bytes[ageAt] ?? 0;
    if (end > bytes.length || end - from > aged.length || age >= 0x7f) return null;
    if (position - age < coveredFrom) break;
    for (; at < end; at++) aged[at - from] = bytes[at] ?? 0;
    aged[ageAt - from] = age + 1;
  }
  return { first, older: { count, bytes: aged.subarray(0, at - from) } };
}

/** The list of requests of a valid entry, the newest position first. */
export function requestsOf(entry: Entry): AppliedRequest[] {
  if (isAbsent(entry)) return [];
  const reader = atRequests(entry);
  return readRequests(reader, reader.varint(), entry.position);
}

function readRequests(reader: ByteReader, count: number, entryPosition: number): AppliedRequest[] {
  const list: AppliedRequest[] = [];
  let replica = 0;
  let incarnation = 0;
  let counter = 0;
  for (let i = 0; i < count; i++) {
    const shape = reader.u8();
    const refusal = (shape & FLAG_REFUSED) === 0 ? null : (FAIL_REASONS[reader.u8()] ?? null);
    if ((shape & FLAG_SAME_ORIGIN) !== 0) {
      counter += unzigzag(reader.varint());
    } else {
      replica = reader.u8();
      incarnation = reader.varint();
      counter = reader.varint();
    }
    const position = entryPosition - reader.varint();
    const version = reader.varint();
    let result: Result | "large" = null;
    if ((shape & RESULT_BITS) === RESULT_NUMBER) result = reader.varint();
    else if ((shape & RESULT_BITS) === RESULT_TEXT) result = reader.latin1();
    else if ((shape & RESULT_BITS) === RESULT_LARGE) result = "large";
    list.push({ id: { replica, incarnation, counter }, position, refusal, result, version });
  }
  return list;
}

/** True if the value has expired by this clock, so that its tombstone is due (P25). */
export function isExpired(entry: Entry, wallMs: number): boolean {
  if (entry.tombstone || entry.expiryMs === NO_EXPIRY || entry.expiryMs > wallMs) return false;
  return entry.transactions.intents.length === 0; // an intent keeps the value until it is resolved (T10)
}

/**
 * The value on which the next operation is evaluated. An expired one counts as absent, and the next entry replaces it.
 */
export function liveValueOf(entry: Entry, wallMs: number): LiveValue {
  if (entry.tombstone || isExpired(entry, wallMs)) {
    return { exists: false, value: EMPTY, version: entry.version, expiryMs: NO_EXPIRY, kind: "string" };
  }
  return { exists: true, value: entry.value, version: entry.version, expiryMs: entry.expiryMs, kind: entry.kind };
}

/** True if the key has a value once its intent commits. So counts of keys are right when a transaction replies (T11). */
export function isLikelyLive({ tombstone, transactions }: Entry): boolean {
  const intended = intendedOf(transactions);
  return intended === "unchanged" ? !tombstone : intended !== null;
}

/** Null unless the bytes are the entry with this position and hash. */
export function decodeExpected(
  bytes: Uint8Array | null,
  { position, hash }: Pick<Entry, "position" | "hash">,
): Entry | null {
  const entry = bytes === null ? null : decodeEntry(bytes, hash);
  return entry?.position === position && entry.hash === hash ? entry : null;
}
