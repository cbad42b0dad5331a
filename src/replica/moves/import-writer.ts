/**
 * Writes the records of slots that this replica imports. It has no vote in them yet, so no key instance exists there,
 * and the records go to the store directly.
 */
import { isShortOfMemory } from "../../storage/memory-limit.ts";
import type { Key } from "../../base/key.ts";
import type { KeyEntry } from "../../codec/entry-page.ts";
import { RECORD_HEADER_BYTES } from "../../codec/record.ts";
import type { Context } from "../../paxos/context.ts";
import type { Store } from "../../storage/store.ts";
import type { HashRanges } from "../gate/ranges.ts";
import type { TurnLoop } from "../loop/turn.ts";

/** No more entries are fetched while this many batches are on their way to the disk. */
const MAX_BATCHES = 8;

export interface ImportWriterParts {
  readonly store: Store;
  readonly context: Context;
  readonly ranges: HashRanges;
  readonly turns: TurnLoop;
}

export class ImportWriter {
  readonly #parts: ImportWriterParts;
  /** Number of batches that are not durable yet. */
  #batches = 0;

  constructor(parts: ImportWriterParts) {
    this.#parts = parts;
  }

  get isWriting(): boolean {
    return this.#batches > 0;
  }

  get isBusy(): boolean {
    return this.#batches >= MAX_BATCHES || this.#parts.ranges.databases.isAdopting;
  }

  /** See CopyHost in replica/moves/slot-copy.ts. */
  write(given: readonly KeyEntry[], dropped: readonly Key[], done: () => void, areNew = false): readonly KeyEntry[] {
    const { store, turns, context, ranges } = this.#parts;
    const entries = given.filter(({ key, entry }) => !ranges.databases.isFlushed(key, entry.position));
    // Another node's store may take larger values than this one.
    if (entries.some(({ entry }) => entry.bytes.length > context.maxEntryBytes)) return entries;
    let left = 1;
    const end = (): void => {
      if (--left === 0) done();
    };
    const submit = (put: () => void): void => {
      left++;
      this.#submit(put, end);
    };
    for (let from = 0; from < entries.length;) {
      // The store accepts the next batch at once only while it is not low on space (D12).
      if (store.isOutOfSpace() || store.isLowOnSpace() || isShortOfMemory(store.memory)) return entries.slice(from);
      let [to, bytes] = [from, 0];
      while (to < entries.length && (to === from || bytes < turns.maxBatchBytes)) bytes += sizeOf(entries[to++]);
      if (to > from + 1 && bytes > turns.maxBatchBytes) to--;
      const some = entries.slice(from, to);
      submit(() => this.#put(some, areNew));
      from = to;
    }
    if (dropped.length > 0) {
      submit(() => {
        for (const key of dropped) turns.records.erase(key);
      });
    }
    // `done` must not be called during this call, even if there is nothing to wait for.
    turns.afterTurn(end);
    return [];
  }

  #submit(put: () => void, done: () => void): void {
    const { ranges, turns } = this.#parts;
    this.#batches++;
    ranges.saves.add(turns.putApart(put), () => {
      this.#batches--;
      done();
    });
  }

  #put(entries: readonly KeyEntry[], areNew: boolean): void {
    const { turns, context } = this.#parts;
    const rights = { learner: false, votesFrom: 0, loss: context.lossAll };
    for (const { key, entry } of entries) {
      // An earlier page can have brought another entry at this position, or one above it. It need not be durable yet.
      if (!areNew) turns.records.erase(key);
      turns.records.writeImported(key, entry, rights);
    }
  }

  /** This replica has lost all state: nobody waits for these batches any more. */
  clear(): void {
    this.#batches = 0;
  }
}

function sizeOf(one: KeyEntry | undefined): number {
  return one === undefined ? 0 : one.key.length + RECORD_HEADER_BYTES + one.entry.bytes.length;
}
