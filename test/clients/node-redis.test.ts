// Goal: unmodified node-redis works with both protocols. Method: the library with a real node.
import { createClient, RESP_TYPES } from "redis";
import { describe, expect, it, onTestFinished } from "vitest";
import { COMMANDS } from "../../src/server/commands/commands.ts";
import { startHttpNode } from "../server/http/http-harness.ts";
import { until } from "../support/processes.mjs";

async function connect(RESP: 2 | 3) {
  const { server } = await startHttpNode();
  const client = createClient({ RESP, name: "test", socket: { port: server.client.port, host: "127.0.0.1" } });
  client.on("error", (error: Error) => {
    throw error;
  });
  await client.connect();
  onTestFinished(() => {
    client.destroy();
  });
  return client;
}

describe.each([2, 3] as const)("node-redis with RESP%i", (protocol) => {
  it("reads, writes, counts and deletes", async () => {
    const client = await connect(protocol);
    expect(await client.clientGetName()).toBe("test");
    expect(await client.set("a", "1")).toBe("OK");
    expect(await client.get("a")).toBe("1");
    expect(await client.get("none")).toBeNull();
    expect(await client.set("a", "2", { condition: "NX" })).toBeNull();
    expect(await client.set("a", "2", { GET: true, expiration: { type: "EX", value: 100 } })).toBe("1");
    expect(await client.ttl("a")).toBe(100);
    expect(await client.incrBy("a", 5)).toBe(7);
    expect(await client.mSet({ b: "x", c: "y" })).toBe("OK");
    expect(await client.mGet(["a", "b", "none"])).toEqual(["7", "x", null]);
    expect(await client.del(["a", "b", "none"])).toBe(2);
    expect(await client.configGet("max*y")).toMatchObject({ maxmemory: "0", "maxmemory-policy": "noeviction" });
    expect(await client.info("plogdb")).toContain("state:serving");
    expect(await client.commandCount()).toBeGreaterThan(40);
  });

  it("uses databases, empties them, and publishes messages", async () => {
    const client = await connect(protocol);
    await client.set("a", "zero");
    await client.select(1);
    expect(await client.get("a")).toBeNull();
    await client.set("a", "one");
    expect(await client.flushDb()).toBe("OK");
    expect(await client.dbSize()).toBe(0);
    await client.select(0);
    expect(await client.get("a")).toBe("zero");
    expect(await client.flushAll()).toBe("OK");
    expect(await client.get("a")).toBeNull();
    const subscriber = client.duplicate();
    await subscriber.connect();
    onTestFinished(() => {
      subscriber.destroy();
    });
    const received = new Promise((resolve) => {
      void subscriber.subscribe("news", resolve);
    });
    await until("the client has subscribed", async () => (await client.publish("news", "hello")) === 1);
    expect(await received).toBe("hello");
  });

  it("pipelines the commands of one tick, in order", async () => {
    const client = await connect(protocol);
    const replies = await Promise.all(Array.from({ length: 200 }, () => client.incr("n")));
    expect(replies).toEqual(Array.from({ length: 200 }, (_, index) => index + 1));
  });

  it("transfers binary data unchanged, also almost a megabyte", async () => {
    const client = await connect(protocol);
    const buffers = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
    const bytes = Buffer.alloc(1_000_000, "\x00\xff\r\n", "latin1");
    await client.set("big", bytes);
    expect(bytes.equals((await buffers.get("big")) ?? Buffer.alloc(0))).toBe(true);
  });

  it("executes transactions on one key, with WATCH", async () => {
    const client = await connect(protocol);
    expect(await client.multi().set("a", "1").incrBy("a", 4).get("a").exec()).toEqual(["OK", 5, "5"]);
    await client.watch("a");
    await client.set("a", "9");
    await expect(client.multi().incr("a").exec()).rejects.toThrow(/watched keys/i);
    expect(await client.get("a")).toBe("9");
  });

  it("scans, measures and compares", async () => {
    const client = await connect(protocol);
    await client.mSet(Object.fromEntries(Array.from({ length: 100 }, (_, i) => [`k${i}`, "v"])));
    const seen: string[] = [];
    for await (const keys of client.scanIterator({ MATCH: "k*", COUNT: 10 })) seen.push(...keys);
    expect(new Set(seen).size).toBe(100);
    expect(seen).toHaveLength(100);
    expect(await client.set("a", "1", { condition: "NX", expiration: { type: "PX", value: 100_000 } })).toBe("OK");
    expect(await client.incrByFloat("a", 0.5)).toBe("1.5");
    expect(await client.getEx("a", { type: "PERSIST" } as never)).toBe("1.5");
    expect(await client.ttl("a")).toBe(-1);
    expect(await client.getDel("a")).toBe("1.5");
    expect((await client.clientList()).map((one) => one.name)).toEqual(["test"]);
  });

  it("reads the name, arity and flags of every command", async () => {
    const client = await connect(protocol);
    const listed = await client.command();
    expect(listed.map(({ name, arity }) => [name, arity])).toEqual(COMMANDS.map(({ name, arity }) => [name, arity]));
    for (const [at, { name, flags }] of listed.entries())
      expect([...flags], name).toEqual(expect.arrayContaining([...(COMMANDS[at]?.flags ?? [])]));
  });
});
