/** Estimates how many keys some slots have, from the counters of the engine. */
import { SLOTS } from "../../base/hash-slot.ts";
import { DATABASES, databaseNamespace, PAGE_NAMESPACE } from "../../base/key.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import { keysIn } from "../../storage/read-records.ts";
import type { Store } from "../../storage/store.ts";

/** A range that moves at once has about this many small keys. Each replica keeps their names in memory meanwhile. */
export const KEYS_PER_MOVE = 25_000;
/** With larger values it has fewer keys, so that it fits into a read-ahead. */
const LARGE_RANGE = { bytes: 8 << 20, leastKeys: 5000 } as const;

const NAMESPACES = [PAGE_NAMESPACE, ...Array.from({ length: DATABASES }, (_, database) => databaseNamespace(database))];

/** Pages, and live keys of all databases, for each of these slots. */
export function countsIn(store: Store, { first, last }: SlotInterval): Uint32Array {
  const counts = new Uint32Array(last - first + 1);
  for (const namespace of NAMESPACES) {
    const bySlot = store.countLive(namespace);
    for (let at = 0; at < counts.length; at++) counts[at] = (counts[at] ?? 0) + (bySlot[first + at] ?? 0);
  }
  return counts;
}

/** The keys of these slots, where a key with a large value counts as several. */
export function weightOf(store: Store, slots: SlotInterval): number {
  const rangeKeys = Math.max(LARGE_RANGE.leastKeys, keysIn(store, LARGE_RANGE.bytes, KEYS_PER_MOVE));
  return Math.ceil((countsIn(store, slots).reduce((sum, keys) => sum + keys, 0) * KEYS_PER_MOVE) / rangeKeys);
}

/** How many slots make a range, if they are like those of which this store has keys. 0 if it has none. */
export function usualRangeSlots(store: Store): number {
  const all = { first: 0, last: SLOTS - 1 };
  const used = countsIn(store, all).filter((keys) => keys > 0).length;
  return used === 0 ? 0 : Math.ceil((KEYS_PER_MOVE * used) / weightOf(store, all));
}
