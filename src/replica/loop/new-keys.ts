/**
 * Stores chosen entries of keys of which this replica has nothing, without key instances (P37). Each gets the record that
 * an instance would write. The store shows a record only when it is durable, so until then the key's inputs wait at the
 * gate.
 */
import type { Key } from "../../base/key.js";
import type { Context } from "../../paxos/context.js";
import { type Entry, GENESIS, isAbsent } from "../../paxos/entry.js";
import type { LoadedKey, Store } from "../../storage/store.js";
import { isPinning } from "../../values/transaction-fields.js";
import type { OpenSlots } from "../gate/open-slots.js";
import type { HashRanges } from "../gate/ranges.js";
import { rangeOfBucket } from "../gate/survey.js";
import type { HeldMessages } from "./held-messages.js";
import type { RecordWriter } from "./record-writer.js";

export interface ChosenKey {
  readonly key: Key;
  readonly entry: Entry;
  /** The result of a poll under the present loss number, if the record also gives the vote back (P31). */
  readonly votesFrom: number | null;
}

interface NewKeysParts {
  readonly context: Context;
  readonly store: Store;
  readonly ranges: HashRanges;
  readonly slots: OpenSlots;
  readonly records: RecordWriter;
  readonly held: HeldMessages;
  /** The key has an instance, or is being loaded for one. */
  readonly isInUse: (key: Key) => boolean;
  readonly onChange: (key: Key, before: Entry, chosen: Entry) => void;
  /** This many records that give a vote back are durable. */
  readonly onRestored: (keys: number) => void;
}

interface Batch {
  readonly keys: Key[];
  restored: number;
}

export class NewKeys {
  readonly #parts: NewKeysParts;
  readonly #loaded: LoadedKey[] = [];
  readonly #writing = new Set<Key>();
  /** By token. */
  readonly #batches = new Map<number, Batch>();

  constructor(parts: NewKeysParts) {
    this.#parts = parts;
  }

  get isWriting(): boolean {
    return this.#writing.size > 0;
  }

  has(key: Key): boolean {
    return this.#writing.size > 0 && this.#writing.has(key);
  }

  /** Adds records to the open batch. Returns the keys that need an instance. */
  put<Item extends ChosenKey>(items: readonly Item[]): readonly Item[] {
    const { store, ranges, slots, records } = this.#parts;
    // A freeze waits for these records, so none is added while one is near (F4, M5).
    if (ranges.paused.size > 0 || slots.isHolding || slots.isFrozen) return items;
    records.updateFreeSpace();
    const keys = items.map(({ key }) => key);
    store.load(keys, this.#loaded, 0);
    return items.filter((item, at) => !this.#put(item, this.#loaded[at]));
  }

  #put({ key, entry, votesFrom }: ChosenKey, found: LoadedKey | undefined): boolean {
    const { context, ranges, slots, records, held, isInUse } = this.#parts;
    if (found?.slots !== 0 || found.corrupt || this.has(key) || isInUse(key) || !slots.isOpen(key)) return false;
    // Only a learner does not take the key for a tombstone at the horizon (F14).
    const before = context.lossOpen ? GENESIS : ranges.absentAs(key, rangeOfBucket(found.bucket));
    if (entry.position <= before.position || !this.#isPlain(entry)) return false;
    const token = held.nextToken;
    const batch = this.#batches.get(token) ?? { keys: [], restored: 0 };
    if (batch.keys.push(key) === 1) this.#batches.set(token, batch);
    this.#writing.add(key);
    if (votesFrom !== null && context.lossOpen) {
      batch.restored++;
      records.writeChosen(key, entry, { learner: false, votesFrom, loss: context.loss });
    } else records.writeChosen(key, entry, { learner: context.lossOpen, votesFrom: 0, loss: context.lossAll });
    if (slots.isOn) slots.onRecorded(key, token);
    records.submitIfLarge();
    this.#parts.onChange(key, before, entry);
    return true;
  }

  /** Instances deal with a lack of space (D12), with large values (D14) and with transactions (C28). */
  #isPlain(entry: Entry): boolean {
    const { context, store } = this.#parts;
    if (context.diskFull || !context.storeWorks || isAbsent(entry) || isPinning(entry.transactions)) return false;
    return entry.bytes.length < Math.min(store.facts.largeValueBytes, context.maxEntryBytes);
  }

  /** Returns true if the batch had such records. */
  onDurable(token: number): boolean {
    const batch = this.#batches.size === 0 ? undefined : this.#batches.get(token);
    if (batch === undefined) return false;
    this.#batches.delete(token);
    for (const key of batch.keys) this.#writing.delete(key);
    this.#parts.onRestored(batch.restored);
    return true;
  }
}
