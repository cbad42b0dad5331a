/** Finds the buckets whose digests differ, and hands them out as ranges that are compared key by key (P28). */
import type { Random } from "../../base/random.ts";
import { DIGEST_BYTES, type DigestsReply, type Parts } from "../../codec/anti-entropy.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import { DIGEST_BUCKETS } from "../../storage/store.ts";

/** Approximate number of keys per range. The event loop does nothing else while it lists or compares one range. */
export const RANGE_KEYS = 250;

/** The buckets from `first` up to, but not including, `end`. */
export interface BucketRange {
  readonly first: number;
  readonly end: number;
  /** Estimated number of keys in the range. */
  readonly keys: number;
  /** Only these parts of the buckets. */
  readonly parts?: Parts;
}

/** Marks the buckets whose digests differ. Usually none does, and one comparison of bytes shows it. */
export function pickDifferences(own: Uint8Array, other: Uint8Array, picked: Uint8Array): void {
  if (Buffer.compare(own, other) === 0) return;
  const [a, b] = [wordsOf(own), wordsOf(other)];
  const wordsPerDigest = DIGEST_BYTES / a.BYTES_PER_ELEMENT;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) picked[Math.floor(i / wordsPerDigest)] = 1;
}

/** Digests always begin at the start of a buffer, so their offset is aligned. */
function wordsOf(bytes: Uint8Array): Int32Array {
  return new Int32Array(bytes.buffer, bytes.byteOffset, bytes.length / Int32Array.BYTES_PER_ELEMENT);
}

/** Covers the marked buckets with ranges. `picked` begins at bucket `first`. `storeKeys`: keys in all buckets. */
export function rangesOf(picked: Uint8Array, first: number, storeKeys: number): BucketRange[] {
  const keysPerBucket = Math.max(1, storeKeys) / DIGEST_BUCKETS;
  const most = Math.max(1, Math.floor(RANGE_KEYS / keysPerBucket));
  const ranges: BucketRange[] = [];
  for (let at = picked.indexOf(1); at >= 0; at = picked.indexOf(1, at)) {
    // A range may span buckets without a difference: listing them costs less than a further query.
    const end = picked.lastIndexOf(1, at + most - 1) + 1;
    ranges.push({ first: first + at, end: first + end, keys: (end - at) * keysPerBucket });
    at = end;
  }
  return ranges;
}

/**
 * The peers that list a range. Those with equal digests hold the same entries, so one of them is enough. The first peer
 * is drawn at random, so that all share the work of listing and sending. A peer that restores a lost disk stands in for no
 * other one, because its list is no evidence of a missed write.
 */
export function distinctPeers(
  peers: readonly ReplicaId[],
  replies: ReadonlyMap<ReplicaId, Pick<DigestsReply, "first" | "digests" | "open">>,
  { first, end }: Pick<BucketRange, "first" | "end">,
  random: Random,
): ReplicaId[] {
  const start = peers.length > 1 ? random.below(peers.length) : 0;
  const seen: Uint8Array[] = [];
  return [...peers.slice(start), ...peers.slice(0, start)].filter((peer) => {
    const reply = replies.get(peer);
    if (reply === undefined) return true;
    const part = reply.digests.subarray((first - reply.first) * DIGEST_BYTES, (end - reply.first) * DIGEST_BYTES);
    if (seen.some((other) => Buffer.compare(other, part) === 0)) return false;
    if (!reply.open) seen.push(part);
    return true;
  });
}
