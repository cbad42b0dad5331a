/**
 * Estimates the number of expired values from a sample. A walk over all keys can take minutes, because it waits for its
 * tombstones and for the budget. Operators, the budget (B4) and collections (F16) need the number at once.
 */
import type { Key } from "../../base/key.ts";
import { DIGEST_BUCKETS, type Store } from "../../storage/store.ts";

/** Removal empties one part of the store after the other, so the sample comes from many parts. */
const PARTS = 64;
const HEADERS_PER_PART = 32;

/** Keys are spread evenly by their hashes. `counts` says whether a value that is due at `second` belongs to the number. */
export function estimateExpired(
  store: Store,
  second: number,
  counts: (key: Key, header: Uint8Array) => boolean,
): number {
  let estimate = 0;
  for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket += DIGEST_BUCKETS / PARTS) {
    const [from, until] = [store.placeOfBucket(bucket), store.placeOfBucket(bucket + DIGEST_BUCKETS / PARTS)];
    const cursor = store.beginIteration(from, until);
    let seen = 0;
    store.iterateDue(cursor, HEADERS_PER_PART, second, (key, _position, header) => {
      if (counts(key, header)) seen++;
    });
    estimate += cursor.done ? seen : (seen * Number(until - from)) / Math.max(1, Number(cursor.position - from));
  }
  return Math.round(estimate);
}
