/**
 * Reads the entries of the slots that move next, in one pass in the order of the disk (D30). The keys of a slot lie all
 * over the disk, so a copy would otherwise take a seek for each. The entries wait outside the cache and the heap. They
 * can be outdated by then, so the user checks each against the key's header.
 */
import { ByteReader, ByteWriter } from "../../base/cursor.ts";
import { SLOTS, slotOfName } from "../../base/hash-slot.ts";
import { isDataKey, type Key } from "../../base/key.ts";
import type { RecordName } from "../../storage/bulk.ts";
import { DiskOrder } from "../../storage/disk-order.ts";
import { keysIn, readRecords } from "../../storage/read-records.ts";
import type { Store } from "../../storage/store.ts";
import { countsIn } from "./slot-counts.ts";

const LEAST_BYTES = 32 << 20;
const CACHE_SHARE = 1 / 4;
const STEP_BYTES = 1 << 20;
const MAX_READS = 16;
/** The index walks over this many keys in the time of a short seek. */
const WALKED_PER_SEEK = 8192;

function mostBytesOf(store: Store): number {
  return Math.max(LEAST_BYTES, store.stats().cache.limitBytes * CACHE_SHARE);
}

/** Each read-ahead walks the whole index. If few values fit, a seek for each costs less, and does not grow with the store. */
export function isWorthItsWalk(store: Store): boolean {
  return store.stats().keys <= WALKED_PER_SEEK * keysIn(store, mostBytesOf(store), Number.POSITIVE_INFINITY);
}

export class ReadAhead {
  readonly #store: Store;
  readonly #order: DiskOrder;
  readonly #isWanted: Uint8Array;
  readonly #mostBytes: number;
  readonly #stepKeys: number;
  readonly first: number;
  /** Falls while the entries do not fit. */
  #last: number;
  readonly #slots = new Map<number, ByteWriter>();
  #bytes = 0;
  #reads = 0;
  #parsed = { slot: -1, values: new Map<string, Uint8Array>() };

  /** Reads as many as fit of the slots from `first` on that are marked in `isWanted`. */
  constructor(store: Store, first: number, isWanted: Uint8Array) {
    this.#store = store;
    this.first = first;
    this.#isWanted = isWanted;
    this.#mostBytes = mostBytesOf(store);
    this.#stepKeys = keysIn(store, STEP_BYTES, Number.POSITIVE_INFINITY);
    // The walk selects little more than what fits, so the other keys of the store cost next to nothing.
    const counts = countsIn(store, { first, last: SLOTS - 1 });
    const slots = new Uint8Array(SLOTS);
    let slot = first;
    for (let left = 2 * keysIn(store, this.#mostBytes, Number.POSITIVE_INFINITY); left > 0 && slot < SLOTS; slot++) {
      if (isWanted[slot] !== 1) continue;
      slots[slot] = 1;
      left -= counts[slot - first] ?? 0;
    }
    this.#last = slot - 1;
    this.#order = new DiskOrder(store, store.beginIteration(), { slots: slots.buffer });
  }

  get isReading(): boolean {
    return !this.#order.done || this.#reads > 0;
  }

  covers(slot: number): boolean {
    return slot >= this.first && slot <= this.#last && this.#isWanted[slot] === 1;
  }

  step(keys: number): void {
    if (this.#reads >= MAX_READS) return;
    const names: RecordName[] = [];
    this.#order.step(Math.min(keys, this.#stepKeys), (key, position) => {
      if (isDataKey(key) && this.covers(slotOfName(key))) names.push({ key, position });
    });
    this.#reads++;
    readRecords(this.#store, names, Number.POSITIVE_INFINITY, (values) => {
      this.#reads--;
      for (const [at, { key }] of names.entries()) if (values[at]) this.#add(key, values[at]);
    });
  }

  #add(key: Key, value: Uint8Array): void {
    const slot = slotOfName(key);
    if (!this.covers(slot) || this.#bytes > this.#mostBytes) return;
    const out = this.#slots.get(slot) ?? new ByteWriter();
    this.#slots.set(slot, out);
    const before = out.length;
    out.latin1(key);
    out.blob(value);
    this.#bytes += out.length - before;
    for (; this.#bytes > this.#mostBytes && this.#last > this.first; this.#last--) {
      this.#bytes -= this.#slots.get(this.#last)?.length ?? 0;
      this.#slots.delete(this.#last);
    }
  }

  /** Quick for keys in the order of their slots. */
  find(key: Key): Uint8Array | null {
    const slot = slotOfName(key);
    const out = this.#slots.get(slot);
    if (out === undefined || this.isReading) return null;
    if (this.#parsed.slot !== slot) {
      this.#parsed = { slot, values: new Map() };
      for (const reader = new ByteReader(out.view()); reader.remaining > 0;)
        this.#parsed.values.set(reader.latin1(), reader.blob());
    }
    return this.#parsed.values.get(key) ?? null;
  }
}
