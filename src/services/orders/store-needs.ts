/** How large a new store must be to hold the keys and the values of a node. Pure functions. */
import type { ClusterMap } from "../../map/index.ts";
import { FILLED_SHARE } from "../../map/move-objections.ts";
import { type CopyReport, gapOf } from "../monitoring/copies.ts";
import type { JudgedStatus } from "../monitoring/problems.ts";

/** The engine takes entries of up to a quarter of an extent, and a new volume has 64 extents. */
export const ENTRIES_PER_EXTENT = 4;
const EXTENTS_PER_VOLUME = 64;
/** Stores of one configured size differ this much, because each volume is rounded to whole extents. */
const SAME_SIZE = 0.95;
const MIB = 2 ** 20;

/** The size of a new volume that takes an entry of this size. */
export function volumeBytesFor(entryBytes: number): number {
  return entryBytes * ENTRIES_PER_EXTENT * EXTENTS_PER_VOLUME;
}

/** A value for `storage.size` that gives at least these bytes. */
export function asSetting(bytes: number): string {
  return `${Math.ceil(bytes / MIB) + 1}MiB`;
}

/** The nodes that share slots with this one, and the node itself. */
export function neighboursOf(node: string, { groups }: ClusterMap): string[] {
  return [...new Set(groups.flatMap(({ members }) => (members.includes(node) ? members : [])))];
}

function slotsOf(node: string, { groups, ranges }: ClusterMap): number {
  const own = groups.filter(({ members }) => members.includes(node)).map(({ number }) => number);
  return ranges.reduce((sum, { group, first, last }) => sum + (own.includes(group) ? last - first + 1 : 0), 0);
}

/**
 * Includes free space for merge. But a store as large as the smallest present one is enough, so that a disk can be replaced in a
 * cluster that is nearly full. Only a complete copy knows its size. Otherwise the neighbours give an estimate, by their numbers of
 * slots. Slots can differ in size, so an estimate never demands more than the smallest neighbour has.
 */
export function bytesNeededFor(
  node: string,
  map: ClusterMap,
  reports: ReadonlyMap<string, CopyReport & Pick<JudgedStatus, "space">>,
): number {
  let estimatedBytes = 0;
  let leastLimitBytes = Infinity;
  for (const id of neighboursOf(node, map)) {
    const space = reports.get(id)?.space;
    const scale = slotsOf(node, map) / slotsOf(id, map);
    if (space === undefined || !Number.isFinite(scale)) continue;
    estimatedBytes = Math.max(estimatedBytes, scale * liveBytesOf(space));
    // Its old store may be the one that is too small.
    if (id !== node) leastLimitBytes = Math.min(leastLimitBytes, space.limitBytes);
  }
  const own = reports.get(node);
  if (own === undefined || gapOf(node, own) !== null)
    return Math.min(estimatedBytes / FILLED_SHARE, leastLimitBytes * SAME_SIZE);
  const liveBytes = liveBytesOf(own.space);
  const enoughBytes = Math.min(leastLimitBytes, own.space.limitBytes) * SAME_SIZE;
  return Math.min(liveBytes / FILLED_SHARE, Math.max(liveBytes, enoughBytes));
}

function liveBytesOf({ liveBytes, limitBytes }: JudgedStatus["space"]): number {
  return Math.min(liveBytes, limitBytes);
}
