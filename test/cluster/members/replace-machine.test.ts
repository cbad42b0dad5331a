// Goal: a new machine takes the place of another one while clients continue: no call of an unmodified client fails, no
// acknowledged write is lost, and afterwards the new machine counts as much as the old one did. Method: real processes, the
// operator's command, and ioredis.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster, type ClusterNode } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";
import { startSpare } from "../../support/spare.mjs";
import { Counters, ioredis } from "../loads/counters.ts";
import { order } from "../loads/orders.ts";
import { PATIENT } from "../../support/patience.mjs";

let cluster: Cluster;
let spare: ClusterNode;

beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 3, extra: PATIENT });
  spare = await startSpare(cluster, "n4", "c");
  // ioredis keeps the master that it finds first. While n1 is still starting, that can be n3.
  for (const node of cluster.nodes) {
    await until("n1 is the master", async () => {
      const [range] = (await node.ask(["CLUSTER", "SLOTS"])) as [number, number, [string, number]][];
      return range?.[2][1] === cluster.node(0).plan.clientPort;
    });
  }
});

afterAll(async () => {
  await cluster.destroy();
});

describe("a machine that is replaced under load", { tags: "slow" }, () => {
  it("leaves its place to the new one without a failed call or a lost write", async () => {
    const writers = new Counters(cluster, [ioredis(cluster)]).start();
    await writers.further(100);
    const text = await order(cluster, "replace", "n3", "n4", "--wait");
    expect(text).toContain("n4 votes for every key");
    await writers.further(100);
    await cluster.node(2).process?.end("SIGTERM");
    await writers.further(100);
    const status = await order(cluster, "status");
    expect(status.split("\n").filter((line) => line.includes("voter")).length).toBe(3);
    expect(status).not.toContain("n3");
    // From here on, n2 and the new node are the majority. Calls in progress at the killed node may end with an error.
    const { failures } = writers;
    expect(failures).toEqual([]);
    await cluster.node(0).kill();
    await writers.further(100);
    await writers.stop();
    await spare.serving();
    await writers.expectApplied(spare, "at least once");
  });

  it("is known to all others after a restart, whatever their configurations name", async () => {
    const [first, second, old] = [cluster.node(0), cluster.node(1), cluster.node(2)];
    await Promise.all([first, second, spare].map((node) => node.kill()));
    for (const node of [first, second, spare, old]) node.spawn();
    for (const node of [first, second, spare]) await node.serving();
    // The old node serves no data of its own any more, and passes on what clients ask.
    await old.serving();
    expect((await old.info()).get("state")).toBe("spare");
  });
});
