// Goal: a cluster of one node grows while clients continue. No call of an unmodified client fails, no acknowledged write is lost, and
// the first node is a member like any other one afterwards: it comes back on an empty disk, and can leave. Method: real processes,
// the operator's commands, ioredis and node-redis. The long form grows to six, leaves the first three, and kills each process, and
// then all at once.
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, it } from "vitest";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { parseMap } from "../../src/map/map-text.ts";
import { holderOf, rangeOfSlot } from "../../src/map/cluster-map.ts";
import { type Cluster, type ClusterNode, LONG, runCommand, withCluster } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { countDuring, Counters, ioredis, orderWithKills } from "./loads/counters.ts";
import { MOVED_WITHIN_MS, order } from "./loads/orders.ts";
import { startSpare } from "../support/spare.mjs";

/** Does what `cluster add` demands when it refuses: adds the line that its error names to the configuration. */
async function nameOthers(cluster: Cluster, ...added: string[]): Promise<void> {
  const { configFile } = cluster.node(0).plan;
  const words = ["cluster", "add", ...added, "--config", configFile];
  let line = "";
  const isRefused = async (): Promise<boolean> => {
    const { stderr } = await runCommand(words, cluster.dir);
    line = /Add this line to .*: (join: \[.*\])/.exec(stderr)?.[1] ?? "";
    return line !== "";
  };
  await until("the missing line is named", isRefused, MOVED_WITHIN_MS);
  appendFileSync(configFile, `${line}\n`);
}

interface Status {
  readonly state: string;
  readonly mode: string;
  readonly loss: { readonly number: number; readonly open: boolean };
}

/** Kills the process, and starts it on an empty disk. */
async function loseDisk(node: ClusterNode): Promise<void> {
  await node.kill();
  rmSync(node.plan.dataDir, { recursive: true });
  mkdirSync(node.plan.dataDir);
  node.spawn();
  const isWhole = async (): Promise<boolean> => {
    const status = (await node.report(["REPLICA", "STATUS"]).catch(() => null)) as Status | null;
    if (status === null) return false;
    const { state, mode, loss } = status;
    return state === "serving" && mode === "voter" && !loss.open && loss.number > 0;
  };
  await until("the node has its data and votes again", isWhole, MOVED_WITHIN_MS);
}

it("grows from one node, which then comes back on an empty disk", {
  tags: "slow",
  timeout: 3 * MOVED_WITHIN_MS,
}, async () => {
  await withCluster({ nodes: 1, extra: "timeouts: { requestMs: 60000 }" }, async (cluster) => {
    const spares = await Promise.all(
      Array.from({ length: LONG ? 5 : 2 }, (_, i) =>
        startSpare(cluster, `n${String(i + 2)}`, "abc".charAt((i + 1) % 3)),
      ),
    );
    const counters = await countDuring(cluster, async (run) => {
      await nameOthers(cluster, "n2", "n3");
      await run("add", "n2", "n3");
      if (!LONG) return;
      await run("add", "n4", "n5", "n6");
      await run("remove", "n1", "n2", "n3");
    });
    if (!LONG) await loseDisk(cluster.node(0));
    for (const reader of [spares.at(-1) ?? cluster.node(0), cluster.node(0)]) {
      await counters.expectApplied(reader, "once");
    }
  });
});

