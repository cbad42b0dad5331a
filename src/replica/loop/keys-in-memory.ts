/**
 * Finds the live keys that this replica has in memory, for lists of keys. A read returns a chosen entry at once, but the
 * store's index gets the record only after its flush. Until then, only the key instance knows of a new key.
 */
import { isUserKey, type Key } from "../../base/key.js";
import { HASH_RANGES } from "../../codec/collection.js";
import type { Context } from "../../paxos/context.js";
import { isExpired, isLikelyLive } from "../../paxos/entry.js";
import { DIGEST_BUCKETS, type Store } from "../../storage/store.js";
import type { InstanceTable } from "./instance-table.js";

/** Limit for the names in memory that one page gets. */
const MOST_BYTES = 256 << 10;

/** The part of an iteration that one page of a list covers, as positions of a cursor. */
export interface PageSpan {
  readonly from: bigint;
  /** Null: the page is the last one. */
  readonly until: bigint | null;
  /** Only keys that begin with it belong on the page. */
  readonly prefix?: string;
}

export interface MemoryPage {
  /** The keys with a live chosen entry in memory that belong on the page. The index may have them too. */
  readonly keys: readonly Key[];
  /** Where the page ends. With too many keys, that is before the end of the given span. */
  readonly until: bigint | null;
}

/** A page ends with the hash range in which it exceeds `limit` keys. A stalled disk can leave thousands in memory. */
export type KeysInMemory = (span: PageSpan, limit: number) => MemoryPage;

interface Parts {
  readonly store: Store;
  readonly context: Pick<Context, "wallMs">;
}

export function keysInMemory(instances: InstanceTable, { store, context }: Parts): KeysInMemory {
  return ({ from, until, prefix = "" }, limit) => {
    const keys: Key[] = [];
    if (instances.size === 0) return { keys, until };
    const last = until === null ? HASH_RANGES - 1 : rangeAt(store, until);
    let bytes = 0;
    for (let range = rangeAt(store, from); range <= last; range++) {
      if (keys.length > limit || bytes > MOST_BYTES) return { keys, until: placeOfRange(store, range) };
      for (const { instance } of instances.in(range)) {
        const { key, plog } = instance;
        if (!isUserKey(key) || !key.startsWith(prefix)) continue;
        if ((plog.chosen.tombstone && !isLikelyLive(plog.chosen)) || isExpired(plog.chosen, context.wallMs)) continue;
        const place = store.placeOfKey(key);
        if (place < from || (until !== null && place >= until)) continue;
        keys.push(key);
        bytes += key.length;
      }
    }
    return { keys, until };
  };
}

/** One page for the replicas of several groups that share a store. It ends where the shortest of their pages ends. */
export function keysOfAll(replicas: readonly KeysInMemory[]): KeysInMemory {
  return (span, limit) => {
    const until = replicas.reduce((end, replica) => replica({ ...span, until: end }, limit).until, span.until);
    return { keys: replicas.flatMap((replica) => replica({ ...span, until }, limit).keys), until };
  };
}

/** The keys of the store that are on the page, after the keys in memory may have shortened it. */
export function stillOnPage(
  store: Store,
  stored: readonly Key[],
  span: PageSpan,
  { until }: MemoryPage,
): readonly Key[] {
  return until === null || until === span.until ? stored : stored.filter((key) => store.placeOfKey(key) < until);
}

function placeOfRange(store: Store, range: number): bigint {
  return store.placeOfBucket(range * (DIGEST_BUCKETS / HASH_RANGES));
}

/** The last hash range that begins at or before `place`, or else the first one. */
function rangeAt(store: Store, place: bigint): number {
  let range = 0;
  for (let step = HASH_RANGES / 2; step >= 1; step /= 2) if (placeOfRange(store, range + step) <= place) range += step;
  return range;
}
