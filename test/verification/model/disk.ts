/**
 * The disk of one replica in the tests of the core. It keeps the live records of each key (D5), and batches become
 * durable in order. A crash loses unflushed batches. Records are encoded and decoded with the codec of the product.
 */
import { assert } from "../../../src/base/assert.ts";
import type { Key } from "../../../src/base/key.ts";
import { type LoadContext, loadPLog } from "../../../src/codec/key-records.ts";
import { encodeHeader, RECORD_HEADER_BYTES, recordValue } from "../../../src/codec/record.ts";
import type { RecordWrite } from "../../../src/paxos/effects.ts";
import type { PLog } from "../../../src/paxos/plog.ts";

interface Slot {
  readonly position: number;
  readonly floor: number;
  /** The header in memory, with later header updates (P13). */
  header: Uint8Array;
  readonly durableHeader: Uint8Array;
  readonly value: Uint8Array;
  readonly write: RecordWrite;
}

/** The records of one step. */
export interface Batch {
  readonly key: Key;
  readonly sequence: number;
  /** All earlier records of the key are erased first. */
  readonly erase: boolean;
  readonly writes: readonly RecordWrite[];
  readonly updateHeaderAt: number;
}

const NOTHING: Slot = {
  position: 0,
  floor: 0,
  header: new Uint8Array(RECORD_HEADER_BYTES),
  durableHeader: new Uint8Array(RECORD_HEADER_BYTES),
  value: new Uint8Array(0),
  write: undefined as unknown as RecordWrite, // never read, because the number of slots is 0
};

export class Disk {
  readonly #slots = new Map<Key, Slot[]>();
  /** Number of durable records. */
  records = 0;
  /** A batch was torn, so the records of a key may not match (P30). */
  torn = false;

  copy(): Disk {
    const copy = new Disk();
    for (const [key, slots] of this.#slots) {
      copy.#slots.set(
        key,
        slots.map((slot) => ({ ...slot })),
      );
    }
    copy.records = this.records;
    copy.torn = this.torn;
    return copy;
  }

  apply(batch: Batch): void {
    if (batch.erase) this.#slots.delete(batch.key);
    for (const write of batch.writes) {
      const header = new Uint8Array(RECORD_HEADER_BYTES);
      encodeHeader(write, header, true);
      const slot: Slot = {
        position: write.position,
        floor: write.floor,
        header,
        durableHeader: header,
        value: recordValue(write),
        write,
      };
      const kept = this.slotsOf(batch.key).filter(
        (old) => old.position >= write.floor && old.position !== write.position,
      );
      kept.push(slot);
      kept.sort((a, b) => a.position - b.position);
      assert(kept.length <= 2, "a key has at most two live records (D5)");
      this.#slots.set(batch.key, kept);
      this.records++;
    }
    if (batch.updateHeaderAt === 0) return;
    const marked = this.slotsOf(batch.key).find((slot) => slot.position === batch.updateHeaderAt);
    if (marked !== undefined) marked.header = headerAsChosen(marked.header);
  }

  /** Writes only the last record of the batch. The real engine prevents this, because its runs are atomic (D17). */
  tear(batch: Batch): void {
    this.torn = true;
    this.apply({ ...batch, writes: batch.writes.slice(-1), updateHeaderAt: 0 });
  }

  wipe(): void {
    this.#slots.clear();
  }

  /** Deletes the key, for mutants. */
  forget(key: Key): void {
    this.#slots.delete(key);
  }

  /** Changes the newest record to name the one below it as its base, for mutants. */
  believeBase(key: Key): void {
    const slots = this.slotsOf(key);
    const [below, top] = slots;
    if (below === undefined || top === undefined || top.write.chosen) return;
    const write = { ...top.write, baseHash: below.write.entry?.hash ?? 0 };
    const header = new Uint8Array(RECORD_HEADER_BYTES);
    encodeHeader(write, header, true);
    this.#slots.set(key, [below, { ...top, header, durableHeader: header, write }]);
  }

  slotsOf(key: Key): Slot[] {
    return this.#slots.get(key) ?? [];
  }

  keys(): Iterable<Key> {
    return this.#slots.keys();
  }

  /** A crash loses header updates, unless merge has made them durable. */
  crash(keepsUpdates: boolean): void {
    if (keepsUpdates) return;
    for (const slots of this.#slots.values()) for (const slot of slots) slot.header = slot.durableHeader;
  }

  load(key: Key, context: LoadContext): { readonly plog: PLog; readonly damaged: boolean } {
    const slots = this.slotsOf(key);
    const count = slots.length === 0 ? 0 : slots.length === 1 ? 1 : 2;
    const records = { slots: count, corrupt: false, slot: [slots[0] ?? NOTHING, slots[1] ?? NOTHING] } as const;
    const outcome = loadPLog(records, context);
    const expected = outcome.kind === "ready" || (this.torn && outcome.kind === "damaged");
    assert(expected, `the records of a key do not match: ${JSON.stringify(outcome)} (P13)`);
    return { plog: outcome.plog, damaged: outcome.kind === "damaged" };
  }
}

/** A copy of a record's header that also says "chosen", as after a commit notice (P13). The flags are in byte 1. */
export function headerAsChosen(header: Uint8Array): Uint8Array {
  const chosen = header.slice();
  chosen[1] = (header[1] ?? 0) | 1;
  return chosen;
}
