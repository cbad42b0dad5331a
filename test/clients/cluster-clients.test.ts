// Goal: unmodified cluster clients find the nodes of a cluster, list each key once, and continue after a node was
// killed. In a cluster of several groups they distribute their commands. Clients that know a single address see the keys of
// all nodes. Method: ioredis, node-redis and python3-redis in cluster mode, redis-cli -c and redis-benchmark --cluster, then
// sessions at the ordinary ports, one after the other with the same real nodes: six in groups of three, and three in the
// long form. The test of a program that is not installed is skipped, and its name says so.
import { Cluster as RedisCluster } from "ioredis";
import { createCluster } from "redis";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { Cluster, type ClusterNode, LONG } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { RespClient } from "../support/resp-client.mjs";
import { missing, NO_PYTHON, PYTHON, run } from "./installed.ts";

const KEYS = LONG ? 300 : 120;

/** Number of SET commands from clients per node. */
async function setsByNode(cluster: Cluster): Promise<number[]> {
  const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
  return infos.map((info) => Number(/calls=(\d+)/.exec(info.get("cmdstat_set") ?? "calls=0")?.[1]));
}

async function mapOf(node: ClusterNode): Promise<string> {
  const direct = await node.connect();
  const map = JSON.stringify(await direct.must("CLUSTER", "NODES"));
  direct.close();
  return map;
}

/** Nodes that cluster clients use: one in a cluster of a single group, all in larger clusters. */
const mastersOf = (nodes: number): number => (nodes === 3 ? 1 : nodes);

/**
 * Connects clients until one distributes its commands evenly, and returns it. A node that has just started, or whose last
 * flushes were slow, is listed later, and a client keeps the map that it got.
 */
async function spreading<Client extends { set(key: string, value: string): Promise<unknown> }>(
  cluster: Cluster,
  connect: () => Promise<Client>,
  close: (client: Client) => void,
): Promise<Client> {
  const masters = mastersOf(cluster.nodes.length);
  let [client, sets] = [await connect(), [0]];
  const isEven = async (): Promise<boolean> => {
    const before = await setsByNode(cluster);
    for (let i = 0; i < KEYS; i++) await client.set(`key:${i}`, "1");
    sets = (await setsByNode(cluster)).map((count, i) => count - (before[i] ?? 0));
    expect(sets.reduce((sum, count) => sum + count, 0)).toBe(KEYS);
    const used = sets.filter((count) => count > 0);
    if (used.length === masters && used.every((count) => count > KEYS / masters / 2)) return true;
    close(client);
    client = await connect();
    return false;
  };
  await until("each master gets its share of the commands", isEven, undefined, () => sets.join(", "));
  return client;
}

/** Waits until the masters together know the keys: a node may learn of a write after its acknowledgement. */
async function expectEachKeyOnce(
  sizes: () => Promise<readonly number[]>,
  scanned: () => Promise<readonly string[]>,
): Promise<void> {
  let found: readonly string[] = [];
  await until("each key is listed once", async () => {
    const total = (await sizes()).reduce((sum, size) => sum + size, 0);
    found = await scanned();
    return total === KEYS && found.length === KEYS;
  });
  expect(new Set(found).size).toBe(KEYS);
}

const SCRIPT = `
import sys
from redis.cluster import RedisCluster
r = RedisCluster(host="127.0.0.1", port=int(sys.argv[1]), decode_responses=True)
for i in range(50):
    assert r.set("py:%d" % i, str(i)) is True
assert [r.get("py:%d" % i) for i in range(50)] == [str(i) for i in range(50)]
assert r.mset_nonatomic({"{t}a": "1", "b": "2"}) and r.mget_nonatomic("{t}a", "b") == ["1", "2"]
assert r.incr("py:7") == 8 and r.delete("py:7") == 1
print(len(r.get_nodes()))
`;

