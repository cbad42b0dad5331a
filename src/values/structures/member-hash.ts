/**
 * The hash by which fields and members are ordered in a tree, and the scan whose cursor it is (C12). It is stored, so
 * it never changes: the first five bytes of the 64-bit HalfSipHash-2-4 (Aumasson and Bernstein) under the key 00 to 07.
 *
 * Names with equal hashes are neighbours in the tree, and cost nothing more. But a scan must return them in one step.
 * So the hash has a wide state: unlike with FNV or MurmurHash, one collision does not yield many more.
 */
import { uint, uintAt } from "./big-endian.ts";
import type { Element } from "./tree-range.ts";
import type { Tree } from "./tree.ts";

export const HASH_BYTES = 5;
const CURSORS = 2 ** (8 * HASH_BYTES);
const KEY_LOW = 0x03020100;
const KEY_HIGH = 0x07060504;

const rotated = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

/** The word at `index`. The last one contains the remaining bytes and the length. */
function wordOf(name: string, index: number): number {
  const from = 4 * index;
  const bytes = Math.min(4, name.length - from);
  let word = bytes < 4 ? name.length << 24 : 0;
  for (let at = 0; at < bytes; at++) word |= name.charCodeAt(from + at) << (8 * at);
  return word;
}

/** The hash of the name, followed by the name. */
export function hashed(name: string): string {
  let a = KEY_LOW;
  let b = KEY_HIGH ^ 0xee;
  let c = KEY_LOW ^ 0x6c796765;
  let d = KEY_HIGH ^ 0x74656462;
  let low = 0;
  const words = (name.length >>> 2) + 1;
  // One step for each word of the input, and one for each of the two words of the result.
  for (let step = 0; step < words + 2; step++) {
    const word = step < words ? wordOf(name, step) : 0;
    d ^= word;
    if (step === words) c ^= 0xee;
    if (step > words) b ^= 0xdd;
    for (let rounds = step < words ? 2 : 4; rounds > 0; rounds--) {
      a = (a + b) | 0;
      c = (c + d) | 0;
      b = rotated(b, 5) ^ a;
      d = rotated(d, 8) ^ c;
      a = (rotated(a, 16) + d) | 0;
      c = (c + b) | 0;
      d = rotated(d, 7) ^ a;
      b = rotated(b, 13) ^ c;
      c = rotated(c, 16);
    }
    a ^= word;
    if (step === words) low = b ^ d;
  }
  return String.fromCharCode(low & 255, (low >>> 8) & 255, (low >>> 16) & 255, low >>> 24, (b ^ d) & 255) + name;
}

/** One step of a scan. An item that exists from the first step to the last is returned exactly once. */
export interface ScanStep<Item> {
  readonly items: readonly Item[];
  /** The cursor of the next step. The first step has 0, and 0 ends the scan. */
  readonly cursor: number;
}

/** At least `count` of the first `size` elements of the tree, whose sort keys are `prefix` and a hashed name. */
export function scanHashed(tree: Tree, prefix: string, size: number, cursor: number, count: number): ScanStep<Element> {
  const rankOf = (hash: number): number => (hash < CURSORS ? tree.rank(prefix + uint(hash, HASH_BYTES)) : size);
  const from = rankOf(cursor);
  const items = tree.range(from, Math.min(size, from + count));
  const last = items.at(-1);
  if (last === undefined) return { items, cursor: 0 };
  const next = uintAt(last[0], prefix.length, HASH_BYTES) + 1;
  const to = rankOf(next);
  return { items: items.concat(tree.range(from + items.length, to)), cursor: to < size ? next : 0 };
}
