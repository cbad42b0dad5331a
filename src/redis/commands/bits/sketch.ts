/**
 * A HyperLogLog sketch (Flajolet and others, 2007) in the string format of Redis, so that values can move between both.
 *
 *     header   "HYLL", 0 for dense or 1 for sparse, 3 unused bytes, and a cached count in 8 little-endian bytes whose
 *              highest bit marks it as outdated
 *     dense    16,384 registers of 6 bits, packed from the lowest bit on
 *     sparse   runs of equal registers: 00nnnnnn and 01nnnnnn nnnnnnnn for n + 1 zeros, 1vvvvvnn for n + 1 times v + 1
 */
import { toByteString, toBytes } from "../../../values/structures/byte-string.ts";

const INDEX_BITS = 14;
const REGISTERS = 2 ** INDEX_BITS;
/** The bits of a hash that do not choose the register. */
const RANK_BITS = 64 - INDEX_BITS;
const HEADER_BYTES = 16;
const DENSE_BYTES = HEADER_BYTES + (6 * REGISTERS) / 8;
const MAX_SPARSE_BYTES = 3000;
const MAX_SPARSE_REGISTER = 32;
const DENSE = "HYLL\x00";
const SPARSE = "HYLL\x01";
const OUTDATED = "\0".repeat(10) + "\x80";

const MULTIPLIER = 0xc6a4a7935bd1e995n;
const SEED = 0xadc83b19n;
const WORD = new DataView(new ArrayBuffer(8));
const multiplied = (word: bigint): bigint => BigInt.asUintN(64, word * MULTIPLIER);
const folded = (word: bigint): bigint => word ^ (word >> 47n);

/** MurmurHash64A (Appleby) of a byte string. */
function hashOf(element: string): bigint {
  let hash = SEED ^ multiplied(BigInt(element.length));
  for (let at = 0; at < element.length; at += 8) {
    for (let i = 0; i < 8; i++) WORD.setUint8(i, at + i < element.length ? element.charCodeAt(at + i) : 0);
    const word = WORD.getBigUint64(0, true);
    hash = multiplied(hash ^ (at + 8 <= element.length ? multiplied(folded(multiplied(word))) : word));
  }
  return folded(multiplied(folded(hash)));
}

const indexOf = (hash: bigint): number => Number(BigInt.asUintN(INDEX_BITS, hash));

function rankOf(hash: bigint): number {
  let rank = 1;
  for (let rest = Number(hash >> BigInt(INDEX_BITS)); rest % 2 === 0 && rank <= RANK_BITS; rest /= 2) rank++;
  return rank;
}

export function isDense(bytes: Uint8Array): boolean {
  return bytes.length === DENSE_BYTES && toByteString(bytes.subarray(0, DENSE.length)) === DENSE;
}

/** A copy of a dense sketch with the elements added; null if they change nothing. It reads only their registers. */
export function addedToDense(stored: Uint8Array, elements: readonly string[]): Uint8Array | null {
  let bytes = stored;
  for (const element of elements) {
    const hash = hashOf(element);
    const [bit, rank] = [6 * indexOf(hash), rankOf(hash)];
    const [at, shift] = [HEADER_BYTES + (bit >> 3), bit & 7];
    const pair = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
    if (rank <= ((pair >> shift) & 63)) continue;
    if (bytes === stored) bytes = new Uint8Array(stored);
    const raised = (pair & ~(63 << shift)) | (rank << shift);
    bytes[at] = raised;
    if (shift > 2) bytes[at + 1] = raised >> 8;
  }
  if (bytes === stored) return null;
  bytes.set(toBytes(DENSE + OUTDATED));
  return bytes;
}

/** Later terms of the two series below are smaller than the precision of a double. */
const TERMS = 40;

function sigma(x: number): number {
  let sum = x;
  for (let k = 1, weight = 1; k <= TERMS; k++, weight *= 2) sum += (x *= x) * weight;
  return sum;
}

function tau(x: number): number {
  let sum = 1 - x;
  for (let k = 1, weight = 0.5; k <= TERMS; k++, weight /= 2) {
    x = Math.sqrt(x);
    sum -= (1 - x) * (1 - x) * weight;
  }
  return sum / 3;
}

function fourRegistersAt(bytes: Uint8Array, at: number): number {
  return (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16);
}

/** For the 12 bits of two registers, the sum of their terms. */
function byPairs(term: (rank: number) => number): number[] {
  return Array.from({ length: 1 << 12 }, (_, pair) => term(pair & 63) + term(pair >> 6));
}

