/**
 * Finds the most used keys in bounded memory, with the Space-Saving algorithm (Metwally, Agrawal and El Abbadi, 2005)
 * on a sample of the operations.
 *
 * A key with more than 1/COUNTERS of the operations always has a counter. The possible error of each count is known.
 * All counts are halved once per minute, so that old load loses weight.
 */
import type { Key } from "../../base/key.ts";
import type { Random } from "../../base/random.ts";

/** Number of keys with a counter. */
const COUNTERS = 256;
/** One in this many operations is counted. The choice is random, because clients can have a regular pattern. */
const SAMPLE = 16;
const HALVING_MS = 60_000;

export interface HotKey {
  readonly key: Key;
  /** Estimated number of operations: the sampled ones, times the sampling rate. */
  readonly count: number;
  /** The true count is at most this much lower. */
  readonly excess: number;
}

interface Counter {
  count: number;
  excess: number;
}

export class HotKeys {
  readonly #counters = new Map<Key, Counter>();
  readonly #random: Random;
  #untilNext = 1;
  /** No counter is lower. */
  #floor = 0;
  #halvedMs = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  note(key: Key): void {
    if (--this.#untilNext > 0) return;
    this.#untilNext = 1 + this.#random.below(2 * SAMPLE - 1);
    this.#count(key);
  }

  #count(key: Key): void {
    const counter = this.#counters.get(key);
    if (counter !== undefined) counter.count++;
    else if (this.#counters.size < COUNTERS) this.#counters.set(key, { count: 1, excess: 0 });
    else this.#replaceLeast(key);
  }

  /** Replaces the key with the lowest count. The new key inherits that count, which becomes its possible error. */
  #replaceLeast(key: Key): void {
    let least: Key | null = null;
    let lowest = Number.POSITIVE_INFINITY;
    for (const [other, { count }] of this.#counters) {
      if (count >= lowest) continue;
      lowest = count;
      least = other;
      if (count === this.#floor) break;
    }
    if (least === null) return;
    this.#floor = lowest;
    this.#counters.delete(least);
    this.#counters.set(key, { count: lowest + 1, excess: lowest });
  }

  /** The keys with the highest counts, in descending order. */
  top(most: number): readonly HotKey[] {
    return [...this.#counters]
      .toSorted(([, a], [, b]) => b.count - a.count)
      .slice(0, most)
      .map(([key, { count, excess }]) => ({ key, count: count * SAMPLE, excess: excess * SAMPLE }));
  }

  /** Called periodically. Halves the counts when their time has come. */
  fade(nowMs: number): void {
    if (this.#halvedMs === 0) this.#halvedMs = nowMs;
    if (nowMs - this.#halvedMs < HALVING_MS) return;
    this.#halvedMs = nowMs;
    this.#floor = 0;
    for (const [key, counter] of this.#counters) {
      counter.count = Math.floor(counter.count / 2);
      counter.excess = Math.floor(counter.excess / 2);
      if (counter.count === 0) this.#counters.delete(key);
    }
  }
}
