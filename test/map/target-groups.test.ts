// Goal: whatever nodes and zones a cluster has, its groups spread the keys evenly over different zones, and few of them change
// when a node joins or leaves. Method: random clusters that grow and shrink.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { membersKey } from "../../src/map/move-plan.ts";
import { GROUPINGS, type Grouping, type PlacedNode, placementOf } from "../../src/map/placement.ts";
import { targetGroups } from "../../src/map/target-groups.ts";

type Groups = readonly (readonly string[])[];

function nodesOf(count: number, zoneOf: (i: number) => string): PlacedNode[] {
  return Array.from({ length: count }, (_, i) => ({ id: `n${String(i + 1).padStart(3, "0")}`, zone: zoneOf(i) }));
}

function groupsOf(nodes: readonly PlacedNode[], copies: number, present: Groups = [], grouping?: Grouping): Groups {
  const groups = targetGroups(nodes, copies, present, grouping);
  if (typeof groups === "string") throw new Error(groups);
  return groups;
}

/** The part of all keys that each node holds. */
function sharesOf(groups: Groups): Map<string, number> {
  const shares = new Map<string, number>();
  for (const id of groups.flat()) shares.set(id, (shares.get(id) ?? 0) + 1 / groups.length);
  return shares;
}

/** The part of the keys whose group is not the same as before, at least. */
function moved(before: Groups, after: Groups): number {
  const keys = new Set(before.map(membersKey));
  return 1 - after.filter((members) => keys.has(membersKey(members))).length / Math.max(before.length, after.length);
}

const OWN_ZONE = (i: number): string => String(i);
const THREE_ZONES = (i: number): string => "abc".charAt(i % 3);