const WEIGHTS = new Float64Array(byPairs((rank) => (rank >= 1 && rank <= RANK_BITS ? 2 ** -rank : 0)));
/** The lower 16 bits count empty registers, and the upper ones full registers. */
const EXTREMES = new Int32Array(byPairs((rank) => Number(rank === 0) | (Number(rank === RANK_BITS + 1) << 16)));

/** The improved raw estimator of Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", 2017. */
export function estimateOfDense(bytes: Uint8Array): number {
  let weights = 0;
  let extremes = 0;
  for (let at = HEADER_BYTES; at < DENSE_BYTES; at += 3) {
    const four = fourRegistersAt(bytes, at);
    weights += (WEIGHTS[four & 4095] ?? 0) + (WEIGHTS[four >> 12] ?? 0);
    extremes += (EXTREMES[four & 4095] ?? 0) + (EXTREMES[four >> 12] ?? 0);
  }
  const [empty, full] = [(extremes & 0xffff) / REGISTERS, (extremes >> 16) / REGISTERS];
  const sum = sigma(empty) + weights / REGISTERS + tau(1 - full) * 2 ** -RANK_BITS;
  return Math.min(Number.MAX_SAFE_INTEGER, Math.round(REGISTERS / (2 * Math.LN2 * sum)));
}

export class Sketch {
  readonly #registers = new Uint8Array(REGISTERS);
  /** A sketch stays dense once it has been. */
  #isDense = false;

  /** Adds all that a stored sketch has counted. After a failure this sketch is useless. */
  merge(bytes: Uint8Array): "ok" | "no-sketch" | "damaged" {
    const form = toByteString(bytes.subarray(0, DENSE.length));
    if (form === SPARSE && bytes.length >= HEADER_BYTES) return this.#mergeSparse(bytes) ? "ok" : "damaged";
    if (!isDense(bytes)) return "no-sketch";
    this.#isDense = true;
    for (let at = HEADER_BYTES, index = 0; at < DENSE_BYTES; at += 3) {
      const four = fourRegistersAt(bytes, at);
      for (let shift = 0; shift < 24; shift += 6) this.#raise(index++, (four >> shift) & 63);
    }
    return "ok";
  }

  /** Returns true if the sketch has changed. */
  add(element: string): boolean {
    const hash = hashOf(element);
    return this.#raise(indexOf(hash), rankOf(hash));
  }

  estimate(): number {
    return estimateOfDense(this.#dense());
  }

  encode(): Uint8Array {
    return (this.#isDense ? null : this.#sparse()) ?? this.#dense();
  }

  #raise(index: number, rank: number): boolean {
    if (rank <= (this.#registers[index] ?? 0)) return false;
    this.#registers[index] = rank;
    return true;
  }

  #mergeSparse(bytes: Uint8Array): boolean {
    let index = 0;
    for (let at = HEADER_BYTES; at < bytes.length && index <= REGISTERS; at++) {
      const code = bytes[at] ?? 0;
      if (code >= 128) for (let left = code & 3; left >= 0; left--) this.#raise(index++, ((code >> 2) & 31) + 1);
      else index += 1 + (code < 64 ? code : (code - 64) * 256 + (bytes[++at] ?? REGISTERS));
    }
    return index === REGISTERS;
  }

  /** Null: the registers need the dense form. */
  #sparse(): Uint8Array | null {
    const registers = this.#registers;
    let text = SPARSE + OUTDATED;
    for (let index = 0; index < REGISTERS; index++) {
      const rank = registers[index] ?? 0;
      const first = index;
      const last = Math.min(REGISTERS - 1, rank === 0 ? REGISTERS : first + 3);
      while (index < last && registers[index + 1] === rank) index++;
      const more = index - first;
      if (rank > 0) text += String.fromCharCode(128 | ((rank - 1) << 2) | more);
      else text += more < 64 ? String.fromCharCode(more) : String.fromCharCode(64 | (more >> 8), more & 255);
      if (rank > MAX_SPARSE_REGISTER || text.length > MAX_SPARSE_BYTES) return null;
    }
    return toBytes(text);
  }

  #dense(): Uint8Array {
    const bytes = new Uint8Array(DENSE_BYTES);
    bytes.set(toBytes(DENSE + OUTDATED));
    const registers = new DataView(this.#registers.buffer);
    for (let at = HEADER_BYTES, index = 0; index < REGISTERS; index += 4) {
      const word = registers.getInt32(index, true);
      const four = (word & 0x3f) | ((word >> 2) & 0xfc0) | ((word >> 4) & 0x3f000) | ((word >> 6) & 0xfc0000);
      bytes[at++] = four;
      bytes[at++] = four >> 8;
      bytes[at++] = four >> 16;
    }
    return bytes;
  }
}
