/**
 * Parts of digest buckets (D34). A bucket is divided into 2^bits parts of equal width, so that each has only a few keys.
 * The number of a part is that of its bucket times 2^bits, plus its index in the bucket.
 */
import { NAMESPACE_BUCKETS } from "./namespace.ts";
import { DIGEST_BUCKETS, type Store } from "./store.ts";

export const MAX_PART_BITS = 16;
export const SUM_BYTES = 8;
/** The engine sums this many keys in about a millisecond. */
export const PARTS_KEYS = 8192;

/** The places of the first key and after the last one, for `beginIteration`. */
export type Span = readonly [from: bigint, until: bigint];

/** Only the buckets whose number is a multiple of this can have keys. */
export function widthOfBuckets(store: Store): number {
  return store.placeOfBucket(1) === store.placeOfBucket(2) ? DIGEST_BUCKETS / NAMESPACE_BUCKETS : 1;
}

export function spanOfPart(store: Store, part: number, bits: number): Span {
  const bucket = Math.floor(part / 2 ** bits);
  const [from, until] = [store.placeOfBucket(bucket), store.placeOfBucket(bucket + 1)];
  // The end of the last bucket is one less than a power of two.
  const width = (until - from + 1n) >> BigInt(bits);
  const index = part % 2 ** bits;
  const first = from + width * BigInt(index);
  return [first, index === 2 ** bits - 1 ? until : first + width];
}

/** True if the sum with this index shows a key for which the replica may have no vote. */
export function lacksVote(sums: Uint8Array, at: number): boolean {
  return ((sums[at * SUM_BYTES] ?? 0) & 1) === 1;
}
