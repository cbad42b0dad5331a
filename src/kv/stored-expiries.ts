/** Reads when keys expire, from memory and without their values. */
import type { Key } from "../base/key.ts";
import { newestRecord, resultAt } from "../storage/loaded-key.ts";
import type { LoadedKey, Store } from "../storage/store.ts";
import { type Expiry, expiryOf } from "./expiry.ts";

const KEYS_PER_LOAD = 256;

const results: LoadedKey[] = [];

export function storedExpiry(store: Store, key: Key): Expiry {
  store.load([key], results, 0);
  return expiryIn(resultAt(results, 0));
}

/** Takes one call of the engine for many keys. */
export function storedExpiries(store: Store, keys: readonly Key[], take: (key: Key, expiry: Expiry) => void): void {
  for (let first = 0; first < keys.length; first += KEYS_PER_LOAD) {
    const some = keys.slice(first, first + KEYS_PER_LOAD);
    store.load(some, results, 0);
    some.forEach((key, at) => take(key, expiryIn(resultAt(results, at))));
  }
}

function expiryIn(loaded: LoadedKey): Expiry {
  if (loaded.corrupt) return "corrupt";
  return loaded.slots === 0 ? 0 : expiryOf(newestRecord(loaded).header);
}
