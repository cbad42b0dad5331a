// Pages behind many deleted keys read none of them (L9). Method: simulated nodes, whose strong reads are counted.
import { expect, it, onTestFinished, vi } from "vitest";
import { type PlogNode, simulate } from "../../../src/api/simulation.js";
import { Node } from "../../../src/node/node.js";
import { type DeadMarks, isProvenDead } from "../../../src/replica/gate/dead-marks.js";
import { Expiry } from "../../../src/replica/expiry/expiry.js";
import { fill } from "../real-nodes.js";

const DEAD = 400;
const deadKeys = Array.from({ length: DEAD }, (_, at) => `job/1-${at}`);

async function expectCheapPages(node: PlogNode, live: readonly string[]): Promise<void> {
  const reads = vi.spyOn(Node.prototype, "read");
  onTestFinished(() => reads.mockRestore());
  const page = await node.range({ prefix: "job/", limit: 5 }).toArray();
  expect(page.map(({ key }) => String(key))).toEqual(live.slice(0, 5));
  expect((await node.keys({ prefix: "job/" }).toArray()).map(String).sort()).toEqual(live);
  expect(reads.mock.calls.length).toBeLessThan(DEAD / 4);
}

it("passes the keys that were deleted before a crash of all nodes", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    const live = await fill(node, "job/2-", 10);
    await Promise.all(deadKeys.map((key) => node.set(key, "").then(() => node.delete(key))));
    await sim.sleep(50);
    for (const at of [0, 1, 2]) sim.kill(at);
    await sim.calm();
    await expectCheapPages(node, live);
  });
});

it.each<[string, (node: PlogNode) => Promise<unknown>, unknown]>([
  ["range", (node) => node.range({ prefix: "job/" }).toArray(), []],
  ["keys", (node) => node.keys({ prefix: "job/" }).toArray(), []],
  ["deletePrefix", (node) => node.deletePrefix("job/"), 0],
])("ends each expired value that %s leaves out, so that no late renewal brings it back", async (_, call, result) => {
  const removal = vi.spyOn(Expiry.prototype, "beat").mockReturnValue();
  onTestFinished(() => removal.mockRestore());
  await simulate({ faults: [] }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    const keys = deadKeys.slice(0, 20);
    const positions = (): Promise<number[]> =>
      Promise.all(keys.map(async (key) => Math.max(...(await node.inspect(key)).map((one) => one.chosenIndex))));
    await Promise.all(keys.map((key) => node.set(key, "", { ttlMs: 100 })));
    await sim.sleep(1500);
    const before = await positions();
    expect(await call(node)).toEqual(result);
    expect(await positions()).toEqual(before.map((position) => position + 1));
  });
});

it.each<[string, [number, string], [number, string], boolean]>([
  ["a chosen tombstone above a value", [2, "chosen"], [1, ""], true],
  ["a tombstone that both have accepted at one ballot", [2, "0 1 1"], [2, "0 1 1"], true],
  ["a tombstone at two ballots", [2, "0 1 1"], [2, "1 2 1"], false],
  ["a tombstone that only one has accepted", [2, "0 1 1"], [0, "chosen"], false],
  ["a value above a chosen tombstone", [2, "chosen"], [3, ""], false],
  ["a member without a vote", [2, "chosen"], [-1, ""], false],
])("judges %s", (_, one, other, isDead) => {
  const answers = [one, other].map(([position, mark]): DeadMarks => ({ positions: [position], marks: [mark] }));
  expect(isProvenDead(answers, 0)).toBe(isDead);
});
