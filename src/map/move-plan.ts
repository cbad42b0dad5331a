/**
 * Computes which slots move where, from the cluster map alone. So no plan has to be stored, and each node computes the
 * same one. The map names the groups that are to hold the keys (MoveOrder). Each group gets about an equal share of the
 * slots, and as many slots as possible stay where they are. Pure functions.
 */
import {
  BOOTSTRAP_GROUP,
  homeOf,
  type MapGroup,
  type MoveOrder,
  overlaps,
  type SlotInterval,
  type ClusterMap,
  type SlotRange,
} from "./cluster-map.ts";
import { SLOTS } from "../base/hash-slot.ts";
import { areSeparate } from "./placement.ts";

/** Slots that are to be held by a group of these nodes. */
export interface PlannedMove extends SlotInterval {
  readonly members: readonly string[];
}

/** Results of `membersKey`. Most lists of members are the same objects in the next version of the map. */
const keys = new WeakMap<readonly string[], string>();

/** Equal for the same nodes in any order. */
export function membersKey(members: readonly string[]): string {
  return keys.getOrInsertComputed(members, () => members.toSorted().join("\n"));
}

/** All slots that are not where the order wants them, by rising slot. Empty if the map has no order. */
export function plannedMoves(map: ClusterMap): readonly PlannedMove[] {
  const { order } = map;
  if (order === undefined) return [];
  const byNodes = groupsByNodes(map);
  const mustLeave = leavingTest(map, byNodes);
  const nodes = new Map(map.groups.map((group) => [group.number, mustLeave(group) ? "" : membersKey(group.members)]));
  const nodesOf = ({ group, stage, to }: SlotRange): string => nodes.get(stage === "held" ? group : to) ?? "";
  const moves: PlannedMove[] = [];
  for (const { members, ...slots } of order.pinned) {
    for (const range of within(map.ranges, slots)) {
      if (nodesOf(range) !== membersKey(members)) moves.push({ first: range.first, last: range.last, members });
    }
  }
  const others = without(map.ranges, order.pinned);
  const held = new Map<string, number>();
  for (const range of others) held.set(nodesOf(range), (held.get(nodesOf(range)) ?? 0) + sizeOf(range));
  const shares = sharesOf(order, byNodes, held, others);
  const free: SlotInterval[] = [];
  for (const range of others) {
    const share = shares.get(nodesOf(range));
    const kept = Math.min(sizeOf(range), share?.left ?? 0);
    if (share !== undefined) share.left -= kept;
    if (kept < sizeOf(range)) free.push({ first: range.first + kept, last: range.last });
  }
  return [...moves, ...distributed(free, [...shares.values()])].toSorted((a, b) => a.first - b.first);
}

type GroupsByNodes = ReadonlyMap<string, readonly MapGroup[]>;

/** The groups of the same nodes, by rising number. */
export function groupsByNodes({ groups }: ClusterMap): GroupsByNodes {
  return Map.groupBy(groups, ({ members }) => membersKey(members));
}

/** The share of slots that the order gives to certain nodes. */
interface Share {
  readonly members: readonly string[];
  /** Present groups of these members that can receive slots. */
  readonly groups: readonly MapGroup[];
  /** Number of slots that are not assigned yet. */
  left: number;
}

/** All shares, by `membersKey`. */
function sharesOf(
  { groups }: MoveOrder,
  byNodes: GroupsByNodes,
  held: ReadonlyMap<string, number>,
  slots: readonly SlotInterval[],
): Map<string, Share> {
  const total = slots.reduce((sum, one) => sum + sizeOf(one), 0);
  const sizes = sharesLike(
    groups.map((members) => held.get(membersKey(members)) ?? 0),
    total,
  );
  return new Map(
    groups.map((members, i) => {
      const key = membersKey(members);
      const added = (byNodes.get(key) ?? []).filter(({ isAdded }) => isAdded);
      return [key, { members, groups: added, left: sizes[i] ?? 0 }];
    }),
  );
}

/**
 * How far a share may be from the average. If shares had to be exactly equal, every change would move a few slots of
 * each group.
 */
const SHARE_SLACK = 1 / 32;

/** The size of each share. `held`: how many slots each one holds already. */
export function sharesLike(held: readonly number[], total: number): number[] {
  const average = total / held.length;
  const [least, most] = [Math.floor(average * (1 - SHARE_SLACK)), Math.ceil(average * (1 + SHARE_SLACK))];
  const sizes = held.map((size) => Math.min(most, Math.max(least, size)));
  let rest = total - sizes.reduce((sum, size) => sum + size, 0);
  const [step, end] = rest > 0 ? [1, most] : [-1, least];
  // Groups that get or give slots anyway change first.
  const isChanging = (i: number): boolean => held[i] !== sizes[i];
  const all = [...sizes.keys()];
  for (const some of [all.filter(isChanging), all]) {
    while (rest !== 0 && some.some((i) => sizes[i] !== end)) {
      for (const i of some) {
        if (rest === 0 || sizes[i] === end) continue;
        sizes[i] = (sizes[i] ?? 0) + step;
        rest -= step;
      }
    }
  }
  return sizes;
}

