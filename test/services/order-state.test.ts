// Goal: an order is done only when the cluster is as it was ordered to be, and a reversed one is called off. Method: the
// real functions that write orders into a map.
import { describe, expect, it } from "vitest";
import { type ClusterMap, fixedMap, type MapNode } from "../../src/map/cluster-map.ts";
import {
  rebalanced,
  withAddedNodes,
  withCopies,
  withEqualBytes,
  withExchangedNode,
  withoutNodes,
  withPause,
  withPinnedSlots,
} from "../../src/map/move-orders.ts";
import { completeReplacement, withReplacement } from "../../src/map/replacement.ts";
import type { CopyReport } from "../../src/services/monitoring/copies.ts";
import type { MoveCommand } from "../../src/services/orders/move-slots.ts";
import { type MemberReport, orderState } from "../../src/services/orders/order-state.ts";
import { BEHIND, COMPLETE, LACKING } from "../support/complete-copy.ts";

const node = (id: string): MapNode => ({ id, zone: id, peer: { host: id, port: 1 }, client: { host: id, port: 2 } });
const valid = (map: ClusterMap | string): ClusterMap => (typeof map === "string" ? expect.fail(map) : map);
const mapOf = (members: string[]): ClusterMap => fixedMap([{ number: 0, space: 0, members, first: 0, last: 16_383 }]);

const FIRST = { nodes: ["n1", "n2", "n3"].map(node), placement: { digest: 1 }, lineage: "a" };
const THREE = mapOf(["n1", "n2", "n3"]);
const FIVE = valid(withAddedNodes(THREE, FIRST, ["n4", "n5"].map(node)));
const NONE = new Map<string, MemberReport>();

type Change = (map: ClusterMap) => ClusterMap | string;
const add =
  (...ids: string[]): Change =>
  (map) =>
    withAddedNodes(map, FIRST, ids.map(node));
const remove =
  (...ids: string[]): Change =>
  (map) =>
    withoutNodes(map, FIRST, ids);
const copies =
  (count: number): Change =>
  (map) =>
    withCopies(map, FIRST, count);
const exchange =
  (id: string, by: string): Change =>
  (map) =>
    withExchangedNode(map, id, node(by));
const pin =
  (last: number, id: string): Change =>
  (map) =>
    withPinnedSlots(map, FIRST, { first: 0, last }, ["n1", "n2", id]);
const rebalance: Change = (map) => rebalanced(map, FIRST);
const byBytes: Change = (map) =>
  withEqualBytes(
    map,
    FIRST,
    Array.from({ length: 16_384 }, (_, slot) => slot),
  );

describe("an order", () => {
  it.each<[MoveCommand, Change, Change, string]>([
    [{ kind: "add", nodes: ["n6"] }, add("n6"), remove("n6"), "n6 gets no share"],
    [{ kind: "add", nodes: ["n6"] }, add("n6.1/2", "n6.2/2"), remove("n6.2/2"), "n6.2/2 gets no share"],
    [{ kind: "remove", nodes: ["n3"] }, remove("n3"), add("n3"), "n3 keeps its place"],
    [{ kind: "remove", nodes: ["n5"] }, remove("n5"), add("n5.1/2", "n5.2/2"), "n5.1/2 keeps its place"],
    [{ kind: "replace", node: "n3", by: "n6" }, exchange("n3", "n6"), add("n3"), "n3 keeps its place"],
    [{ kind: "replace", node: "n3", by: "n6" }, exchange("n3", "n6"), exchange("n6", "n7"), "n6 gets no share"],
    [{ kind: "replicas", copies: 5 }, copies(5), copies(3), "3 copies"],
    [{ kind: "move", first: 0, last: 99, nodes: ["n4", "n2", "n1"] }, pin(99, "n4"), pin(9, "n5"), "slots 0-9"],
    [{ kind: "move", first: 0, last: 99, nodes: ["n1", "n2", "n4"] }, pin(99, "n4"), rebalance, "slots 0-99"],
    [{ kind: "rebalance" }, rebalance, pin(9, "n4"), "shares will differ"],
    [{ kind: "rebalance-bytes" }, byBytes, rebalance, "shares will differ"],
  ])("%j waits through a pause, and is called off by its reversal", (command, give, reverse, why) => {
    const order = { command, map: valid(give(FIVE)) };
    for (const map of [null, THREE, order.map, valid(withPause(order.map, true))])
      expect(orderState(order, map, NONE).kind).toBe("waiting");
    const text = expect.stringContaining(why) as string;
    expect(orderState(order, valid(reverse(order.map)), NONE)).toEqual({ kind: "called-off", text });
  });

  it("to replace is done when the new node votes by the newest map", () => {
    const map = valid(withReplacement(THREE, FIRST, "n3", node("n4")));
    const order = { command: { kind: "replace", node: "n3", by: "n4" }, map } as const;
    const end = completeReplacement(map);
    const loss = { open: false, restoring: false };
    const kindWith = (now: ClusterMap, change: Partial<MemberReport> = {}): string =>
      orderState(order, now, new Map([["n4", { ...COMPLETE, mapVersion: end.version, movesWaitFor: "", ...change }]]))
        .kind;
    expect(kindWith(map)).toBe("waiting");
    expect(orderState(order, end, NONE)).toMatchObject({ text: "n4 is not reached" });
    expect(kindWith(end, { mode: "learner" })).toBe("waiting");
    expect(kindWith(end, { mapVersion: map.version })).toBe("waiting");
    expect(kindWith(end, { loss: { ...loss, open: true } })).toBe("waiting");
    expect(kindWith(end, { loss: { ...loss, restoring: true } })).toBe("waiting");
    expect(kindWith(end, BEHIND)).toBe("waiting");
    expect(kindWith(end)).toBe("done");
    expect(kindWith(valid(withReplacement(map, FIRST, "n3", node("n3"))))).toBe("called-off");
  });

  it("to remove is done when the remaining nodes have complete copies, unless it is forced", () => {
    const map = valid(remove("n4", "n5")(FIVE));
    const stateWith = (n2: CopyReport, isForced = false) => {
      const reports = Object.entries({ n1: COMPLETE, n2, n3: COMPLETE });
      const known = new Map(
        reports.map(([id, report]) => [id, { ...report, mapVersion: map.version, movesWaitFor: "" }]),
      );
      return orderState({ command: { kind: "remove", nodes: ["n4", "n5"], isForced }, map }, map, known);
    };
    expect(stateWith(BEHIND)).toMatchObject({
      kind: "waiting",
      text: expect.stringContaining("n2 catches up") as string,
    });
    expect([stateWith(COMPLETE).kind, stateWith(BEHIND, true).kind]).toEqual(["done", "done"]);
  });

  it("to replace a dead node by moves does not wait for another node that lacks space", () => {
    const moved = valid(remove("n4", "n5")(FIVE));
    const stateWith = (others: Record<string, CopyReport>): string => {
      const reports = Object.entries({ n1: COMPLETE, n3: COMPLETE, ...others });
      const known = new Map(
        reports.map(([id, report]) => [id, { ...report, mapVersion: moved.version, movesWaitFor: "" }]),
      );
      return orderState({ command: { kind: "replace", node: "n4", by: "n3" }, map: moved }, moved, known).kind;
    };
    expect(stateWith({ n2: LACKING })).toBe("done");
    expect(stateWith({ n2: LACKING, n4: COMPLETE })).toBe("waiting");
    expect(stateWith({ n2: BEHIND })).toBe("waiting");
  });

  it("for three copies is refused at a single node", () => {
    expect(copies(3)(mapOf(["n1"]))).toContain("for 3 copies of each key");
  });
});
