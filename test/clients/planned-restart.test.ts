// Goal: the planned restart of a node causes no error and no gap at the others, or at that node afterwards. Method: real servers in
// this process.
import { expect, it, vi } from "vitest";
import { freePort, until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";

const EVENTS = { mode: "standalone", parameters: { "notify-keyspace-events": "E$h" } };

it("a subscriber gets the first events of a node that has restarted", async () => {
  const cluster = await TestCluster.start(3, { settings: EVENTS });
  const subscriber = cluster.connect(0);
  await subscriber.must("SUBSCRIBE", "__keyevent@0__:hset");
  await cluster.connect(2).must("SADD", "the cluster has structures", "yes");
  await cluster.stop(2);
  await cluster.open(2);
  await cluster.connect(2).must("HSET", "first", "field", "value");
  expect(await subscriber.next()).toEqual(["message", "__keyevent@0__:hset", "first"]);
});

it("writes and events of another group go on while its members restart", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(6, { settings: { ...EVENTS, groups: "separate" } });
  const [subscriber, writer] = [cluster.connect(0), cluster.connect(0)];
  await subscriber.must("SUBSCRIBE", "__keyevent@0__:set");
  const written: string[] = [];
  const writeDuring = async (change: Promise<unknown>): Promise<void> => {
    const state = { isOver: false };
    void change.finally(() => (state.isOver = true));
    while (!state.isOver) {
      written.push(`key ${written.length}`);
      await writer.must("SET", written.at(-1) ?? "", "1");
    }
  };
  for (const node of [3, 4]) {
    await writeDuring(cluster.stop(node));
    const { http } = await cluster.open(node);
    await until("it has caught up", async () => (await fetch(`http://127.0.0.1:${http?.port}/readyz?settled`)).ok);
  }
  const events: unknown[] = [];
  while (events.length < written.length) events.push([await subscriber.next()].flat()[2]);
  expect(new Set(events)).toEqual(new Set(written));
  expect(await subscriber.must("PING")).toEqual(["pong", ""]);
});

it("a node writes keys that have changed often during its absence", async () => {
  const cluster = await TestCluster.start(3);
  const keys = ["a", "b", "c", "d"];
  const incrementAt = (node: number) => Promise.all(keys.map((key) => cluster.ask(node, "INCR", key)));
  for (let count = 0; count < 3; count++) await incrementAt(0);
  await cluster.stop(0);
  for (let count = 0; count < 20; count++) await incrementAt(1);
  await cluster.open(0);
  expect(await incrementAt(0)).toEqual([24, 24, 24, 24]);
});

it("/readyz?settled waits for the values once, and not for a missing peer", async () => {
  const port = await freePort();
  const cluster = await TestCluster.start(3, {
    settingsOf: (id) => (id === "n1" ? { probes: `127.0.0.1:${port}` } : {}),
  });
  await cluster.stop(2);
  const statusOf = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status;
  const { service } = cluster.node(0);
  const load = (stats = service.stats()) =>
    vi.spyOn(service, "stats").mockReturnValue({ ...stats, cacheLoadRatio: 0.5 });
  await until("it has caught up", () => service.stats().hasCompared);
  const loading = load();
  expect([await statusOf("/readyz"), await statusOf("/readyz?settled")]).toEqual([200, 503]);
  loading.mockRestore();
  expect(await statusOf("/readyz?settled")).toBe(200);
  load();
  expect(await statusOf("/readyz?settled")).toBe(200);
});
