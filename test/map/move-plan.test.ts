// Goal: whatever nodes join and leave, each slot reaches a group of the nodes that are to hold it, no node is in too many
// groups, and few slots move. Method: the plan is followed on maps, with random changes of the order in between.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { groupOf, holderOf, homeOf, type MapNode, type ClusterMap } from "../../src/map/cluster-map.ts";
import { beginCopy, close, complete, MAX_GROUPS_OF_NODE, moveHome, take } from "../../src/map/map-changes.ts";
import { parseMap, mapText } from "../../src/map/map-text.ts";
import { firstMap, placementOf } from "../../src/map/index.ts";
import {
  type FirstOrder,
  rebalanced,
  withAddedNodes,
  withCopies,
  withEqualBytes,
  withExchangedNode,
  withoutNodes,
  withPause,
  withPinnedSlots,
} from "../../src/map/move-orders.ts";
import { membersKey, nextHomes, orderedNodes, sizeOf } from "../../src/map/move-plan.ts";
import { nextStep } from "../../src/map/move-steps.ts";

function nodeOf(number: number): MapNode {
  const id = `n${String(number).padStart(2, "0")}`;
  return { id, peer: { host: id, port: 1 }, client: { host: id, port: 2 }, zone: "abc".charAt((number - 1) % 3) };
}

function nodesFrom(first: number, last: number): MapNode[] {
  return Array.from({ length: last - first + 1 }, (_, i) => nodeOf(first + i));
}

function begun(count: number): { readonly map: ClusterMap; readonly first: FirstOrder } {
  const nodes = nodesFrom(1, count);
  const placement = placementOf(nodes);
  if (typeof placement === "string") throw new Error(placement);
  return { map: firstMap(placement), first: { nodes, placement, lineage: "abc" } };
}

function changed(map: ClusterMap | string): ClusterMap {
  if (typeof map === "string") throw new Error(map);
  return map;
}

interface Followed {
  readonly map: ClusterMap;
  readonly moved: number;
  readonly mostGroups: number;
}

/** Follows the plan for so many steps, or to its end. Each copy has at most 1,024 slots. */
function follow(from: ClusterMap, steps = Infinity): Followed {
  let [map, moved, mostGroups] = [from, 0, 0];
  for (let i = 0; i < steps; i++) {
    if (i > 2000) throw new Error("the plan has no end");
    const step = nextStep(map);
    const [home] = nextHomes(map);
    if (step.kind !== "change" && home !== undefined && map.order?.isPaused === false) {
      map = changed(moveHome(map, home.number));
      continue;
    }
    if (step.kind === "none") break;
    if (step.kind === "change") map = step.map;
    else {
      const slots = { first: step.slots.first, last: Math.min(step.slots.last, step.slots.first + 1023) };
      const copying = changed(beginCopy(map, slots, step.to));
      const closed = changed(close(copying, slots, 1));
      if ([copying, closed].some(cancelsCopy)) throw new Error("the plan cancels its own copy");
      const taken = take(closed, slots, { digest: "", horizon: 0 });
      map = changed(complete(changed(taken), slots));
      moved += sizeOf(slots);
    }
    const groups = map.groups.flatMap(({ members }) => members);
    mostGroups = Math.max(mostGroups, ...orderedNodes(map).map((id) => groups.filter((one) => one === id).length));
  }
  expect(parseMap(mapText(map))).toEqual(map);
  return { map, moved, mostGroups };
}

function cancelsCopy(map: ClusterMap): boolean {
  const step = nextStep(map);
  return step.kind === "change" && step.map.ranges.every(({ stage }) => stage === "held");
}

/** Slots by the nodes that hold them. */
function shares(map: ClusterMap): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const range of map.ranges) {
    const members = membersKey(groupOf(map, holderOf(range))?.members ?? []);
    sizes.set(members, (sizes.get(members) ?? 0) + sizeOf(range));
  }
  return sizes;
}

function expectDone(map: ClusterMap): void {
  const groups = map.order?.groups ?? [];
  const sizes = shares(map);
  expect([...sizes.keys()].toSorted()).toEqual(groups.map(membersKey).toSorted());
  const average = 16_384 / groups.length;
  for (const size of sizes.values()) expect(Math.abs(size - average)).toBeLessThanOrEqual(average / 32 + 1);
  expect(map.groups.length).toBeLessThanOrEqual(2 * groups.length);
  expect(groups.map(membersKey)).toContain(membersKey(groupOf(map, homeOf(map))?.members ?? []));
}

