/**
 * The steps of a move as changes of the cluster map (M2 to M9, M13). Each returns the next version, or a text that says
 * why the step is not possible from this map. A new version is written only if the map that it was made from is still
 * the newest (M1). If another node was quicker, the step is computed again.
 */
import { SLOTS } from "../base/hash-slot.ts";
import {
  BOOTSTRAP_GROUP,
  groupOf,
  heldRange,
  homeOf,
  type MapGroup,
  type RangeContent,
  overlaps,
  type SlotInterval,
  type ClusterMap,
  type SlotRange,
  type Stage,
} from "./cluster-map.ts";

/**
 * A node is in at most this many groups. Its store has a namespace for each group, and one more for the node's own
 * records.
 */
export const MAX_GROUPS_OF_NODE = 15;

/** Adds a group without slots. Its members bootstrap it before a range moves to it (M2). */
export function withGroup(map: ClusterMap, members: readonly string[]): ClusterMap | string {
  const isOdd = members.length % 2 === 1;
  if (!isOdd || new Set(members).size !== members.length) return "a group has an odd number of different nodes";
  const space = freeSpace(map.groups, members);
  if (space >= MAX_GROUPS_OF_NODE) return `a node is in at most ${String(MAX_GROUPS_OF_NODE)} groups`;
  const group = { number: map.nextGroup, isAdded: true, space, members: [...members], past: [] };
  return { ...map, version: map.version + 1, nextGroup: map.nextGroup + 1, groups: [...map.groups, group] };
}

/** The first namespace that none of these nodes uses. */
export function freeSpace(groups: readonly Pick<MapGroup, "members" | "space">[], members: readonly string[]): number {
  const taken = new Set(groups.filter((group) => sharesMember(group, members)).map(({ space }) => space));
  // Namespace 0 is reserved for the bootstrap group, because any node may join that group later.
  let space = 1;
  while (taken.has(space)) space++;
  return space;
}

export function sharesMember(group: Pick<MapGroup, "members">, members: readonly string[]): boolean {
  return group.members.some((id) => members.includes(id));
}

/** The group `to` begins to copy the slots (M3). Their holder continues to serve. */
export function beginCopy(map: ClusterMap, slots: SlotInterval, to: number): ClusterMap | string {
  const target = groupOf(map, to);
  if (target === undefined) return `there is no group ${String(to)}`;
  if (!target.isAdded) return `group ${String(to)} was not added, so it receives no slots`;
  if (target.past.some((past) => overlaps(past, slots))) return "a group never gets a slot back";
  return changeRanges(map, slots, ["held"], (range) => {
    if (range.group === to) return `group ${String(to)} holds these slots`;
    return { ...range, stage: "copy", to };
  });
}

/** Ends a copy without any other effect (M3). */
export function cancelCopy(map: ClusterMap, slots: SlotInterval): ClusterMap | string {
  return changeRanges(map, slots, ["copy", "close"], (range) => heldRange(range, range.group, range.wasMoved));
}

/**
 * The old group begins no new writes, so that none is in progress when the new group takes over. `token`: a number that
 * differs for each attempt.
 */
export function close(map: ClusterMap, slots: SlotInterval, token: number): ClusterMap | string {
  return changeRanges(map, slots, ["copy"], (range) => ({ ...range, stage: "close", token }));
}

/** The old group begins new writes again. */
export function reopen(map: ClusterMap, slots: SlotInterval): ClusterMap | string {
  return changeRanges(map, slots, ["close"], ({ token: _, ...range }) => ({ ...range, stage: "copy" }));
}

/** The new group takes the slots over. From here on a move only goes forward (M7). */
export function take(map: ClusterMap, slots: SlotInterval, content: RangeContent): ClusterMap | string {
  return changeRanges(map, slots, ["close"], (range) => ({ ...range, stage: "take", content }));
}

/**
 * The new group holds the slots, and the old one drops them. An old group that has no slots left ends, unless it keeps
 * the map (M9).
 */
export function complete(map: ClusterMap, slots: SlotInterval): ClusterMap | string {
  const left: SlotRange[] = [];
  const next = changeRanges(map, slots, ["take"], (range) => {
    left.push(range);
    return heldRange(range, range.to, true);
  });
  if (typeof next === "string") return next;
  const groups = map.groups.map((group) => {
    const lost = left.filter((range) => range.group === group.number);
    return lost.length === 0 ? group : { ...group, past: joined([...group.past, ...lost]) };
  });
  const isNeeded = ({ number, past }: MapGroup): boolean =>
    number === homeOf(map) ||
    past.length === 0 ||
    next.ranges.some((range) => range.group === number || range.to === number);
  return { ...next, groups: groups.filter(isNeeded) };
}

/** The group `to` keeps the map from now on. This version is the last one that is written in the old group (M13). */
export function moveHome(map: ClusterMap, to: number): ClusterMap | string {
  if (groupOf(map, to) === undefined) return `there is no group ${String(to)}`;
  if (homeOf(map) === to) return `group ${String(to)} keeps the cluster map`;
  return { ...map, version: map.version + 1, home: to === BOOTSTRAP_GROUP ? undefined : to };
}

/** Changes the part of each range that lies in `slots`. All these ranges must be in one of the `stages`. */
function changeRanges(
  map: ClusterMap,
  slots: SlotInterval,
  stages: readonly Stage[],
  change: (range: SlotRange) => SlotRange | string,
): ClusterMap | string {
  const { first, last } = slots;
  if (!Number.isInteger(first) || !Number.isInteger(last) || first < 0 || first > last || last >= SLOTS) {
    return "slots are numbered from 0 to 16383";
  }
  const ranges: SlotRange[] = [];
  for (const range of map.ranges) {
    if (!overlaps(range, slots)) {
      ranges.push(range);
      continue;
    }
    if (!stages.includes(range.stage))
      return `slots ${String(range.first)}-${String(range.last)} are in stage ${range.stage}`;
    if (range.token !== undefined && (range.first < first || range.last > last))
      return `slots ${String(range.first)}-${String(range.last)} move together`;
    const changed = change({ ...range, first: Math.max(range.first, first), last: Math.min(range.last, last) });
    if (typeof changed === "string") return changed;
    if (range.first < first) ranges.push({ ...range, last: first - 1 });
    ranges.push(changed);
    if (range.last > last) ranges.push({ ...range, first: last + 1 });
  }
  return { ...map, version: map.version + 1, ranges: merged(ranges) };
}

/** Combines neighbours that differ only in their slots. */
function merged(ranges: readonly SlotRange[]): SlotRange[] {
  const result: SlotRange[] = [];
  for (const range of ranges) {
    const before = result.at(-1);
    if (before !== undefined && isAlike(before, range)) result[result.length - 1] = { ...before, last: range.last };
    else result.push(range);
  }
  return result;
}

export function isAlike(a: SlotRange, b: SlotRange): boolean {
  const isOne = a.group === b.group && a.stage === b.stage && a.to === b.to && a.wasMoved === b.wasMoved;
  return isOne && a.token === undefined && b.token === undefined;
}

function joined(intervals: readonly SlotInterval[]): SlotInterval[] {
  const result: SlotInterval[] = [];
  for (const { first, last } of [...intervals].sort((a, b) => a.first - b.first)) {
    const before = result.at(-1);
    if (before !== undefined && before.last + 1 >= first) result[result.length - 1] = { first: before.first, last };
    else result.push({ first, last });
  }
  return result;
}
