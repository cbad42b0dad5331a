/** Chooses the next step towards the plan of move-plan.ts, from the cluster map alone. Pure functions. */
import { type ClusterMap, homeOf, type MapGroup, overlaps, type SlotInterval, type SlotRange } from "./cluster-map.ts";
import { beginCopy, cancelCopy, sharesMember, withGroup } from "./map-changes.ts";
import {
  groupsByNodes,
  membersKey,
  newSlots,
  orderedNodes,
  type PlannedMove,
  plannedMoves,
  slotsByGroup,
  wantedMembers,
  within,
} from "./move-plan.ts";

export type PlanStep =
  /** Write this version of the map. */
  | { readonly kind: "change"; readonly map: ClusterMap }
  /** Copy these slots to a group, as soon as its replicas serve. */
  | { readonly kind: "copy"; readonly slots: SlotInterval; readonly to: number }
  /** All slots are in their places, or no further move can begin. */
  | { readonly kind: "none" };

/**
 * Number of new groups that are prepared at a time. With more groups, so many replicas would start at once that clients
 * notice. With only one group, the next group would not be ready when its turn comes.
 */
const GROUPS_AHEAD = 2;

/** The next step. It first cancels copies that the order no longer wants. All other moves that have begun continue. */
export function nextStep(map: ClusterMap): PlanStep {
  const { order } = map;
  if (order === undefined) return { kind: "none" };
  const moves = plannedMoves(map);
  const isWrong = (range: SlotRange): boolean =>
    (range.stage === "copy" || range.stage === "close") &&
    (order.isPaused || moves.some((one) => overlaps(one, range)));
  const wrong = map.ranges.find(isWrong);
  if (wrong !== undefined) return withoutCopy(map, wrong);
  if (order.isPaused) return { kind: "none" };
  const step = forward(map, moves);
  return withoutIdleGroups(map, moves, step) ?? step ?? withSuccessor(map, moves) ?? { kind: "none" };
}

function forward(map: ClusterMap, moves: readonly PlannedMove[]): PlanStep | null {
  return withNewGroups(map, moves) ?? nextCopy(map, moves) ?? detour(map, moves);
}

/** Cancels a copy, unless the next step would begin it again. That is so for a detour. */
function withoutCopy(map: ClusterMap, range: SlotRange): PlanStep {
  const cancelled = changeTo(cancelCopy(map, range));
  const next = cancelled.kind === "change" ? nextStep(cancelled.map) : cancelled;
  const isSame = next.kind === "copy" && next.to === range.to && next.slots.first === range.first;
  return isSame && range.last <= next.slots.last ? { kind: "none" } : cancelled;
}

function changeTo(map: ClusterMap | string): PlanStep {
  return typeof map === "string" ? { kind: "none" } : { kind: "change", map };
}

/** The newest group of these nodes that has never held any of the slots. */
function groupFor({ groups }: ClusterMap, { members, ...slots }: PlannedMove): MapGroup | undefined {
  const isFree = ({ isAdded, past }: MapGroup): boolean => isAdded && !past.some((one) => overlaps(one, slots));
  return groups.findLast((group) => membersKey(group.members) === membersKey(members) && isFree(group));
}

/** Removes groups that hold no slots and will get none, because the order was changed. */
function withoutIdleGroups(map: ClusterMap, moves: readonly PlannedMove[], next: PlanStep | null): PlanStep | null {
  const awaited = new Set(moves.map((move) => groupFor(map, move)?.number));
  if (next?.kind === "copy") awaited.add(next.to);
  const holding = new Set(map.ranges.flatMap(({ group, to }) => [group, to]));
  const isUsed = ({ number }: MapGroup): boolean =>
    number === homeOf(map) || awaited.has(number) || holding.has(number);
  const groups = map.groups.filter(isUsed);
  return groups.length === map.groups.length ? null : changeTo({ ...map, version: map.version + 1, groups });
}

/**
 * Adds groups for the next moves. Null if these moves have their groups already, or if no group can be added until
 * other groups have ended.
 */
