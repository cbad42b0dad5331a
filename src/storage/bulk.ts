/** Basics of work on many keys: how it selects them, and whether it has to follow the disk. */
import type { Key } from "../base/key.ts";
import type { Cursor, Selection, Store, StoreStats } from "./store.ts";

export type { BulkAccess, BulkValues, RecordName, Selection } from "./store.ts";

/** Handles are below this number. */
export const HANDLES = 2 ** 37;

/** The numbers that `listPlaces` returns for one key. */
export const PLACE = { handle: 0, block: 1, slot: 2, numbers: 3 } as const;
/** `listPlaces` examines this many keys in about a millisecond. */
export const PLACES_PER_STEP = 8192;

/** A few seeks do no harm. */
const FEW_KEYS = 256;

/** True if reading all values in the order of hashes would take a seek for many of them. */
export function needsSeeks({ rotates, cache }: StoreStats): boolean {
  return rotates && cache.uncachedKeys > FEW_KEYS;
}

export function isLoading({ cache }: StoreStats): boolean {
  return cache.loadProgress < 1;
}

/**
 * The next selected keys: fewer than about twice `limit`, and perhaps none. The engine skips the other keys, so a step is
 * short however few are selected.
 */
export function nextSelected(store: Store, cursor: Cursor, limit: number, selection: Selection = {}): Key[] {
  const handles = new Set<number>();
  for (let seen = 0; seen < PLACES_PER_STEP && handles.size < limit && !cursor.done; seen += limit) {
    const places = store.bulk.listPlaces(cursor, limit, selection);
    for (let at = PLACE.handle; at < places.length; at += PLACE.numbers) handles.add(places[at] ?? 0);
  }
  const keys: Key[] = [];
  store.bulk.visitHandles([...handles], (key) => keys.push(key));
  return keys;
}
