// Goal: a replacement keeps the places of all other nodes, and the map says why one is not possible. Method: the functions.
import { describe, expect, it } from "vitest";
import {
  type ClusterMap,
  completeReplacement,
  decodeMap,
  encodeMap,
  firstMap,
  isPlacedAs,
  type MapNode,
  type Placement,
  placementOf,
  withDrained,
  withOwnAddresses,
  withReplacement,
} from "../../src/map/index.ts";
import { KnownMap } from "../../src/map/known-map.ts";

function nodeOf(id: string): MapNode {
  return { id, peer: { host: id, port: 1 }, client: { host: id, port: 2 }, zone: id };
}

function placed(count: number): Placement {
  const ids = Array.from({ length: count }, (_, i) => `n${String(i + 1)}`);
  const placement = placementOf(ids.map((id, i) => ({ id, zone: "abc".charAt(i % 3) })));
  if (typeof placement === "string") throw new Error(placement);
  return placement;
}

const NODES = ["n1", "n2", "n3"].map(nodeOf);
const CONFIGURED = { nodes: NODES, placement: placed(3) };
const MAP = firstMap(placed(3));

describe("a replacement", () => {
  it("gives the new node the place of the old one, in two versions of the map", () => {
    const ordered = withReplacement(withDrained(MAP, "n1", true), CONFIGURED, "n1", nodeOf("n9"));
    if (typeof ordered === "string") throw new Error(ordered);
    expect(ordered).toMatchObject({ version: 3, drained: ["n1"], replacement: { node: "n1", by: "n9" } });
    expect(ordered.groups).toEqual(MAP.groups);
    expect(ordered.nodes).toEqual([...NODES, nodeOf("n9")]);
    const done = completeReplacement(ordered);
    expect(done.groups[0]?.members).toEqual(["n9", "n2", "n3"]);
    expect(done).toMatchObject({ version: 4, drained: [] });
    expect(done.replacement).toBeUndefined();
    expect(decodeMap(encodeMap(done))).toEqual(done);
    expect(isPlacedAs(done, placed(3)), "the configuration need not be changed").toBe(true);
    expect(completeReplacement(done)).toBe(done);
  });

  it("may be ordered again, and a machine may come back under its name", () => {
    const ordered = withReplacement(MAP, CONFIGURED, "n3", nodeOf("n4"));
    if (typeof ordered === "string") throw new Error(ordered);
    expect(withReplacement(ordered, CONFIGURED, "n3", nodeOf("n4"))).toBe(ordered);
    const moved = { ...nodeOf("n3"), zone: "other" };
    const elsewhere = { ...moved, peer: { host: "new", port: 1 } };
    expect(withReplacement(completeReplacement(ordered), CONFIGURED, "n4", elsewhere)).toContain("with another name");
    const back = withReplacement(completeReplacement(ordered), CONFIGURED, "n4", moved);
    if (typeof back === "string") throw new Error(back);
    expect(back.nodes).toEqual([...NODES.slice(0, 2), moved, nodeOf("n4")]);
    expect(completeReplacement(back).groups[0]?.members).toEqual(["n1", "n2", "n3"]);
  });

  it("keeps the zones of several groups apart, and the placement that nodes compare", () => {
    const placement = placed(6);
    const nodes = ["n1", "n2", "n3", "n4", "n5", "n6"].map(nodeOf);
    const zoned = nodes.map((node, i) => ({ ...node, zone: "abc".charAt(i % 3) }));
    const map = firstMap(placement);
    const wrong = withReplacement(map, { nodes: zoned, placement }, "n1", { ...nodeOf("n9"), zone: "b" });
    expect(wrong).toMatch(/^n9 is in zone b like n[25], which holds a part of the same keys/);
    const ordered = withReplacement(map, { nodes: zoned, placement }, "n1", { ...nodeOf("n9"), zone: "a" });
    if (typeof ordered === "string") throw new Error(ordered);
    const { groups, placement: digest } = completeReplacement(ordered);
    expect(digest).toBe(placement.digest);
    expect(groups.some(({ members }) => members.includes("n1"))).toBe(false);
    expect(groups.filter(({ members }) => members.includes("n9"))).toHaveLength(4);
  });

  it("can name another new node, or end, until it has taken place", () => {
    const ordered = withReplacement(MAP, CONFIGURED, "n3", nodeOf("n4"));
    if (typeof ordered === "string") throw new Error(ordered);
    const other = withReplacement(ordered, CONFIGURED, "n3", nodeOf("n5"));
    expect(other).toMatchObject({ version: 3, replacement: { node: "n3", by: "n5" } });
    const ended = withReplacement(ordered, CONFIGURED, "n3", nodeOf("n3"));
    expect(ended).toEqual({ ...MAP, version: 3, nodes: [...NODES, nodeOf("n4")], placement: 0 });
  });

  it("leaves the addresses of all other nodes to the configuration", () => {
    const ordered = withReplacement(MAP, CONFIGURED, "n3", nodeOf("n4"));
    if (typeof ordered === "string") throw new Error(ordered);
    const moved = { ...nodeOf("n1"), peer: { host: "new", port: 1 } };
    const known = new KnownMap([moved]);
    known.adopt(ordered);
    expect(known.nodes).toEqual([moved, nodeOf("n2"), nodeOf("n3"), nodeOf("n4")]);
    expect(known.current).toBe(ordered);
  });

  it("has the addresses and ports with which the new node was started last", () => {
    const ordered = withReplacement(MAP, CONFIGURED, "n3", nodeOf("n4"));
    if (typeof ordered === "string") throw new Error(ordered);
    expect(withOwnAddresses(ordered, nodeOf("n4"))).toBe(ordered);
    const changes: readonly Partial<MapNode>[] = [
      { peer: { host: "new", port: 1 } },
      { client: { host: "n4", port: 3 } },
      { clusterClientPort: 4 },
    ];
    for (const change of changes) {
      const own = { ...nodeOf("n4"), ...change };
      const changed = withOwnAddresses(ordered, own);
      expect(changed).toEqual({ ...ordered, version: ordered.version + 1, nodes: [...NODES, own] });
      expect(withOwnAddresses(changed, nodeOf("n4")).nodes).toEqual(ordered.nodes);
    }
  });

  it("is refused with the reason", () => {
    const ordered = withReplacement(MAP, CONFIGURED, "n3", nodeOf("n4"));
    if (typeof ordered === "string") throw new Error(ordered);
    expect(withReplacement(ordered, CONFIGURED, "n1", nodeOf("n5"))).toContain("n4 is already replacing n3");
    expect(withReplacement(MAP, CONFIGURED, "n8", nodeOf("n4"))).toBe("n8 holds no keys of this cluster");
    expect(withReplacement(firstMap(placed(1)), CONFIGURED, "n1", nodeOf("n4"))).toContain("n1 has the only copy");
    expect(withReplacement(MAP, CONFIGURED, "n1", nodeOf("n2"))).toContain("n2 holds keys already");
  });

  it("can be repeated without end, because new nodes get the places of nodes that have left", () => {
    let map: ClusterMap = MAP;
    for (let i = 4; i < 100; i++) {
      const [old, by] = [`n${String(i - 3)}`, `n${String(i)}`];
      const ordered = withReplacement(map, CONFIGURED, old, nodeOf(by));
      if (typeof ordered === "string") throw new Error(ordered);
      const next = completeReplacement(ordered);
      // The others keep their places, because messages contain them.
      const staying = next.groups.flatMap(({ members }) => members).filter((id) => id !== by);
      for (const id of staying) expect(placeOf(next, id), id).toBe(placeOf(map, id) ?? placeOf(next, id));
      map = next;
    }
    expect(map.nodes?.length).toBeLessThanOrEqual(8);
    expect(map.groups[0]?.members.toSorted()).toEqual(["n97", "n98", "n99"]);
  });
});

function placeOf({ nodes }: ClusterMap, id: string): number | undefined {
  const place = nodes?.findIndex((node) => node.id === id) ?? -1;
  return place < 0 ? undefined : place;
}
