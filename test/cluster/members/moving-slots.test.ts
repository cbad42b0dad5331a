// Goal: a cluster grows from three machines and shrinks to three again while clients continue. No call of an unmodified
// client fails, no acknowledged write is lost, and none is applied twice. The same holds when the number of copies changes.
// Method: real processes, the operator's commands, ioredis and node-redis. The long form
// has more machines, and kills each process, and then all at once.
import { expect, it } from "vitest";
import { type Cluster, LONG, runCommand, withCluster } from "../../support/cluster.mjs";
import { countDuring, Counters, ioredis, orderWithKills } from "../loads/counters.ts";
import { MOVED_WITHIN_MS } from "../loads/orders.ts";
import { startSpare } from "../../support/spare.mjs";

const EXTRA = "timeouts: { requestMs: 60000 }";

/** Runs `body` with clients that count up numbers, and then compares each number through another node. */
async function withCounting(
  nodes: number,
  spareZones: readonly string[],
  body: (run: (...words: string[]) => Promise<void>, cluster: Cluster) => Promise<void>,
): Promise<void> {
  await withCluster({ nodes, extra: EXTRA }, async (cluster) => {
    const start = (zone: string, i: number) => startSpare(cluster, `n${String(nodes + i + 1)}`, zone);
    await Promise.all(spareZones.map(start));
    const counters = await countDuring(cluster, (run) => body(run, cluster));
    await counters.expectApplied(cluster.node(nodes - 1), "once");
  });
}

const SLOW = { tags: "slow", timeout: 3 * MOVED_WITHIN_MS };

it("grows and shrinks without a failed call or a lost write", SLOW, async () => {
  await withCounting(3, LONG ? ["a", "b", "c"] : ["a"], async (run, { spares }) => {
    for (const action of ["add", "remove"]) await run(action, ...spares.map(({ plan }) => plan.id));
  });
});

it("grows from six nodes to nine, and shrinks again", { ...SLOW, tags: "long" }, async () => {
  await withCounting(6, ["a", "b", "c"], async (run) => {
    await run("add", "n7", "n8", "n9");
    await run("remove", "n7", "n8", "n9");
  });
});

it("grows with five copies of each key", { ...SLOW, tags: "long" }, async () => {
  await withCounting(5, ["c"], (run) => run("add", "n6"));
});

it("changes the number of copies of each key", { ...SLOW, tags: "long" }, async () => {
  await withCounting(5, [], async (run) => {
    await run("replicas", "3");
    await run("replicas", "5");
  });
});

it("reaches five copies in uneven zones, where slots take a detour", { ...SLOW, tags: "long" }, async () => {
  await withCounting(3, "abbbbc".split(""), async (run, { spares }) => {
    await run("add", ...spares.map(({ plan }) => plan.id));
    await run("replicas", "5", "--anyway");
  });
});

it("refuses to leave two copies of a key in one zone without --anyway", { ...SLOW, tags: "long" }, async () => {
  await withCounting(3, ["a"], async (run, cluster) => {
    await run("add", "n4");
    const words = ["cluster", "remove", "n2", "--config", cluster.node(0).plan.configFile];
    const { exitCode, stderr } = await runCommand(words, cluster.dir);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(/the remaining nodes are in 2 zones.* or use --anyway/);
    await run("remove", "n2", "--anyway");
  });
});

it("completes the moves after any process was killed, and loses no write", {
  tags: "long",
  timeout: 1_800_000,
}, async () => {
  await withCluster({ nodes: 3 }, async (cluster) => {
    await Promise.all(["a", "b", "c"].map((zone, i) => startSpare(cluster, `n${String(i + 4)}`, zone)));
    const counters = new Counters(cluster, [ioredis(cluster)]).start();
    for (const action of ["add", "remove"]) await orderWithKills(cluster, counters, action, "n4", "n5", "n6");
    await counters.stop();
    await counters.expectApplied(cluster.node(1), "at least once");
  });
});
