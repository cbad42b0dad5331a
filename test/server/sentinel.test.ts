// Goal: each node names one that can serve, announces changes, and stops without a doubt about any command. Method: real
// servers in this process, with plain connections. test/clients/sentinel-clients.test.ts has unmodified clients.
import { describe, expect, it, vi } from "vitest";
import { freePorts, until } from "../support/processes.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { TestCluster } from "../support/test-cluster.ts";
import { openClient, startTestServer } from "./harness.ts";

const NAME = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "test"] as const;

function addressesOf(cluster: TestCluster): string[] {
  return cluster.servers.map(({ client }) => `${client.host} ${client.port}`);
}

async function named(client: RespClient): Promise<string | null> {
  const address = await client.must(...NAME);
  return Array.isArray(address) ? address.map(String).join(" ") : null;
}

async function closesAt(client: RespClient, words: readonly string[] = NAME): Promise<boolean> {
  return (await client.ask(...words)) === undefined;
}

async function allReady(cluster: TestCluster): Promise<void> {
  for (const [node] of cluster.servers.entries()) {
    const client = cluster.connect(node);
    await until("the others are ready", async () => {
      const replicas = await client.must("SENTINEL", "REPLICAS", "test");
      if (!Array.isArray(replicas) || replicas.length < cluster.servers.length - 1) return false;
      return (await named(client)) === addressesOf(cluster)[node];
    });
  }
}

async function listenerAt(client: RespClient, ...words: readonly string[]): Promise<RespClient> {
  await client.must(...(words.length > 0 ? words : ["SUBSCRIBE", "+switch-master"]));
  return client;
}

