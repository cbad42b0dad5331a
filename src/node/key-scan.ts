/**
 * Iterates over the live user keys of this replica, for SCAN and KEYS, a bounded number per step. A key is live if its
 * newest record is live, or its chosen entry in memory. A key whose deadline has passed is left out.
 */
import { databaseNamespace, isUserKey, type Key } from "../base/key.js";
import { CLASS_LIVE, isPastDeadline } from "../codec/record.js";
import type { Store } from "../storage/store.js";
import { type KeysInMemory, stillOnPage } from "./loop/keys-in-memory.js";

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

export interface ScanSource {
  readonly store: Store;
  /** The present time. */
  readonly wallMs: number;
  readonly keysInMemory: KeysInMemory;
  /** Maps a key of the store to the key that its users know. */
  readonly nameOf?: (stored: Key) => Key;
}

/**
 * Visits the live keys among about `limit` keys from `cursor` on (0 = the beginning). Returns the next cursor, 0 at the
 * end.
 */
export function scanLiveKeys(source: ScanSource, cursor: bigint, limit: number, visit: (key: Key) => void): bigint {
  if (cursor > LAST_CURSOR) return 0n;
  const { store, wallMs, keysInMemory, nameOf = (stored: Key): Key => stored } = source;
  const place = store.beginIteration(cursor << 1n);
  const live: Key[] = [];
  store.iterate(place, limit, (stored, _position, header) => {
    if (header[0] === CLASS_LIVE && !isPastDeadline(header, wallMs)) live.push(stored);
  });
  const span = { from: cursor << 1n, until: place.done ? null : place.position };
  const page = keysInMemory(span, limit);
  const stored = stillOnPage(store, live, span, page).map(nameOf).filter(isUserKey);
  for (const key of new Set([...stored, ...page.keys])) visit(key);
  return (page.until ?? 0n) >> 1n;
}
