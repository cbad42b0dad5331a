/**
 * Writes the records of slots that this replica imports. It has no vote in them yet, so no key instance exists there,
 * and the records go to the store directly.
 */
import { isShortOfMemory } from "../../storage/memory-limit.js";
import type { Key } from "../../base/key.js";
import { EXPIRY_LEVEL } from "../../base/levels.js";
import { encodeHeader, RECORD_HEADER_BYTES } from "../../codec/record.js";
import { NO_BALLOT } from "../../paxos/ballot.js";
import type { Context } from "../../paxos/context.js";
import { isLikelyLive } from "../../paxos/entry.js";
import { newestRecord } from "../../storage/loaded-key.js";
import type { LoadedKey, Store } from "../../storage/store.js";
import type { HashRanges } from "../gate/ranges.js";
import type { TurnLoop } from "../loop/turn.js";
import type { KeyEntry } from "./exchange.js";
import type { SlotIndex } from "./slot-index.js";

export interface ImportWriterParts {
  readonly store: Store;
  readonly context: Context;
  readonly ranges: HashRanges;
  readonly turns: TurnLoop;
  readonly index: SlotIndex;
}

export class ImportWriter {
  readonly #parts: ImportWriterParts;
  readonly #header = new Uint8Array(RECORD_HEADER_BYTES);
  readonly #results: LoadedKey[] = [];
  /** Number of batches that are not durable yet. */
  #batches = 0;

  constructor(parts: ImportWriterParts) {
    this.#parts = parts;
  }

  get isWriting(): boolean {
    return this.#batches > 0;
  }

  /** See CopyHost in replica/moves/slot-copy.ts. */
  write(entries: readonly KeyEntry[], dropped: readonly Key[], done: () => void): boolean {
    const { store, turns, context, index } = this.#parts;
    // Another node's store may take larger values than this one.
    if (entries.some(({ entry }) => entry.bytes.length > context.maxEntryBytes)) return false;
    let left = 1;
    const end = (): void => {
      if (--left === 0) done();
    };
    const submit = (put: () => void): void => {
      left++;
      this.#submit(put, end);
    };
    for (let from = 0; from < entries.length; ) {
      // The store accepts the next batch at once only while it is not low on space (D12).
      if (store.isOutOfSpace() || store.isLowOnSpace() || isShortOfMemory(store.memory)) return false;
      let [to, bytes] = [from, 0];
      while (to < entries.length && (to === from || bytes < turns.maxBatchBytes)) bytes += sizeOf(entries[to++]);
      if (to > from + 1 && bytes > turns.maxBatchBytes) to--;
      const some = entries.slice(from, to);
      submit(() => this.#put(some));
      from = to;
    }
    if (dropped.length > 0) {
      submit(() => {
        for (const key of dropped) {
          store.drop(key);
          index.note(key, turns.nextToken);
        }
      });
    }
    // `done` must not be called during this call, even if there is nothing to wait for.
    turns.afterTurn(end);
    return true;
  }

  #submit(put: () => void, done: () => void): void {
    const { ranges, turns } = this.#parts;
    this.#batches++;
    ranges.saves.add(turns.putApart(put), () => {
      this.#batches--;
      done();
    });
  }

  #put(entries: readonly KeyEntry[]): void {
    const { store, turns, context, index: known } = this.#parts;
    store.load(
      entries.map(({ key }) => key),
      this.#results,
    );
    const rights = { learner: false, votesFrom: 0, loss: context.lossAll };
    const ballots = { promised: NO_BALLOT, accepted: NO_BALLOT, proposer: 0, chosen: true, baseHash: 0 };
    for (const [at, { key, entry }] of entries.entries()) {
      const { position, expiryMs } = entry;
      const held = this.#results[at];
      const top = held === undefined || held.slots === 0 ? 0 : newestRecord(held).position;
      // A copy that was given up can have left a record at this position or a higher one.
      if (held?.corrupt === true || top >= position) store.drop(key);
      const write = { position, floor: position, entry, ...ballots, ...rights, live: isLikelyLive(entry), expiryMs };
      encodeHeader(write, this.#header, context.level >= EXPIRY_LEVEL, key);
      store.put(key, position, position, this.#header, entry.bytes);
      known.note(key, turns.nextToken);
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
