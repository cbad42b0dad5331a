// Goal: a group that was just added changes nothing for clients while one of its members is missing. Method: a node whose
// replicas report chosen states.
import { expect, it } from "vitest";
import { SLOTS } from "../../src/base/hash-slot.js";
import { Node, type GroupedParts } from "../../src/node/node.js";
import { KnownMap } from "../../src/map/known-map.js";
import type { ClusterMap } from "../../src/map/cluster-map.js";
import { Relay } from "../../src/mesh/relay.js";
import type { Replica } from "../../src/replica/replica.js";
import { mapOf } from "../support/map.js";

const OLD = ["n1", "n2", "n3"];
const NEW = ["n1", "n4", "n5"];
const OTHERS = ["n2", "n4", "n5"];
const address = { host: "127.0.0.1", port: 1 };

/** Group 1 holds the slots from `from` on. */
function layoutWith(version: number, from: number): ClusterMap {
  const ranges = [
    { first: 0, last: from - 1, group: 0 },
    { first: from, last: SLOTS - 1, group: 1 },
  ];
  const nodes = ["n1", "n2", "n3", "n4", "n5"].map((id) => ({ id, zone: id, peer: address, client: address }));
  const groups = [OLD, NEW, OTHERS].map((members, number) => ({ number, members }));
  return mapOf(
    version,
    nodes,
    groups,
    ranges.filter(({ first, last }) => first <= last),
  );
}

it("counts only when it holds slots", () => {
  const layout = new KnownMap();
  layout.adopt(layoutWith(1, SLOTS));
  const replica = (level: number, state: string): Replica =>
    ({ facts: { level, wallMs: 0 }, stats: () => ({ state }) }) as unknown as Replica; // only this is asked
  const all = [
    [0, replica(8, "serving")],
    [1, replica(7, "waiting")],
  ] as const;
  const set = { all, size: all.length, get: (group: number) => all[group]?.[1] };
  const relay = new Relay(layout.nodeIds, "n1", layout.connections);
  const node = new Node({ set, layout, relay, nodeId: "n1" } as unknown as GroupedParts);
  const states = (): unknown[] => node.groupStats().map(({ group, stats }) => [group, stats.state]);
  expect(node.servesAllKeys).toBe(true);
  expect(states()).toEqual([[0, "serving"]]);
  layout.adopt(layoutWith(2, SLOTS / 2));
  expect(node.servesAllKeys, "clients with one address are not redirected").toBe(true);
  expect(states()).toEqual([
    [0, "serving"],
    [1, "waiting"],
  ]);
});
