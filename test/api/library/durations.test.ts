// A duration counts from the moment at which its write takes effect, however long the call has waited (C30).
import { expect, it, onTestFinished, vi } from "vitest";
import { type PlogNode, simulate } from "../../../src/api/simulation.ts";
import { openStore } from "../../../src/api/storage.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { foreignKey, withSixNodes } from "./six-nodes.ts";

const TTL = { ttlMs: 1000 };
const FORMS: Record<string, (node: PlogNode, key: string) => Promise<unknown>> = {
  batch: (node, key) =>
    node.batch([
      { type: "put", key, value: "0", ...TTL },
      { type: "increment", key },
    ]),
  transaction: (node, key) => node.transaction((tx) => Promise.all([tx.set(key, "0", TTL), tx.increment(key)])),
  "set and increment": (node, key) => Promise.all([node.set(key, "0", TTL), node.increment(key)]),
};

it.each(Object.entries(FORMS))(
  "a counter expires although its %s has waited for longer than its life",
  async (_, write) => {
    await simulate({ faults: [] }, async (sim) => {
      const node = sim.nodes[0] as PlogNode;
      for (const other of [1, 2]) sim.cut(0, other);
      const written = write(node, "counter");
      await sim.sleep(1500);
      sim.heal();
      await written;
      await sim.sleep(1100);
      expect(await node.get("counter")).toBe(null);
    });
  },
);

it("a short life of another group's key begins when that group answers, and calls keep their order", async () => {
  await withSixNodes(async (sim, node) => {
    const { key, members } = await foreignKey(sim, "counter");
    const [, version, sum] = await Promise.all([node.set(key, "7"), node.set(key, "0", TTL), node.increment(key)]);
    expect([version, sum]).toEqual([2, 1n]);
    for (const one of members) for (const other of members) if (one !== other) sim.cut(one, other);
    const written = Promise.all([node.set(key, "5", TTL), node.increment(key)]);
    await sim.sleep(1500);
    sim.heal();
    expect((await written)[1]).toBe(6n);
    await sim.sleep(1100);
    expect(await node.get(key)).toBe(null);
  });
});

it("a store counts the durations of transactions from their commit", async () => {
  const store = await openStore({ path: temporaryDirectory(), size: "8MiB", durability: "none" });
  const now = vi.spyOn(Date, "now").mockReturnValue(2e12);
  onTestFinished(async () => {
    now.mockRestore();
    await store.close();
  });
  const wait = (): string => {
    now.mockReturnValue(Date.now() + 5000);
    return "v";
  };
  await store.update("updated", wait, TTL);
  expect(store.expiresAt("updated")).toBe(Date.now() + 1000);
  await store.transaction((tx) => {
    tx.put("put", "v", TTL);
    wait();
  });
  expect(store.expiresAt("put")).toBe(Date.now() + 1000);
});
