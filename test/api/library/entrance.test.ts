// All calls of the library pass the entrance of their node (C52).
import { expect, it } from "vitest";
import { type PlogNode, simulate } from "../../../src/api/simulation.ts";
import { openCluster } from "../real-nodes.ts";

it("counts batches, structures and transactions among the hot keys of the console", async () => {
  const { first: node } = await openCluster(1, { http: "127.0.0.1:0" });
  const calls = Array.from({ length: 300 }, () => [
    node.batch([{ type: "increment", key: "batch" }]),
    node.hash("hash").set("f", "v"),
    node.transaction((tx) => tx.set("transaction", "v")),
  ]);
  await Promise.all(calls.flat());
  const hot = await (await fetch(`http://127.0.0.1:${node.http?.port}/v1/hotkeys`)).text();
  for (const key of ["batch", "hash", "transaction"]) expect(hot).toContain(`"${key}"`);
});

it("lets a transaction have its turn among more batches on its key than the node has places", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const node = sim.nodes[0] as PlogNode;
    let isOver = false;
    const writers = Array.from({ length: 600 }, async () => {
      while (!isOver) await node.batch([{ type: "increment", key: "count" }]);
    });
    await node.transaction((tx) => tx.increment("count").then(() => sim.sleep(2)), { timeoutMs: 500 });
    isOver = true;
    await Promise.all(writers);
  });
});
