// Goal: however slots move, each has one holder, no group gets a slot back, and the map is stored and read without loss.
// Method: random steps on the maps of clusters of several sizes.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { SLOTS } from "../../src/base/hash-slot.ts";
import { beginCopy, cancelCopy, close, complete, reopen, take, withGroup } from "../../src/map/map-changes.ts";
import {
  fixedMap,
  groupOf,
  holderOf,
  overlaps,
  rangeOfSlot,
  type SlotInterval,
  type ClusterMap,
  type SlotRange,
} from "../../src/map/cluster-map.ts";
import { HOLDS, OPEN, SlotStates } from "../../src/replica/gate/slot-states.ts";
import { parseMap, mapText } from "../../src/map/map-text.ts";
import { encodeMap, firstMap, groupBySlot, type Placement, placementOf, withDrained } from "../../src/map/index.ts";

function placed(count: number): Placement {
  const nodes = Array.from({ length: count }, (_, i) => ({ id: `n${i + 1}`, zone: "abc".charAt(i % 3) }));
  const placement = placementOf(nodes);
  if (typeof placement === "string") throw new Error(placement);
  return placement;
}

function changed(map: ClusterMap | string): ClusterMap {
  if (typeof map === "string") throw new Error(map);
  return map;
}

const CONTENT = { digest: "d", horizon: 7 };

function taken(map: ClusterMap, slots: SlotInterval): ClusterMap {
  return changed(take(changed(close(map, slots, 5)), slots, CONTENT));
}

function mayVoteFor(range: SlotRange, group: number, hasImported: boolean): boolean {
  const states = new SlotStates({ group, frozen: null, hasImported: () => hasImported });
  return [OPEN, HOLDS].some((state) => state === states.stateOf(range, range.first));
}

const NODES = ["n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9"];

type Step = {
  readonly kind: "group" | "copy" | "close" | "reopen" | "cancel" | "take" | "complete";
  readonly seed: number;
};
const steps = fc.array(
  fc.record<Step>({
    kind: fc.constantFrom("group", "copy", "copy", "close", "reopen", "cancel", "take", "take", "complete", "complete"),
    seed: fc.nat(2 ** 30),
  }),
  { minLength: 20, maxLength: 60 },
);

/** Few different borders, so that the ranges of a run meet. */
function slotsFrom(seed: number): SlotInterval {
  const [a, b] = [seed % 17, Math.floor(seed / 17) % 17].map((n) => n * 1000);
  return { first: Math.min(a ?? 0, b ?? 0), last: Math.min(SLOTS - 1, Math.max(a ?? 0, b ?? 0) + 999) };
}

function applied(map: ClusterMap, { kind, seed }: Step): ClusterMap | string {
  const before = kind === "complete" ? "take" : kind === "reopen" || kind === "take" ? "close" : "copy";
  const ranges = map.ranges.filter(({ stage }) => stage === before);
  const slots = ranges[seed % Math.max(1, ranges.length)] ?? slotsFrom(seed);
  switch (kind) {
    case "group":
      return withGroup(
        map,
        [0, 1, 2].map((i) => NODES[(seed + i * (1 + (seed % 2))) % NODES.length] ?? ""),
      );
    case "copy":
      return beginCopy(map, slotsFrom(seed), map.groups[seed % map.groups.length]?.number ?? 0);
    case "close":
      return close(map, slots, seed + 1);
    case "reopen":
      return reopen(map, slots);
    case "cancel":
      return cancelCopy(map, slots);
    case "take":
      return take(map, slots, CONTENT);
    case "complete":
      return complete(map, slots);
  }
}

describe("the map of a cluster whose slots were never moved", () => {
  it.each([1, 3, 5, 6, 12])("has its holders, and the form of all versions, for %d nodes", (count) => {
    const placement = placed(count);
    const old = withDrained(firstMap(placement), "n1", true);
    const map = fixedMap(placement.groups, old.version, old.drained);
    const stored = { version: 2, groups: placement.groups, drained: ["n1"] };
    expect(JSON.parse(mapText(map)), "programs without moves read it").toEqual(stored);
    expect(parseMap(Buffer.from(encodeMap(old)).toString())).toEqual(map);
    const holders = groupBySlot(placement).map(({ number }) => number);
    expect(Array.from({ length: SLOTS }, (_, slot) => holderOf(rangeOfSlot(map, slot)))).toEqual(holders);
    expect(map.ranges.every((range) => mayVoteFor(range, range.group, false))).toBe(true);
  });
});

