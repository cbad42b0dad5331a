/**
 * A set for any number of keys, with 11 to 22 bytes for each, outside the JavaScript heap. It stores hashes of 53 bits:
 * among a billion keys, another key is taken for a member with a probability of 1 in 9 million.
 */
const FIRST_PLACES = 1024;
const MOST_FILLED = 0.75;

export class KeySet {
  /** Open addressing with linear probing; 0 = free. The length is a power of two. */
  #places = new Float64Array(FIRST_PLACES);
  #count = 0;

  get size(): number {
    return this.#count;
  }

  add(database: number, key: string): void {
    const hash = hashOf(database, key);
    const at = this.#placeOf(hash);
    if (this.#places[at] === hash) return;
    this.#places[at] = hash;
    if (++this.#count < this.#places.length * MOST_FILLED) return;
    const old = this.#places;
    this.#places = new Float64Array(2 * old.length);
    for (const one of old) if (one !== 0) this.#places[this.#placeOf(one)] = one;
  }

  has(database: number, key: string): boolean {
    return this.#count > 0 && this.#places[this.#placeOf(hashOf(database, key))] !== 0;
  }

  #placeOf(hash: number): number {
    const places = this.#places;
    const mask = places.length - 1;
    let at = (hash & mask) >>> 0;
    while (places[at] !== 0 && places[at] !== hash) at = ((at + 1) & mask) >>> 0;
    return at;
  }
}

function hashOf(database: number, key: string): number {
  let low = scrambled(database + 1);
  let high = scrambled(key.length + 1);
  for (let at = 0; at < key.length; at++) {
    low = scrambled((low ^ key.charCodeAt(at)) + high);
    high = scrambled(high ^ low);
  }
  return Math.max(1, (high >>> 11) * 2 ** 32 + (low >>> 0));
}

/** A permutation of 32-bit numbers. The factor is 2^32 divided by the golden ratio. */
function scrambled(value: number): number {
  const product = Math.imul(value ^ (value >>> 15), 0x9e37_79b1);
  return product ^ (product >>> 14);
}
