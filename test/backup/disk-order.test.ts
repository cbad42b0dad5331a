// Goal: backup and export get every key with few seeks, also past damage and restarts (D30). Method: real servers over
// stores in memory that cache nothing and count their seeks.
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { clusterWait } from "../../src/cli/admin/cluster-wait.ts";
import { readAllKeys } from "../../src/tools/transfer/backup/all-keys.ts";
import { Nodes } from "../../src/tools/transfer/backup/nodes.ts";
import { userEntry } from "../server/harness.ts";
import { bulk } from "../server/sessions.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup, restore } from "./commands.ts";
import { Printed, TestCluster } from "./nodes.ts";

const PAIRS = Array.from({ length: 2400 }, (_, at) => [`k${at}`, `v${at}`] as const);
const ALL = [0, 1, 2];

async function storedAt(cluster: TestCluster, node: number): Promise<number> {
  return Number(/keys=(\d+)/.exec(JSON.stringify(await cluster.ask(node, "INFO", "keyspace")))?.[1]);
}

async function filled(): Promise<TestCluster> {
  const cluster = await TestCluster.start(3, { store: "mechanical" });
  await cluster.fill(0, PAIRS);
  for (const node of ALL)
    await until("all have the keys", async () => (await storedAt(cluster, node)) === PAIRS.length);
  return cluster;
}

it("a backup takes few seeks, and an incremental one reads only what has changed", { tags: "slow" }, async () => {
  const [source, target, dir] = [await filled(), await TestCluster.start(1), temporaryDirectory()];
  const seeks = (): number => ALL.reduce((sum, node) => sum + source.node(node).service.stats().diskReads, 0);
  const before = seeks();
  expect(await backup(source, join(dir, "full"))).toMatchObject({ keys: PAIRS.length, unreadable: 0 });
  expect(seeks() - before).toBeLessThan(PAIRS.length / 5);
  await source.ask(0, "SET", "k1", "newer");
  await source.ask(0, "DEL", "k2");
  expect((await backup(source, join(dir, "next"), join(dir, "full")))["keysRead"]).toBeLessThan(PAIRS.length / 2);
  expect(await restore(target, join(dir, "next"))).toMatchObject({ code: 0, keys: PAIRS.length - 1, different: 0 });
  expect(await target.ask(0, "MGET", "k1", "k2", "k2399")).toEqual([bulk("newer"), null, bulk("v2399")]);
});

it("a reader of all keys gets each once, although records are damaged and a node restarts", {
  tags: "slow",
}, async () => {
  const cluster = await filled();
  const nodes = await Nodes.of({ config: cluster.config });
  onTestFinished(() => nodes.close());
  // A node that answers late is not read from, and then its faults are not met.
  for (let problems = 0, round = 0; problems === 0; round++) {
    expect(round, "rounds in which no fault was met").toBeLessThan(20);
    const found: string[] = [];
    let restart: Promise<unknown> | undefined;
    for (let at = 0; at < 12; at++) cluster.damage(0, `k${at}`);
    await readAllKeys(nodes, {
      take: async (items) => {
        found.push(...items.map(({ key, value }) => `${key},${Buffer.from(value).toString()}`));
        await (restart ??= cluster.stop(0).then(() => cluster.open(0)));
      },
      onShare: () => undefined,
      onProblem: (problem) => void (problems += Number(problem !== "")),
      isOver: () => false,
    });
    expect(found.toSorted()).toEqual(PAIRS.map(String).toSorted());
    await cluster.serving(0);
  }
});

it("`cluster wait` ends when a restarted node has caught up, and the node reports that its values do not fit", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(3, { store: "mechanical" });
  const wait = (timeout: string) => clusterWait({ config: cluster.config, timeout }, new Printed());
  await cluster.stop(2);
  await cluster.fill(0, PAIRS);
  await expect(wait("0")).rejects.toThrow(/not ready after 0 s.* n3: /);
  await expect(wait("soon")).rejects.toThrow(/whole number of seconds/);
  await cluster.open(2);
  expect(await wait("200")).toBe(0);
  expect(await storedAt(cluster, 2)).toBe(PAIRS.length);
  expect(JSON.stringify(await cluster.ask(2, "REPLICA", "STATUS"))).toContain("values-on-disk");
});

it("`cluster wait` does not wait for a node that refuses its login", async () => {
  const cluster = await TestCluster.plan(1, { change: { users: [await userEntry("ops", "admin")] } });
  await cluster.open(0);
  await expect(clusterWait({ config: cluster.config, timeout: "3600" }, new Printed())).rejects.toThrow(/NOAUTH/);
});
