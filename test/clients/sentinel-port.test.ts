// Goal: at sentinelPort, all nodes name one master and keep it, and a planned change doubles nothing. Method: real servers in
// this process, with plain connections. test/clients/matrix has unmodified clients.
import { describe, expect, it, vi } from "vitest";
import { freePorts, until } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";
import { openClient } from "../server/harness.ts";

const ASK = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME"] as const;

async function start(count: number, settings = {}) {
  const ports = await freePorts(count);
  const settingsOf = (id: string) => ({ sentinelPort: ports[Number(id[1]) - 1] });
  const cluster = await TestCluster.start(count, { settings, settingsOf });
  const dataPorts = cluster.servers.map(({ client }) => String(client.port));
  const sentinel = (node: number) => openClient(ports[node]);
  /** -1: the node has closed the connection. */
  const masterAt = async (node: number, name = "test"): Promise<number> => {
    const client = sentinel(node);
    const [, port] = [await client.must(...ASK, name).catch(() => null)].flat();
    client.close();
    return dataPorts.findIndex((one) => one === port);
  };
  const allName = async (name: string, master: number, nodes = [...ports.keys()]): Promise<void> => {
    for (const node of nodes)
      await until(`${name} is at ${master}`, async () => (await masterAt(node, name)) === master);
  };
  for (const node of ports.keys()) await allName(`test-n${node + 1}`, node);
  await allName("test", 0);
  return { cluster, sentinel, masterAt, allName };
}

describe("the master", () => {
  it("stays when its former node returns, while a further name goes home", async () => {
    const { cluster, masterAt, allName } = await start(3);
    await cluster.stop(0);
    for (const name of ["test", "test-n1"]) expect([await masterAt(1, name), await masterAt(2, name)]).toEqual([1, 1]);
    await cluster.open(0);
    let first = -1;
    await until("n1 answers", async () => (first = await masterAt(0)) >= 0);
    expect(first).toBe(1);
    await allName("test-n1", 0);
    expect(await Promise.all([0, 1, 2].map((node) => masterAt(node)))).toEqual([1, 1, 1]);
  });

  it("stays while it is slow or one node has lost it, and moves when most have", async () => {
    const { cluster, masterAt, allName } = await start(3);
    const seeFirstAs = (node: number, change: { isSlow: true } | { role: "silent" }): void => {
      const { service } = cluster.node(node);
      const groups = service.groupStats().map((one) => {
        const peers = one.stats.peers.map((peer) => (peer.nodeId === "n1" ? { ...peer, ...change } : peer));
        return { ...one, stats: { ...one.stats, peers } };
      });
      vi.spyOn(service, "groupStats").mockReturnValue(groups);
    };
    seeFirstAs(0, { isSlow: true });
    seeFirstAs(1, { role: "silent" });
    for (const node of [0, 1, 2, 1]) expect(await masterAt(node)).toBe(0);
    seeFirstAs(2, { role: "silent" });
    await allName("test", 1, [1, 2]);
  });

  it("leaves a node whose disk stalls, which still serves those who stay, and returns by itself (S4)", {
    tags: "slow",
  }, async () => {
    const { cluster, masterAt, allName } = await start(3);
    const isReady = async (): Promise<boolean> => (await cluster.fetch(0, "/readyz")).ok;
    const [client, endStall] = [cluster.connect(0), cluster.stall(0)];
    expect(await client.must("INCR", "n")).toBe(1);
    await until("n1 fails its probe", async () => !(await isReady()));
    await allName("test", 1);
    await until("its clients are sent away", async () => (await client.must("PING").catch(() => null)) === null);
    expect(await cluster.ask(0, "INCR", "n")).toBe(2);
    expect(await cluster.ask(0, "HINCRBY", "hash", "n", "5")).toBe(5);
    const shows = async (path: string, text: string) => (await (await cluster.fetch(1, path)).text()).includes(text);
    await until("n2 has the metric", () => shows("/metrics", 'plogdb_sick{sick_node="n1",sickness="stalled-disk"} 1'));
    await until("n2 has the problem", () =>
      shows("/v1/cluster", "n1 is sick: its disk stalls. The others do its work."),
    );
    endStall();
    await until("n1 is ready", isReady);
    await allName("test-n1", 0);
    expect([await masterAt(0), await cluster.ask(0, "GET", "n")]).toEqual([1, { bulk: "2" }]);
  });

  it.for(["stop", "drain"])("is announced by no node while it runs a command: %s", async (change) => {
    const { cluster, sentinel, masterAt } = await start(3);
    const listener = sentinel(2);
    await listener.must("SUBSCRIBE", "+switch-master");
    await masterAt(2);
    const pool = ["a", "b", "c", "d"].map((key) => ({ key, client: cluster.connect(0), acknowledged: 0 }));
    const callers = pool.map(async (one) => {
      while ((await one.client.call(["INCR", one.key])).status === "reply") one.acknowledged++;
    });
    await until("all count", () => pool.every(({ acknowledged }) => acknowledged > 3));
    const changed = change === "stop" ? cluster.stop(0) : cluster.ask(1, "REPLICA", "DRAIN", "n1", "ON");
    await listener.next();
    for (const { client } of pool) client.socket.destroy();
    await Promise.all([changed, ...callers]);
    await cluster.stop(0);
    const counts = await cluster.connect(1).must("MGET", ...pool.map(({ key }) => key));
    expect(counts).toEqual(pool.map(({ acknowledged }) => String(acknowledged)));
  });

  it("has the address of standalonePort, where no cluster shows", async () => {
    const [sentinelPort, standalonePort] = await freePorts(2);
    const cluster = await TestCluster.start(1, { settings: { sentinelPort, standalonePort } });
    expect(await openClient(sentinelPort).must(...ASK, "test")).toEqual(["127.0.0.1", String(standalonePort)]);
    expect(await openClient(standalonePort).must("INFO", "cluster")).toContain("cluster_enabled:0");
    expect(await cluster.connect(0).must("INFO", "cluster")).toContain("cluster_enabled:1");
  });
});

