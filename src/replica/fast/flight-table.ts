/**
 * The flights by key. A Map would be simpler, but it hashes each new string in V8's runtime, and rebuilds itself after
 * deletions. Chains are bounded, so keys that collide on purpose only lose the fast path.
 */
import { hashKey } from "../../base/hash.ts";
import type { Key } from "../../base/key.ts";
import { Flight } from "./flight.ts";

const BUCKETS = 1024;
const MAX_CHAIN = 16;

export class FlightTable {
  readonly #first = new Array<Flight | null>(BUCKETS).fill(null);
  /** In no order. Removing a flight moves the last one to its place. */
  readonly all: Flight[] = [];

  static hashOf(key: Key): number {
    return hashKey(key) >>> 2; // a small integer for V8
  }

  get(key: Key, hash: number): Flight | null {
    let flight = this.#first[hash % BUCKETS] ?? null;
    while (flight !== null && (flight.hash !== hash || flight.key !== key)) flight = flight.next;
    return flight;
  }

  /** Null if the chain is full. */
  add(key: Key, hash: number): Flight | null {
    const first = this.#first[hash % BUCKETS] ?? null;
    let length = 0;
    for (let other = first; other !== null; other = other.next) length++;
    if (length >= MAX_CHAIN) return null;
    const flight = new Flight(key, hash);
    flight.next = first;
    flight.place = this.all.length;
    this.#first[hash % BUCKETS] = flight;
    this.all.push(flight);
    return flight;
  }

  /** Closes the flight. May be called repeatedly. */
  remove(flight: Flight): void {
    if (flight.place < 0) return;
    const last = this.all.pop() ?? flight;
    if (last !== flight) this.all[(last.place = flight.place)] = last;
    let before = this.#first[flight.hash % BUCKETS] ?? null;
    if (before === flight) this.#first[flight.hash % BUCKETS] = flight.next;
    else {
      while (before !== null && before.next !== flight) before = before.next;
      if (before !== null) before.next = flight.next;
    }
    flight.next = null;
    flight.place = -1;
    flight.isOpen = false;
  }
}