describe("the plan", () => {
  it("moves nothing without an order", () => {
    expect(nextStep(begun(6).map)).toEqual({ kind: "none" });
  });

  it("spreads the keys when nodes join, and when they leave again", () => {
    const { map, first } = begun(3);
    const six = follow(changed(withAddedNodes(map, first, nodesFrom(4, 6))));
    expect(six.moved).toBe(16_384);
    expectDone(six.map);
    expect([...shares(six.map).values()]).toHaveLength(2);
    const nine = follow(changed(withAddedNodes(six.map, first, nodesFrom(7, 9))));
    expectDone(nine.map);
    const back = follow(changed(withoutNodes(nine.map, first, ["n07", "n08", "n09"])));
    expectDone(back.map);
    const three = follow(changed(withoutNodes(back.map, first, ["n04", "n05", "n06"])));
    expectDone(three.map);
    for (const { members } of three.map.groups) expect(members).toEqual(["n01", "n02", "n03"]);
    // A third of the nodes joins or leaves, and each is in a third of the groups.
    for (const { moved } of [nine, back]) expect(moved / 16_384).toBeLessThan(0.6);
  });

  it("gives a cluster that begins with one node three copies, first of the cluster map", () => {
    const { map, first } = begun(1);
    const ordered = changed(withAddedNodes(map, first, nodesFrom(2, 3)));
    const three = follow(ordered);
    expectDone(three.map);
    expect(three.map.groups.map(({ members }) => members)).toEqual([["n01", "n02", "n03"]]);
    const six = follow(changed(withAddedNodes(three.map, first, nodesFrom(4, 6))));
    const others = follow(changed(withoutNodes(six.map, first, ["n01", "n02", "n03"])));
    expectDone(others.map);
    expect(others.map.groups.map(({ members }) => members)).toEqual([["n04", "n05", "n06"]]);
    expect(withoutNodes(others.map, first, ["n04", "n05"])).toContain("1 nodes for 3 copies");
  });

  it("lets nodes join one by one, and keeps their groups few", () => {
    const { map, first } = begun(3);
    let now = map;
    for (let count = 4; count <= 16; count++) {
      const next = follow(changed(withAddedNodes(now, first, [nodeOf(count)])));
      expectDone(next.map);
      expect(next.mostGroups).toBeLessThanOrEqual(MAX_GROUPS_OF_NODE);
      now = next.map;
    }
  });

  it("moves little in a large cluster", () => {
    const { map, first } = begun(150);
    const more = follow(changed(withAddedNodes(map, first, [nodeOf(151)])));
    expectDone(more.map);
    // The new node holds 3 of 151 copies.
    expect(more.moved / 16_384).toBeLessThan(0.04);
    const fewer = follow(changed(withoutNodes(more.map, first, ["n07"])));
    expectDone(fewer.map);
    expect(fewer.moved / 16_384).toBeLessThan(0.04);
  });

  it("changes the number of copies", () => {
    const { map, first } = begun(6);
    const five = follow(changed(withCopies(map, first, 5)));
    expectDone(five.map);
    for (const members of shares(five.map).keys()) expect(members.split("\n")).toHaveLength(5);
    const three = follow(changed(withCopies(five.map, first, 3)));
    expectDone(three.map);
    for (const members of shares(three.map).keys()) expect(members.split("\n")).toHaveLength(3);
  });

  it("moves slots until each group has as many bytes as the others", () => {
    const { map, first } = begun(6);
    const bytes = Array.from({ length: 16_384 }, (_, slot) => (slot < 2000 ? 9 : 1));
    const { map: end } = follow(changed(withEqualBytes(map, first, bytes)));
    const sums = new Map<string, number>();
    for (const range of end.ranges) {
      const members = membersKey(groupOf(end, range.group)?.members ?? []);
      const size = bytes.slice(range.first, range.last + 1).reduce((sum, one) => sum + one, 0);
      sums.set(members, (sums.get(members) ?? 0) + size);
    }
    const average = (16_384 + 8 * 2000) / 8;
    for (const sum of sums.values()) expect(Math.abs(sum - average)).toBeLessThan(average / 30);
    // A node that joins gets a share, though all slots had a place.
    const more = follow(changed(withAddedNodes(end, first, [nodeOf(7)])));
    expectDone(more.map);
  });

  it("leaves a map whose home returns to the first group in the form that is stored (M13)", () => {
    const { map, first } = begun(6);
    const away = changed(moveHome(changed(withAddedNodes(map, first, nodesFrom(7, 9))), 1));
    const back = changed(moveHome(away, 0));
    expect([homeOf(away), homeOf(back)]).toEqual([1, 0]);
    expect(parseMap(mapText(back))).toEqual(back);
  });

  it("reaches every order, however the orders change in between", async () => {
    const kinds = fc.constantFrom("add", "add", "remove", "exchange", "pin", "copies", "bytes", "rebalance", "pause");
    const orders = fc.array(fc.record({ kind: kinds, seed: fc.nat(1e9), steps: fc.nat(12) }), { maxLength: 8 });
    await fc.assert(
      fc.property(fc.constantFrom(3, 6, 9), orders, (count, all) => {
        const { map, first } = begun(count);
        let now = map;
        for (const { kind, seed, steps } of all) {
          const next = orderedBy(now, first, kind, seed);
          if (typeof next === "string") continue;
          const { map: after, mostGroups } = follow(next, steps);
          expect(mostGroups).toBeLessThanOrEqual(MAX_GROUPS_OF_NODE);
          now = after;
        }
        if (now.order === undefined) return;
        const resumed = rebalanced(changed(withPause(now, false)), first);
        const end = follow(changed(resumed));
        expectDone(end.map);
      }),
      { numRuns: 12 },
    );
  });
});

