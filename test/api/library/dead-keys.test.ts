// Pages behind many deleted keys read none of them (L9). Method: simulated nodes, whose strong reads are counted.
import { expect, it, onTestFinished, vi } from "vitest";
import { type PlogNode, simulate } from "../../../src/api/simulation.ts";
import { Node } from "../../../src/node/node.ts";
import { type DeadMarks, isProvenDead } from "../../../src/replica/gate/dead-marks.ts";
import { fill } from "../real-nodes.ts";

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

it.each<[string, [number, string], [number, string], boolean]>([
  ["a chosen tombstone above a value", [2, "chosen"], [1, ""], true],
  ["a tombstone that both have accepted at one ballot", [2, "fast 1 1"], [2, "fast 1 1"], true],
  ["a tombstone at a fast ballot without its leader", [2, "fast 2 1"], [2, "fast 2 1"], false],
  ["a tombstone at an ordinary ballot of the third replica", [2, "1 2 1"], [2, "1 2 1"], true],
  ["a value that has expired after the promised time", [2, "expired"], [2, "expired"], false],
  ["a tombstone at two ballots", [2, "fast 1 1"], [2, "1 2 1"], false],
  ["a tombstone that only one has accepted", [2, "fast 1 1"], [0, "chosen"], false],
  ["a value above a chosen tombstone", [2, "chosen"], [3, ""], false],
  ["a member without a vote", [2, "chosen"], [-1, ""], false],
])("judges %s", (_, one, other, isDead) => {
  const answers = [one, other].map(
    ([position, mark], replica): DeadMarks => ({ replica, positions: [position], marks: [mark] }),
  );
  expect(isProvenDead(answers, 0)).toBe(isDead);
});
