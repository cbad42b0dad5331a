/**
 * The list of the requests that an entry and its predecessors have decided, as bytes. A proposer finds the outcome of its own
 * request there, so no write is applied twice (P14). This file knows nothing of the rest of an entry.
 */
import { type ByteReader, ByteWriter } from "../base/cursor.ts";
import { FAIL_REASONS, type FailReason, type Result } from "../values/operation.ts";
import type { ReplicaId } from "./ballot.ts";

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

/** Requests in the bytes of a list. */
export interface EncodedRequests {
  readonly count: number;
  readonly bytes: Uint8Array;
}

export interface CarriedRequests {
  readonly first: AppliedRequest;
  readonly older: EncodedRequests;
}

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

const scratch = new ByteWriter();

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

/** `requests`: the newest position first. `position`: that of their entry. */
export function writeRequests(out: ByteWriter, requests: readonly AppliedRequest[], position: number): void {
  let previous: AppliedRequest | null = null;
  for (const request of requests) {
    writeRequest(out, request, position, previous);
    previous = request;
  }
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

/** Moves the reader of `bytes` behind a list of `count` requests, or fails it. */
export function skipRequests(reader: ByteReader, bytes: Uint8Array, count: number, position: number): void {
  const end = endOfPlainRequests(bytes, reader.position, count, position);
  if (end >= 0) reader.rewind(end);
  else walkRequests(reader, count, position);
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

function unzigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

const aged = new Uint8Array(1024);

/**
 * The requests of a valid entry from position `coveredFrom` on, for the next entry. Only the first one is decoded, because
 * its bytes depend on the request before it. `older` is valid until the next call. Null for a long or unusual list.
 * `reader` stands at the number of requests in `bytes`.
 */
export function carriedRequests(
  reader: ByteReader,
  { bytes, position }: { readonly bytes: Uint8Array; readonly position: number },
  coveredFrom: number,
): CarriedRequests | null {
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

export function readRequests(reader: ByteReader, count: number, entryPosition: number): AppliedRequest[] {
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
