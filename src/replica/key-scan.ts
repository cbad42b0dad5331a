/**
 * Iterates over the live user keys of this replica, for SCAN and KEYS, a bounded number per step. A key is live if its
 * newest record is live, or its chosen entry in memory. A key whose expiry time has passed is left out.
 */
import { databaseNamespace, isUserKey, type Key } from "../base/key.js";
import { CLASS_LIVE, hasIntent, mayBeLive, PINNED_SECOND } from "../codec/record.js";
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

/** A page from the ordered index may have this many times the keys that were asked for, and at least LEAST_INDEXED. */
const INDEXED_FACTOR = 10;
const LEAST_INDEXED = 1000;
const INDEXED_BYTES = 1 << 20;

export function mostIndexed(limit: number): number {
  return Math.max(LEAST_INDEXED, INDEXED_FACTOR * limit);
}

/**
 * All stored live keys with one of these prefixes, expired ones included. Null: the store has no ordered index, or the
 * keys are too many for one page. A cursor is a place in the order of hashes, so the index cannot continue a listing.
 */
export function indexedKeys(store: Store, prefixes: readonly string[], limit: number): Key[] | null {
  const budget = { keys: mostIndexed(limit), bytes: INDEXED_BYTES };
  const found: Key[][] = [];
  for (const prefix of prefixes) {
    const keys = store.keysWithPrefix?.(prefix, CLASS_LIVE, budget) ?? null;
    if (keys === null) return null;
    found.push(keys);
  }
  // The index lacks a key that a transaction intends to delete, but that transaction may be aborted (T11).
  const doubtful: Key[] = [];
  const cursor = store.beginIteration();
  while (!cursor.done) {
    store.iterateDue(cursor, LEAST_INDEXED, PINNED_SECOND, (key, _position, header) => {
      if (hasIntent(header) && header[0] !== CLASS_LIVE && prefixes.some((prefix) => key.startsWith(prefix)))
        doubtful.push(key);
    });
  }
  return found.flat().concat(doubtful);
}

export interface ScanSource {
  readonly store: Store;
  /** The present time. */
  readonly wallMs: number;
  readonly keysInMemory: KeysInMemory;
  /** Keys that do not begin with it may be left out. "" = all keys are wanted. */
  readonly prefix?: string;
  /** What the store puts in front of the keys. Default: nothing. */
  readonly namespaces?: readonly string[];
  /** Maps a key of the store to the key that its users know. */
  readonly nameOf?: (stored: Key) => Key;
}

/**
 * Visits the live keys among about `limit` keys from `cursor` on (0 = the beginning). Returns the next cursor, 0 at the
 * end.
 */
export function scanLiveKeys(source: ScanSource, cursor: bigint, limit: number, visit: (key: Key) => void): bigint {
  if (cursor > LAST_CURSOR) return 0n;
  const { store, keysInMemory, prefix = "", namespaces = [""], nameOf = (stored: Key): Key => stored } = source;
  const prefixes = namespaces.map((namespace) => namespace + prefix);
  const indexed = cursor === 0n && prefix !== "" ? indexedKeys(store, prefixes, limit) : null;
  const { live, until } = indexed === null ? storedFrom(source, cursor << 1n, limit) : { live: indexed, until: null };
  const span = { from: cursor << 1n, until, prefix };
  const page = keysInMemory(span, indexed === null ? limit : mostIndexed(limit));
  const stored = stillOnPage(store, live, span, page).map(nameOf).filter(isUserKey);
  for (const key of new Set([...stored, ...page.keys])) visit(key);
  return (page.until ?? 0n) >> 1n;
}

function storedFrom({ store, wallMs }: ScanSource, from: bigint, limit: number): { live: Key[]; until: bigint | null } {
  const place = store.beginIteration(from);
  const live: Key[] = [];
  store.iterate(place, limit, (stored, _position, header) => {
    if (mayBeLive(header, wallMs)) live.push(stored);
  });
  return { live, until: place.done ? null : place.position };
}
