// Goal: with `masters: all`, cluster clients use every node of a single group, and both kinds of clients list all keys.
// Method: three or six servers in this process.
import { expect, it, onTestFinished, vi } from "vitest";
import { Cluster } from "ioredis";
import { openClient } from "./harness.ts";
import { errorLike } from "./sessions.ts";
import { freePorts, until } from "../support/processes.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { TestCluster } from "../support/test-cluster.ts";
import { slotOfKey } from "../../src/base/hash-slot.ts";
import { PastShares } from "../../src/server/state/past-shares.ts";
import { VirtualClock, VirtualTime } from "../../src/sim/virtual-time.ts";

const KEYS = Array.from({ length: 120 }, (_, at) => `key:${at}`).sort();

async function scan(...clients: readonly RespClient[]): Promise<string[]> {
  const found: string[] = [];
  for (const client of clients) {
    let cursor = "0";
    do {
      const [next, keys] = (await client.must("SCAN", cursor, "COUNT", "50")) as [string, string[]];
      found.push(...keys);
      cursor = next;
    } while (cursor !== "0");
  }
  return found.sort();
}

async function countMasters(client: RespClient): Promise<number> {
  const ranges = (await client.must("CLUSTER", "SLOTS")) as [number, number, [string, number]][];
  return new Set(ranges.map(([, , [, port]]) => port)).size;
}

/** The connections of a cluster client, once the nodes with these ports are the masters and their shares add up. */
async function connectToMasters(ports: readonly number[]): Promise<RespClient[]> {
  const clients = ports.map((port) => openClient(port));
  await until("the nodes divide the slots", async () => {
    const counts = await Promise.all(clients.map(countMasters));
    const sizes = await Promise.all(clients.map(async (client) => Number(await client.must("DBSIZE"))));
    return counts.every((count) => count === ports.length) && sizes.reduce((a, b) => a + b) === KEYS.length;
  });
  const fresh = ports.map((port) => openClient(port));
  await Promise.all(fresh.map(countMasters));
  return fresh;
}

it("shows one master by default", async () => {
  expect(await countMasters((await TestCluster.start(3)).connect(1))).toBe(1);
});

it("gives each node a share, and keeps SCAN complete while a node dies and returns", async () => {
  const ports = await freePorts(3);
  const cluster = await TestCluster.start(3, { settings: { masters: "all" }, clusterClientPorts: ports });
  await cluster.fill(
    0,
    KEYS.map((key) => [key, "v"]),
  );
  const three = await connectToMasters(ports);
  expect(await scan(...three)).toEqual(KEYS);
  for (const [node, client] of three.entries()) {
    expect((await scan(client)).length).toBeGreaterThan(KEYS.length / 5);
    expect(await client.must("EXISTS", ...KEYS)).toBe(KEYS.length);
    expect(await scan(cluster.connect(node))).toEqual(KEYS);
  }

  await cluster.stop(2);
  const two = await connectToMasters(ports.slice(0, 2));
  expect(await scan(...two)).toEqual(KEYS);

  await cluster.open(2);
  await cluster.serving(2);
  // Asked earlier, n3 would name one peer as the stand-in of the other, and that one would repeat keys.
  await until("n3 has met both peers", () => ["n1", "n2"].every((id) => cluster.node(2).service.isReachable(id)));
  expect(await scan(...(await connectToMasters(ports)))).toEqual(KEYS);
  expect(await scan(...two), "a client that has not noticed the return").toEqual(KEYS);
});

it("keeps SCAN complete for a list that a node with another view has given, and for one from before a restart", async () => {
  const ports = await freePorts(3);
  const cluster = await TestCluster.start(3, { settings: { masters: "all" }, clusterClientPorts: ports });
  await cluster.fill(
    0,
    KEYS.map((key) => [key, "v"]),
  );
  const [first, second] = [openClient(ports[0]), openClient(ports[1])];
  await until("both name all nodes", async () => (await countMasters(first)) + (await countMasters(second)) === 6);
  const view = vi.spyOn(cluster.node(0).service, "isReachable").mockImplementation((id) => id !== "n3");
  expect(await countMasters(first)).toBe(2);
  view.mockRestore();
  expect(new Set(await scan(first, second))).toEqual(new Set(KEYS));

  await cluster.stop(1);
  await cluster.open(1);
  await cluster.serving(1);
  const observer = openClient(ports[1]);
  await until("n2 is a master again", async () => Number(await observer.must("DBSIZE")) < KEYS.length / 2);
  expect(new Set(await scan(first, openClient(ports[1])))).toEqual(new Set(KEYS));
});

