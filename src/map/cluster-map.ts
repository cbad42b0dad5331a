/**
 * The cluster map: the nodes, their groups, and the group of each range of slots. Ranges can move between groups (M1,
 * M2). This file defines its contents and look-ups. A map is never changed: map-changes.ts makes the next version,
 * map-text.ts stores it, and move-plan.ts decides what changes.
 */
import { assert } from "../base/assert.ts";
import { SLOTS } from "../base/hash-slot.ts";

/** The first group of a cluster. It keeps the map until another group takes it over. */
export const BOOTSTRAP_GROUP = 0;

/** Neighbouring slots, both ends inclusive. */
export interface SlotInterval {
  readonly first: number;
  readonly last: number;
}

/** Nodes that hold the same keys. */
export interface MapGroup {
  /** Never used again for another group (M2). */
  readonly number: number;
  /** The group was added while the cluster ran. Only such a group receives slots. */
  readonly isAdded: boolean;
  /** Namespace of the group's keys in its members' stores. Groups that share a member have different ones. */
  readonly space: number;
  /** Node ids in the order of their replica numbers. */
  readonly members: readonly string[];
  /** The slots that the group held earlier. It never gets them back (M2). */
  readonly past: readonly SlotInterval[];
}

/**
 * - held: `group` serves
 * - copy: `group` serves, and `to` copies the slots
 * - close: like copy, but `group` begins no new writes
 * - take: `to` takes over. The move can no longer be reverted
 */
export type Stage = "held" | "copy" | "close" | "take";

/** Slots that share a holder and a stage. */
export interface SlotRange extends SlotInterval {
  readonly group: number;
  readonly stage: Stage;
  /** The new group of a range that is being moved, -1 = none. */
  readonly to: number;
  /** True if `group` got the range by a move. Then each of its replicas imports the range before it votes (M8). */
  readonly wasMoved: boolean;
  /**
   * From "close" on: the number of this attempt to close the range, drawn by the coordinator. A range with a token is
   * never split, nor merged with a neighbour.
   */
  readonly token?: number;
  /** In "take": what the replicas of the new group must hold before they vote. */
  readonly content?: RangeContent;
}

/** What a majority of the old group held of a range while it was frozen (M6). */
export interface RangeContent {
  readonly digest: string;
  /** A key without a record is a tombstone at this position, or at a lower one (F1). */
  readonly horizon: number;
}

export interface MapAddress {
  readonly host: string;
  readonly port: number;
}

/** A node with its addresses. */
export interface MapNode {
  readonly id: string;
  readonly zone: string;
  readonly peer: MapAddress;
  readonly client: MapAddress;
  readonly clusterClientPort?: number;
}

/** The node `by` is about to take the place of `node`. Until then, `node` sends its clients to other nodes (P33). */
export interface Replacement {
  readonly node: string;
  readonly by: string;
}

/** Slots that an operator wants on certain nodes. */
export interface PinnedSlots extends SlotInterval {
  readonly members: readonly string[];
}

/** The placement that operators have ordered. map/move-plan.ts derives from it which slots move. */
export interface MoveOrder {
  /** The groups that are to hold the keys, each as a list of its members. Each group gets an equal share. */
  readonly groups: readonly (readonly string[])[];
  /** By rising slot, without overlaps. */
  readonly pinned: readonly PinnedSlots[];
  /** No move begins. */
  readonly isPaused: boolean;
}

