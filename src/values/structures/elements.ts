/**
 * Ways to read the elements of a structure, which the data types share. A missing page repeats the whole run (C8),
 * so these functions name many missing pages at once.
 */
import { PAGE_MISS } from "./tree.ts";

export type Direction = "forward" | "backward";

/** Anything whose items have ranks. */
export interface Ranked<Item> {
  readonly size: number;
  range(from: number, to: number): readonly Item[];
}

const FIRST_CHUNK = 8;

/**
 * The first `most` items from one end, for a search that may stop early. Each chunk is twice as long as all before it:
 * the search reads at most three times what it needs, and is repeated only a logarithmic number of times.
 */
export function* chunksOf<Item>(all: Ranked<Item>, direction: Direction, most = all.size): Generator<readonly Item[]> {
  const { size } = all;
  const count = Math.min(size, most);
  for (let done = 0; done < count;) {
    const next = Math.min(count, Math.max(FIRST_CHUNK, 3 * done));
    yield direction === "forward" ? all.range(done, next) : all.range(size - next, size - done).toReversed();
    done = next;
  }
}

/** Like `map`, for independent reads: if one lacks a page, the others still name theirs. */
export function readEach<Input, Output>(inputs: readonly Input[], read: (input: Input) => Output): Output[] {
  const outputs: Output[] = [];
  for (const input of inputs) {
    try {
      outputs.push(read(input));
    } catch (thrown) {
      if (thrown !== PAGE_MISS) throw thrown;
    }
  }
  if (outputs.length < inputs.length) throw PAGE_MISS;
  return outputs;
}

/** Redis keeps a small structure in a compact form if no string in it is longer than this. */
export const COMPACT_BYTES = 64;
/** So many of the largest elements are within the bytes that a call may read. */
const CHECKED_AT_ONCE = 3;

/** True if there are at most `most` items, and all pass. It reads few at a time, because any of them may be huge. */
export function areFewAnd<Item>(all: Ranked<Item>, most: number, passes: (item: Item) => boolean): boolean {
  if (all.size > most) return false;
  for (let from = 0; from < all.size; from += CHECKED_AT_ONCE) {
    if (!all.range(from, from + CHECKED_AT_ONCE).every(passes)) return false;
  }
  return true;
}
