// Goal: SCAN and KEYS list every key while a cluster that began with one group grows. That group has no namespace, so
// the places of its keys use all 64 bits. Method: real processes, and a move that is slow and then paused.
import { expect, it } from "vitest";
import { type ClusterNode, withCluster } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";
import { startSpare } from "../../support/spare.mjs";
import { MOVED_WITHIN_MS, order } from "../loads/orders.ts";

/** KEYS needs two pages for them. */
const KEYS = Array.from({ length: 1100 }, (_, i) => `key:${i}`).toSorted();
const OPTIONS = { clusterClientPorts: true, extra: "timeouts: { requestMs: 60000 }\nrepair: { keys: 1 }" };

/** Sends a command for each key, few at a time, so that none waits long on a busy machine. */
async function forAllKeys(node: ClusterNode, command: string, more: readonly string[], value: string): Promise<void> {
  const client = await node.connect();
  for (let from = 0; from < KEYS.length; from += 20) {
    const calls = KEYS.slice(from, from + 20).map((key) => client.call([command, key, ...more], 60_000));
    for (const answer of await Promise.all(calls)) expect(answer).toMatchObject({ status: "reply", value });
  }
  client.close();
}

/** Scans in small pages, and sends each cursor to the next node. */
async function scanned(nodes: readonly ClusterNode[]): Promise<string[]> {
  const found: string[] = [];
  let cursor = "0";
  let highest = 0n;
  for (let pages = 0; pages === 0 || cursor !== "0"; pages++) {
    const [next, keys] = (await nodes[pages % nodes.length]?.ask(["SCAN", cursor, "COUNT", "20"])) as [
      string,
      string[],
    ];
    if (BigInt(next) > highest) highest = BigInt(next);
    found.push(...keys);
    cursor = next;
  }
  expect(highest).toBeLessThan(2n ** 53n);
  return found.toSorted();
}

it("lists each key once while the first group holds keys", { tags: "long", timeout: MOVED_WITHIN_MS }, async () => {
  await withCluster(OPTIONS, async (cluster) => {
    await forAllKeys(cluster.node(0), "SET", ["v"], "OK");
    for (const node of cluster.nodes) {
      // A node can miss writes. Repair is too slow here, but a read fetches the key at once.
      await forAllKeys(node, "GET", [], "v");
      await until("all keys are stored", async () => (await node.ask(["DBSIZE"])) === KEYS.length);
    }
    await startSpare(cluster, "n4", "a");
    expect(await order(cluster, "add", "n4")).toContain("This step adds only space");
    for (const node of cluster.nodes) {
      await until("the node has further groups", () => Promise.resolve(/group \d+: /.test(node.describe())));
    }
    await order(cluster, "moves", "pause");
    expect(await scanned(cluster.nodes)).toEqual(KEYS);
    expect(((await cluster.node(0).ask(["KEYS", "*"])) as string[]).toSorted()).toEqual(KEYS);
  });
});