function withNewGroups(map: ClusterMap, moves: readonly PlannedMove[]): PlanStep | null {
  let next = map;
  const wanted = new Set<string>();
  for (const move of moves) {
    const key = membersKey(move.members);
    if (wanted.size === GROUPS_AHEAD && !wanted.has(key)) break;
    if (groupFor(next, move) === undefined) {
      const added = withGroup(next, move.members);
      if (typeof added === "string") continue;
      next = { ...added, version: map.version + 1 };
    }
    wanted.add(key);
  }
  return next === map ? null : changeTo(next);
}

/** The next slots to copy. Null if none can begin to move. */
function nextCopy(map: ClusterMap, moves: readonly PlannedMove[]): PlanStep | null {
  for (const move of moves) {
    const to = groupFor(map, move);
    const [range] = within(map.ranges, move);
    if (to === undefined || range?.stage !== "held") continue;
    const slots = { first: range.first, last: range.last };
    if (typeof beginCopy(map, slots, to.number) !== "string") return { kind: "copy", slots, to: to.number };
  }
  return null;
}

/**
 * A new group can wait for the namespaces of old groups, whose last slots wait for that new group. Then the smallest
 * of these old groups gives its slots to a group that exists, and ends. From there, some slots move a second time.
 */
function detour(map: ClusterMap, moves: readonly PlannedMove[]): PlanStep | null {
  const { order, ranges } = map;
  if (order === undefined || !isBlocked(map, moves)) return null;
  const [held, byNodes, staying] = [slotsByGroup(map), groupsByNodes(map), new Set(orderedNodes(map))];
  const newest = new Set([...wantedMembers(order)].map((key) => byNodes.get(key)?.findLast(({ isAdded }) => isAdded)));
  const bySize = map.groups.toSorted((a, b) => (held.get(a.number) ?? 0) - (held.get(b.number) ?? 0));
  const [lasting, old] = [bySize.filter((one) => newest.has(one)), bySize.filter((one) => !newest.has(one))];
  for (const [at, from] of old.entries()) {
    const range = ranges.find(({ group }) => group === from.number);
    const blocked = moves.find(({ members }) => sharesMember(from, members));
    if (range === undefined || blocked === undefined || from.number === homeOf(map)) continue;
    const copies = Math.min(from.members.length, blocked.members.length);
    const successors = lasting.filter(({ members }) => membersKey(members) === membersKey(from.members));
    // A node that leaves may be dead, so it gets no further slots.
    const isSafe = ({ members }: MapGroup): boolean =>
      members.length >= copies && members.every((id) => staying.has(id) || from.members.includes(id));
    // Among old groups, slots only go to larger ones, so they cannot go round in a circle.
    const to = [...successors, ...lasting, ...old.slice(at + 1)].find(
      (one) => one.isAdded && isSafe(one) && newSlots([one], range) > 0,
    );
    if (to === undefined) continue;
    return {
      kind: "copy",
      slots: { first: range.first, last: range.first + newSlots([to], range) - 1 },
      to: to.number,
    };
  }
  return null;
}

/**
 * Groups that are to stay can use up the namespaces too. Then one of them gets a successor: a group of the same nodes
 * in another namespace. So it becomes an old group, and `detour` empties it.
 */
function withSuccessor(map: ClusterMap, moves: readonly PlannedMove[]): PlanStep | null {
  if (!isBlocked(map, moves)) return null;
  for (const members of new Map(moves.map((move) => [membersKey(move.members), move.members])).values()) {
    for (const group of map.groups.filter((one) => sharesMember(one, members))) {
      const added = withGroup(map, group.members);
      if (typeof added === "string") continue;
      const afterwards = { ...added, groups: added.groups.filter((one) => one !== group) };
      if (typeof withGroup(afterwards, members) === "string") continue;
      // A successor that got no slots would end as idle, and be added again.
      const step = forward(added, plannedMoves(added));
      if (step?.kind === "copy" && step.to === map.nextGroup) return changeTo(added);
    }
  }
  return null;
}

/** For a map in which no move can begin: whether moves are left, and none is in progress that could free a namespace. */
function isBlocked({ ranges }: ClusterMap, moves: readonly PlannedMove[]): boolean {
  return moves.length > 0 && ranges.every(({ stage }) => stage === "held");
}
