/**
 * Stores the chosen entries of a page without key instances (P37). Each gets the record that an instance would write. The
 * store shows a record only when it is durable, so until then the key's inputs wait at the gate.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { KeyEntry } from "../../codec/entry-page.ts";
import { loadPLog } from "../../codec/key-records.ts";
import type { Context } from "../../paxos/context.ts";
import { type Entry, isAbsent } from "../../paxos/entry.ts";
import type { PLog } from "../../paxos/plog.ts";
import { loadKey, newestRecord, visitLoaded } from "../../storage/loaded-key.ts";
import type { LoadedKey, Store } from "../../storage/store.ts";
import { isPinning } from "../../values/transaction-fields.ts";
import type { OpenSlots } from "../gate/open-slots.ts";
import type { HashRanges } from "../gate/ranges.ts";
import { rangeOfBucket } from "../gate/survey.ts";
import type { HeldMessages } from "./held-messages.ts";
import { hasPin } from "./pinned-keys.ts";
import type { RecordWriter } from "./record-writer.ts";
import type { SpaceGauge } from "./space-gauge.ts";

export interface ChosenKey extends KeyEntry {
  /** The result of a poll under the present loss number, if the record also gives the vote back (P31). */
  readonly votesFrom: number | null;
}

export interface Copied {
  readonly stored: number;
  /** These need an instance. The rest was not new. */
  readonly singles: readonly ChosenKey[];
}

type Verdict = "store" | "skip" | "instance";

interface CopiedKeysParts {
  readonly context: Context;
  readonly store: Store;
  readonly ranges: HashRanges;
  readonly slots: OpenSlots;
  readonly records: RecordWriter;
  readonly gauge: SpaceGauge;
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

export class CopiedKeys {
  readonly #parts: CopiedKeysParts;
  readonly #writing = new Set<Key>();
  /** By token. */
  readonly #batches = new Map<number, Batch>();

  constructor(parts: CopiedKeysParts) {
    this.#parts = parts;
  }

  get isWriting(): boolean {
    return this.#writing.size > 0;
  }

  has(key: Key): boolean {
    return this.#writing.size > 0 && this.#writing.has(key);
  }

  /** A freeze waits for these records, so none is added while one is near (F4, M5, E3). */
  get isOpen(): boolean {
    const { ranges, slots } = this.#parts;
    return !ranges.isPaused && !slots.isHolding && !slots.isFrozen;
  }

  /** Adds records to the open batch. */
  put(items: readonly ChosenKey[]): Copied {
    const { store, gauge } = this.#parts;
    if (!this.isOpen) return { stored: 0, singles: items };
    gauge.report();
    const keys = items.map(({ key }) => key);
    const before = this.#writing.size;
    const singles: ChosenKey[] = [];
    visitLoaded(store, keys, (_key, found, at) => {
      const item = items[at];
      if (item !== undefined && this.#put(item, found) === "instance") singles.push(item);
    });
    return { stored: this.#writing.size - before, singles };
  }

  #put(item: ChosenKey, found: LoadedKey): Verdict {
    const { slots, ranges, isInUse } = this.#parts;
    const { key, entry } = item;
    if (!slots.isOpen(key) || ranges.databases.isFlushed(key, entry.position)) return "skip";
    if (this.has(key) || isInUse(key)) return "instance";
    const plog = this.#plogOf(key, found);
    if (plog === null) return "instance";
    const verdict = this.judge(item, plog, found.slots === 0 ? 0 : newestRecord(found).position);
    if (verdict !== "store") return verdict;
    if (!this.#isPlain(entry) || hasPin(plog)) return "instance";
    this.#write(item, rangeOfBucket(found.bucket), plog);
    return verdict;
  }

  /** What an instance would begin with. Null: the key is damaged, or needs a read of the disk. */
  #plogOf(key: Key, found: LoadedKey): PLog | null {
    const { context, ranges, store } = this.#parts;
    const absent = ranges.absentAs(key, rangeOfBucket(found.bucket));
    let outcome = loadPLog(found, context, absent, "outlines");
    if (outcome.kind === "needs-value") outcome = loadPLog(loadKey(store, key), context, absent, "outlines");
    return outcome.kind === "ready" ? outcome.plog : null;
  }

  /** A chosen entry ends the promises and accepts up to its position. Those above it, at `top`, must stay (P1). */
  judge(item: ChosenKey, plog: PLog, top: number): Verdict {
    const { position, hash } = item.entry;
    const { chosen } = plog;
    if (position < chosen.position) return this.#restores(item, plog) ? "instance" : "skip";
    if (position === chosen.position) {
      if (hash !== chosen.hash) return "instance"; // it reports a divergence (P6)
      if (!this.#restores(item, plog)) return "skip";
    }
    return top > position ? "instance" : "store";
  }

  /** A poll from before the key's damage does not count (P30). */
  #restores({ votesFrom }: ChosenKey, { learner, loss }: PLog): boolean {
    return learner && votesFrom !== null && loss <= this.#parts.context.loss;
  }

  #write(item: ChosenKey, range: number, plog: PLog): void {
    const { context, records, held } = this.#parts;
    const { key, entry, votesFrom } = item;
    assert(entry.position >= plog.chosen.position, "a copy takes no key back");
    const token = held.nextToken;
    const batch = this.#batches.get(token) ?? { keys: [], restored: 0 };
    if (batch.keys.push(key) === 1) this.#batches.set(token, batch);
    this.#writing.add(key);
    if (votesFrom !== null && this.#restores(item, plog)) {
      batch.restored++;
      records.writeChosen(key, range, entry, { learner: false, votesFrom, loss: context.loss });
    } else records.writeChosen(key, range, entry, plog);
    records.submitIfLarge();
    if (entry.version !== plog.chosen.version) this.#parts.onChange(key, plog.chosen, entry);
  }

  /** Instances deal with a lack of space (D12), with large values (D14) and with transactions (C28). */
  #isPlain(entry: Entry): boolean {
    const { context, store } = this.#parts;
    if (!context.space.hasEnough || !context.storeWorks || isAbsent(entry) || isPinning(entry.transactions))
      return false;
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