describe("the groups of a cluster", () => {
  it("are possible for any number of nodes from the number of copies on", () => {
    for (const copies of [3, 5]) {
      let present: Groups = [];
      for (let count = copies; count <= 40; count++) {
        present = groupsOf(nodesOf(count, OWN_ZONE), copies, present);
        const shares = [...sharesOf(present).values()];
        expect(shares).toHaveLength(count);
        expect(Math.max(...shares), `${String(count)} nodes`).toBeLessThan((1.2 * copies) / count);
      }
    }
    expect(targetGroups(nodesOf(4, OWN_ZONE), 5, [])).toBe("have 4 nodes for 5 copies of each key");
    expect(targetGroups(nodesOf(501, OWN_ZONE), 3, [])).toBe("have 501 nodes; at most 500");
  });

  it("have different members, in as many zones as possible, and no node is in too many", { tags: "slow" }, async () => {
    const cluster = fc.record({
      copies: fc.constantFrom(3, 5),
      // Up to seven zones of any size.
      zones: fc.array(fc.nat(6), { minLength: 5, maxLength: 40 }),
      changes: fc.array(fc.nat(1e6), { maxLength: 4 }),
    });
    await fc.assert(
      fc.property(cluster, ({ copies, zones, changes }) => {
        let nodes = nodesOf(zones.length, (i) => String(zones[i]));
        let groups = targetGroups(nodes, copies, []);
        for (const change of [0, ...changes]) {
          if (change > 0 && nodes.length > copies) nodes = nodes.toSpliced(change % nodes.length, 1);
          groups = targetGroups(nodes, copies, typeof groups === "string" ? [] : groups);
          if (typeof groups === "string") {
            expect(groups).toMatch(/its zone has few nodes/);
            continue;
          }
          expectSpread(nodes, copies, groups);
          expect(groupsOf(nodes, copies, groups).map(membersKey).toSorted()).toEqual(groups.map(membersKey).toSorted());
        }
      }),
      { numRuns: 150, examples: [[{ copies: 5, zones: Array.from("0115125002113560155", Number), changes: [8] }]] },
    );
  });

  it("are chosen even if all choices need more than 12 namespaces", () => {
    const zones = [2, 3, 23, 2, 22].flatMap((size, zone) => new Array<string>(size).fill(String(zone)));
    const nodes = nodesOf(zones.length, (i) => zones[i] ?? "");
    expectSpread(nodes, 5, groupsOf(nodes, 5));
  });

  it.each(GROUPINGS)("are those of the first placement while no node joins or leaves: %s", (grouping) => {
    for (const [count, zoneOf] of [
      [6, THREE_ZONES],
      [6, OWN_ZONE],
      [9, (i: number) => "aabbcccde".charAt(i)],
      [48, THREE_ZONES],
      [300, THREE_ZONES],
    ] as const) {
      const nodes = nodesOf(count, zoneOf);
      const placement = placementOf(nodes, grouping);
      if (typeof placement === "string") throw new Error(placement);
      const first = placement.groups.map(({ members }) => members);
      expect(moved(first, groupsOf(nodes, 3, first)), `${String(count)} nodes`).toBe(0);
    }
  });

  it.each([6, 9, 30])(
    "of %i nodes become separate, and overlap again, without a new group that is not needed",
    (count) => {
      const nodes = nodesOf(count, THREE_ZONES);
      const placement = placementOf(nodes);
      if (typeof placement === "string") throw new Error(placement);
      const first = placement.groups.map(({ members }) => members);
      const separate = groupsOf(nodes, 3, first, "separate");
      expect(separate.flat().toSorted()).toEqual(nodes.map(({ id }) => id));
      expect(moved(first, separate)).toBe(0.75);
      expect(groupsOf(nodes, 3, separate, "separate")).toEqual(separate);
      expect(moved(separate, groupsOf(nodes, 3, separate, "overlapping"))).toBe(0.75);
      expect(groupsOf(nodesOf(count + 3, THREE_ZONES), 3, separate).slice(0, -1)).toEqual(separate);
    },
  );

  it("stay the same as far as possible when nodes join or leave one by one", () => {
    for (const zoneOf of [OWN_ZONE, THREE_ZONES]) {
      let present = groupsOf(nodesOf(6, zoneOf), 3, [], "overlapping");
      for (const count of [7, 8, 9, 10, 11, 12, 11, 10, 9, 8, 7, 6]) {
        const next = groupsOf(nodesOf(count, zoneOf), 3, present);
        // Each group of a node that joins or leaves changes, and few others.
        expect(moved(present, next), `${String(count)} nodes`).toBeLessThan(0.6);
        present = next;
      }
      const large = groupsOf(nodesOf(300, zoneOf), 3, [], "overlapping");
      expect(moved(large, groupsOf(nodesOf(301, zoneOf), 3, large))).toBeLessThan(0.015);
      expect(moved(large, groupsOf(nodesOf(299, zoneOf), 3, large))).toBeLessThan(0.015);
    }
  });
});

function expectSpread(nodes: readonly PlacedNode[], copies: number, groups: Groups): void {
  expect(new Set(groups.map(membersKey)).size).toBe(groups.length);
  expect(new Set(groups.flat()).size).toBe(nodes.length);
  const counts = [...sharesOf(groups).values()].map((share) => Math.round(share * groups.length));
  expect(Math.max(...counts)).toBeLessThanOrEqual(12);
  const zones = new Map(nodes.map(({ id, zone }) => [id, zone]));
  const perZone = (ids: readonly string[]): number[] => {
    const used = ids.map((id) => zones.get(id));
    return [...new Set(used)].map((zone) => used.filter((one) => one === zone).length);
  };
  const sizes = perZone(nodes.map(({ id }) => id));
  // The most copies that a zone needs to have, because the others have too few nodes.
  let most = 1;
  while (sizes.reduce((sum, size) => sum + Math.min(size, most), 0) < copies) most++;
  for (const members of groups) {
    expect(members).toHaveLength(copies);
    expect(Math.max(...perZone(members))).toBeLessThanOrEqual(most);
  }
}
