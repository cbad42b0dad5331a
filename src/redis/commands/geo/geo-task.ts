/** Stores the result of a search of places, at any size. */
import { uint48 } from "../../../values/structures/big-endian.ts";
import { hashed } from "../../../values/structures/member-hash.ts";
import { memberElement, scoredOf, scoreText, twinOf } from "../../../values/structures/sorted-set.ts";
import type { Element } from "../../../values/structures/tree-range.ts";
import { filtered, mapped, sliced, sorted, Sorter } from "../../../values/tasks/flows.ts";
import { readRanks } from "../../../values/tasks/ranges.ts";
import { defineTask } from "../../../values/tasks/task.ts";
import type { Span } from "../../plans/words.ts";
import type { Query } from "./geo-query.ts";
import { contains, distance, pointOf } from "./geometry.ts";

export interface Search extends Query {
  /** The ranks of the members near the area. */
  readonly spans: readonly Span[];
}

export const STORE_PLACES = defineTask("store places", function* (work, search: Search) {
  const { centre, shape, unit, order, count } = search;
  const placeOf = (element: Element) => pointOf(scoredOf(element)[1]);
  const distanceOf = (element: Element): number => distance(centre, placeOf(element)) / unit;
  let found = filtered(readRanks(work, search.spans), (element) => contains(centre, shape, placeOf(element)));
  if (count < Infinity && order !== null && !search.switches.has("any")) {
    const sign = order === "asc" ? 1 : -1;
    let index = 0;
    const rows = mapped(
      found,
      (element): Element => [scoreText(sign * distanceOf(element)) + uint48(index++), element[0]],
    );
    found = mapped(sorted(work, rows), ([, key]) => [key, ""]);
  }
  const byMember = (element: Element): Element =>
    search.storesDistance ? memberElement([hashed(scoredOf(element)[0]), distanceOf(element)]) : twinOf(element);
  const all = new Sorter(work);
  for (const batch of mapped(sliced(found, 0, count), byMember)) yield* all.add(batch.concat(batch.map(twinOf)));
  yield* work.create((writer) => writer.add(all.sorted()));
});
