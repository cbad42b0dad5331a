/**
 * Sums over a set of entries. Two replicas with the same entries have the same sums, in whatever order they add them.
 * Replicas of different releases compare their sums, so the function never changes.
 */
import type { Key } from "./key.ts";

const TWO_32 = 0x1_0000_0000;
const WORDS = new Int32Array(5);

/**
 * Adds a hash of key, position and entry to each sum. Each sum gets a different hash, and all hashes depend on `seed`.
 *
 * `isOver`: the key is deleted or has expired. The hash includes this flag, because two replicas with the same entry
 * may disagree on whether it has expired: a record that an older release wrote has no expiry time in its header.
 */
export function addEntry(
  sums: Uint32Array,
  seed: number,
  key: Key,
  position: number,
  hash: number,
  isOver: boolean,
): void {
  let a = 0x243f6a88 ^ seed;
  let b = 0x85a308d3 ^ Math.floor(seed / TWO_32);
  WORDS[0] = key.length * 2 + (isOver ? 1 : 0);
  WORDS[1] = position;
  WORDS[2] = Math.floor(position / TWO_32);
  WORDS[3] = hash;
  WORDS[4] = Math.floor(hash / TWO_32);
  // The words are the characters of the key, WORDS, and the index of each sum.
  for (let at = -key.length - WORDS.length; at < sums.length; at++) {
    const place = at + WORDS.length;
    const word = at >= 0 ? at : place >= 0 ? (WORDS[place] ?? 0) : key.charCodeAt(place + key.length);
    a = Math.imul(a ^ word, 0x9e3779b1);
    a ^= a >>> 15;
    b = Math.imul(b + word, 0x85ebca77) ^ a;
    b = (b << 13) | (b >>> 19);
    if (at >= 0) sums[at] = (sums[at] ?? 0) + (a ^ b);
  }
}
