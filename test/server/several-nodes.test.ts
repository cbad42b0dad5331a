// Goal: FLUSHDB, FLUSHALL, PUBLISH and PUBSUB cover all nodes, whichever node receives them. Method: three real nodes with
// stores in memory, connected by real sockets.
import { Cluster } from "ioredis";
import { describe, expect, it, onTestFinished } from "vitest";
import { until } from "../support/processes.mjs";
import type { Reply } from "../support/reply.ts";
import { bulk, error, errorLike, OK } from "./sessions.ts";
import { startNodes } from "./three-nodes.ts";

describe("FLUSHDB and FLUSHALL", () => {
  it("remove the keys of their databases, whatever node they were written through", { tags: "slow" }, async () => {
    const { connect } = await startNodes();
    const clients = [connect(0), connect(1), connect(2)];
    for (const database of ["0", "2"]) {
      for (const [node, client] of clients.entries()) {
        await client.ask("SELECT", database);
        const pairs = Array.from({ length: 100 }, (_, i) => [`key:${node}:${i}`, "v"]).flat();
        // On a busy machine a write can take longer than its time limit. It is repeated then.
        await until("the keys are stored", async () => {
          return JSON.stringify(await client.ask("MSET", ...pairs)) === JSON.stringify(OK);
        });
      }
    }
    const [first, second, third] = clients;
    // Later commands in the pipeline wait for the end of the flush, so their keys stay.
    second?.send(["FLUSHDB"], ["SET", "later", "v"], ["GET", "key:0:5"], ["GET", "later"]);
    expect(await second?.receiveMany(4)).toEqual([OK, OK, null, bulk("v")]);
    for (const node of [0, 1, 2]) expect(await first?.ask("GET", `key:${node}:7`)).toBeNull();
    await first?.ask("SELECT", "0");
    expect(await first?.ask("GET", "key:1:7")).toEqual(bulk("v"));
    expect(await third?.ask("FLUSHALL", "ASYNC")).toEqual(OK);
    expect(await first?.ask("GET", "key:1:7")).toBeNull();
    expect(await second?.ask("GET", "later")).toBeNull();
    await until("all nodes know that nothing is left", async () => {
      const sizes = await Promise.all(clients.map((client) => client.ask("DBSIZE")));
      return sizes.every((size) => size === 0);
    });
  });

  it.each([{ add: ["INCRBY", "hot"] }, { add: ["HINCRBY", "hot", "field"] }])(
    "leave nothing of the old value of a key that others keep changing with $add.0",
    async ({ add }) => {
      const OLD = 1e9;
      const { connect } = await startNodes();
      const client = connect(0);
      let isWriting = true;
      const writers = [0, 1, 2].map(async (node) => {
        const writer = connect(node);
        while (isWriting) await writer.ask(...add, "1");
      });
      try {
        for (let round = 0; round < 5; round++) {
          await until("the key is large", async () => typeof (await client.ask(...add, String(OLD))) === "number");
          expect(await client.ask("FLUSHALL")).toEqual(OK);
          let sum: unknown;
          await until("the key is read", async () => typeof (sum = await client.ask(...add, "0")) === "number");
          expect(sum).toBeLessThan(OLD);
        }
      } finally {
        isWriting = false;
        await Promise.all(writers);
      }
    },
  );

  it("do not reply OK without a majority", { tags: "slow" }, async () => {
    const { servers, connect } = await startNodes();
    const client = connect(0);
    await until(
      "a key is stored",
      async () => JSON.stringify(await client.ask("SET", "a", "1")) === JSON.stringify(OK),
    );
    await Promise.all([servers[1]?.close(), servers[2]?.close()]);
    expect(JSON.stringify(await client.ask("FLUSHALL"))).toContain("NOQUORUM");
  });

  it("refuse other words", async () => {
    const { connect } = await startNodes();
    const client = connect(0);
    expect(await client.ask("FLUSHDB", "NOW")).toEqual(error("ERR syntax error"));
  });
});