describe("a node as a Sentinel", () => {
  it("names itself, and another one while it is drained", async () => {
    const cluster = await TestCluster.start(3);
    await allReady(cluster);
    const [first, second] = addressesOf(cluster);
    const client = cluster.connect(0);
    expect(await Promise.all([0, 1, 2].map((node) => named(cluster.connect(node))))).toEqual(addressesOf(cluster));
    expect(await client.must("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other")).toBeNull();
    expect(await client.must("SENTINEL", "SENTINELS", "test")).toHaveLength(2);

    const [own, other] = [await listenerAt(cluster.connect(0)), await listenerAt(cluster.connect(1))];
    const ioredis = cluster.connect(1);
    await ioredis.must("CLIENT", "SETINFO", "LIB-NAME", "ioredis");
    await listenerAt(ioredis);
    const application = await listenerAt(cluster.connect(0), "PSUBSCRIBE", "*");
    await client.must("PUBLISH", "+switch-master", "test a 1 b 2");
    await client.must("REPLICA", "DRAIN", "n1", "ON");
    for (const listener of [own, other])
      expect(await listener.next()).toEqual(["message", "+switch-master", `test ${first} ${second}`]);
    expect(await named(client)).toBe(second);
    expect(await application.next()).toEqual(["pmessage", "*", "+switch-master", "test a 1 b 2"]);
    for (const untold of [application, ioredis]) expect(await untold.must("PING")).toEqual(["pong", ""]);
    await client.must("REPLICA", "DRAIN", "n1", "OFF");
    await until("it names itself again", async () => (await named(client)) === first);
  });

  it("names the same node at every port for Sentinel clients, and serves no data there", async () => {
    const ports = await freePorts(3);
    const cluster = await TestCluster.start(3, { settingsOf: (id) => ({ sentinelPort: ports[Number(id[1]) - 1] }) });
    await allReady(cluster);
    const [first, second] = addressesOf(cluster);
    expect(await Promise.all(ports.map((port) => named(openClient(port))))).toEqual([first, first, first]);
    const client = openClient(ports[2]);
    expect(await client.must("INFO", "server")).toContain("redis_mode:sentinel");
    expect(await client.must("ROLE")).toEqual(["sentinel", ["test"]]);
    expect(JSON.stringify(await client.must("SENTINEL", "SENTINELS", "test"))).toContain(`"port","${ports[0]}"`);
    await expect(client.must("GET", "key")).rejects.toThrow("the port for Sentinel clients");
    const receivers = () => cluster.ask(2, "EVAL", "return redis.call('PUBLISH', 'news', '')", "0");
    // Until then, a script counts at least one receiver.
    await until("all nodes have reported their subscribers", async () => (await receivers()) === 0);
    const listener = await listenerAt(openClient(ports[2]), "PSUBSCRIBE", "*");
    await cluster.ask(2, "PUBLISH", "news", "of an application");
    expect(await receivers()).toBe(0);
    await cluster.stop(0);
    expect(await listener.next()).toEqual(["pmessage", "*", "+switch-master", `test ${first} ${second}`]);
    expect(await named(client)).toBe(second);
  });

  it("lets a user without channels listen to announcements, but not publish there", async () => {
    const cluster = await TestCluster.start(1);
    const client = cluster.connect(0);
    await client.must("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all", "-@admin");
    await client.must("AUTH", "app", "secret");
    expect(await named(client)).toBe(addressesOf(cluster)[0]);
    await expect(client.must("PUBLISH", "+switch-master", "x")).rejects.toThrow("NOPERM");
    await expect(client.must("SUBSCRIBE", "news")).rejects.toThrow("NOPERM");
    expect(await client.must("PSUBSCRIBE", "[-+]sdown")).toEqual(["psubscribe", "[-+]sdown", 1]);
  });

  it("names nobody without a majority, and ends connections: what has begun is in doubt, the rest never runs", async () => {
    const cluster = await TestCluster.start(3);
    const client = cluster.connect(0);
    await named(cluster.connect(1));
    await allReady(cluster);
    await Promise.all([cluster.stop(1), cluster.stop(2)]);
    client.send(["INCR", "begun"], ["DBSIZE"], ["INCR", "behind"]);
    await client.untilEnded();
    const replies = await client.receiveMany(2);
    // On a busy machine, the connection ends before the commands arrive.
    if (replies[0] !== undefined) expect(JSON.stringify(replies[0])).toMatch(/UNKNOWN this node has lost its majority/);
    expect(replies[1]).toBeUndefined();
    for (const words of [NAME, ["SENTINEL", "MASTERS"]]) expect(await closesAt(cluster.connect(0), words)).toBe(true);
    await cluster.open(1);
    await until("it names a node again", async () => !(await closesAt(cluster.connect(0))));
    expect(await cluster.connect(0).must("GET", "behind")).toBeNull();
  });

  it("ends reads and idle workers without an error when it loses its majority", async () => {
    const cluster = await TestCluster.start(3, { settings: { timeouts: { requestMs: 2000 } } });
    await allReady(cluster);
    const [reader, waiting, late] = [cluster.connect(0), cluster.connect(0), cluster.connect(0)];
    waiting.send(["BRPOP", "jobs", "0"]);
    await Promise.all([cluster.stop(1), cluster.stop(2)]);
    reader.send(["GET", "a"], ["LLEN", "jobs"]);
    late.send(["BRPOP", "other jobs", "1"]);
    for (const client of [reader, waiting, late]) expect(await client.receive()).toBeUndefined();
    await cluster.connect(0).untilEnded(); // also a client that comes back
  });
});

