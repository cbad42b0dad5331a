/** Which groups hold which slots, in the forms that readers of all keys compare. */
import { hashBytes } from "../base/hash.ts";
import type { ClusterMap } from "./cluster-map.ts";
import { placedGroups } from "./stored-map.ts";
import type { Group, Placement } from "./placement.ts";

/** A number that changes when slots get another group. */
export function digestOf(map: ClusterMap, placement: Placement): number {
  if (map.order === undefined) return map.placement ?? placement.digest;
  return hashBytes(new TextEncoder().encode(placesOf(placedGroups(map)))) >>> 0;
}

/** A text for comparisons: two lists give the same text if they assign every slot to the same group. */
export function placesOf(groups: readonly Group[]): string {
  return JSON.stringify(groups.map(({ number, first, last }) => [number, first, last]));
}

/** The groups that hold slots, each once. */
export function holdingGroups(map: ClusterMap): readonly Group[] {
  const byNumber = new Map(placedGroups(map).map((group) => [group.number, group]));
  return [...byNumber.values()].toSorted((a, b) => a.number - b.number);
}