describe("PUBLISH", () => {
  it("reaches subscribers of all nodes, also of one that is being replaced, and counts them", async () => {
    const { connect } = await startNodes((_service, layout) => {
      layout.adopt({ ...layout.current, version: 2, nodes: layout.nodes, replacement: { node: "n3", by: "n4" } });
    });
    const listeners = [connect(0), connect(1), connect(2)];
    for (const listener of listeners) await listener.ask("SUBSCRIBE", "news");
    const byPattern = connect(2);
    await byPattern.ask("PSUBSCRIBE", "n?ws");
    const publisher = connect(1);
    expect(await publisher.ask("PUBLISH", "news", "\u00e4 1")).toBe(4);
    const message = (...parts: readonly string[]): Reply => parts.map(bulk);
    for (const listener of listeners) expect(await listener.receive()).toEqual(message("message", "news", "\u00e4 1"));
    expect(await byPattern.receive()).toEqual(message("pmessage", "n?ws", "news", "\u00e4 1"));
    expect(await publisher.ask("PUBLISH", "nobody", "x")).toBe(0);
  });

  it("is a step of a transaction, and keeps the order of messages", async () => {
    const { connect } = await startNodes();
    const [listener, publisher] = [connect(0), connect(2)];
    await listener.ask("SUBSCRIBE", "c");
    await connect(0).ask("PUBLISH", "other", "follows the report of the subscription");
    publisher.send(["MULTI"], ["SET", "a", "1"], ["PUBLISH", "c", "0"], ["EXEC"]);
    expect((await publisher.receiveMany(4)).at(-1)).toEqual([OK, 1]);
    const count = 200;
    publisher.send(...Array.from({ length: count }, (_, i) => ["PUBLISH", "c", String(i + 1)]));
    expect(await publisher.receiveMany(count)).toEqual(new Array(count).fill(1));
    const received = await listener.receiveMany(count + 1);
    expect(received).toEqual(Array.from({ length: count + 1 }, (_, i) => ["message", "c", String(i)].map(bulk)));
  });

  it("carries large messages", async () => {
    const { connect } = await startNodes();
    const [listener, publisher] = [connect(0), connect(2)];
    await listener.ask("SUBSCRIBE", "c");
    const large = "x".repeat(900_000);
    expect(await publisher.ask("PUBLISH", "c", large)).toBe(1);
    expect(await listener.receive()).toEqual(["message", "c", large].map(bulk));
  });
});

describe("PUBSUB", () => {
  /** Each node has a subscriber of "ä", of a channel of its own, and of two patterns. */
  async function subscribed() {
    const nodes = await startNodes();
    for (const node of [0, 1, 2]) {
      const listener = nodes.connect(node);
      listener.send(["SUBSCRIBE", "\u00e4", `own${node}`], ["PSUBSCRIBE", "*", `${node}*`]);
      await listener.receiveMany(4);
    }
    return nodes;
  }

  it("counts the subscriptions of all nodes that run", async () => {
    const { connect, servers } = await subscribed();
    const client = connect(1);
    expect(await client.ask("PUBSUB", "NUMSUB", "\u00e4", "x", "\u00e4")).toEqual([
      bulk("\u00e4"),
      3,
      bulk("x"),
      0,
      bulk("\u00e4"),
      3,
    ]);
    expect(await client.ask("PUBSUB", "CHANNELS")).toHaveLength(4);
    expect(await client.ask("PUBSUB", "CHANNELS", "*2")).toEqual([bulk("own2")]);
    expect(await client.ask("PUBSUB", "NUMPAT")).toBe(4);
    await servers[2]?.close();
    expect(await client.ask("PUBSUB", "NUMSUB", "\u00e4")).toEqual([bulk("\u00e4"), 2]);
  });

  it("keeps sharded channels apart from other channels and from patterns", async () => {
    const { connect } = await subscribed();
    const [listener, client] = [connect(0), connect(1)];
    await listener.ask("SUBSCRIBE", "other");
    expect(await listener.must("SSUBSCRIBE", "own2")).toEqual(["ssubscribe", "own2", 1]);
    expect(await client.must("PUBSUB", "SHARDCHANNELS")).toEqual(["own2"]);
    expect(await client.must("PUBSUB", "SHARDNUMSUB", "own1", "own2")).toEqual(["own1", 0, "own2", 1]);
    expect(await client.must("PUBLISH", "own2", "plain")).toBe(4);
    expect(await client.must("SPUBLISH", "own2", "sharded")).toBe(1);
    expect(await listener.next()).toEqual(["smessage", "own2", "sharded"]);
    await client.must("EVAL", "redis.call('SPUBLISH', 'own2', 'scripted')", "0");
    expect(await listener.next()).toEqual(["smessage", "own2", "scripted"]);
    expect(await listener.must("SUNSUBSCRIBE")).toEqual(["sunsubscribe", "own2", 0]);
    expect(await client.must("SPUBLISH", "own2", "unheard")).toBe(0);
  });

  it("gives the right sum to a cluster client that asks every node", async () => {
    const { connect, servers } = await subscribed();
    const cluster = new Cluster([{ host: "127.0.0.1", port: servers[0]?.client.port ?? 0 }]);
    onTestFinished(() => cluster.disconnect());
    await cluster.ping();
    const replies = await Promise.all(cluster.nodes().map((node) => node.pubsub("NUMSUB", "own2")));
    expect(replies.map(([, count]) => count).toSorted()).toEqual([0, 0, 1]);
    expect(await connect(1).ask("PUBSUB", "NUMSUB", "own2")).toEqual([bulk("own2"), 1]);
  });

  it("refuses a list that another node cannot send", async () => {
    const { connect } = await startNodes();
    const listener = connect(0);
    for (let i = 0; i < 9; i++) await listener.ask("SUBSCRIBE", String(i).repeat(1_000_000));
    expect(await connect(1).ask("PUBSUB", "CHANNELS")).toEqual(errorLike(/the limit is 8388608 bytes/));
  });
});
