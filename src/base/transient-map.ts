/**
 * A map for entries that come and go all the time, such as operations in flight.
 *
 * A plain Map is costly for that. After some deletions V8 moves the entries to a new table. The old table keeps its
 * entries and points to the new one. Once one table has reached the old generation of the garbage collector, all later
 * tables and everything in them stay alive until the next full collection. This class replaces its Map regularly, which
 * ends that chain.
 */

/** The Map is replaced after this many deletions, plus some for each entry that has to be copied. */
const DELETIONS_PER_MAP = 256;
const DELETIONS_PER_ENTRY = 4;

export class TransientMap<K, V> {
  #map = new Map<K, V>();
  #deletions = 0;

  get size(): number {
    return this.#map.size;
  }

  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  has(key: K): boolean {
    return this.#map.has(key);
  }

  set(key: K, value: V): void {
    this.#map.set(key, value);
  }

  delete(key: K): void {
    this.#map.delete(key);
    if (++this.#deletions < DELETIONS_PER_MAP + DELETIONS_PER_ENTRY * this.#map.size) return;
    this.#deletions = 0;
    this.#map = new Map(this.#map);
  }

  clear(): void {
    this.#map = new Map();
  }

  /** In the order of insertion. The map must not change during the iteration. */
  keys(): IterableIterator<K> {
    return this.#map.keys();
  }

  /** In the order of insertion. The map must not change during the iteration. */
  values(): IterableIterator<V> {
    return this.#map.values();
  }
}
