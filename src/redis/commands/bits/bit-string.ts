/** A string as a sequence of bits. Bit 0 is the highest bit of the first byte, and all bits behind the end are 0. */
import { isInt64 } from "../../../values/int64.ts";
import { refuse } from "../../plans/words.ts";
import type { ByteRanges } from "../../../values/structures/paged-string.ts";

export const NO_BYTES = new Uint8Array(0);

/** The offset in bits. `text` counts units of `unitBits`. */
export function bitOffset(text: string, unitBits = 1): number {
  const offset = isInt64(text) ? Number(text) * unitBits : -1;
  return offset >= 0 && offset < 2 ** 32 ? offset : refuse("ERR bit offset is not an integer or out of range");
}

export function bitAt(bytes: Uint8Array, offset: number): number {
  return ((bytes[Math.floor(offset / 8)] ?? 0) >> (7 - (offset & 7))) & 1;
}

export function setBit(bytes: Uint8Array, offset: number, bit: number): void {
  const mask = 128 >> (offset & 7);
  bytes[offset >>> 3] = ((bytes[offset >>> 3] ?? 0) & ~mask) | (bit * mask);
}

/** A copy of the bytes that contain these bits. */
export function bytesAround(text: ByteRanges, offset: number, bits: number): Uint8Array {
  const bytes = new Uint8Array(Math.ceil(((offset % 8) + bits) / 8));
  bytes.set(text.read(offset >>> 3, (offset >>> 3) + bytes.length));
  return bytes;
}

export function wordsOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Adds neighbouring bits, then pairs, then nibbles. The multiplication adds the four bytes. */
function onesOf(word: number): number {
  const pairs = (word - ((word >>> 1) & 0x55555555)) | 0;
  const nibbles = (pairs & 0x33333333) + ((pairs >>> 2) & 0x33333333);
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f0f0f, 0x01010101) >>> 24;
}

/** From bit `from` to below `to`. */
export function countOnes(bytes: Uint8Array, from: number, to: number): number {
  const words = wordsOf(bytes);
  const end = Math.min(to, 8 * bytes.length);
  let [ones, at] = [0, Math.max(0, from)];
  for (; at < end && (at & 7) !== 0; at++) ones += bitAt(bytes, at);
  for (; at + 32 <= end; at += 32) ones += onesOf(words.getInt32(at >>> 3, true));
  for (; at < end; at++) ones += bitAt(bytes, at);
  return ones;
}

/** The offset of the first such bit from `from` to below `to`, or -1. */
export function findBit(bytes: Uint8Array, bit: number, from: number, to: number): number {
  const without = bit === 1 ? 0 : 255;
  for (let at = from; at < to; at++) {
    if (bytes[at >>> 3] === without) at |= 7;
    else if (bitAt(bytes, at) === bit) return at;
  }
  return -1;
}
