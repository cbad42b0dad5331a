/** Walks through whole structures, with few of their elements in memory. */
import { type Field, type Hash, ORDERED_FIELDS } from "../../values/structures/hash.ts";
import type { ConsumerGroup, PendingEntry } from "../../values/structures/stream-group.ts";
import { MAX_ID } from "../../values/structures/stream-id.ts";

const ELEMENTS_AT_ONCE = 128;

export function* inSlices<T>(all: {
  readonly size: number;
  range(from: number, to: number): readonly T[];
}): Generator<T> {
  for (let from = 0; from < all.size; from += ELEMENTS_AT_ONCE) yield* all.range(from, from + ELEMENTS_AT_ONCE);
}

/** Those of a small hash or set come in the order of their insertion. */
export function fieldsOf(hash: Hash): Iterable<Field> {
  return hash.size <= ORDERED_FIELDS ? hash.entries() : inSlices(hash);
}

export function* pendingOf(group: ConsumerGroup, consumer?: string): Generator<PendingEntry> {
  for (let first = 0n; first <= MAX_ID;) {
    const some = group.pending(first, MAX_ID, ELEMENTS_AT_ONCE, consumer);
    yield* some;
    first = (some.at(-1)?.id ?? MAX_ID) + 1n;
  }
}