/**
 * Assigns the free slots to shares. It prefers shares with a group that has never held these slots. Any other share
 * would need a new group of the same nodes, because a slot never returns to a group (M2).
 */
function distributed(free: readonly SlotInterval[], shares: readonly Share[]): PlannedMove[] {
  const moves: PlannedMove[] = [];
  for (const { first, last } of free) {
    for (let from = first; from <= last;) {
      const slots = { first: from, last };
      const open = shares.filter(({ left }) => left > 0);
      const share = open.find((one) => newSlots(one.groups, slots) > 0) ?? open[0];
      if (share === undefined) break;
      const size = Math.min(share.left, newSlots(share.groups, slots) || sizeOf(slots));
      moves.push({ first: from, last: from + size - 1, members: share.members });
      share.left -= size;
      from += size;
    }
  }
  return moves;
}

/** How many of the slots, from the first one on, can go to one of the groups that has never held them. */
export function newSlots(groups: readonly MapGroup[], { first, last }: SlotInterval): number {
  if (groups.length === 0) return last - first + 1;
  const ends = groups.map(({ past }) => {
    const held = past.find((one) => one.last >= first);
    return Math.min(last + 1, held?.first ?? last + 1);
  });
  return Math.max(0, Math.max(...ends) - first);
}

/**
 * Limit for groups with the same members. Slots that return to the same nodes need a new group (M2), so the oldest
 * groups give their slots away.
 */
const GROUPS_OF_SAME_NODES = 2;

/**
 * Returns a test for groups that must give all their slots away. That includes the first group of a cluster that began
 * with one group: its keys have no namespace, so its digests cover the keys of all groups of a node.
 *
 * A group of the first placement cannot receive slots. So when groups become separate, its nodes form a second one for the
 * larger part of their share. The first one then leaves too, because one group is cheaper than two.
 */
function leavingTest(map: ClusterMap, byNodes: GroupsByNodes): (group: MapGroup) => boolean {
  const wanted = map.order?.groups ?? [];
  const leastSlots = areSeparate(wanted) ? SLOTS / wanted.length / 2 : 0;
  const held = slotsByGroup(map);
  return ({ number, members, isAdded }) => {
    if (number === BOOTSTRAP_GROUP && map.placement === 0) return true;
    if (!isAdded && (held.get(number) ?? 0) < leastSlots) return true;
    const newer = (byNodes.get(membersKey(members)) ?? []).filter((one) => one.number > number);
    return newer.length >= GROUPS_OF_SAME_NODES;
  };
}

export function slotsByGroup({ ranges }: ClusterMap): ReadonlyMap<number, number> {
  const held = new Map<number, number>();
  for (const range of ranges) held.set(range.group, (held.get(range.group) ?? 0) + sizeOf(range));
  return held;
}

/** The `membersKey` of each group that the order names. */
export function wantedMembers({ groups, pinned }: MoveOrder): ReadonlySet<string> {
  return new Set([...groups, ...pinned.map(({ members }) => members)].map(membersKey));
}

/** The groups that can take over the cluster map, best first. Empty if the map's present group is to stay. */
export function nextHomes(map: ClusterMap): readonly MapGroup[] {
  const { order, groups } = map;
  if (order === undefined) return [];
  const wanted = wantedMembers(order);
  const mustLeave = leavingTest(map, groupsByNodes(map));
  const staying = groups.filter((group) => wanted.has(membersKey(group.members)) && !mustLeave(group));
  return staying.some(({ number }) => number === homeOf(map)) ? [] : staying;
}

/** The nodes that are to hold keys, sorted. */
export function orderedNodes({ order, groups }: ClusterMap): readonly string[] {
  const wanted = order === undefined ? groups : [...order.groups.map((members) => ({ members })), ...order.pinned];
  return [...new Set(wanted.flatMap(({ members }) => members))].toSorted();
}

export function sizeOf({ first, last }: SlotInterval): number {
  return last - first + 1;
}

/** The parts of the ranges that lie in `slots`. */
export function within(ranges: readonly SlotRange[], slots: SlotInterval): SlotRange[] {
  return ranges
    .filter((range) => overlaps(range, slots))
    .map((range) => ({
      ...range,
      first: Math.max(range.first, slots.first),
      last: Math.min(range.last, slots.last),
    }));
}

/** The parts of the ranges outside of `taken`, which is sorted. */
function without(ranges: readonly SlotRange[], taken: readonly SlotInterval[]): SlotRange[] {
  return ranges.flatMap((range) => {
    const parts: SlotRange[] = [];
    let from = range.first;
    for (const { first, last } of taken.filter((one) => overlaps(one, range))) {
      if (first > from) parts.push({ ...range, first: from, last: first - 1 });
      from = last + 1;
    }
    return from <= range.last ? [...parts, { ...range, first: from }] : parts;
  });
}
