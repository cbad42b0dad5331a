// Idle watches cost no reads, and still wake at once (C22, L8). Method: six simulated nodes, on virtual time.
import { expect, it, onTestFinished, vi } from "vitest";
import { type PlogNode, type Simulation, simulate } from "../../../src/api/simulation.ts";
import { Node } from "../../../src/node/node.ts";
import { Expiry } from "../../../src/replica/expiry/expiry.ts";
import { PrefixWatch } from "../../../src/services/keys/prefix-watch.ts";
import { WatchedKeys } from "../../../src/services/notifications/watched-keys.ts";
import { foreignKey, withSixNodes } from "./six-nodes.ts";

function restored<Spy extends { mockRestore(): void }>(spy: Spy): Spy {
  onTestFinished(() => spy.mockRestore());
  return spy;
}

async function msUntil(sim: Simulation, end: Promise<unknown>): Promise<number> {
  const sinceMs = sim.now();
  await end;
  return sim.now() - sinceMs;
}

it("waits for another group's key without reads, gets only its changes, and wakes at once", async () => {
  await withSixNodes(async (sim, node) => {
    const { key, members } = await foreignKey(sim, "watched");
    const writer = sim.nodes[members[1] ?? 0] as PlogNode;
    const waits = [node.waitForChange(key, 0), node.list(`{${key}}list`).shift({ timeoutMs: Infinity })];
    await sim.sleep(500);
    const reads = restored(vi.spyOn(Node.prototype, "read"));
    const reports = restored(vi.spyOn(WatchedKeys.prototype, "onChange"));
    await writer.set(`{${key}}other`, "v");
    await sim.sleep(1500);
    expect([reads.mock.calls.filter(([read]) => read.endsWith(key)), reports.mock.calls]).toEqual([[], []]);
    await Promise.all([writer.set(key, "v"), writer.list(`{${key}}list`).push("v")]);
    expect(await msUntil(sim, Promise.all(waits))).toBeLessThan(20);
  });
});

it.each([0, 1, 2])("notices a change while member %i of the key's group dies", { tags: "slow" }, async (dying) => {
  await withSixNodes(async (sim, node) => {
    const { key, members } = await foreignKey(sim, "watched");
    const changed = node.waitForChange(key, 0);
    await sim.sleep(500);
    sim.kill(members[dying] ?? 0);
    await sim.nodes[members[(dying + 1) % 3] ?? 0]?.set(key, "v");
    expect(await msUntil(sim, changed)).toBeLessThan(1500);
  });
});

it("notices a change of its own group's key that came over a link which it lacks", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const changed = sim.nodes[0]?.waitForChange("key", 0) ?? Promise.resolve();
    await sim.sleep(500);
    sim.cut(1, 0);
    await sim.nodes[1]?.set("key", "v");
    expect(await msUntil(sim, changed)).toBeLessThan(2500);
  });
});

it("reports a change only to the watches of the key's prefixes", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    const watches = ["t/", "t/1/", "t/10/", "t/2/", "u"].map((prefix) => node.watch({ prefix }));
    await Promise.all(watches.map(({ ready }) => ready));
    const spies = [
      restored(vi.spyOn(PrefixWatch.prototype, "onChange")),
      restored(vi.spyOn(PrefixWatch.prototype, "onShown")),
    ];
    await node.set("t/1/a", "v");
    expect(spies.map(({ mock }) => new Set(mock.contexts).size)).toEqual([2, 2]);
    for (const watch of watches) watch.close();
  });
});

it.each([true, false])("yields an expiry on time, although nobody removes values (initial: %s)", async (initial) => {
  restored(vi.spyOn(Expiry.prototype, "beat").mockReturnValue());
  await simulate({ faults: [] }, async (sim) => {
    const [node, writer] = sim.nodes as [PlogNode, PlogNode];
    await writer.set("lease/a", "v", { ttlMs: 2500 });
    const endMs = sim.now() + 2500;
    await sim.sleep(100);
    for await (const { value } of node.watch({ prefix: "lease/", initial })) if (value === null) break;
    expect(Math.abs(sim.now() - endMs)).toBeLessThan(100);
  });
});
