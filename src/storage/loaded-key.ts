/** Creates and reads the reusable objects that `Store.load` fills. */
import type { Key } from "../base/key.ts";
import { HEADER_BYTES, type HiddenRecords, type LoadedKey, type SlotView, type Store } from "./store.ts";

function emptySlot(): SlotView {
  return { position: 0, floor: 0, lsn: 0, header: new Uint8Array(HEADER_BYTES), valueBytes: 0, value: null };
}

/**
 * An absent key, with its own memory for two headers.
 *
 * @example
 * ```js
 * const results = [emptyLoadedKey()];
 * engine.load([rawKey("nothing")], results);
 * results[0].slots; // => 0
 * ```
 */
export function emptyLoadedKey(): LoadedKey {
  return { slots: 0, corrupt: false, bucket: 0, slot: [emptySlot(), emptySlot()] };
}

/** Returns `results[at]`, and creates it if the array is too short. */
export function resultAt(results: LoadedKey[], at: number): LoadedKey {
  const known = results[at];
  if (known !== undefined) return known;
  const made = emptyLoadedKey();
  results[at] = made;
  return made;
}

/** Loads one key into a new object. */
export function loadKey(store: Pick<Store, "load">, key: Key): LoadedKey {
  const results = [emptyLoadedKey()];
  store.load([key], results);
  return resultAt(results, 0);
}

/** So few results stay in the processor's cache from one load to the next. */
const KEYS_PER_LOAD = 128;
const spareResults: LoadedKey[][] = [];

/** Calls `visit` with the records of each key, without values. They are valid only during the call. */
export function visitLoaded(
  store: Pick<Store, "load">,
  keys: readonly Key[],
  visit: (key: Key, records: LoadedKey, at: number) => void,
): void {
  const results = spareResults.pop() ?? [];
  let at = 0;
  while (at < keys.length) {
    const some = keys.slice(at, at + KEYS_PER_LOAD);
    store.load(some, results, 0);
    for (const key of some) visit(key, resultAt(results, at % KEYS_PER_LOAD), at++);
  }
  spareResults.push(results);
}

/** The record with the highest position. It has no meaning if the key has no record. */
export function newestRecord({ slots, slot }: LoadedKey): SlotView {
  return slot[slots === 2 ? 1 : 0];
}

/** Makes the hidden ones among the loaded keys look absent. */
export function hideLoaded(hidden: HiddenRecords, keys: readonly Key[], results: LoadedKey[]): void {
  for (const [at, key] of keys.entries()) {
    const found = resultAt(results, at);
    if (found.slots === 0 || found.corrupt) continue;
    const { position, header, value } = newestRecord(found);
    if (!hidden.isHidden(key, position, header)) continue;
    hidden.onHidden(key, header, value);
    found.slots = 0;
  }
}
