// Goal: groups hold about the same number of bytes, whatever the sizes of the slots, and slots stay where they can. Method: random
// sizes.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { SLOTS } from "../../src/base/hash-slot.ts";
import { fixedMap, type MoveOrder } from "../../src/map/cluster-map.ts";
import { pinnedByHand, slotsWithEqualBytes } from "../../src/map/equal-bytes.ts";
import { placementOf } from "../../src/map/placement.ts";

function ordered(nodes: number) {
  const placement = placementOf(
    Array.from({ length: nodes }, (_, i) => ({ id: `n${String(i)}`, zone: `z${String(i % 3)}` })),
  );
  if (typeof placement === "string") throw new Error(placement);
  const order: MoveOrder = { groups: placement.groups.map(({ members }) => members), pinned: [], isPaused: false };
  return { map: fixedMap(placement.groups), order };
}

it("gives each group an equal share of the bytes", async () => {
  const sizes = fc.record({
    nodes: fc.constantFrom(6, 12, 30),
    seed: fc.nat(1e6),
    // A part of the slots has many times as much as the others.
    heavy: fc.integer({ min: 1, max: 30 }),
    part: fc.integer({ min: 1, max: SLOTS }),
  });
  await fc.assert(
    fc.property(sizes, ({ nodes, seed, heavy, part }) => {
      const { map, order } = ordered(nodes);
      const bytes = Array.from(
        { length: SLOTS },
        (_, slot) => ((slot * 7919 + seed) % 1000) * (slot < part ? heavy : 1),
      );
      const pinned = slotsWithEqualBytes(order, map, bytes);
      const held = new Map<string, number>();
      let next = 0;
      for (const { first, last, members } of pinned) {
        expect(first).toBe(next);
        next = last + 1;
        const sum = bytes.slice(first, next).reduce((all, one) => all + one, 0);
        held.set(members.join(), (held.get(members.join()) ?? 0) + sum);
      }
      expect(next).toBe(SLOTS);
      const average = bytes.reduce((all, one) => all + one, 0) / order.groups.length;
      // Slots are not divided. In thousands of runs, no share was further from the average than its largest slot.
      const most = 1.5 * Math.max(...bytes);
      for (const sum of held.values()) expect(Math.abs(sum - average)).toBeLessThan(most);
      expect(held.size).toBe(order.groups.length);
    }),
    { numRuns: 30 },
  );
});

it("moves nothing if the shares are equal already, and no slot that is larger than a share", () => {
  const { map, order } = ordered(6);
  const even = new Array<number>(SLOTS).fill(5);
  expect(slotsWithEqualBytes(order, map, even)).toHaveLength(8);
  const one = even.with(0, 1e6);
  const [first, second] = slotsWithEqualBytes(order, map, one);
  expect(first).toEqual({ first: 0, last: 0, members: order.groups[0] });
  expect(second?.members).not.toEqual(order.groups[0]);
});

it("keeps what operators have pinned when nodes join, and forgets an order by bytes", () => {
  const { map, order } = ordered(6);
  const byHand = [{ first: 0, last: 9, members: ["n0", "n1", "n2"] }];
  expect(pinnedByHand({ ...order, pinned: byHand })).toEqual(byHand);
  const pinned = slotsWithEqualBytes(order, map, new Array<number>(SLOTS).fill(1));
  expect(pinnedByHand({ ...order, pinned })).toEqual([]);
});
