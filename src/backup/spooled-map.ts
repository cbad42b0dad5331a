/**
 * A map from keys to bytes whose names and values lie in a Spool. Memory holds only a hash and a place for each key: 27 to
 * 54 bytes, outside the JavaScript heap, however long the key and its value are.
 */
import { hashKey } from "../base/hash.ts";
import { type Key, rawKey } from "../base/key.ts";
import { Spool } from "./spool.ts";

const FIRST_PLACES = 256;
const MOST_FILLED = 0.75;
const NO_BYTES = new Uint8Array(0);

/** Open addressing with linear probing. The number of places is a power of two. */
class Places {
  readonly hashes: Uint32Array;
  /** 0 = the place is free. */
  readonly keyBytes: Uint32Array;
  readonly valueBytes: Uint32Array;
  /** Where the name lies in the spool. The value follows it. */
  readonly offsets: Float64Array;

  constructor(count: number) {
    this.hashes = new Uint32Array(count);
    this.keyBytes = new Uint32Array(count);
    this.valueBytes = new Uint32Array(count);
    this.offsets = new Float64Array(count);
  }

  fill(place: number, hash: number, keyBytes: number, valueBytes: number, offset: number): void {
    this.hashes[place] = hash;
    this.keyBytes[place] = keyBytes;
    this.valueBytes[place] = valueBytes;
    this.offsets[place] = offset;
  }

  /** The first place of this hash that `isWanted`, or else a free one. */
  find(hash: number, isWanted: (place: number) => boolean): number {
    const mask = this.hashes.length - 1;
    let place = hash & mask;
    while (this.keyBytes[place] !== 0 && !(this.hashes[place] === hash && isWanted(place))) place = (place + 1) & mask;
    return place;
  }

  doubled(): Places {
    const next = new Places(2 * this.hashes.length);
    for (const [place, keyBytes] of this.keyBytes.entries()) {
      if (keyBytes === 0) continue;
      const hash = this.hashes[place] ?? 0;
      const free = next.find(hash, () => false);
      next.fill(free, hash, keyBytes, this.valueBytes[place] ?? 0, this.offsets[place] ?? 0);
    }
    return next;
  }
}

/** Stored names are never empty. */
export class SpooledMap {
  readonly #spool: Spool;
  #places = new Places(FIRST_PLACES);
  size = 0;

  /** `directory` gets a temporary file. */
  constructor(directory: string) {
    this.#spool = new Spool(directory);
  }

  has(key: Key): boolean {
    return this.size > 0 && this.#places.keyBytes[this.#placeOf(key)] !== 0;
  }

  get(key: Key): Uint8Array | undefined {
    const place = this.#placeOf(key);
    return this.#places.keyBytes[place] === 0 ? undefined : this.#valueAt(place);
  }

  /** For use as a set. */
  add(key: Key): void {
    if (!this.has(key)) this.set(key, NO_BYTES);
  }

  set(key: Key, value: Uint8Array): void {
    const place = this.#placeOf(key);
    const isNew = this.#places.keyBytes[place] === 0;
    const { at } = this.#spool.put(Buffer.from(key, "latin1"));
    this.#spool.put(value);
    this.#places.fill(place, hashKey(key), key.length, value.length, at);
    if (isNew && ++this.size >= this.#places.hashes.length * MOST_FILLED) this.#places = this.#places.doubled();
  }

  /** No key may be added meanwhile. */
  *keys(): Generator<Key> {
    for (const [place, keyBytes] of this.#places.keyBytes.entries()) if (keyBytes !== 0) yield this.#keyAt(place);
  }

  /** No key may be added meanwhile. */
  *values(): Generator<Uint8Array> {
    for (const [place, keyBytes] of this.#places.keyBytes.entries()) if (keyBytes !== 0) yield this.#valueAt(place);
  }

  close(): void {
    this.#spool.close();
  }

  #placeOf(key: Key): number {
    return this.#places.find(hashKey(key), (place) => this.#keyAt(place) === key);
  }

  #keyAt(place: number): Key {
    const { offsets, keyBytes } = this.#places;
    return rawKey(this.#spool.get({ at: offsets[place] ?? 0, length: keyBytes[place] ?? 0 }).toString("latin1"));
  }

  #valueAt(place: number): Uint8Array {
    const { offsets, keyBytes, valueBytes } = this.#places;
    return this.#spool.get({ at: (offsets[place] ?? 0) + (keyBytes[place] ?? 0), length: valueBytes[place] ?? 0 });
  }
}
