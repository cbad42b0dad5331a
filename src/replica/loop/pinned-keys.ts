/** The keys whose chosen or accepted entry has an intent or a transaction record, and those that joint commits change, for backups (C28). */
import type { Key } from "../../base/key.js";
import { isPinned, PINNED_SECOND } from "../../codec/record.js";
import type { PLog } from "../../paxos/plog.js";
import type { Store } from "../../storage/store.js";
import { isPinning } from "../../values/transaction-fields.js";
import type { InstanceTable } from "./instance-table.js";

const HEADERS_PER_STEP = 4096;

type Entries = Pick<PLog, "chosen" | "acceptedEntry">;

export class PinnedKeys {
  readonly #instances: InstanceTable;
  readonly #store: Store;
  readonly #jointKeys: () => Iterable<Key>;
  readonly #listeners = new Set<(key: Key) => void>();

  constructor(instances: InstanceTable, store: Store, jointKeys: () => Iterable<Key>) {
    this.#instances = instances;
    this.#store = store;
    this.#jointKeys = jointKeys;
  }

  /** Also those whose records are still on their way to the disk. */
  list(): Set<Key> {
    const keys = new Set(this.#jointKeys());
    for (const { instance } of this.#instances.values()) if (hasPin(instance.plog)) keys.add(instance.key);
    for (const cursor = this.#store.beginIteration(); !cursor.done; ) {
      this.#store.iterateDue(cursor, HEADERS_PER_STEP, PINNED_SECOND, (key, _position, header) => {
        if (isPinned(header)) keys.add(key);
      });
    }
    return keys;
  }

  /**
   * Calls the listener in each step of a pinned key, before any vote leaves. It also gets the primary keys of the intents: a
   * transaction that changes only its primary key, such as a COPY, need not pin it (T3). Returns what ends that.
   */
  watch(listener: (key: Key) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** A joint commit that changes the key is held. It leaves no intent that a step would report. */
  reportHeld(key: Key): void {
    for (const listener of this.#listeners) listener(key);
  }

  /** Call it before and after each step. */
  report(key: Key, entries: Entries): void {
    if (this.#listeners.size === 0 || !hasPin(entries)) return;
    for (const listener of this.#listeners) {
      listener(key);
      for (const { transaction } of entries.chosen.transactions.intents) listener(transaction.primary);
    }
  }
}

export function hasPin({ chosen, acceptedEntry }: Entries): boolean {
  return isPinning(chosen.transactions) || isPinning((acceptedEntry ?? chosen).transactions);
}