describe("a sequence of moves", () => {
  it("keeps one holder for each slot, and never gives a slot back to a group", async () => {
    await fc.assert(
      fc.property(fc.constantFrom(1, 3, 6), steps, (count, all) => {
        let map = changed(withGroup(fixedMap(placed(count).groups), ["n7", "n8", "n9"]));
        const samples = Array.from({ length: 17 }, (_, i) => Math.min(SLOTS - 1, i * 1000 + (i % 3)));
        const history = samples.map((slot) => [holderOf(rangeOfSlot(map, slot))]);
        for (const step of all) {
          const next = applied(map, step);
          if (typeof next === "string") continue;
          expect(next.version).toBe(map.version + 1);
          map = next;
          for (const [i, slot] of samples.entries()) {
            const holder = holderOf(rangeOfSlot(map, slot));
            if (holder === history[i]?.at(-1)) continue;
            expect(history[i]).not.toContain(holder);
            history[i]?.push(holder);
          }
          for (const range of map.ranges) {
            const voters = map.groups.filter(({ number }) => mayVoteFor(range, number, true));
            expect(voters.map(({ number }) => number)).toEqual([holderOf(range)]);
            const isBack = groupOf(map, holderOf(range))?.past.some((past) => overlaps(past, range));
            expect(isBack).toBe(false);
          }
          const spaces = map.groups.flatMap(({ space, members }) => members.map((id) => `${id}/${space}`));
          expect(new Set(spaces).size).toBe(spaces.length);
          expect(parseMap(mapText(map))).toEqual(map);
        }
      }),
      { numRuns: 50 },
    );
  });

  it("ends an old group with its last slot, but not the one with the records of the cluster", () => {
    const one = fixedMap(placed(3).groups);
    const half = { first: 0, last: 8191 };
    const rest = { first: 8192, last: SLOTS - 1 };
    let map = changed(withGroup(one, ["n2", "n3", "n4"]));
    expect(map.groups.map(({ number, space }) => [number, space])).toEqual([
      [0, 0],
      [1, 1],
    ]);
    for (const slots of [half, rest]) {
      map = changed(beginCopy(map, slots, 1));
      expect(holderOf(rangeOfSlot(map, slots.first))).toBe(0);
      map = taken(map, slots);
      expect(mayVoteFor(rangeOfSlot(map, slots.first), 1, false)).toBe(false);
      expect(mayVoteFor(rangeOfSlot(map, slots.first), 1, true)).toBe(true);
      map = changed(complete(map, slots));
    }
    expect(map.groups.map(({ number }) => number)).toEqual([0, 1]);
    expect(map.ranges).toEqual([{ first: 0, last: SLOTS - 1, group: 1, stage: "held", to: -1, wasMoved: true }]);
    map = changed(withGroup(map, ["n1", "n2", "n3"]));
    const all = { first: 0, last: SLOTS - 1 };
    map = changed(complete(taken(changed(beginCopy(map, all, 2)), all), all));
    expect(map.groups.map(({ number }) => number)).toEqual([0, 2]);
  });
});

