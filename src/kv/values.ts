/**
 * Keys, values and records of the storage API, and their conversion to and from those of the engine. Invalid arguments
 * cause a TypeError or RangeError.
 */
import { ownBytesOf } from "../buffers/kept-buffers.ts";
import { type Key, rawKey } from "../base/key.ts";
import { HEADER_BYTES, type SlotView } from "../storage/store.ts";
import { type Bytes, bytesOf } from "../callers/bytes.ts";
import { StoreError } from "../storage/errors.ts";

export type { Bytes };

/** Longest key. The shortest key has 1 byte. */
export const MAX_KEY_BYTES = 65_535;
/** Longest header of a record. Shorter ones are padded with zeros. */
export const MAX_HEADER_BYTES = HEADER_BYTES;

/**
 * One of the two possible records of a key. The one with the higher position is the newer one. If its `floor` equals
 * its position, the other record becomes obsolete. With `floor` = position - 1, both are kept.
 */
export interface RecordWrite {
  /** An integer from 0. A write below the key's `floor` is ignored. */
  readonly position: number;
  /** The lowest position that is still needed: `position` (the default) or one below it. */
  readonly floor?: number;
  /**
   * At most MAX_HEADER_BYTES, kept in memory. `stats().keysByClass` counts keys by the header's first byte. Default:
   * zeros.
   */
  readonly header?: Uint8Array;
  readonly value: Bytes;
}

/** The part of a record that is in memory. */
export interface RecordInfo {
  readonly position: number;
  readonly floor: number;
  /** Log sequence number: unique in the store, and rising with each write. */
  readonly lsn: number;
  /** MAX_HEADER_BYTES long. */
  readonly header: Uint8Array;
  readonly valueBytes: number;
}

export interface StoredRecord extends RecordInfo {
  readonly value: Uint8Array;
}

/** One operation of a batch. "record" works like `putRecord`. */
export type BatchOperation =
  | {
      readonly type: "put";
      readonly key: Bytes;
      readonly value: Bytes;
      readonly ttlMs?: number;
      readonly expiresAtMs?: number;
    }
  | { readonly type: "delete"; readonly key: Bytes }
  | { readonly type: "record"; readonly key: Bytes; readonly record: RecordWrite };

export const NO_HEADER: Uint8Array = new Uint8Array(HEADER_BYTES);
/** The record of a commit that spans volumes or runs (journal.ts), and the first byte of its header. Callers never see it. */
export const JOURNAL_KEY = rawKey("\xff\xff\0plogdb-journal\0\x8d\x1e\xc4\x57");
export const JOURNAL_CLASS = 0xe8;

/** Also true for the keys of a large journal's further parts, and for the mark of a restore. */
export function isJournalKey(key: Key): boolean {
  return key.charCodeAt(0) === 0xff && key.startsWith(JOURNAL_KEY);
}

/** A checked operation. "mark" updates a header. */
export interface Write {
  readonly kind: "put" | "delete" | "mark";
  readonly key: Key;
  readonly position: number;
  readonly floor: number;
  readonly header: Uint8Array;
  /** Null unless it is a put. */
  readonly value: Uint8Array | null;
  /** The caller has given this duration. A write that has waited counts it again. */
  readonly ttlMs?: number | undefined;
}

export function putOf(key: Key, value: Uint8Array, header: Uint8Array, ttlMs?: number): Write {
  return { kind: "put", key, position: 0, floor: 0, header, value, ttlMs };
}

export function recordWriteOf(key: Key, record: RecordWrite): Write {
  const [position, floor] = [positionOf(record.position), floorOf(record)];
  return { kind: "put", key, position, floor, header: headerOf(record.header), value: valueOf(record.value) };
}

export function deletionOf(key: Key): Write {
  return { kind: "delete", key, position: 0, floor: 0, header: NO_HEADER, value: null, ttlMs: undefined };
}

/**
 * Throws if `given` is not a key. The maximum length is checked separately, by `keyTooLong`: a key that is too long
 * must reject the call's promise instead of throwing.
 */
export function keyOf(given: Bytes): Key {
  if (typeof given === "string") return textKey(given);
  const bytes = bytesOf(given, "key");
  if (bytes.length === 0) throw new RangeError("a key has at least one byte");
  return rawKey(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1"));
}

function textKey(text: string): Key {
  if (text.length === 0) throw new RangeError("a key has at least one byte");
  let all = 0;
  for (let i = 0; i < text.length; i++) all |= text.charCodeAt(i);
  // A key of the engine has one character per byte. ASCII text already has this form.
  return rawKey(all < 128 ? text : Buffer.from(bytesOf(text, "key")).toString("latin1"));
}

export function keyBytes(key: Key): Uint8Array {
  return ownBytesOf(key);
}

export function valueOf(given: Bytes): Uint8Array {
  return bytesOf(given, "value");
}

export function keyTooLong(key: Key): StoreError | null {
  if (key.length <= MAX_KEY_BYTES) return null;
  return new StoreError("too-large", `a key has at most ${MAX_KEY_BYTES} bytes, not ${key.length}`);
}

export function positionOf(position: number): number {
  if (Number.isSafeInteger(position) && position >= 0) return position;
  throw new RangeError("a position is a whole number from 0 to 2^53 - 1");
}

function floorOf(record: RecordWrite): number {
  const { position, floor = position } = record;
  if (floor === position || (floor === position - 1 && floor >= 0)) return floor;
  throw new RangeError("`floor` is the position or one below it");
}

export function headerOf(given: Uint8Array | undefined): Uint8Array {
  if (given === undefined) return NO_HEADER;
  if (!(given instanceof Uint8Array)) throw new TypeError("a header is a Uint8Array");
  if (given.length > HEADER_BYTES) throw new RangeError(`a header has at most ${HEADER_BYTES} bytes`);
  const header = new Uint8Array(HEADER_BYTES);
  header.set(given);
  return header;
}

/** A copy, because the next load overwrites the slot. */
export function infoOf(slot: SlotView): RecordInfo {
  const { position, floor, lsn, header, valueBytes } = slot;
  return { position, floor, lsn, header: header.slice(), valueBytes };
}