describe("a node that starts", () => {
  it("is not named while it fills its cache from a mechanical disk", async () => {
    const cluster = await TestCluster.start(3);
    const [first, second] = addressesOf(cluster);
    // A question would choose a master, and slowness alone moves none.
    for (const node of [1, 2])
      await until("it is ready", async () => (await named(cluster.connect(node))) === addressesOf(cluster)[node]);
    await cluster.ask(1, "SET", "a", "1");
    const { service } = cluster.node(0);
    const groups = service.groupStats();
    const loading = groups.map((one) => ({ ...one, stats: { ...one.stats, diskRotates: 1, cacheLoadRatio: 0.5 } }));
    const spy = vi.spyOn(service, "groupStats").mockReturnValue(loading);
    expect(await named(cluster.connect(0))).toBe(second);
    const other = cluster.connect(2);
    const preferred = async () => JSON.stringify(await other.must("CLUSTER", "SLOTS")).split('"127.0.0.1",')[1];
    await until(
      "cluster clients prefer n2",
      async () => (await preferred())?.startsWith(`${cluster.servers[1]?.client.port},`) === true,
    );
    spy.mockRestore();
    const client = cluster.connect(0);
    await until("it names itself", async () => (await named(client)) === first);
  });

  it("lets commands wait until it has met the others, and names nobody meanwhile", async () => {
    const cluster = await TestCluster.plan(3);
    await cluster.open(0);
    const client = cluster.connect(0);
    client.send(["SET", "a", "1"], ["SELECT", "1"], ["MSET", "b", "2", "c", "3"], ["SET", "d", "4", "EX", "100"]);
    expect(await closesAt(cluster.connect(0))).toBe(true);
    await Promise.all([cluster.open(1), cluster.open(2)]);
    expect(await client.receiveMany(4)).toEqual(Array(4).fill({ simple: "OK" }));
  });

  it("refuses them after the time of a request", async () => {
    const cluster = await TestCluster.plan(3, { settings: { timeouts: { requestMs: 50 } } });
    await cluster.open(0);
    await expect(cluster.connect(0).must("GET", "a")).rejects.toThrow(/LOADING.*missing: n2, n3/);
  });
});

describe("a node that stops", () => {
  it("announces that only when no command is under way, and drops the commands of a client that follows", async () => {
    const cluster = await TestCluster.start(3);
    await allReady(cluster);
    const [listener, client] = [await listenerAt(cluster.connect(0)), cluster.connect(0)];
    let acknowledged = 0;
    const counting = (async () => {
      while ((await client.call(["INCR", "n"])).status === "reply") acknowledged++;
    })();
    await until("the client counts", () => acknowledged > 3);
    const stopped = cluster.stop(0);
    expect(await listener.next()).toContain("+switch-master");
    await Promise.all([stopped, counting]);
    expect(await cluster.connect(1).must("GET", "n")).toBe(String(acknowledged));
  });

  it("reads the rest of a transaction, and ends a blocking command without effect", async () => {
    const cluster = await TestCluster.start(3);
    const [open, blocked, idle] = [cluster.connect(0), cluster.connect(0), cluster.connect(0)];
    await open.must("MULTI");
    await open.must("INCR", "n");
    blocked.send(["BLPOP", "list", "0"], ["INCR", "behind"]);
    await until("the client waits", async () => JSON.stringify(await idle.must("INFO")).includes("blocked_clients:1"));
    const stopped = cluster.stop(0);
    await idle.untilEnded();
    const executed = await open.call(["EXEC"]);
    expect(await blocked.receive()).toBeUndefined();
    await stopped;
    const other = cluster.connect(1);
    await other.must("RPUSH", "list", "kept");
    // A busy machine can take longer for EXEC than the node waits.
    expect(await other.must("MGET", "n", "behind")).toEqual([executed.status === "reply" ? "1" : null, null]);
    expect(await other.must("LLEN", "list")).toBe(1);
  });

  it("answers the commands that are at the node, however long they take", async () => {
    const { server, service, client, connect } = await startTestServer();
    const idle = connect();
    await idle.must("PING");
    service.held = true;
    client.send(["INCR", "n"], ["DBSIZE"], ["PUBLISH", "news", "last"]);
    await until("the write is at the node", () => service.pending === 1);
    const closed = server.close();
    await idle.untilEnded();
    service.release();
    expect([await client.next(), await client.next(), await client.next()]).toEqual([1, 1, 0]);
    client.close();
    await closed;
  });
});
