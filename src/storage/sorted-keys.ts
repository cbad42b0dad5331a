/** A map in the byte order of its keys, and pages of the engine with such a map laid over them. */
import sortedBtree from "sorted-btree";
import { type Key, rawKey } from "../base/key.ts";
import type { KeySpan, Page, PageItem } from "./native/ordered-pages.ts";

export type SortedKeys<T> = sortedBtree.default<Key, T>;

export function sortedKeys<T>(): SortedKeys<T> {
  // The package is CommonJS. Node gives it as a whole, while bundlers give its default export.
  const Tree = "default" in sortedBtree ? sortedBtree.default : sortedBtree;
  return new Tree<Key, T>(undefined, (a, b) => (a < b ? -1 : a === b ? 0 : 1));
}

/** The entries within a span, in its direction. */
export function* entriesIn<T>(map: SortedKeys<T>, { low, high, reverse }: KeySpan): Generator<readonly [Key, T]> {
  const entries = reverse ? map.entriesReversed(high === null ? undefined : rawKey(high)) : map.entries(rawKey(low));
  for (const entry of entries) {
    const [key] = entry;
    if (key >= low && (high === null || key < high)) yield entry;
    else if (!reverse || key < low) return;
  }
}

/** The part of a span that a page covers. */
export function coveredBy({ last }: Page, span: KeySpan): KeySpan {
  if (last === null) return span;
  return span.reverse ? { ...span, low: last } : { ...span, high: `${last}\0` };
}

/**
 * Changes a page by at most `limit` entries of the map, and ends it early if there are more. `exists` says whether the
 * key of an entry exists, or undefined if the page is right about it. Changed keys have no value in the result.
 */
export function overlay<T>(
  page: Page,
  span: KeySpan,
  limit: number,
  map: SortedKeys<T>,
  exists: (entry: T) => boolean | undefined,
): Page {
  if (map.size === 0) return page;
  const items: PageItem[] = [];
  const direction = span.reverse ? -1 : 1;
  let [at, left] = [0, limit];
  for (const [name, entry] of entriesIn(map, coveredBy(page, span))) {
    const [key, verdict] = [Buffer.from(name, "latin1"), exists(entry)];
    for (let item = page.items[at]; item !== undefined; item = page.items[++at]) {
      const order = direction * item.key.compare(key);
      if (order > 0) break;
      if (order < 0 || verdict === undefined) items.push(item);
    }
    if (verdict === true) items.push({ key, value: undefined });
    if (--left === 0) return { items, last: name };
  }
  return { items: items.concat(page.items.slice(at)), last: page.last };
}