describe("with few free namespaces, the plan", () => {
  /** Three nodes grow until there is one for each letter, which is its zone. Then each key gets five copies. */
  function withFiveCopies(zones: string): ClusterMap {
    const { map, first } = begun(3);
    const added = nodesFrom(4, zones.length).map((node, i) => ({ ...node, zone: zones.charAt(i + 3) }));
    const grown = follow(changed(withAddedNodes(map, first, added))).map;
    return changed(withCopies(grown, first, 5));
  }

  it.each([
    ["empties old groups by a detour", "abcabbbbc"],
    ["gives a group that stays another namespace", "abcaaaaaabcddddd"],
    ["chooses only groups that can all have a namespace", "abcabbccccccc"],
  ])("%s", (_, zones) => {
    const { map, moved } = follow(withFiveCopies(zones));
    expectDone(map);
    expect(moved / 16_384).toBeLessThan(1.25);
  });

  it("cancels each copy for a pause, also a detour", () => {
    let map = withFiveCopies("abcabbbbc");
    for (let step = nextStep(map); step.kind !== "none"; step = nextStep(map)) {
      if (step.kind === "copy")
        expect(cancelsCopy(changed(withPause(changed(beginCopy(map, step.slots, step.to)), true)))).toBe(true);
      map = follow(map, 1).map;
    }
    expectDone(map);
  });

  it("ends groups that earlier orders have left with a few slots", () => {
    const { map, first } = begun(9);
    const byBytes = follow(changed(orderedBy(map, first, "bytes", 702_893_136)), 14).map;
    expectDone(follow(changed(rebalanced(changed(withCopies(byBytes, first, 5)), first))).map);
  });
});

function orderedBy(map: ClusterMap, first: FirstOrder, kind: string, seed: number): ClusterMap | string {
  const present = orderedNodes(map);
  const at = (i: number): string => present[(seed + i * 7) % present.length] ?? "";
  const free = nodesFrom(1, 15).filter(({ id }) => !present.includes(id));
  switch (kind) {
    case "add":
      return withAddedNodes(map, first, free.slice(0, 1 + (seed % 3)));
    case "remove":
      return withoutNodes(map, first, present.slice(seed % 4, (seed % 4) + 1 + (seed % 3)));
    case "copies":
      return withCopies(map, first, seed % 2 === 0 ? 3 : 5);
    case "bytes": {
      const bytes = Array.from({ length: 16_384 }, (_, slot) => (slot * 7919 + seed) % 1000);
      return withEqualBytes(map, first, bytes);
    }
    case "exchange": {
      const by = free.find(({ zone }) => zone === map.nodes?.find(({ id }) => id === at(0))?.zone);
      return by === undefined ? "no node" : withExchangedNode(map, at(0), by);
    }
    case "pin": {
      const from = seed % 16_000;
      return withPinnedSlots(map, first, { first: from, last: from + 300 }, [at(0), at(1), at(2)]);
    }
    case "rebalance":
      return rebalanced(map, first);
    default:
      return withPause(map, seed % 2 === 0);
  }
}
