/**
 * Finds the live keys that this replica has in memory, for lists of keys. A read returns a chosen entry at once, but the
 * store's index gets the record only after its flush. Until then, only the key instance knows of a new key.
 */
import type { Key } from "../../base/key.js";
import { HASH_RANGES } from "../../codec/collection.js";
import type { Context } from "../../paxos/context.js";
import { isExpired } from "../../paxos/evaluate.js";
import { DIGEST_BUCKETS, type Store } from "../../storage/store.js";
import type { InstanceTable } from "./instance-table.js";

/** The part of an iteration that one page of a list has covered, as positions of a cursor. */
export interface PageSpan {
  readonly from: bigint;
  /** Null: the page is the last one. */
  readonly until: bigint | null;
}

/** Returns the keys with a live chosen entry in memory that belong on the page. The index may have them too. */
export type KeysInMemory = (span: PageSpan) => readonly Key[];

interface Parts {
  readonly store: Store;
  readonly context: Pick<Context, "wallMs">;
}

export function keysInMemory(instances: InstanceTable, { store, context }: Parts): KeysInMemory {
  return ({ from, until }) => {
    const found: Key[] = [];
    if (instances.size === 0) return found;
    const last = until === null ? HASH_RANGES - 1 : rangeAt(store, until);
    for (let range = rangeAt(store, from); range <= last; range++) {
      for (const { instance } of instances.in(range)) {
        const { key, plog } = instance;
        if (plog.chosen.tombstone || isExpired(plog.chosen, context.wallMs)) continue;
        const place = store.placeOfKey(key);
        if (place >= from && (until === null || place < until)) found.push(key);
      }
    }
    return found;
  };
}

/** The last hash range that begins at or before `place`, or else the first one. */
function rangeAt(store: Store, place: bigint): number {
  let range = 0;
  for (let step = HASH_RANGES / 2; step >= 1; step /= 2) {
    if (store.placeOfBucket((range + step) * (DIGEST_BUCKETS / HASH_RANGES)) <= place) range += step;
  }
  return range;
}
