/** The keys whose chosen or accepted entry has an intent or a transaction record, and those that joint commits change. */
import type { Key } from "../../base/key.ts";
import { isPinned, PINNED_SECOND } from "../../codec/record.ts";
import type { PLog } from "../../paxos/plog.ts";
import type { Store } from "../../storage/store.ts";
import { isPinning } from "../../values/transaction-fields.ts";
import type { InstanceTable } from "./instance-table.ts";

const HEADERS_PER_STEP = 4096;

type Entries = Pick<PLog, "chosen" | "acceptedEntry">;

export class PinnedKeys {
  readonly #instances: InstanceTable;
  readonly #store: Store;
  readonly #jointKeys: () => Iterable<Key>;

  constructor(instances: InstanceTable, store: Store, jointKeys: () => Iterable<Key>) {
    this.#instances = instances;
    this.#store = store;
    this.#jointKeys = jointKeys;
  }

  /** Also those whose records are still on their way to the disk. */
  list(): Set<Key> {
    const keys = new Set(this.#jointKeys());
    for (const { instance } of this.#instances.values()) if (hasPin(instance.plog)) keys.add(instance.key);
    for (const cursor = this.#store.beginIteration(); !cursor.done;) {
      this.#store.iterateDue(cursor, HEADERS_PER_STEP, PINNED_SECOND, (key, _position, header) => {
        if (isPinned(header)) keys.add(key);
      });
    }
    return keys;
  }
}

export function hasPin({ chosen, acceptedEntry }: Entries): boolean {
  return isPinning(chosen.transactions) || isPinning((acceptedEntry ?? chosen).transactions);
}