describe.each(LONG ? [3, 6] : [6])("cluster clients of %d nodes", { tags: "slow" }, (nodes) => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await Cluster.start({ nodes, clusterClientPorts: true });
  });
  afterAll(() => cluster.destroy());

  it("ioredis distributes its commands, and continues without a killed node", async () => {
    const seeds = cluster.nodes.map(({ plan }) => ({ host: "127.0.0.1", port: plan.clientPort }));
    const options = { slotsRefreshInterval: 500, clusterRetryStrategy: () => 100, retryDelayOnFailover: 100 };
    const client = await spreading(
      cluster,
      () => Promise.resolve(new RedisCluster(seeds, options)),
      (uneven) => uneven.disconnect(),
    );
    try {
      const masters = () => client.nodes("master"); // they change while a node is slow
      await expectEachKeyOnce(
        () => Promise.all(masters().map((node) => node.dbsize())),
        async () => {
          const keys: string[] = [];
          for (const node of masters().map((master) => master.duplicate())) {
            await node.cluster("SLOTS"); // or it would add its past shares
            for await (const some of node.scanStream()) keys.push(...(some as string[]));
            node.disconnect();
          }
          return keys;
        },
      );
      await cluster.node(0).kill();
      for (let i = 0; i < KEYS; i++) expect(await client.incr(`key:${i}`)).toBe(2);
    } finally {
      client.disconnect();
    }
    await cluster.node(0).start();
  });

  it("node-redis distributes its commands, and continues without a killed node", async () => {
    const connect = async () => {
      const client = createCluster({
        rootNodes: cluster.nodes.map(({ plan }) => ({ url: `redis://127.0.0.1:${plan.clientPort}` })),
        defaults: { socket: { reconnectStrategy: 100 } },
      });
      client.on("error", () => undefined);
      await client.connect();
      return client;
    };
    const client = await spreading(cluster, connect, (uneven) => uneven.destroy());
    try {
      await cluster.node(1).kill();
      const survivors = cluster.nodes.filter((node) => node.alive);
      // A new client gets its map from any node, then waits for every node in it.
      await until("all others report the node as failed", async () => {
        const maps = await Promise.all(survivors.map(mapOf));
        return maps.every((map) => map.includes("fail"));
      });
      const other = createCluster({
        rootNodes: survivors.map(({ plan }) => ({ url: `redis://127.0.0.1:${plan.clientPort}` })),
      });
      other.on("error", () => undefined);
      await other.connect();
      for (let i = 0; i < KEYS; i++) expect(await other.incr(`key:${i}`)).toBe(2);
      other.destroy();
    } finally {
      client.destroy();
    }
    await cluster.node(1).start();
  });

  it.skipIf(NO_PYTHON !== "")(`python3-redis finds the nodes${NO_PYTHON}`, async () => {
    const port = String(cluster.node(nodes - 2).plan.clientPort);
    let found = "";
    const findsAll = async (): Promise<boolean> => {
      found = (await run(PYTHON ?? "", ["-c", SCRIPT, port])).stdout;
      return found === `${nodes}\n`;
    };
    // Its commands must succeed each time. But it is not told of a restarted node until that has warmed up (S6).
    await until("it knows all nodes", findsAll, undefined, () => found);
  });

  const noCli = missing("redis-cli");
  it.skipIf(noCli !== "")(`redis-cli -c reads and writes${noCli}`, async () => {
    const port = String(cluster.node(0).plan.clientPort);
    const cli = async (...args: string[]): Promise<string> =>
      (await run("redis-cli", ["-c", "-p", port, ...args])).stdout;
    expect(await cli("SET", "greeting", "hello")).toBe("OK\n");
    expect(await cli("GET", "greeting")).toBe("hello\n");
    expect(await cli("CLUSTER", "SLOTS")).toContain("16383");
    expect(
      (await run("redis-cli", ["--cluster", "call", `127.0.0.1:${port}`, "PING"])).stdout.match(/PONG/g),
    ).toHaveLength(nodes);
  });

  const noBenchmark = missing("redis-benchmark");
  it.skipIf(noBenchmark !== "")(`redis-benchmark runs without an error${noBenchmark}`, async () => {
    const port = String(cluster.node(0).plan.clientPort);
    const mode = mastersOf(nodes) > 1 ? ["--cluster"] : []; // that option refuses a cluster with one master
    const args = [...mode, "-p", port, "-t", "set,get,incr", "-n", LONG ? "3000" : "300", "-c", "30", "--csv"];
    const before = await setsByNode(cluster);
    const { stdout, stderr } = await run("redis-benchmark", args);
    expect(stdout).toContain('"INCR"');
    expect(stdout + stderr).not.toMatch(/error/i);
    const sets = await setsByNode(cluster);
    if (mode.length > 0) expect(sets.filter((count) => count > 0)).toHaveLength(nodes);
    else expect(sets[0]).toBeGreaterThan(before[0] ?? 0);
  });

  describe("a client that knows a single address", () => {
    const names = Array.from({ length: KEYS }, (_, i) => `one:${i}`);
    const killed = 0;

    /** Scans through all running nodes in turn, so that no two calls use the same connection. */
    async function scanned(count: number, afterCall: (calls: number) => Promise<void> = () => Promise.resolve()) {
      const keys: string[] = [];
      let cursor = "0";
      let calls = 0;
      do {
        const alive = cluster.nodes.filter((node) => node.alive);
        const client = await (alive[calls++ % alive.length] ?? cluster.node(0)).connect();
        const [next, found] = (await client.must("SCAN", cursor, "COUNT", String(count), "MATCH", "one:*")) as [
          string,
          string[],
        ];
        client.close();
        expect(BigInt(next)).toBeLessThan(2n ** 53n);
        expect(found.length).toBeLessThan(count * 3);
        keys.push(...found);
        cursor = next;
        await afterCall(calls);
      } while (cursor !== "0");
      return keys.toSorted();
    }

    it("lists the keys of all nodes, each once, and is never redirected", async () => {
      const first = await cluster.node(0).connect();
      expect(await first.must("FLUSHALL")).toBe("OK");
      await first.must("CLUSTER", "SLOTS");
      expect(await first.must("MULTI")).toBe("OK");
      await first.must("DBSIZE");
      expect(await first.must("EXEC")).toEqual([0]);
      for (const name of names) expect(await first.must("SET", name, "1")).toBe("OK");
      for (const node of cluster.nodes) {
        const client = await node.connect();
        expect(await client.must("DBSIZE")).toBe(KEYS);
        expect(((await client.must("KEYS", "one:*")) as string[]).toSorted()).toEqual(names.toSorted());
        expect(await client.must("KEYS", "one:7")).toEqual(["one:7"]);
        expect(await client.must("SCAN", "0", "TYPE", "hash")).toEqual([expect.any(String), []]);
        expect(names).toContain(await client.must("RANDOMKEY"));
        await client.must("SELECT", "3");
        expect(await client.must("RANDOMKEY")).toBeNull();
        expect(await client.must("DBSIZE")).toBe(0);
        client.close();
      }
      expect(await scanned(10)).toEqual(names.toSorted());
      expect(await scanned(1000)).toEqual(names.toSorted());
      await first.must("HSET", "a hash", "field", "1");
      await until("SCAN finds the hash alone", async () => {
        return JSON.stringify(await first.must("SCAN", "0", "COUNT", "1000", "TYPE", "hash")).includes('["a hash"]');
      });
      await first.must("DEL", "a hash");
      for (const name of names.slice(0, 20)) expect(await first.must("PLOG", name)).toHaveLength(3);
      first.close();
    });

    it("is notified of changes of all keys, and a cluster client of each key by one master", async () => {
      let listeners: RespClient[] = [];
      const closed = new Set<RespClient>();
      const eventsAt = async (ports: readonly number[]) => {
        const events: string[] = [];
        for (const port of ports) {
          const client = await RespClient.connect(port);
          if (client === null) throw new Error(`cannot connect to port ${port}`);
          await client.must("CONFIG", "SET", "notify-keyspace-events", "E$");
          client.send(["PSUBSCRIBE", "__keyevent@0__:*"]);
          await client.receive();
          listeners.push(client);
          void (async () => {
            for (let event = await client.receive(); event !== undefined; event = await client.receive()) {
              events.push(JSON.stringify(event));
            }
            closed.add(client);
          })();
        }
        return events;
      };
      const masters = cluster.nodes.slice(0, mastersOf(nodes));
      let [atOne, atMasters]: [string[], string[]] = [[], []];
      const writer = await cluster.node(3 % nodes).connect();
      let written = 0;
      await until("all nodes send the changes of their keys", async () => {
        // A node closes its subscribers if it may have missed a change, as when a busy peer answers late.
        if (listeners.length === 0 || listeners.some((client) => closed.has(client))) {
          for (const client of listeners) client.close();
          listeners = [];
          written = Math.min(written, KEYS); // the events of the last write can still arrive
          atOne = await eventsAt([cluster.node(2).plan.clientPort]);
          atMasters = await eventsAt(masters.map(({ plan }) => plan.clusterClientPort ?? 0));
        }
        await writer.call(["MSET", ...names.flatMap((name) => [name, "1"])], 60_000); // a busy machine can refuse it
        written += KEYS;
        return new Set(atOne).size === KEYS && new Set(atMasters).size > KEYS / 2;
      });
      for (const client of [writer, ...listeners]) client.close();
      // Three nodes hold each key. Each of them would send every change otherwise.
      expect(atOne.length).toBeLessThanOrEqual(written);
      expect(atMasters.length).toBeLessThanOrEqual(written);
    });

    it("continues when a node dies during the scan, and gets an error if keys are out of reach", async () => {
      // On a busy machine, the nodes can still be occupied with the transactions of the test before.
      for (const node of cluster.nodes) expect(await node.insist(["KEYS", "one:*"])).toHaveLength(KEYS);
      const keys = await scanned(10, async (calls) => {
        if (calls === 3) await cluster.node(killed).kill();
      });
      expect(keys).toEqual(names.toSorted());
      await cluster.node(1).kill(); // some groups have lost two of their three nodes
      const client = await cluster.node(2).connect();
      for (const command of [["KEYS", "*"], ["KEYS", "none:*"], ["DBSIZE"], ["SCAN", "0", "COUNT", "1000"]]) {
        expect(await client.call(command, 60_000)).toMatchObject({ value: { prefix: "NOQUORUM" } });
      }
      client.close();
    });
  });
});