export interface ClusterMap {
  /** Begins at 1 and rises with each change. */
  readonly version: number;
  /** The number of the next new group. */
  readonly nextGroup: number;
  /** The group that keeps the map. The next version is written there. Undefined = the bootstrap group. */
  readonly home?: number | undefined;
  /** By rising number. */
  readonly groups: readonly MapGroup[];
  /** By rising slot, without gaps. Neighbouring ranges that would differ only in their slots are merged into one. */
  readonly ranges: readonly SlotRange[];
  /** Sorted node ids. Clients are advised to use these nodes last, and their replicas lead no position (P17). */
  readonly drained: readonly string[];
  /**
   * All nodes. Undefined until the first one is replaced or added: until then, only the configuration names them. A
   * node keeps its place in this list while it is in a group. Afterwards a new node can get the place
   * (map/known-nodes.ts).
   */
  readonly nodes?: readonly MapNode[] | undefined;
  /**
   * The digest of the first placement (map/placement.ts), which nodes compare when they connect. Undefined as long
   * as `nodes` is undefined.
   */
  readonly placement?: number | undefined;
  /**
   * A random text, drawn with the first order to move slots. Nodes that share no group compare it, so that they do not
   * accept the map of an older cluster with the same name.
   */
  readonly lineage?: string | undefined;
  /** A replacement that was ordered and has not taken place yet. */
  readonly replacement?: Replacement | undefined;
  /** Undefined until slots are to move for the first time. */
  readonly order?: MoveOrder | undefined;
}

/** A group of a cluster whose slots were never moved, as placement.ts places it. */
export interface PlacedGroup extends SlotInterval {
  readonly number: number;
  readonly space: number;
  readonly members: readonly string[];
}

/** The map of a cluster whose slots were never moved. `groups`: by rising number and slot, and together all slots. */
export function fixedMap(groups: readonly PlacedGroup[], version = 1, drained: readonly string[] = []): ClusterMap {
  return {
    version,
    nextGroup: groups.length,
    groups: groups.map(({ number, space, members }) => ({ number, isAdded: false, space, members, past: [] })),
    ranges: groups.map(({ number, first, last }) => heldRange({ first, last }, number, false)),
    drained,
  };
}

/** Undefined unless the cluster is a single node with one group. */
export function onlyMember({ groups }: ClusterMap): string | undefined {
  const ids = groups.flatMap(({ members }) => members);
  return ids.length === 1 ? ids[0] : undefined;
}

export function heldRange({ first, last }: SlotInterval, group: number, wasMoved: boolean): SlotRange {
  return { first, last, group, stage: "held", to: -1, wasMoved };
}

export function rangeOfSlot({ ranges }: ClusterMap, slot: number): SlotRange {
  assert(slot >= 0 && slot < SLOTS, "a slot is below 16,384");
  let low = 0;
  let high = ranges.length - 1;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((ranges[middle]?.last ?? SLOTS) < slot) low = middle + 1;
    else high = middle;
  }
  const range = ranges[low];
  assert(range !== undefined, "a map has a range for each slot");
  return range;
}

/** The group that decides the keys of the range. Clients are sent to it. */
export function holderOf({ group, stage, to }: SlotRange): number {
  return stage === "take" ? to : group;
}

export function homeOf({ home = BOOTSTRAP_GROUP }: Pick<ClusterMap, "home">): number {
  return home;
}

export function groupOf({ groups }: ClusterMap, number: number): MapGroup | undefined {
  return groups.find((group) => group.number === number);
}

/**
 * The parts of an interval that are moved one by one. They begin at multiples of `size`, so their borders stay when the
 * ranges of the map are divided and merged.
 */
export function partsOf({ first, last }: SlotInterval, size: number): SlotInterval[] {
  const parts: SlotInterval[] = [];
  for (let from = first; from <= last;) {
    const to = Math.min(last, from - (from % size) + size - 1);
    parts.push({ first: from, last: to });
    from = to + 1;
  }
  return parts;
}

/** The slots for which the condition holds, as few intervals as possible. */
export function intervalsOf(
  isMeant: (slot: number) => boolean,
  { first, last } = { first: 0, last: SLOTS - 1 },
): SlotInterval[] {
  const found: SlotInterval[] = [];
  for (let slot = first; slot <= last; slot++) {
    if (!isMeant(slot)) continue;
    const before = found.at(-1);
    if (before?.last === slot - 1) found[found.length - 1] = { first: before.first, last: slot };
    else found.push({ first: slot, last: slot });
  }
  return found;
}

export function overlaps(a: SlotInterval, b: SlotInterval): boolean {
  return a.first <= b.last && b.first <= a.last;
}

/**
 * Neighbouring slots with the same horizon: a key that is not held is a tombstone at this horizon, or at a higher one.
 */
export interface SlotHorizon extends SlotInterval {
  readonly horizon: number;
}
