/**
 * An entry: what is decided at a position. It holds a full value or a tombstone, never a delta. Its proposer encodes it
 * once. Disks and networks carry those bytes unchanged, and the entry's hash is their hash. Its list of requests
 * (request-list.ts) is decoded only where it is needed.
 */
import { assert } from "../base/assert.ts";
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { knownHashes } from "../base/known-hashes.ts";
import { newBytes } from "../base/small-bytes.ts";
import { type LiveValue, NO_EXPIRY } from "../values/operation.ts";
import type { ReplicaId } from "./ballot.ts";
import {
  type AppliedRequest,
  type CarriedRequests,
  carriedRequests,
  type EncodedRequests,
  readRequests,
  skipRequests,
  writeRequests,
} from "./request-list.ts";
import { type Kind, KINDS } from "../values/content.ts";
import {
  intendedOf,
  NO_FIELDS,
  readFields,
  type TransactionFields,
  writeFields,
} from "../values/transaction-fields.ts";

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
  writeRequests(out, requests, fields.position);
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
  skipRequests(reader, bytes, count, position);
  const transactions = (flags & FLAG_TRANSACTIONS) === 0 ? NO_FIELDS : readFields(reader, viewOfBlob);
  const value = reader.bytes(reader.remaining);
  const tombstone = (flags & FLAG_TOMBSTONE) !== 0;
  if (reader.failed || (tombstone && (value.length > 0 || kind !== "string"))) return null;
  const hash = knownHashes.hashOf(bytes, expectedHash);
  return { position, tombstone, version, expiryMs, leader, coveredFrom, value, kind, transactions, bytes, hash };
}

function viewOfBlob(reader: ByteReader): Uint8Array {
  return reader.blob();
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

/** See `carriedRequests`. */
export function carriedBytes(entry: Entry, coveredFrom: number): CarriedRequests | null {
  return carriedRequests(atRequests(entry), entry, coveredFrom);
}

/** The list of requests of a valid entry, the newest position first. */
export function requestsOf(entry: Entry): AppliedRequest[] {
  if (isAbsent(entry)) return [];
  const reader = atRequests(entry);
  return readRequests(reader, reader.varint(), entry.position);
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
