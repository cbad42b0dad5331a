/** SORT with STORE and without patterns, at any size. */
import type { ShownKind } from "../../../values/content.ts";
import { uint48 } from "../../../values/structures/big-endian.ts";
import { List } from "../../../values/structures/list.ts";
import { HASH_BYTES } from "../../../values/structures/member-hash.ts";
import { scoredOf, scoreText } from "../../../values/structures/sorted-set.ts";
import { mapped, sliced, sorted } from "../../../values/tasks/flows.ts";
import { readRanks } from "../../../values/tasks/ranges.ts";
import { defineTask } from "../../../values/tasks/task.ts";
import type { Flow, Work } from "../../../values/tasks/work.ts";
import { leniently, parseDouble } from "../../plans/doubles.ts";
import { refuse, textOfRefusal } from "../../plans/words.ts";

export interface Order {
  /** False: a pattern of BY has no star, so the elements keep their order. */
  isSorted: boolean;
  isDescending: boolean;
  isAlpha: boolean;
  offset: number;
  count: number;
}

interface Sorting extends Order {
  readonly kind: ShownKind | null;
  readonly size: number;
}

export function weightOf(text: string): number {
  return parseDouble(leniently(text)) ?? refuse("ERR One or more scores can't be converted into double");
}

function elementsOf(work: Work, { kind }: Sorting, from: number, to: number): Flow<string> {
  if (kind === "zset") return mapped(readRanks(work, [[from, to]]), (element) => scoredOf(element)[0]);
  return mapped(work.read(work.source(), from, to), ([key, value]) => (kind === "set" ? key.slice(HASH_BYTES) : value));
}

function ascending(work: Work, sorting: Sorting): Flow<string> {
  let index = 0;
  // Two zeros end the text and sort below any continuation of it. The index tells equal elements apart.
  const keyOf = (text: string): string =>
    `${sorting.isAlpha ? "" : scoreText(weightOf(text))}${text.replaceAll("\0", "\0\x01")}\0\0${uint48(index++)}`;
  const rows = mapped(elementsOf(work, sorting, 0, sorting.size), (text) => [keyOf(text), text] as const);
  return mapped(sorted(work, rows), ([, text]) => text);
}

/** Returns an error reply, or null. */
export const STORE_SORTED = defineTask("store sorted elements", function* (work, sorting: Sorting) {
  const { isSorted, isDescending, size, offset, count } = sorting;
  const length = Math.max(0, Math.min(count, size - offset));
  const from = isDescending ? size - offset - length : offset;
  const elements = isSorted
    ? sliced(ascending(work, sorting), from, from + length)
    : elementsOf(work, sorting, from, from + length);
  try {
    yield* work.create(function* (writer) {
      for (const batch of elements) {
        const list = new List(writer.tree);
        for (const element of batch) list.push(isDescending ? "left" : "right", element);
        yield* writer.pause();
      }
    });
    return null;
  } catch (thrown) {
    return textOfRefusal(thrown);
  }
});
