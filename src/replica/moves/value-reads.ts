/** Reads single values from the disk. The turn loop reads from the same store, with other tags. */
import type { Key } from "../../base/key.ts";
import { decodeEntry, type Entry } from "../../paxos/entry.ts";
import { loadKey } from "../../storage/loaded-key.ts";
import type { Store, StoreStatus } from "../../storage/store.ts";

/** Far above the tags of the turn loop, which numbers its reads from 1. */
const FIRST_TAG = 2 ** 48;

export class ValueReads {
  readonly #store: Store;
  readonly #reads = new Map<number, (value: Uint8Array | null) => void>();
  #lastTag = FIRST_TAG;

  constructor(store: Store) {
    this.#store = store;
  }

  /** `done` gets null if the record does not exist any more, or is unreadable. The caller submits the store's batch. */
  read(key: Key, position: number, done: (value: Uint8Array | null) => void): void {
    this.#lastTag++;
    this.#reads.set(this.#lastTag, done);
    this.#store.read(this.#lastTag, key, position);
  }

  /** Calls `each`, now or later, for every readable entry in the key's records. The caller submits the store's batch. */
  readEntries(key: Key, each: (entry: Entry) => void): void {
    const { slots, slot, corrupt } = loadKey(this.#store, key);
    const decode = (bytes: Uint8Array | null): void => {
      const entry = bytes === null ? null : decodeEntry(bytes);
      if (entry !== null) each(entry);
    };
    for (const { position, value } of slot.slice(0, corrupt ? 0 : slots)) {
      if (value === null) this.read(key, position, decode);
      else decode(value);
    }
  }

  /** Returns false if the read belongs to the turn loop, and not to this class. */
  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): boolean {
    const done = this.#reads.get(tag);
    this.#reads.delete(tag);
    done?.(status === "ok" ? value : null);
    return tag >= FIRST_TAG;
  }
}
