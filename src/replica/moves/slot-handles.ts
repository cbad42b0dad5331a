/**
 * Finds the keys of slots in a store that is ordered by hash. One walk in the engine notes a handle for each key of an
 * eighth of all slots, and writes add theirs from then on. So an order takes eight walks, however many ranges it moves,
 * and the handles of a walk take about one byte for each key of the store.
 */
import { SLOTS } from "../../base/hash-slot.ts";
import type { Key } from "../../base/key.ts";
import type { SlotInterval } from "../../map/cluster-map.ts";
import { PLACE } from "../../storage/bulk.ts";
import type { Cursor, Store } from "../../storage/store.ts";

const WALK_SLOTS = SLOTS / 8;
/** Deleted keys keep their handles. A slot is given up when writes have added this many more than its walk found. */
const MOST_NOTED = 4096;

export interface Batches {
  /** Submits all records that were put so far. Their batches have lower tokens than the returned one. */
  readonly submit: () => number;
  /** All batches up to this token are complete. */
  readonly endedThrough: () => number;
}

class HandleList {
  #items = new Float64Array(4);
  length = 0;

  get items(): Float64Array {
    return this.#items.subarray(0, this.length);
  }

  add(handle: number): void {
    if (this.length === this.#items.length) this.#grow();
    this.#items[this.length++] = handle;
  }

  /** Like `add`, for handles that come again and again. */
  include(handle: number): void {
    if (this.length === this.#items.length) {
      const distinct = this.#items.sort().filter((item, at, all) => item !== all[at + 1]);
      this.#items.set(distinct);
      this.length = distinct.length;
      if (2 * this.length > this.#items.length) this.#grow();
    }
    this.add(handle);
  }

  #grow(): void {
    const items = new Float64Array(Math.ceil(1.5 * this.#items.length));
    items.set(this.#items);
    this.#items = items;
  }
}

interface Walk {
  /** A byte for each slot. */
  readonly slots: Uint8Array<ArrayBuffer>;
  /** Earlier writes were not noted, so the walk begins when this batch has reached the store's index. */
  readonly afterToken: number;
  cursor: Cursor | null;
}

export class SlotHandles {
  readonly #store: Store;
  readonly #batches: Batches;
  /** By slot: 1 = writes are noted. */
  readonly #isNoted = new Uint8Array(SLOTS);
  readonly #walked = new Map<number, HandleList>();
  readonly #noted = new Map<number, HandleList>();
  #walk: Walk | null = null;

  constructor(store: Store, batches: Batches) {
    this.#store = store;
    this.#batches = batches;
  }

  has(slot: number): boolean {
    return this.#isNoted[slot] === 1 && this.#walk?.slots[slot] !== 1;
  }

  get isWalking(): boolean {
    return this.#walk !== null;
  }

  /** Begins a walk for these slots and their neighbours, as far as they are needed. */
  find({ first, last }: SlotInterval, isNeeded: (slot: number) => boolean): void {
    const slots = new Uint8Array(SLOTS);
    for (let slot = first - (first % WALK_SLOTS); slot <= last || slot % WALK_SLOTS > 0; slot++)
      if (this.#isNoted[slot] === 0 && isNeeded(slot)) slots[slot] = this.#isNoted[slot] = 1;
    this.#walk = { slots, afterToken: this.#batches.submit() - 1, cursor: null };
  }

  /** Examines about `limit` keys of the store. */
  step(limit: number): void {
    const walk = this.#walk;
    if (walk === null || this.#batches.endedThrough() < walk.afterToken) return;
    walk.cursor ??= this.#store.beginIteration();
    const places = this.#store.bulk.listPlaces(walk.cursor, limit, { slots: walk.slots.buffer });
    for (let at = 0; at < places.length; at += PLACE.numbers)
      listOf(this.#walked, places[at + PLACE.slot] ?? 0).add(places[at + PLACE.handle] ?? 0);
    if (walk.cursor.done) this.#walk = null;
  }

  /** A record of the key is being written. */
  note(key: Key, slot: number): void {
    if (this.#isNoted[slot] === 0) return;
    const noted = listOf(this.#noted, slot);
    noted.include(this.#store.bulk.handleOf(key));
    if (this.has(slot) && noted.length > MOST_NOTED + 4 * (this.#walked.get(slot)?.length ?? 0)) this.take(slot);
  }

  /** Returns the handles of a slot that it has, and forgets the slot. A handle can occur several times. */
  take(slot: number): Float64Array[] {
    const lists = [this.#walked.get(slot), this.#noted.get(slot)];
    this.#isNoted[slot] = 0;
    this.#walked.delete(slot);
    this.#noted.delete(slot);
    return lists.filter((list) => list !== undefined).map(({ items }) => items);
  }

  clear(): void {
    this.#isNoted.fill(0);
    this.#walked.clear();
    this.#noted.clear();
    this.#walk = null;
  }
}

function listOf(lists: Map<number, HandleList>, slot: number): HandleList {
  let list = lists.get(slot);
  if (list === undefined) lists.set(slot, (list = new HandleList()));
  return list;
}
