// Goal: the cache of node-redis at one node never stays stale while another node is written to, cut off and killed, or while
// its own node is cut off. Method: three real nodes; where the machine allows it, in network namespaces.
import { createClient } from "redis";
import { expect, it, onTestFinished } from "vitest";
import { withCluster } from "../support/cluster.mjs";
import { Network, whyNoNetwork } from "../support/network.mjs";
import { until } from "../support/processes.mjs";

/** Without it, anti-entropy would bring the changes that the node has missed. */
const EXTRA = "protectedMode: false\nrepair: { verifySeconds: 3600 }";

it("clientSideCache follows the writes through other nodes", { tags: "slow" }, async () => {
  const network = whyNoNetwork() === "" ? Network.create(3) : null;
  onTestFinished(() => network?.destroy());
  await withCluster({ ...(network && { hosts: network.hosts }), extra: EXTRA }, async (cluster) => {
    const { host, clientPort: port } = cluster.node(0).plan;
    const client = createClient({ RESP: 3, socket: { host: host.address, port }, clientSideCache: { ttl: 0 } });
    await client.on("error", () => undefined).connect();
    onTestFinished(() => client.destroy());
    const read = () => client.get("k").catch(() => "failed");
    const hits = () => client.clientSideCache?.stats().hitCount ?? 0;
    let value = 0;
    async function follows(node: number): Promise<void> {
      for (let round = 0; round < 20; round++) {
        await cluster.node(node).insist(["SET", "k", String(++value)]);
        const isCached = async (before = hits()) => (await read()) === String(value) && hits() > before;
        await until(`value ${value} comes from the cache`, () => isCached());
      }
    }
    await follows(1);
    if (network !== null) {
      network.cut(0, 1);
      await follows(1);
      network.isolate([1]);
      await follows(2);
      network.heal();
      await follows(1);
      network.isolate([0]);
      await until("the cache is emptied", async () => (await read()) === "failed");
      network.heal();
      await follows(1);
    }
    await cluster.node(1).kill();
    await follows(2);
    expect(hits()).toBeGreaterThanOrEqual(value);
  });
});
