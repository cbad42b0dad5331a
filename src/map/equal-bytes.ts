/**
 * Divides the slots so that each group holds the same number of bytes, rather than the same number of slots. For this,
 * each slot is pinned to a group. The slot stays there until nodes join or leave, or until the next `rebalanced`. Pure
 * functions.
 */
import { SLOTS } from "../base/hash-slot.ts";
import { groupOf, holderOf, type MoveOrder, type PinnedSlots, type ClusterMap } from "./cluster-map.ts";
import { membersKey } from "./move-plan.ts";

/** A group, and the bytes in the slots that are assigned to it. */
interface Share {
  readonly members: readonly string[];
  bytes: number;
}

/** All slots, each pinned to the members of a group. `bytes`: size of the keys in each slot. */
export function slotsWithEqualBytes(
  { groups }: MoveOrder,
  map: ClusterMap,
  bytes: ArrayLike<number>,
): readonly PinnedSlots[] {
  const sizeOf = (slot: number): number => bytes[slot] ?? 0;
  const shares = new Map(groups.map((members) => [membersKey(members), { members, bytes: 0 }]));
  const bySlot = new Array<Share | undefined>(SLOTS).fill(undefined);
  let total = 0;
  for (const range of map.ranges) {
    const share = shares.get(membersKey(groupOf(map, holderOf(range))?.members ?? []));
    for (let slot = range.first; slot <= range.last; slot++) {
      total += sizeOf(slot);
      if (share === undefined) continue;
      share.bytes += sizeOf(slot);
      bySlot[slot] = share;
    }
  }
  const average = total / groups.length;
  // From the end, because the plan moves the first slots first.
  for (let slot = SLOTS - 1; slot >= 0; slot--) {
    const share = bySlot[slot];
    const size = sizeOf(slot);
    // A group gives a slot away if it is closer to the average without the slot.
    if (share === undefined || size === 0 || share.bytes - average <= size / 2) continue;
    share.bytes -= size;
    bySlot[slot] = undefined;
  }
  distribute(bySlot, [...shares.values()], average, sizeOf);
  return pinned(bySlot);
}

/**
 * Assigns the slots that were given away. Neighbouring slots go to the same group until it has its share. Some groups
 * keep more than the average, so the others get less than they need, all in the same proportion.
 */
function distribute(
  bySlot: (Share | undefined)[],
  shares: readonly Share[],
  average: number,
  sizeOf: (slot: number) => number,
): void {
  let left = bySlot.reduce((sum, holder, slot) => sum + (holder === undefined ? sizeOf(slot) : 0), 0);
  let taker: Share | undefined;
  let most = 0;
  for (const [slot, holder] of bySlot.entries()) {
    if (holder !== undefined) continue;
    const size = sizeOf(slot);
    if (taker === undefined || taker.bytes + size / 2 > most) {
      taker = shares.toSorted((a, b) => a.bytes - b.bytes)[0];
      const needed = shares.reduce((sum, { bytes }) => sum + Math.max(0, average - bytes), 0);
      if (taker !== undefined) most = taker.bytes + ((average - taker.bytes) * left) / Math.max(1, left, needed);
    }
    if (taker !== undefined) taker.bytes += size;
    left -= size;
    bySlot[slot] = taker;
  }
}

function pinned(bySlot: readonly (Share | undefined)[]): readonly PinnedSlots[] {
  const all: PinnedSlots[] = [];
  for (const [slot, share] of bySlot.entries()) {
    const before = all.at(-1);
    const members = share?.members ?? [];
    if (before?.members === members) all[all.length - 1] = { ...before, last: slot };
    else all.push({ first: slot, last: slot, members });
  }
  return all;
}

/**
 * The slots that operators have pinned. If all slots are pinned, that stems from an order for equal bytes. Those pins
 * are left out, because they would keep new nodes empty.
 */
export function pinnedByHand({ pinned: all }: MoveOrder): readonly PinnedSlots[] {
  const count = all.reduce((sum, { first, last }) => sum + last - first + 1, 0);
  return count === SLOTS ? [] : all;
}
