// Goal: every node learns which others are reachable, however many hops away, and forgets those that die. Method: whole
// clusters whose heartbeats are calls.
import { describe, expect, it } from "vitest";
import { hopsBetween } from "../../src/mesh/hops.ts";
import { KnownMap } from "../../src/map/known-map.ts";
import { Reachability } from "../../src/mesh/reachability.ts";
import { placementOf } from "../../src/map/index.ts";

describe("the reachable nodes", () => {
  it.each([6, 12, 30, 51])("are all that run, in a cluster of %d", (count) => {
    const nodes = Array.from({ length: count }, (_, i) => ({ id: `n${i + 10}`, zone: "abc".charAt(i % 3) }));
    const placement = placementOf(nodes);
    if (typeof placement === "string") throw new Error(placement);
    const ids = nodes.map(({ id }) => id);
    const groups = placement.groups.map(({ members }) => members);
    const hops = hopsBetween(ids, groups);
    const dead = new Set<string>();
    const views = new Map(ids.map((id) => [id, new Reachability(ids, id, hops)]));
    for (const [id, view] of views) {
      for (const members of groups.filter((group) => group.includes(id))) {
        view.add({ nodeIds: members, reaches: (peer) => members[peer] !== id && !dead.has(members[peer] ?? "") });
      }
    }
    const heartbeats = (): void => {
      for (const [id, view] of views) {
        if (dead.has(id)) continue;
        for (const peer of new Set(groups.filter((group) => group.includes(id)).flat())) {
          if (peer !== id) views.get(peer)?.note(id, view.mask());
        }
      }
    };
    const unreachable = (id: string): string[] => ids.filter((other) => views.get(id)?.has(other) === false);
    const farthest = Math.max(...hops.flat());
    for (let round = 0; round < farthest; round++) heartbeats();
    for (const id of ids) expect(unreachable(id)).toEqual([]);
    const [, victim = ""] = ids;
    dead.add(victim);
    for (let round = 0; round < farthest; round++) heartbeats();
    for (const id of ids.filter((one) => one !== victim)) expect(unreachable(id)).toContain(victim);
  });

  it("are connected with each other, in a cluster too large for the mask of a heartbeat", () => {
    const address = { host: "h", port: 1 };
    const nodes = Array.from({ length: 300 }, (_, i) => {
      return { id: `n${i + 100}`, zone: "abc".charAt(i % 3), peer: address, client: address };
    });
    const placement = placementOf(nodes);
    if (typeof placement === "string") throw new Error(placement);
    const { nodeIds, connections } = new KnownMap(nodes, placement);
    expect(connections.map((ids) => ids.toSorted())).toEqual([nodeIds]);
    const view = new Reachability(nodeIds, "n100", hopsBetween(nodeIds, connections));
    view.add({ nodeIds, reaches: (peer) => peer !== 299, isCoarse: true });
    expect([view.mask(), view.has("n398"), view.has("n399"), view.all().size]).toEqual([0, true, false, 299]);
  });

  it("do not include a peer that hangs, although its connections are open", () => {
    const ids = ["n1", "n2", "n3"];
    const view = new Reachability(ids, "n1", hopsBetween(ids, [ids]));
    view.add({ nodeIds: ids, reaches: () => true, isCoarse: true });
    const group = { nodeIds: ["n1", "n2"], reaches: () => false, isServing: false };
    view.add(group);
    expect(ids.map((id) => view.has(id))).toEqual([true, true, true]);
    group.isServing = true;
    expect(ids.map((id) => view.has(id))).toEqual([true, false, true]);
  });
});
