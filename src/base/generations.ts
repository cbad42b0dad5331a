/**
 * A cache of two generations. An entry stays until the second change of generations after it was set. The owner decides
 * when that happens, by time or by size. No entry needs a timestamp, and nothing is ever scanned.
 */
export class Generations<Key, Value> {
  #young = new Map<Key, Value>();
  #old = new Map<Key, Value>();

  get isEmpty(): boolean {
    return this.#young.size === 0 && this.#old.size === 0;
  }

  /** The entries that were set since the last change of generations. */
  get youngSize(): number {
    return this.#young.size;
  }

  get(key: Key): Value | undefined {
    return this.#young.get(key) ?? this.#old.get(key);
  }

  set(key: Key, value: Value): void {
    this.#young.set(key, value);
  }

  delete(key: Key): void {
    this.#young.delete(key);
    this.#old.delete(key);
  }

  /** Begins a new generation. Returns the entries that this drops. */
  age(): ReadonlyMap<Key, Value> {
    const dropped = this.#old;
    if (dropped.size > 0) for (const key of this.#young.keys()) dropped.delete(key);
    this.#old = this.#young;
    this.#young = new Map();
    return dropped;
  }

  clear(): void {
    this.#young = new Map();
    this.#old = new Map();
  }
}
