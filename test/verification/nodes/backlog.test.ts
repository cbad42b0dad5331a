// Goal: consumers get full nodes out, and a full node beside a dead one answers definitely (D12, D37).
import { expect, it } from "vitest";
import { FILLING } from "./filling.ts";
import { backlogIn, MEMORY } from "./memory.ts";
import { runNodes } from "./run.ts";

const CONSUMED = { "job taken beside a dead node": expect.any(Number) };

it("drains a queue that has filled a store", { tags: "slow" }, () => {
  const plan = { hasBacklog: true, nodes: 1, capacityBytes: 16 << 20, firstCapacities: [] };
  expect(runNodes(FILLING, 1, plan)).toMatchObject({
    violations: [],
    counts: { "job taken at a full node": expect.any(Number) },
  });
});

it("consumes, reads, and deletes or refuses beside a dead node, and then catches up", { tags: "slow" }, () => {
  expect(runNodes(MEMORY, 4, { ...backlogIn(1), nodes: 3 })).toMatchObject({
    violations: [],
    counts: {
      "deletion beside a dead node": 8,
      "refusal beside a dead node": expect.any(Number),
      "expired key beside a dead node": expect.any(Number),
      ...CONSUMED,
    },
  });
});

it("consumes beside a dead node with a full store too", { tags: "slow" }, () => {
  const plan = { hasBacklog: true, nodes: 3, capacityBytes: 16 << 20, firstCapacities: [64 << 20, 64 << 20] };
  expect(runNodes(FILLING, 1, plan)).toMatchObject({ violations: [], counts: CONSUMED });
});
