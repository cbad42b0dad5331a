/**
 * Encodes operations into the buffer that `submit` passes to C++, and keys into the buffer that `load` passes.
 * layout.ts has the layout. All numbers are written through aligned typed arrays over one ArrayBuffer. When that buffer
 * is full, a larger one replaces it.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { LONG_NAME } from "../../base/hash.ts";
import { LAYOUT } from "./layout.ts";
import { HEADER_BYTES, MAX_DUE_SECOND } from "../store.ts";

const INITIAL_BYTES = 64 << 10;
/**
 * After this many requests in a row that need at most a quarter of the buffer, a small buffer replaces it. So one large
 * batch does not hold memory permanently, and a series of large ones does not grow the buffer each time.
 */
const SMALL_REQUESTS = 64;
/** A buffer above this size is replaced after the first request that does not need it. */
const HUGE_BYTES = 64 << 20;
/** Most bytes that one batch can have (D21). */
const MAX_REQUEST_BYTES = 1 << 30;

export class RequestWriter {
  buffer = new ArrayBuffer(INITIAL_BYTES);
  /** Number of bytes in use. */
  length = 0;
  #u8 = new Uint8Array(this.buffer);
  #u32 = new Uint32Array(this.buffer);
  #f64 = new Float64Array(this.buffer);
  #smallRequests = 0;

  reset(): void {
    const isSmall = this.#u8.length > INITIAL_BYTES && this.length <= this.#u8.length / 4;
    this.#smallRequests = isSmall ? this.#smallRequests + 1 : 0;
    this.length = 0;
    const isHuge = isSmall && this.#u8.length > HUGE_BYTES;
    if (this.#smallRequests < SMALL_REQUESTS && !isHuge) return;
    this.#smallRequests = 0;
    this.#replace(new ArrayBuffer(INITIAL_BYTES));
  }

  #replace(buffer: ArrayBuffer): void {
    this.buffer = buffer;
    this.#u8 = new Uint8Array(buffer);
    this.#u32 = new Uint32Array(buffer);
    this.#f64 = new Float64Array(buffer);
  }

  #reserve(count: number): void {
    const need = this.length + count;
    if (need <= this.#u8.length) return;
    assert(need <= MAX_REQUEST_BYTES, "a batch has at most 1 GiB (D21)");
    let capacity = this.#u8.length * 2;
    while (capacity < need) capacity *= 2;
    // Not zeroed, because nothing reads the gaps between operations.
    const grown = Buffer.allocUnsafeSlow(capacity);
    assert(grown.byteOffset === 0 && grown.buffer.byteLength === capacity, "the buffer is not part of a pool");
    grown.set(this.#u8.subarray(0, this.length));
    this.#replace(grown.buffer);
  }

  put(key: Key, position: number, floor: number, header: Uint8Array, value: Uint8Array): void {
    this.#operation(LAYOUT.opPut, key, position, floor, header, value.length);
    this.#u8.set(value, this.length);
    this.#end(value.length);
  }

  updateHeader(key: Key, position: number, floor: number, header: Uint8Array): void {
    this.#operation(LAYOUT.opMark, key, position, floor, header, 0);
    this.#end(0);
  }

  drop(key: Key, through?: number): void {
    this.#operation(through === undefined ? LAYOUT.opDrop : LAYOUT.opDropThrough, key, through ?? 0, 0, null, 0);
    this.#end(0);
  }

  read(tag: number, key: Key, position: number): void {
    this.#operation(LAYOUT.opRead, key, position, tag, null, 0);
    this.#end(0);
  }

  /** Writes everything but the value. After it, `length` is the place of the value. */
  #operation(
    kind: number,
    key: Key,
    position: number,
    floorOrTag: number,
    header: Uint8Array | null,
    valueBytes: number,
  ): void {
    this.#reserve(LAYOUT.opFixedBytes + key.length + valueBytes + 8);
    const at = this.length;
    const word = at >>> 2;
    this.#u32[word + (LAYOUT.opKind >>> 2)] = kind;
    this.#u32[word + (LAYOUT.opKeyBytes >>> 2)] = key.length;
    this.#u32[word + (LAYOUT.opValueBytes >>> 2)] = valueBytes;
    this.#f64[(at + LAYOUT.opPosition) >>> 3] = position;
    this.#f64[(at + LAYOUT.opFloor) >>> 3] = floorOrTag;
    if (header !== null) this.#u8.set(header, at + LAYOUT.opHeader);
    writeKey(this.#u8, at + LAYOUT.opFixedBytes, key);
    this.length = at + LAYOUT.opFixedBytes + key.length;
  }

  #end(valueBytes: number): void {
    this.length = (this.length + valueBytes + 7) & ~7;
  }

  /** Adds one key to a load request. */
  loadKey(key: Key): void {
    checkKey(key);
    this.#reserve(4 + key.length + 4);
    const at = this.length;
    this.#u32[at >>> 2] = key.length;
    writeKey(this.#u8, at + 4, key);
    this.length = (at + 4 + key.length + 3) & ~3;
  }
}

const ABOVE_A_BYTE = /[\u0100-\uffff]/;

/** Writes a key into a buffer with enough space. */
export function writeKey(bytes: Uint8Array, at: number, key: Key): void {
  if (key.length >= LONG_NAME) {
    assert(!ABOVE_A_BYTE.test(key), "every character of a key is a byte");
    Buffer.from(bytes.buffer, bytes.byteOffset + at, key.length).write(key, "latin1");
    return;
  }
  let all = 0;
  for (let i = 0; i < key.length; i++) {
    const code = key.charCodeAt(i);
    all |= code;
    bytes[at + i] = code;
  }
  assert(all < 256, "every character of a key is a byte");
}

export function checkKey(key: Key): void {
  assert(key.length >= 1 && key.length <= LAYOUT.maxKeyBytes, "a key has 1 to 65535 bytes");
}

/** Checks the arguments of `iterateDue`. */
export function checkDue(limit: number, second: number): void {
  assert(Number.isSafeInteger(limit) && limit >= 1, "a limit is at least 1");
  assert(
    Number.isSafeInteger(second) && second >= 0 && second <= MAX_DUE_SECOND,
    "a deadline is a number of seconds with 32 bits",
  );
}

export function checkPut(key: Key, position: number, floor: number, header: Uint8Array): void {
  checkKey(key);
  assert(header.length === HEADER_BYTES, "a header has 64 bytes");
  assert(Number.isSafeInteger(position) && Number.isSafeInteger(floor), "a position is an integer below 2^53");
  assert(
    floor >= 0 && floor <= position && position - floor <= 1,
    "the lowest retained position is the position or one below (D5)",
  );
}

export function checkDrop(key: Key, through = 0): void {
  checkKey(key);
  assert(Number.isSafeInteger(through) && through >= 0, "a position is an integer below 2^53");
}

export function checkHeaderUpdate(key: Key, position: number, floor: number, header: Uint8Array): void {
  checkKey(key);
  assert(header.length === HEADER_BYTES, "a header has 64 bytes");
  assert(Number.isSafeInteger(position) && Number.isSafeInteger(floor), "a position is an integer below 2^53");
  assert(floor >= 0 && floor <= position, "the lowest retained position is at most the position (D5)");
}
