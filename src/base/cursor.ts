/**
 * Reading and writing bytes, little-endian. The writer grows as needed. The reader never throws: after bad input it is
 * `failed` and returns zeros, and the caller checks that once at the end.
 */
import { assert } from "./assert.ts";
import { LONG_NAME } from "./hash.ts";

const MAX_SAFE = Number.MAX_SAFE_INTEGER;

/** `ByteWriter.shared` copies byte arrays below this size, because an additional piece costs more than the copy. */
const SHARED_BYTES = 16 << 10;
const LOOP_BYTES = 64;

/**
 * The written bytes, in consecutive pieces. The pieces at odd indexes are the arrays given to `ByteWriter.shared`, and
 * never change. The pieces at even indexes are views of the writer's buffer, and are valid until the next write.
 */
export type Pieces = readonly Uint8Array[];

export function joinPieces(pieces: Pieces): Uint8Array {
  const joined = new Uint8Array(pieces.reduce((sum, piece) => sum + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    joined.set(piece, at);
    at += piece.length;
  }
  return joined;
}

export class ByteWriter {
  #bytes: Uint8Array;
  #length = 0;
  /** The arrays that were not copied, each with its place in `#bytes`. */
  #shared: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  #sharedLength = 0;

  constructor(capacity = 256) {
    this.#bytes = new Uint8Array(capacity);
  }

  get length(): number {
    return this.#length + this.#sharedLength;
  }

  /** A view of everything written, valid until the next write. */
  view(): Uint8Array {
    assert(this.#shared.length === 0, "shared bytes are read in pieces");
    return this.#bytes.subarray(0, this.#length);
  }

  /** Everything written. The shared arrays stay valid. The views between them are valid only until the next write. */
  pieces(): Pieces {
    const pieces: Uint8Array[] = [];
    let from = 0;
    for (const { at, bytes } of this.#shared) {
      pieces.push(this.#bytes.subarray(from, at), bytes);
      from = at;
    }
    pieces.push(this.#bytes.subarray(from, this.#length));
    return pieces;
  }

  /** Copies everything written to the start of `target`. For a few bytes that is quicker than a view. */
  copyInto(target: Uint8Array): void {
    const bytes = this.#bytes;
    const length = this.#length;
    if (length > LOOP_BYTES || this.#shared.length > 0) target.set(this.view());
    else for (let at = 0; at < length; at++) target[at] = bytes[at] as number;
  }

  /** A copy of everything written. */
  copy(): Uint8Array {
    return this.view().slice();
  }

  reset(): void {
    this.#length = 0;
    if (this.#shared.length > 0) this.#shared = [];
    this.#sharedLength = 0;
  }

  #reserve(count: number): void {
    if (this.#length + count > this.#bytes.length) this.#grow(this.#length + count);
  }

  #grow(need: number): void {
    let capacity = this.#bytes.length * 2;
    while (capacity < need) capacity *= 2;
    const grown = new Uint8Array(capacity);
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }

  u8(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
  }

  u32(value: number): void {
    this.#reserve(4);
    const bytes = this.#bytes;
    bytes[this.#length++] = value;
    bytes[this.#length++] = value >>> 8;
    bytes[this.#length++] = value >>> 16;
    bytes[this.#length++] = value >>> 24;
  }

  /** An integer below 2^53 in 8 bytes. */
  u53(value: number): void {
    assert(value >= 0 && value <= MAX_SAFE, "an integer below 2^53");
    this.u32(value >>> 0);
    this.u32(Math.floor(value / 0x1_0000_0000));
  }

  /** An integer below 2^53 in 1 to 8 bytes, 7 bits in each, lowest first. */
  varint(value: number): void {
    if (value >= 0 && value < 0x80) this.u8(value);
    else this.#longVarint(value);
  }

  #longVarint(value: number): void {
    assert(value >= 0 && value <= MAX_SAFE, "an integer below 2^53");
    this.#reserve(8);
    const bytes = this.#bytes;
    let at = this.#length;
    while (value >= 0x80) {
      bytes[at++] = value | 0x80; // the lowest bits survive the conversion to 32 bits
      value = value > 0x7fff_ffff ? Math.floor(value / 0x80) : value >> 7;
    }
    bytes[at++] = value;
    this.#length = at;
  }

  bytes(value: Uint8Array): void {
    this.#reserve(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
  }

  /** The length as varint, then the bytes. */
  blob(value: Uint8Array): void {
    this.varint(value.length);
    this.bytes(value);
  }

  /**
   * Like `blob`, for bytes that never change. A large array is not copied, so the result must be read with `pieces`
   * instead of `view`. A small part of a large buffer is copied, because a view would keep the whole buffer in memory.
   */
  shared(value: Uint8Array): void {
    this.varint(value.length);
    if (value.length < SHARED_BYTES || value.buffer.byteLength > 2 * value.length) {
      this.bytes(value);
      return;
    }
    this.#shared.push({ at: this.#length, bytes: value });
    this.#sharedLength += value.length;
  }

  /** The length as varint, then one byte per character. */
  latin1(value: string): void {
    this.varint(value.length);
    this.#reserve(value.length);
    const bytes = this.#bytes;
    const at = this.#length;
    if (value.length >= LONG_NAME) bufferOf(bytes, at, value.length).write(value, "latin1");
    else for (let i = 0; i < value.length; i++) bytes[at + i] = value.charCodeAt(i);
    this.#length = at + value.length;
  }

  /** Overwrites four bytes at `offset`. */
  patchU32(offset: number, value: number): void {
    assert(offset + 4 <= this.#length, "only written bytes are patched");
    const bytes = this.#bytes;
    bytes[offset] = value;
    bytes[offset + 1] = value >>> 8;
    bytes[offset + 2] = value >>> 16;
    bytes[offset + 3] = value >>> 24;
  }
}

/**
 * The integer with these upper and lower 32 bits. Small integers skip the multiplication, because V8 stores its result
 * as a floating-point number. An object with such a field would get another hidden class.
 */
export function joinHalves(high: number, low: number): number {
  return high === 0 ? low : high * 0x1_0000_0000 + low;
}

const EMPTY = new Uint8Array(0);

/** net/framing.ts fills a buffer of this size or more only once, so views of it may be kept. */
export const OWN_BUFFER_BYTES = 1 << 20;

/** A varint is read in two halves of this size, with integer arithmetic. */
const HALF_BITS = 28;

export class ByteReader {
  #bytes: Uint8Array = EMPTY;
  #at = 0;
  #end = 0;
  /** True after a read beyond the end, or of a value out of range. */
  failed = false;

  constructor(bytes: Uint8Array = EMPTY) {
    this.#bytes = bytes;
    this.#end = bytes.length;
  }

  /** Starts again on other bytes. */
  reset(bytes: Uint8Array): void {
    this.#bytes = bytes;
    this.#at = 0;
    this.#end = bytes.length;
    this.failed = false;
  }

  get remaining(): number {
    return this.#end - this.#at;
  }

  get position(): number {
    return this.#at;
  }

  /** Returns to an earlier position, and forgets a failure. */
  rewind(position: number): void {
    this.#at = position;
    this.failed = false;
  }

  #take(count: number): number {
    const at = this.#at;
    if (this.failed || count > this.#end - at) {
      this.failed = true;
      return -1;
    }
    this.#at = at + count;
    return at;
  }

  u8(): number {
    if (!this.failed && this.#at < this.#end) return this.#bytes[this.#at++] ?? 0;
    this.failed = true;
    return 0;
  }

  u32(): number {
    const at = this.#take(4);
    if (at < 0) return 0;
    const bytes = this.#bytes;
    return (
      ((bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24)) >>>
      0
    );
  }

  u53(): number {
    const low = this.u32();
    const high = this.u32();
    if (this.failed || high > 0x1fffff) {
      this.failed = true;
      return 0;
    }
    return joinHalves(high, low);
  }

  varint(): number {
    const first = this.u8();
    return first < 0x80 ? first : this.#continueVarint(first & 0x7f);
  }

  #continueVarint(low: number): number {
    const bytes = this.#bytes;
    let high = 0;
    for (let at = this.#at, shift = 7; at < this.#end && shift < 2 * HALF_BITS; shift += 7) {
      const byte = bytes[at++] ?? 0;
      if (shift < HALF_BITS) low |= (byte & 0x7f) << shift;
      else high |= (byte & 0x7f) << (shift - HALF_BITS);
      if (byte >= 0x80) continue;
      if (high >> (53 - HALF_BITS) !== 0) break;
      this.#at = at;
      return high === 0 ? low : high * (1 << HALF_BITS) + low;
    }
    this.failed = true;
    return 0;
  }

  /** A view of the next `count` bytes. */
  bytes(count: number): Uint8Array {
    const at = this.#take(count);
    return at < 0 ? EMPTY : this.#bytes.subarray(at, at + count);
  }

  /** Reads a length as varint, and returns a view of that many bytes. */
  blob(): Uint8Array {
    return this.bytes(this.varint());
  }

  latin1(): string {
    const length = this.varint();
    const from = this.#take(length);
    return from < 0 ? "" : textOf(this.#bytes, from, from + length);
  }
}

const MOST_CODES = 64;
/** Reused arguments for `String.fromCharCode`, one list for each length. That call is slow with typed arrays. */
const CODES = Array.from({ length: MOST_CODES + 1 }, (_, length) => new Array<number>(length).fill(0));

/**
 * One character, and then the bytes; null if they are many. `+` would give a string in two parts, which V8 has to join at
 * its first use.
 */
export function prefixedText(first: string, bytes: Uint8Array, from: number, to: number): string | null {
  const codes = to - from < MOST_CODES ? CODES[to - from + 1] : undefined;
  if (codes === undefined) return null;
  codes[0] = first.charCodeAt(0);
  for (let i = 1; i < codes.length; i++) codes[i] = bytes[from + i - 1] ?? 0;
  return String.fromCharCode(...codes);
}

/** Up to this length, JavaScript converts between bytes and text faster than a call into Node. */
export const SHORT_TEXT = 32;

/** One character per byte; null if they are many. */
export function shortText(bytes: Uint8Array, from: number, to: number): string | null {
  return to - from <= SHORT_TEXT ? textOf(bytes, from, to) : null;
}

interface Latin1View {
  toString(encoding: "latin1"): string;
  write(text: string, encoding: "latin1"): number;
}

/** The language itself has no quick conversion of long texts with one character per byte. */
declare const Buffer: { from(buffer: ArrayBufferLike, offset: number, length: number): Latin1View };

function bufferOf({ buffer, byteOffset }: Uint8Array, from: number, length: number): Latin1View {
  return Buffer.from(buffer, byteOffset + from, length);
}

function textOf(bytes: Uint8Array, from: number, to: number): string {
  if (to - from >= LONG_NAME) return bufferOf(bytes, from, to - from).toString("latin1");
  let text = "";
  while (from < to) {
    const codes = CODES[Math.min(to - from, MOST_CODES)] ?? [];
    for (let i = 0; i < codes.length; i++) codes[i] = bytes[from + i] ?? 0;
    text += String.fromCharCode(...codes);
    from += codes.length;
  }
  return text;
}
