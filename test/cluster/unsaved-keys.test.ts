// Goal: an answer that cannot wait shows a joint commit whose entries are not durable yet (J5). Method: real processes.
import { expect, it } from "vitest";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";

it("GETKEYSINSLOT in a transaction shows the keys that were just created or deleted", { tags: "slow" }, async () => {
  await withCluster({ nodes: 3 }, async (cluster) => {
    const node = cluster.node(0);
    const client = await node.connect();
    const list = async (): Promise<string> => {
      await client.ask("MULTI");
      await client.ask("CLUSTER", "GETKEYSINSLOT", String(slotOfKey(Buffer.from("s"))), "9");
      return JSON.stringify(await client.ask("EXEC"));
    };
    await until("the node lists the slot", async () => !(await list()).includes("ERR"));
    for (let round = 0; round < 20; round++) {
      const key = `{s}${round}`;
      await client.ask("MSET", key, "1", "other", "2");
      expect(await list()).toContain(key);
      await client.ask("DEL", key, "other");
      expect(await list()).not.toContain(key);
    }
    client.close();
  });
});
