// Goal: the cache keeps the newest map, and ignores bytes that are not a map.
import { describe, expect, it } from "vitest";
import type { ClusterMap } from "../../src/map/cluster-map.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { encodeMap, firstMap, placementOf } from "../../src/map/index.ts";

const NODES = ["n1", "n2", "n3"].map((id) => ({ id, zone: id }));

function mapWith(version: number, changes: Partial<ClusterMap> = {}): Uint8Array {
  const placement = placementOf(NODES);
  if (typeof placement === "string") throw new Error(placement);
  return encodeMap({ ...firstMap(placement), version, ...changes });
}

describe("the cluster-map cache", () => {
  it("keeps the newest map", () => {
    const map = new KnownMap();
    expect([map.version, map.isDrained("n2")]).toEqual([0, false]);
    const second = mapWith(2, { drained: ["n2"] });
    expect(map.offer(second)).toBe(true);
    expect([map.version, map.isDrained("n2"), map.bytes]).toEqual([2, true, second]);
    for (const version of [1, 2]) {
      expect(map.offer(mapWith(version, { drained: ["n3"] }))).toBe(true);
      expect([map.version, map.isDrained("n3")]).toEqual([2, false]);
    }
    map.offer(mapWith(3));
    expect([map.version, map.isDrained("n2")]).toEqual([3, false]);
  });

  it("refuses bytes that are not a map", () => {
    const map = new KnownMap();
    map.offer(mapWith(2, { drained: ["n2"] }));
    expect(map.offer(Uint8Array.of(0))).toBe(false);
    expect([map.version, map.isDrained("n2")]).toEqual([2, true]);
  });
});
