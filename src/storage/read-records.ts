/** Gets the values of many records for background work: from the cache, or else with one bulk read (D31). */
import type { BulkValues, RecordName } from "./bulk.ts";
import type { LoadedKey, SlotView, Store } from "./store.ts";

/** A load copies the cached values, so few keys are loaded beyond the limit. */
const KEYS_PER_LOAD = 32;
const loaded: LoadedKey[] = [];

/**
 * Passes the values of the first records to `done`: as many as fit into `maxBytes`, and at least one. If none is on the
 * disk, it does so at once. A record can be replaced at its position meanwhile, so the caller checks what it gets.
 */
export function readRecords(
  store: Store,
  names: readonly RecordName[],
  maxBytes: number,
  done: (values: BulkValues) => void,
): void {
  const values: (Uint8Array | null)[] = [];
  const onDisk: (RecordName & { readonly at: number })[] = [];
  let bytes = 0;
  for (const [at, { key, position }] of names.entries()) {
    if (at % KEYS_PER_LOAD === 0) {
      const keys = names.slice(at, at + KEYS_PER_LOAD).map((name) => name.key);
      store.load(keys, loaded);
    }
    const record = recordAt(loaded[at % KEYS_PER_LOAD], position);
    bytes += record?.valueBytes ?? 0;
    if (bytes > maxBytes && at > 0) break;
    values.push(record?.value ?? null);
    if (record?.value === null) onDisk.push({ key, position, at });
  }
  for (const { slot } of loaded) slot[0].value = slot[1].value = null;
  if (onDisk.length === 0) {
    done(values);
    return;
  }
  store.bulk.read(onDisk, (read) => {
    for (const [i, { at }] of onDisk.entries()) values[at] = read[i] ?? null;
    done(values);
  });
}

/** Null if there is none, or if the key is damaged. */
export function recordAt(records: LoadedKey | undefined, wanted: number): SlotView | null {
  if (records === undefined || records.corrupt) return null;
  return records.slot.find(({ position }, at) => at < records.slots && position === wanted) ?? null;
}

/** How many keys of average size fit into `bytes`; from 1 to `most`. */
export function keysIn(store: Store, bytes: number, most: number): number {
  const { keys, space } = store.stats();
  return Math.max(1, Math.min(most, Math.floor((bytes * keys) / Math.max(1, space.liveBytes))));
}
