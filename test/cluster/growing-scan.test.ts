// Goal: SCAN and KEYS list every key while a cluster that began with one group grows. That group has no namespace, so
// the places of its keys use all 64 bits. Method: real processes, and a move that is slow and then paused.
import { expect, it } from "vitest";
import { type ClusterNode, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { startSpare } from "../support/spare.mjs";
import { MOVED_WITHIN_MS, order } from "./move-load.js";
import { each } from "./slot-load.js";

/** KEYS needs two pages for them. */
const KEYS = Array.from({ length: 1100 }, (_, i) => `key:${i}`).toSorted();
const OPTIONS = { clusterClientPorts: true, extra: "timeouts: { requestMs: 60000 }\nrepair: { keys: 1 }" };

/** Scans in small pages, and sends each cursor to the next node. */
async function scanned(nodes: readonly ClusterNode[]): Promise<string[]> {
  const found: string[] = [];
  let cursor = "0";
  for (let pages = 0; pages === 0 || cursor !== "0"; pages++) {
    const [next, keys] = (await nodes[pages % nodes.length]?.ask(["SCAN", cursor, "COUNT", "20"])) as [
      string,
      string[],
    ];
    expect(BigInt(next)).toBeLessThan(2n ** 63n);
    found.push(...keys);
    cursor = next;
  }
  return found.toSorted();
}

it("lists each key once while the first group holds keys", { tags: "slow", timeout: MOVED_WITHIN_MS }, async () => {
  await withCluster(OPTIONS, async (cluster) => {
    const client = await cluster.node(0).connect();
    await each(KEYS, async (key) => expect(await client.must("SET", key, "v")).toBe("OK"));
    client.close();
    for (const node of cluster.nodes) {
      // A node can miss writes of a burst. Repair is too slow here, but a read fetches the key at once.
      const reader = await node.connect();
      await each(KEYS, async (key) => expect(await reader.must("GET", key)).toBe("v"));
      reader.close();
      await until("all keys are stored", async () => (await node.ask(["DBSIZE"])) === KEYS.length);
    }
    const spare = await startSpare(cluster, "n4", "a");
    try {
      await order(cluster, "add", "n4");
      for (const node of cluster.nodes) {
        await until("the node has further groups", () => Promise.resolve(/group \d+: /.test(node.describe())));
      }
      await order(cluster, "moves", "pause");
      expect(await scanned(cluster.nodes)).toEqual(KEYS);
      expect(((await cluster.node(0).ask(["KEYS", "*"])) as string[]).toSorted()).toEqual(KEYS);
    } finally {
      await spare.kill();
    }
  });
});
