// Goal: a flush leaves nothing behind, also at a node that was away, and in a call under steady writers. Method: real servers.
// The profile "flushes" of the simulator has the races.
import { expect, it } from "vitest";
import { until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";
import { bulk, OK } from "./sessions.ts";

const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `name:${at}`);

it("leaves no keys, tombstones or pages, also at a node that has missed it", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3, { store: "files" });
  const stats = (node: number) => cluster.node(node).service.stats();
  const other = cluster.connect(0);
  await cluster.fill(
    0,
    names(1500).map((name) => [name, "old"]),
  );
  other.send(["SELECT", "1"], ["SET", "kept", "v"]);
  expect(await other.receiveMany(2)).toEqual([OK, OK]);
  await until("n3 has the keys", () => cluster.node(2).service.countKeys() === 1501);
  await cluster.stop(2); // so no collection removes the tombstones
  expect(await cluster.ask(0, "DEL", ...names(20))).toBe(20);
  expect(await cluster.ask(1, "FLUSHDB")).toEqual(OK);
  expect(cluster.node(1).service.countKeys()).toBe(1);
  await until("the tombstones are gone", () => stats(0).deadKeys + stats(1).deadKeys === 0);
  expect(await cluster.ask(0, "SET", "name:30", "new")).toEqual(OK);

  await cluster.stopAll();
  await Promise.all([cluster.open(0), cluster.open(2)]);
  await cluster.serving(2);
  expect(await cluster.ask(2, "MGET", "name:30", "name:31")).toEqual([bulk("new"), null]);
  expect(await cluster.ask(2, "KEYS", "*")).toEqual([bulk("name:30")]);
  await until("n3 has deleted the old keys", () => cluster.node(2).service.countKeys() === 2);

  expect(await cluster.ask(0, "SADD", "large", ...names(5000))).toBe(5000);
  await until("the set has pages", () => stats(0).pages > 0);
  expect(await cluster.ask(0, "FLUSHALL", "ASYNC")).toEqual(OK);
  expect(await cluster.ask(2, "DBSIZE")).toBe(0);
  await until("the pages are freed", () => stats(0).pages + stats(2).pages === 0);
});

it("removes all jobs that workers move, alone, in MULTI and in a script", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3);
  const client = cluster.connect(0);
  const ways = [[["FLUSHDB"]], [["MULTI"], ["FLUSHDB"], ["EXEC"]], [["EVAL", "return redis.call('FLUSHALL')", "0"]]];
  let [isOver, moves] = [false, 0];
  const workers = [0, 1, 2].map(async (node) => {
    const worker = cluster.connect(node);
    while (!isOver) {
      const [list, moved] = [`taken:${node}:${moves}`, `done:${node}:${moves % 5}`];
      if ((await worker.ask("LMOVE", "jobs", list, "LEFT", "RIGHT")) !== null) moves++;
      await worker.ask("LMOVE", list, moved, "LEFT", "RIGHT");
    }
  });
  try {
    for (const commands of [...ways, ...ways]) {
      const before = moves;
      expect(await client.ask("RPUSH", "jobs", ...names(300))).toBe(300);
      await until("jobs are moved", () => moves > before + 5);
      client.send(...commands);
      expect([(await client.receiveMany(commands.length)).at(-1)].flat()).toEqual([OK]);
      expect(await client.ask("KEYS", "*")).toEqual([]);
    }
  } finally {
    isOver = true;
    await Promise.all(workers);
  }
});
