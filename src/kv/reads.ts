/**
 * Reads one record of a key, from memory or from the disk. After a read from the disk, the header in memory is checked
 * again. So a value is never returned with the header of another write.
 */
import type { Key } from "../base/key.ts";
import { emptyLoadedKey } from "../storage/loaded-key.ts";
import type { LoadedKey, SlotView, Store } from "../storage/store.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import type { CallBatch } from "./call-batch.ts";
import { infoOf, type StoredRecord } from "./values.ts";

/** A key can be rewritten during each read. After this many attempts, the read fails with "busy". */
const MAX_ROUNDS = 100;

const results: LoadedKey[] = [emptyLoadedKey()];

/** The state of a key in memory, valid until the next call. Throws "corrupt". */
export function loadKey(store: Store, key: Key): LoadedKey {
  store.load([key], results);
  const loaded = results[0] ?? emptyLoadedKey();
  if (loaded.corrupt) throw statusError("corrupt");
  return loaded;
}

/** The newest record of a key, valid until the next call. Null: the key is absent. */
export function stateOf(store: Store, key: Key): SlotView | null | "corrupt" {
  store.load([key], results);
  const loaded = results[0] ?? emptyLoadedKey();
  return loaded.corrupt ? "corrupt" : slotOf(loaded, "newest");
}

/** The in-memory view of the key's record at a position, or of its newest record. Null: there is none. */
export function slotOf(loaded: LoadedKey, position: number | "newest"): SlotView | null {
  for (let i = loaded.slots - 1; i >= 0; i--) {
    const slot = i === 1 ? loaded.slot[1] : loaded.slot[0];
    if (position === "newest" || slot.position === position) return slot;
  }
  return null;
}

/** Reads a record with its value. Null: there is no such record. `known`: values by their LSN. */
export async function readRecord(
  store: Store,
  turn: CallBatch,
  key: Key,
  position: number | "newest",
  known?: ReadonlyMap<number, Uint8Array>,
): Promise<StoredRecord | null> {
  let lsn = 0;
  let read: Uint8Array | null = null;
  for (let round = 0; round < MAX_ROUNDS; round++) {
    const slot = slotOf(loadKey(store, key), position);
    if (slot === null) return null;
    const value = slot.value ?? known?.get(slot.lsn) ?? (slot.lsn === lsn ? read : null);
    if (value !== null) return { ...infoOf(slot), value };
    ({ lsn } = slot);
    read = await turn.read(key, slot.position);
  }
  throw new StoreError("busy", "the key is written faster than it can be read");
}