it("grows with the file of a spare, and takes the zone of its last start", {
  tags: "slow",
  timeout: 3 * MOVED_WITHIN_MS,
}, async () => {
  await withCluster({ nodes: 1, extra: "timeouts: { requestMs: 60000 }" }, async (cluster) => {
    const first = cluster.node(0);
    const [spare] = await Promise.all([startSpare(cluster, "n2", "b"), startSpare(cluster, "n3", "c")]);
    const zoneAtSpare = async (): Promise<string | undefined> => {
      const map = parseMap(JSON.stringify(await spare.report(["REPLICA", "MAP"]).catch(() => null)));
      return map?.nodes?.find(({ id }) => id === "n1")?.zone;
    };
    await nameOthers(cluster, "n2", "n3");
    const { configFile } = first.plan;
    for (const zone of ["wrong", "right"]) {
      await first.kill();
      writeFileSync(configFile, readFileSync(configFile, "utf8").replace(/zone: \w+/, `zone: ${zone}`));
      await first.start();
      await until("the spare names n1", async () => (await zoneAtSpare()) === zone, MOVED_WITHIN_MS);
    }
    const words = ["cluster", "add", "n2", "n3", "--wait", "--config", spare.plan.configFile];
    const isAdded = async (): Promise<boolean> =>
      (await runCommand(words, cluster.dir, MOVED_WITHIN_MS)).stdout.includes("hold their share");
    await until("the spares are added", isAdded, MOVED_WITHIN_MS);
    expect(await zoneAtSpare()).toBe("right");
  });
});

it("never answers without the data of a lost disk that had the only copy", {
  tags: "long",
  timeout: MOVED_WITHIN_MS,
}, async () => {
  await withCluster({ nodes: 1, extra: "timeouts: { requestMs: 1000 }" }, async (cluster) => {
    // They copy slowly, so that the pause comes before the end of the move.
    const start = (zone: string, i: number) => startSpare(cluster, `n${i + 2}`, zone, undefined, "repair: { keys: 1 }");
    const spares = await Promise.all(["b", "c"].map(start));
    const [first, other] = [cluster.node(0), spares[0] ?? cluster.node(0)];
    const keys = Array.from({ length: 100 }, (_, i) => `key:${String(i)}`);
    for (const key of keys) await first.ask(["SET", key, "1"]);
    await nameOthers(cluster, "n2", "n3");
    await order(cluster, "add", "n2", "n3");
    const readMap = async () => parseMap(JSON.stringify(await other.report(["REPLICA", "MAP"])));
    await until("the map has left n1", async () => (await readMap())?.home !== undefined, MOVED_WITHIN_MS);
    await order(cluster, "moves", "pause");
    const map = await readMap();
    const key = keys.find((one) => map !== null && holderOf(rangeOfSlot(map, slotOfKey(Buffer.from(one)))) === 0) ?? "";
    expect(key, "a key that has not moved").not.toBe("");
    await first.kill();
    rmSync(first.plan.dataDir, { recursive: true });
    mkdirSync(first.plan.dataDir);
    first.spawn();
    const isReported = (): boolean => first.process?.stderr.includes("the only copy of some keys") === true;
    await until("the loss is reported", isReported, MOVED_WITHIN_MS);
    for (const node of [first, other]) await expect(node.ask(["GET", key])).rejects.toThrow();
    const slot = String(slotOfKey(Buffer.from(key)));
    const lists = [
      ["SCAN", "0"],
      ["CLUSTER", "GETKEYSINSLOT", slot, "1"],
    ];
    for (const words of lists) await expect(first.ask(words)).rejects.toThrow(/LOADING .* incomplete/);
    await order(cluster, "accept-loss", "n1");
    await until(
      "the key is served",
      async () => (await other.ask(["GET", key]).catch(() => "")) === null,
      MOVED_WITHIN_MS,
    );
    const isListed = async (): Promise<boolean> => Array.isArray(await first.ask(["SCAN", "0"]).catch(() => null));
    await until("the node lists keys again", isListed, MOVED_WITHIN_MS);
    await order(cluster, "moves", "resume");
    await order(cluster, "add", "n2", "n3", "--wait");
  });
});

it("completes the growth after any process was killed", { tags: "long", timeout: 1_800_000 }, async () => {
  await withCluster({ nodes: 1 }, async (cluster) => {
    await Promise.all(["b", "c"].map((zone, i) => startSpare(cluster, `n${String(i + 2)}`, zone)));
    const counters = new Counters(cluster, [ioredis(cluster)]).start();
    await nameOthers(cluster, "n2", "n3");
    await orderWithKills(cluster, counters, "add", "n2", "n3");
    await counters.stop();
    await loseDisk(cluster.node(0));
    await counters.expectApplied(cluster.node(0), "at least once");
  });
});
