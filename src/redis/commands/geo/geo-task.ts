/** Stores the result of a search of places, at any size. */
import { uint48 } from "../../../values/structures/big-endian.js";
import { hashed } from "../../../values/structures/member-hash.js";
import { memberElement, scoredOf, scoreText, twinOf } from "../../../values/structures/sorted-set.js";
import type { Element } from "../../../values/structures/tree-range.js";
import { filtered, mapped, sliced, sorted, Sorter } from "../../../values/tasks/flows.js";
import { readRanks } from "../../../values/tasks/ranges.js";
import { defineTask } from "../../../values/tasks/task.js";
import type { Span } from "../../plans/words.js";
import type { Query } from "./geo-query.js";
import { contains, distance, pointOf } from "./geometry.js";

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
