/**
 * An iteration over keys in the order of the disk (D30). It first walks the index and notes where each record lies, with
 * eight bytes per key. So, as in the order of hashes, a key that exists throughout is visited exactly once, even if it
 * is written or merged meanwhile. It reads no value.
 */
import { HANDLES, PLACE, PLACES_PER_STEP, type Selection } from "./bulk.ts";
import type { Cursor, KeyVisitor, Store } from "./store.ts";

/** The keys of a zone are sorted when the iteration reaches it. */
const ZONE_BLOCKS = 1024;
/** The values of one step take a bounded time to read, however few keys lie in each zone. */
const ZONES_PER_STEP = 8;

interface Zone {
  /** Block within the zone × HANDLES + handle. */
  items: Float64Array;
  length: number;
}

export class DiskOrder {
  readonly #store: Store;
  readonly #cursor: Cursor;
  readonly #selection: Selection;
  readonly #zones = new Map<number, Zone>();
  /** The numbers of the remaining zones, falling. Null during the walk. */
  #numbers: number[] | null = null;
  #rest: Float64Array = new Float64Array(0);
  #listed = 0;
  #visited = 0;

  /** Covers the selected keys of `cursor`, and the few others that share a handle with one of them. */
  constructor(store: Store, cursor = store.beginIteration(), selection: Selection = {}) {
    this.#store = store;
    this.#cursor = cursor;
    this.#selection = selection;
  }

  /** The keys that the walk has found so far. */
  get size(): number {
    return this.#listed;
  }

  get done(): boolean {
    return this.#cursor.done && this.#visited === this.#listed;
  }

  /** From 0 to 1. */
  get progress(): number {
    return this.done ? 1 : this.#visited / Math.max(1, this.#listed);
  }

  /** Visits up to about `limit` keys. The first steps in a large store visit none. */
  step(limit: number, visit: KeyVisitor): void {
    if (!this.#cursor.done) this.#walk();
    if (!this.#cursor.done) return;
    const handles: number[] = [];
    for (let zones = 0; zones < ZONES_PER_STEP && handles.length < limit; zones++) {
      if (this.#rest.length === 0) this.#rest = this.#nextZone();
      const taken = this.#rest.subarray(0, limit - handles.length);
      for (const item of taken) handles.push(item % HANDLES);
      this.#rest = this.#rest.subarray(taken.length);
    }
    this.#visited += handles.length;
    this.#store.bulk.visitHandles(handles, visit);
  }

  #walk(): void {
    const places = this.#store.bulk.listPlaces(this.#cursor, PLACES_PER_STEP, this.#selection);
    let last = -1;
    for (let at = 0; at < places.length; at += PLACE.numbers) {
      const handle = places[at + PLACE.handle] ?? 0;
      const block = places[at + PLACE.block] ?? 0;
      if (handle !== last) this.#add(Math.floor(block / ZONE_BLOCKS), (block % ZONE_BLOCKS) * HANDLES + handle);
      last = handle;
    }
  }

  #add(number: number, item: number): void {
    let zone = this.#zones.get(number);
    if (zone === undefined) this.#zones.set(number, (zone = { items: new Float64Array(4), length: 0 }));
    if (zone.length === zone.items.length) {
      const items = new Float64Array(zone.length + (zone.length >> 1));
      items.set(zone.items);
      zone.items = items;
    }
    zone.items[zone.length++] = item;
    this.#listed++;
  }

  #nextZone(): Float64Array {
    this.#numbers ??= [...this.#zones.keys()].sort((a, b) => b - a);
    const number = this.#numbers.pop() ?? -1;
    const zone = this.#zones.get(number);
    this.#zones.delete(number);
    return zone?.items.subarray(0, zone.length).sort() ?? this.#rest;
  }
}
