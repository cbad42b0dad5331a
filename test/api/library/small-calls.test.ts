// Versions from batches and getMany, the deletion of a prefix, and watches of values that a view cannot read.
import { expect, it } from "vitest";
import { type NodeBatchOperation, type PlogNode, simulate } from "../../../src/api/simulation.ts";
import { fill, openCluster, sorted } from "../real-nodes.ts";
import { withSixNodes } from "./six-nodes.ts";
import type { ViewState } from "../../../src/api/view.ts";

it("returns the versions that a batch has made, also if batches meet at a host", async () => {
  await withSixNodes(async (sim, node) => {
    const operations: NodeBatchOperation[] = [
      { type: "check", key: "old", version: 1 },
      { type: "put", key: "a", value: "1" },
      { type: "increment", key: "a" },
      { type: "delete", key: "gone" },
    ];
    await Promise.all([node.set("old", ""), node.set("gone", ""), node.set("a", "")]);
    expect(await node.batch(operations, { versions: true })).toEqual([1, 2, 2, 0]);
    expect(await node.batch([{ type: "check", key: "a", version: 1 }], { versions: true })).toBe(null);
    expect(await node.batch([], { versions: true })).toEqual([]);
    const seen = new Map<number, string>();
    const write = async (one: PlogNode, at: number): Promise<void> => {
      for (const value of ["a", "b", "c"].map((round) => `${round}${at}`)) {
        const [version = 0] = (await one.batch([{ type: "put", key: "hot", value }], { versions: true })) ?? [];
        seen.set(version, value);
      }
    };
    await Promise.all(sim.nodes.map(write));
    const [last, absent] = await node.view({ encoding: "text" }).getMany(["hot", "gone"], { versions: true });
    expect([seen.size, seen.get(last?.version ?? 0), absent]).toEqual([18, last?.value, null]);
  });
});

it("deletes the keys of all types under a prefix, and no others", async () => {
  const { first: node } = await openCluster(1);
  await Promise.all([fill(node, "t/1/", 1100), fill(node, "t/10", 1), node.hash("t/1/hash").set("f", "v")]);
  for (const prefix of ["", undefined])
    await expect(node.deletePrefix(prefix as string)).rejects.toMatchObject({ code: "INVALID" });
  expect(await node.view({ prefix: "t/", encoding: "text" }).deletePrefix("1/")).toBe(1101);
  expect(await sorted(node.keys())).toEqual(["t/100"]);
});

it("watches on behind a value or a key that its view cannot read", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    const view = node.view({ prefix: "v/", encoding: "json" });
    await Promise.all([node.set("v/a", "{"), node.set(Buffer.from("v/\xff", "latin1"), "1")]);
    const watches = [view.watch({ initial: true }), view.watch("a")];
    const states = [];
    for (const watch of [watches[0], ...watches]) states.push((await watch?.next())?.value as ViewState<unknown>);
    for (const state of states) {
      expect([state.version, state.error?.code]).toEqual([1, "WRONG_TYPE"]);
      expect(() => state.value).toThrow(state.error);
    }
    expect(states[2]?.key).toBe("a");
    await view.set("a", 7);
    for (const watch of watches) expect((await watch.next()).value).toEqual({ key: "a", value: 7, version: 2 });
  });
});

it("returns each value in a buffer of its own", async () => {
  const { first: node } = await openCluster(1);
  await node.batch(["a", "b"].map((key) => ({ type: "put", key, value: key.repeat(100) })));
  const inRange = (await node.range({}).toArray()).map(({ value }) => value);
  const values = [await node.get("a"), ...(await node.getMany(["a", "b"])), ...inRange];
  expect(values.map((value) => value?.buffer.byteLength)).toEqual([100, 100, 100, 100, 100]);
  expect(new Set(values.map((value) => value?.buffer)).size).toBe(5);
});
