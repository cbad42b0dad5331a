/**
 * A uniform sample of the keys that operations use, in bounded memory. It takes each key until it is full. Then it drops half of
 * them, and takes half as many from then on. So it is exact under a light load, and costs a heavy one only a countdown.
 */
import { clientBytes, databaseKey, databaseOf, type Key, rawKey } from "../../base/key.ts";
import type { Random } from "../../base/random.ts";

const MOST_KEYS = 1024;
/** Of a key, with its namespace. Longer prefixes are not found. */
const KEPT_BYTES = 128;
const MOST_LEVELS = 3;
const PREFIX = /[^/:]*[/:]+/gy;

export class KeySample {
  /** The number of operations for which each key stands. */
  weight = 1;
  keys: Key[] = [];
  readonly #random: Random;
  #untilNext = 1;

  constructor(random: Random) {
    this.#random = random;
  }

  note(key: Key): void {
    if (--this.#untilNext === 0) this.#take(key);
  }

  /** All choices are random, because clients can have a regular pattern. */
  #take(key: Key): void {
    this.keys.push(key.length <= KEPT_BYTES ? key : startOf(key));
    if (this.keys.length === MOST_KEYS) {
      const choices = Array.from({ length: MOST_KEYS / 2 }, () => this.#random.below(2));
      this.keys = this.keys.filter((_, at) => choices[at >> 1] === (at & 1));
      this.weight *= 2;
    }
    this.#untilNext = 1 + this.#random.below(2 * this.weight - 1);
  }
}

/** A copy, because a slice would keep the whole key in memory. */
function startOf(key: Key): Key {
  return rawKey(Buffer.from(key.slice(0, KEPT_BYTES), "latin1").toString("latin1"));
}

/** The first three prefixes that end with "/" or ":". A key without one has the empty prefix. */
export function prefixesOf(key: Key): Key[] {
  const name = clientBytes(key);
  const database = databaseOf(key);
  const ends = name
    .matchAll(PREFIX)
    .take(MOST_LEVELS)
    .map((part) => part.index + part[0].length)
    .toArray();
  return (ends.length === 0 ? [0] : ends).map((end) => databaseKey(database, name.slice(0, end)));
}
