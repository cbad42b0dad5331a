/**
 * Iterates over the live user keys of this replica, for SCAN and KEYS, a bounded number per step. Only the newest
 * record of a key counts. A key whose header names a deadline that has passed is left out.
 */
import { databaseNamespace, isUserKey, type Key } from "../base/key.js";
import { CLASS_LIVE, isPastDeadline } from "../codec/record.js";
import type { Store } from "../storage/store.js";

/**
 * Many clients keep a cursor in a signed 64-bit number. So a cursor is the store's iteration position divided by two,
 * which loses nothing, because these positions are even.
 */
const LAST_CURSOR = 2n ** 63n - 1n;

export function countLiveKeys(store: Store): number {
  return store.stats().keysByClass[CLASS_LIVE] ?? 0;
}

/** The number of live keys of a client's database, by hash slot. */
export function countBySlot(store: Store, database: number): Uint32Array {
  return store.countLive(databaseNamespace(database));
}

/**
 * Visits the live keys among about `limit` keys from `cursor` on (0 = the beginning). Returns the next cursor, 0 at the
 * end. `wallMs` is the present time. `nameOf` maps a key of the store to the key that its users know.
 */
export function scanLiveKeys(
  store: Store,
  cursor: bigint,
  limit: number,
  wallMs: number,
  visit: (key: Key) => void,
  nameOf = (stored: Key): Key => stored,
): bigint {
  if (cursor > LAST_CURSOR) return 0n;
  const place = store.beginIteration(cursor << 1n);
  store.iterate(place, limit, (stored, _position, header) => {
    const key = nameOf(stored);
    if (isUserKey(key) && header[0] === CLASS_LIVE && !isPastDeadline(header, wallMs)) visit(key);
  });
  return place.done ? 0n : place.position >> 1n;
}