describe("a step of a move", () => {
  const map = changed(withGroup(fixedMap(placed(3).groups), ["n2", "n3", "n4"]));
  const slots = { first: 100, last: 199 };
  const copying = changed(beginCopy(map, slots, 1));
  const taking = taken(copying, { first: 150, last: 199 });
  const moved = changed(complete(taking, { first: 150, last: 199 }));

  it("is refused where the range is not ready for it", () => {
    expect(beginCopy(map, slots, 0)).toBe("group 0 was not added, so it receives no slots");
    expect(beginCopy(moved, { first: 160, last: 170 }, 1)).toBe("group 1 holds these slots");
    expect(beginCopy(map, slots, 7)).toBe("there is no group 7");
    expect(beginCopy(copying, slots, 1)).toBe("slots 100-199 are in stage copy");
    expect(cancelCopy(taking, slots)).toBe("slots 150-199 are in stage take");
    expect(take(map, slots, CONTENT)).toMatch(/in stage held/);
    expect(take(copying, slots, CONTENT)).toMatch(/in stage copy/);
    expect(complete(copying, slots)).toMatch(/in stage copy/);
    const part = { first: 150, last: 199 };
    const third = changed(withGroup(moved, ["n1", "n2", "n3"]));
    const left = changed(complete(taken(changed(beginCopy(third, part, 2)), part), part));
    expect(beginCopy(left, { first: 160, last: 170 }, 1)).toBe("a group never gets a slot back");
    for (const wrong of [
      { first: -1, last: 5 },
      { first: 5, last: 4 },
      { first: 0, last: SLOTS },
      { first: 0.5, last: 5 },
    ]) {
      expect(beginCopy(map, wrong, 1)).toBe("slots are numbered from 0 to 16383");
    }
  });

  it("is refused for a group that cannot exist", () => {
    expect(withGroup(map, ["n1", "n2"])).toMatch(/odd number of different nodes/);
    expect(withGroup(map, ["n1", "n2", "n2"])).toMatch(/odd number of different nodes/);
    let full = fixedMap(placed(1).groups);
    for (let i = 1; i < 15; i++) full = changed(withGroup(full, ["n1"]));
    expect(withGroup(full, ["n1"])).toBe("a node is in at most 15 groups");
  });

  it("leads back to the copy when the old group has to begin writes again", () => {
    const closed = changed(close(copying, slots, 5));
    expect(holderOf(rangeOfSlot(closed, 100))).toBe(0);
    expect(changed(reopen(closed, slots)).ranges).toEqual(copying.ranges);
    expect(changed(cancelCopy(closed, slots)).ranges).toEqual(map.ranges);
    expect(close(taking, slots, 6)).toMatch(/in stage take/);
    const other = changed(close(changed(beginCopy(map, { first: 200, last: 299 }, 1)), { first: 200, last: 299 }, 6));
    expect(changed(close(changed(beginCopy(other, slots, 1)), slots, 5)).ranges).toHaveLength(4);
    expect(take(closed, { first: 150, last: 199 }, CONTENT)).toBe("slots 100-199 move together");
  });

  it("leads back to the same ranges when a copy is cancelled", () => {
    expect(changed(cancelCopy(copying, slots))).toEqual({ ...map, version: copying.version + 1 });
  });

  it("is stored in a form that is read with all its parts or not at all", () => {
    const text = mapText(moved);
    expect(parseMap(text)).toEqual(moved);
    const parts = JSON.parse(text) as { groups: object[]; ranges: object[] };
    const [group = {}, other = {}] = parts.groups;
    const [range = {}, ...ranges] = parts.ranges;
    const wrong: readonly object[] = [
      { ...parts, version: 0 },
      { ...parts, nextGroup: 1 },
      { ...parts, drained: [1] },
      { ...parts, groups: [group] },
      { ...parts, groups: [other, group] },
      { ...parts, groups: [group, { ...other, space: 0 }] },
      { ...parts, groups: [group, { ...other, past: [{ first: 2, last: 1 }] }] },
      { ...parts, groups: [group, { ...other, members: [] }] },
      { ...parts, ranges },
      { ...parts, ranges: [] },
      { ...parts, ranges: [{ ...range, group: 5 }, ...ranges] },
      { ...parts, ranges: [{ ...range, stage: "take" }, ...ranges] },
      { ...parts, ranges: [{ ...range, stage: "gone", to: 1 }, ...ranges] },
      { ...parts, ranges: [{ ...range, token: 1 }, ...ranges] },
      { ...parts, ranges: [{ ...range, stage: "take", to: 1, token: 1 }, ...ranges] },
      { ...parts, ranges: [{ ...range, stage: "close", to: 1 }, ...ranges] },
      { ...parts, ranges: [range, range, ...ranges] },
    ];
    for (const one of wrong) expect(parseMap(JSON.stringify(one)), JSON.stringify(one)).toBeNull();
    for (const one of ["", "{", "null", "[]", "7", "{}"]) expect(parseMap(one), one).toBeNull();
  });
});