describe("a login", () => {
  it("is needed by default, but no rights are", async () => {
    const { cluster, sentinel } = await start(1);
    await cluster.ask(0, "ACL", "SETUSER", "default", ">secret", "-@all", "resetchannels");
    const client = sentinel(0);
    await expect(client.must(...ASK, "test")).rejects.toThrow("NOAUTH");
    await client.must("AUTH", "secret");
    expect(await client.must(...ASK, "test")).toHaveLength(2);
    expect(await client.must("PSUBSCRIBE", "*")).toEqual(["psubscribe", "*", 1]);
  });

  it("can be optional, which reveals only addresses", async () => {
    const { cluster, sentinel, masterAt } = await start(1, { sentinelLogin: "optional" });
    await cluster.ask(0, "ACL", "SETUSER", "default", ">secret");
    expect(await masterAt(0)).toBe(0);
    await expect(cluster.connect(0).must(...ASK, "test")).rejects.toThrow("NOAUTH");
    const client = sentinel(0);
    expect(await client.must("HELLO", "2")).toContain("sentinel");
    expect(await client.must("INFO", "everything")).toBe("# Server\r\nredis_version:7.2.0\r\nredis_mode:sentinel\r\n");
    for (const line of ["GET a", "CLIENT LIST", "CLIENT KILL ID 1", "CLIENT PAUSE 1", "PUBLISH a b", "MULTI"])
      await expect(client.must(...line.split(" "))).rejects.toThrow("NOAUTH");
    for (let at = 0; at < 32; at++) await client.must("SUBSCRIBE", String(at));
    await expect(client.must("SUBSCRIBE", "more")).rejects.toThrow("NOAUTH");
  });

  it("of a user that a restore may bring is told to wait", async () => {
    const cluster = await TestCluster.start(1, { change: { awaitRestore: false } });
    await expect(cluster.connect(0).must("AUTH", "app", "secret")).rejects.toThrow("WRONGPASS");
    const awaiting = await TestCluster.plan(1, { change: { awaitRestore: true } });
    await awaiting.open(0);
    await expect
      .poll(async () => JSON.stringify(await awaiting.ask(0, "AUTH", "app", "secret")))
      .toMatch(/LOADING.*restore/);
  });
});