it("keeps SCAN complete on a new connection of a client that has not noticed the return", () => {
  const time = new VirtualTime();
  const [own, other] = [
    { first: 0, last: 99 },
    { first: 100, last: 199 },
  ];
  const shares = new PastShares();
  shares.watch(new VirtualClock(time, { enter: (run) => run() }, { wallOffsetMs: 0 }), () =>
    time.nowUs < 60e6 ? [own, other] : [own],
  );
  time.runUntil(120e6);
  const client = { connectedTick: 100_000, routedTick: 100_000 };
  expect(shares.scannedBy(client, [own])).toEqual([own, other]);
  expect(shares.listedFor(client, [own])).toEqual([own]);
  expect(shares.scannedBy({ ...client, routedTick: 4_000_000 }, [own])).toEqual([own]);
  shares.onAskedForMasters(client, 120_001);
  expect(shares.scannedBy(client, [own])).toEqual([own]);
});

it("gives each of six nodes one role, and brings clients back to a node that has returned", {
  tags: "slow",
}, async () => {
  const ports = await freePorts(6);
  const cluster = await TestCluster.start(6, { settings: { groups: "separate" }, clusterClientPorts: ports });
  await cluster.fill(
    0,
    KEYS.map((key) => [key, "v"]),
  );
  const untilMasters = (count: number, clients: readonly RespClient[]) =>
    until("all name the masters", async () =>
      (await Promise.all(clients.map(countMasters))).every((one) => one === count),
    );
  const connectToOthers = () => ports.toSpliced(2, 1).map((port) => openClient(port));
  const [observers, idle] = [connectToOthers(), connectToOthers()];
  const replicas = async (library = "ioredis") => {
    const asker = openClient(ports[0]);
    await asker.must("CLIENT", "SETINFO", "LIB-NAME", library);
    const ranges = (await asker.must("CLUSTER", "SLOTS")) as [number, number, ...[string, number][]][];
    return ranges.flatMap(([, , , ...others]) => others.map(([, port]) => port));
  };

  await cluster.stop(2);
  await untilMasters(5, idle);
  await expect.poll(() => replicas()).toEqual([ports[2]]);
  expect(await replicas(""), "redis-py 4 would keep that role").toEqual([]);
  const client = new Cluster([{ host: "127.0.0.1", port: ports[0] }]);
  onTestFinished(() => client.disconnect());
  await Promise.all(KEYS.map((key) => client.get(key)));
  const atFirst = KEYS.filter((key) => client.slots[slotOfKey(Buffer.from(key))]?.join() === `127.0.0.1:${ports[0]}`);
  await cluster.open(2);
  await untilMasters(6, observers);
  await expect.poll(() => replicas()).toEqual([]);

  expect(new Set(await scan(...idle)), "a client that only scans").toEqual(new Set(KEYS));
  expect(new Set((await Promise.all(idle.map((one) => one.must("KEYS", "*")))).flat())).toEqual(new Set(KEYS));
  const [first, plain] = [openClient(ports[0]), cluster.connect(0)];
  await first.must("CLIENT", "SETINFO", "LIB-NAME", "redis-py");
  await expect
    .poll(() => Promise.all(atFirst.map((key) => first.ask("GET", key))), { timeout: 60_000 })
    .toContainEqual(errorLike(new RegExp(`^MOVED .*:${ports[2]}$`)));
  for (const key of atFirst)
    expect([await first.must("WATCH", key), await first.must("UNWATCH")]).toEqual(["OK", "OK"]);
  const [nameless = first] = idle;
  nameless.send(...atFirst.map((key) => ["SET", key, "v"]));
  expect(await nameless.receiveMany(atFirst.length)).not.toContainEqual(errorLike(/^MOVED/));
  const own = (await first.must("KEYS", "*")) as string[];
  await nameless.must("GET", own[0] ?? "");
  expect(await nameless.must("KEYS", "*"), "its map is still old").toEqual(expect.arrayContaining(atFirst));
  await plain.must("CLUSTER", "SLOTS");
  for (const key of KEYS) expect(await plain.must("GET", key)).toBe("v");
  const replies = await client.pipeline(atFirst.map((key) => ["set", key, "v"])).exec();
  expect(replies, "ioredis cannot follow a part of a pipeline").toEqual(atFirst.map(() => [null, "OK"]));
  await until("ioredis uses all nodes", async () => {
    for (const key of KEYS) expect(await client.get(key)).toBe("v");
    return client.nodes("master").length === 6;
  });
});

it("lists all keys at a port for all clients, whatever its connection has asked", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(6, { settings: { groups: "separate" } });
  const client = cluster.connect(0);
  await cluster.connect(5).must("SUBSCRIBE", "news");
  await cluster.fill(
    0,
    KEYS.map((key) => [key, "v"]),
  );
  for (const question of [["READONLY"], ["CLUSTER", "NODES"]]) {
    await client.must(...question);
    expect(await scan(client)).toEqual(KEYS);
    expect(await client.must("KEYS", "*")).toHaveLength(KEYS.length);
    expect(await client.must("DBSIZE")).toBe(KEYS.length);
    expect(await client.must("PUBSUB", "CHANNELS", "n*")).toEqual(["news"]);
  }
});
