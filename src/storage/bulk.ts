/** Tells work on many keys whether it has to follow the disk. */
import type { StoreStats } from "./store.js";

export type { BulkAccess, BulkValues, RecordName } from "./store.js";

/** Handles are below this number. */
export const HANDLES = 2 ** 37;

/** A few seeks do no harm. */
const FEW_KEYS = 256;

/** True if reading all values in the order of hashes would take a seek for many of them. */
export function needsSeeks({ rotates, cache }: StoreStats): boolean {
  return rotates && cache.uncachedKeys > FEW_KEYS;
}

export function isLoading({ cache }: StoreStats): boolean {
  return cache.loadProgress < 1;
}
