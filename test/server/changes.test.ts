// Goal: subscribers receive changes in the form of Redis. Clients that wait for a key receive its next version. Both
// are limited in number. Method: a real node with a memory store, several connections, RESP2 and RESP3, HTTP, and the
// library.
import { describe, expect, it, onTestFinished } from "vitest";
import { openNode } from "../../src/index.ts";
import { freePort, until } from "../support/processes.mjs";
import type { Reply } from "../support/reply.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { startTestServer } from "./harness.ts";
import { startHttpNode } from "./http/http-harness.ts";
import { errorLike } from "./sessions.ts";
import { plainRead } from "../support/read-outcome.ts";

const VALUE = plainRead({ status: "ok", found: true, value: Buffer.from("v"), expiryMs: 0, position: 1, version: 1 });
const bulks = (...texts: string[]): Reply[] => texts.map((bulk) => ({ bulk }));

describe("keyspace notifications", () => {
  it("are off by default, and report sets and deletions by key and by event", async () => {
    const { connect } = await startHttpNode();
    const [writer, reader] = [connect(), connect()];
    expect(await writer.ask("CONFIG", "GET", "notify-keyspace-events")).toEqual(bulks("notify-keyspace-events", ""));
    expect(await reader.ask("SUBSCRIBE", "__keyspace@0__:a")).toEqual([...bulks("subscribe", "__keyspace@0__:a"), 1]);
    expect(await reader.ask("PSUBSCRIBE", "__keyevent@0__:*")).toEqual([...bulks("psubscribe", "__keyevent@0__:*"), 2]);
    await writer.ask("SET", "a", "unheard");
    expect(await writer.ask("CONFIG", "SET", "notify-keyspace-events", "KEA")).toEqual({ simple: "OK" });
    await writer.ask("SET", "a", "1");
    await writer.ask("INCR", "b");
    await writer.ask("SET", "a", "2", "XX", "IFEQ", "not it");
    await writer.ask("DEL", "a");
    reader.send(["PING"]);
    expect(await reader.receiveMany(6)).toEqual([
      bulks("message", "__keyspace@0__:a", "set"),
      bulks("pmessage", "__keyevent@0__:*", "__keyevent@0__:set", "a"),
      bulks("pmessage", "__keyevent@0__:*", "__keyevent@0__:set", "b"),
      bulks("message", "__keyspace@0__:a", "del"),
      bulks("pmessage", "__keyevent@0__:*", "__keyevent@0__:del", "a"),
      bulks("pong", ""),
    ]);
  });

  it("have subscribers that CLIENT LIST shows", async () => {
    const { connect } = await startHttpNode();
    const [other, reader] = [connect(), connect()];
    await reader.ask("SUBSCRIBE", "a");
    await reader.ask("PSUBSCRIBE", "b*");
    expect(JSON.stringify(await other.ask("CLIENT", "LIST", "TYPE", "pubsub"))).toMatch(
      /^[^\n]* flags=P .* sub=1 psub=1 /,
    );
    expect(JSON.stringify(await other.ask("CLIENT", "LIST", "TYPE", "normal"))).toMatch(/ flags=N .* sub=0 psub=0 /);
    expect(await other.ask("CLIENT", "KILL", "TYPE", "pubsub")).toBe(1);
  });

  it("report only the configured kinds of change", async () => {
    const { connect } = await startHttpNode();
    const [writer, reader] = [connect(), connect()];
    await reader.ask("PSUBSCRIBE", "*");
    await writer.ask("CONFIG", "SET", "notify-keyspace-events", "Eg");
    await writer.ask("SET", "a", "1");
    await writer.ask("DEL", "a");
    expect(await reader.receive()).toEqual(bulks("pmessage", "*", "__keyevent@0__:del", "a"));
    expect(await writer.ask("CONFIG", "SET", "notify-keyspace-events", "Ky")).toEqual(
      errorLike(/Invalid event class character/),
    );
    expect(await writer.ask("CONFIG", "GET", "notify-keyspace-events")).toEqual(bulks("notify-keyspace-events", "gE"));
  });

  it("report that a value expired: in the background, by a read, and by a write on top of it", async () => {
    const { connect } = await startHttpNode();
    const [writer, reader] = [connect(), connect()];
    await reader.ask("PSUBSCRIBE", "__keyevent@0__:*");
    await writer.ask("CONFIG", "SET", "notify-keyspace-events", "Exg$");
    const event = (name: string, key: string) => bulks("pmessage", "__keyevent@0__:*", `__keyevent@0__:${name}`, key);
    await writer.ask("SET", "unread", "1", "PX", "50");
    expect(await reader.receiveMany(3)).toEqual(["set", "expire", "expired"].map((name) => event(name, "unread")));
    await writer.ask("SET", "read", "1", "PX", "40");
    await until("the key expires", async () => (await writer.ask("GET", "read")) === null);
    expect(await reader.receiveMany(3)).toEqual(["set", "expire", "expired"].map((name) => event(name, "read")));
    await writer.ask("SET", "renewed", "1", "PX", "50000");
    await writer.ask("SET", "renewed", "2", "PX", "60000");
    await writer.ask("SET", "written", "1", "PX", "40");
    await until("the key is free", async () => (await writer.ask("SET", "written", "2", "NX")) !== null);
    expect(await reader.receiveMany(8)).toEqual([
      ...["renewed", "renewed", "written"].flatMap((key) => [event("set", key), event("expire", key)]),
      event("expired", "written"),
      event("set", "written"),
    ]);
    await writer.ask("CONFIG", "SET", "notify-keyspace-events", "Ex");
    await writer.ask("SET", "alone", "1", "PX", "50");
    expect(await reader.receive()).toEqual(event("expired", "alone"));
    expect(JSON.stringify(await writer.ask("INFO", "plogdb"))).toContain("expired_keys:4");
  });

  it("report new keys, and deadlines that are set or dropped", async () => {
    const { connect } = await startHttpNode();
    const [writer, reader] = [connect(), connect()];
    await reader.ask("SUBSCRIBE", "__keyspace@0__:a");
    await writer.ask("CONFIG", "SET", "notify-keyspace-events", "Kgn");
    for (const command of [
      "SET a 1",
      "EXPIRE a 900",
      "INCR a",
      "PERSIST a",
      "DEL a",
      "SETEX a 900 1",
      "SET a 2",
      "DEL a",
    ]) {
      await writer.ask(...command.split(" "));
    }
    const events = ["new", "expire", "persist", "del", "new", "expire", "del"];
    expect(await reader.receiveMany(7)).toEqual(events.map((event) => bulks("message", "__keyspace@0__:a", event)));
  });

  it("are pushes in RESP3, between which commands are answered", async () => {
    const { client } = await startHttpNode();
    await client.ask("HELLO", "3");
    await client.ask("CONFIG", "SET", "notify-keyspace-events", "K$");
    expect(await client.ask("SUBSCRIBE", "__keyspace@0__:a")).toEqual({
      push: [...bulks("subscribe", "__keyspace@0__:a"), 1],
    });
    client.send(["SET", "a", "1"]);
    const both = await client.receiveMany(2);
    expect(both).toContainEqual({ push: bulks("message", "__keyspace@0__:a", "set") });
    expect(both).toContainEqual({ simple: "OK" });
    expect(await client.ask("GET", "a")).toEqual({ bulk: "1" });
    expect(await client.ask("PING")).toEqual({ simple: "PONG" });
  });

  it("restrict the commands of a subscribed RESP2 connection until it unsubscribes or resets", async () => {
    const { client } = await startHttpNode();
    await client.ask("SUBSCRIBE", "x");
    expect(await client.ask("GET", "a")).toEqual(errorLike(/ERR Can't execute 'get'/));
    expect(await client.ask("PING")).toEqual(bulks("pong", ""));
    expect(await client.ask("PING", "hi")).toEqual(bulks("pong", "hi"));
    expect(await client.ask("UNSUBSCRIBE")).toEqual([...bulks("unsubscribe", "x"), 0]);
    expect(await client.ask("UNSUBSCRIBE")).toEqual([{ bulk: "unsubscribe" }, null, 0]);
    expect(await client.ask("GET", "a")).toBeNull();
    await client.ask("PSUBSCRIBE", "y*");
    expect(await client.ask("RESET")).toEqual({ simple: "RESET" });
    expect(await client.ask("GET", "a")).toBeNull();
    expect(await client.ask("PUBSUB", "NUMPAT")).toBe(0);
  });

  it("count subscribers, forget closed connections, and take any number of subscriptions", async () => {
    const { connect } = await startHttpNode();
    const [one, other, asker] = [connect(), connect(), connect()];
    for (const client of [one, other]) await client.ask("SUBSCRIBE", "x");
    await one.ask("SUBSCRIBE", "y");
    expect(await asker.ask("PUBSUB", "NUMSUB", "x", "y", "z")).toEqual([
      { bulk: "x" },
      2,
      { bulk: "y" },
      1,
      { bulk: "z" },
      0,
    ]);
    expect(await asker.ask("PUBSUB", "CHANNELS", "y*")).toEqual(bulks("y"));
    one.close();
    await until("its channels are gone", async () => ((await asker.ask("PUBSUB", "CHANNELS")) as Reply[]).length <= 1);
    const names = Array.from({ length: 20_000 }, (_, i) => `c${i}`);
    other.send(["SUBSCRIBE", ...names]);
    const confirmed = await other.receiveMany(names.length);
    expect(confirmed.at(-1)).toEqual([...bulks("subscribe", "c19999"), 20_001]);
  });
});

describe("VWAIT", () => {
  it("replies as soon as the version differs", async () => {
    const { connect } = await startHttpNode();
    const [writer, waiter] = [connect(), connect()];
    await writer.ask("SET", "a", "1");
    expect(await waiter.ask("VWAIT", "a", "0", "1000")).toEqual([1, { bulk: "1" }]);
    waiter.send(["VWAIT", "a", "1", "60000"]);
    await writer.ask("SET", "other", "x");
    await writer.ask("SET", "a", "2");
    expect(await waiter.receive()).toEqual([2, { bulk: "2" }]);
    waiter.send(["VWAIT", "a", "2", "60000"], ["PING"]);
    await writer.ask("DEL", "a");
    expect(await waiter.receiveMany(2)).toEqual([[0, null], { simple: "PONG" }]);
    waiter.send(["VWAIT", "a", "0", "60000"]);
    await writer.ask("APPEND", "a", "new");
    expect(await waiter.receive()).toEqual([4, { bulk: "new" }]);
  });

  it("replies when the key expires, and with null after the timeout", async () => {
    const { client } = await startHttpNode();
    await client.ask("SET", "a", "1", "PX", "100");
    expect(await client.ask("VWAIT", "a", "1", "5000")).toEqual([0, null]);
    const sinceMs = performance.now();
    expect(await client.ask("VWAIT", "a", "0", "50")).toEqual({ nullArray: true });
    expect(performance.now() - sinceMs).toBeGreaterThanOrEqual(49);
  });

  it("refuses invalid numbers and transactions, and passes on the error of a read", async () => {
    const { client, service } = await startTestServer();
    for (const [version, timeout] of [
      ["x", "1"],
      ["-1", "1"],
      ["1", "0"],
      ["1", "3600001"],
      ["1", "x"],
    ]) {
      expect(await client.ask("VWAIT", "a", version ?? "", timeout ?? "")).toHaveProperty("error");
    }
    await client.ask("MULTI");
    expect(await client.ask("VWAIT", "a", "0", "10")).toMatchObject({
      error: "ERR Command not allowed inside a transaction",
    });
    await client.ask("DISCARD");
    service.forceRead = () => ({ status: "refused", code: "NOQUORUM", message: "set by the test" });
    expect(await client.ask("VWAIT", "a", "0", "1000")).toEqual({ error: "NOQUORUM set by the test" });
  });

  it("is answered when the server ends, long before its own time is over", async () => {
    const { server, client, base, connect } = await startHttpNode();
    client.send(["PING"], ["VWAIT", "a", "0", "3600000"]);
    expect(await client.receive()).toEqual({ simple: "PONG" });
    const waiting = fetch(`${base}a?waitMs=60000`, { headers: { "if-none-match": '"0"' } }).then(
      ({ status }) => status,
      () => 0,
    );
    const looker = connect();
    const blocked = async (): Promise<string> => JSON.stringify(await looker.ask("INFO", "clients"));
    await until("both wait", async () => (await blocked()).includes("blocked_clients:2"));
    looker.close();
    await server.close();
    expect(await client.receive()).toEqual({ nullArray: true });
    expect([0, 404]).toContain(await waiting);
  });

  it("reads once for all waiting clients, and never returns a version older than the given one", async () => {
    const { connect, service } = await startTestServer();
    const writer = connect();
    await writer.ask("SET", "a", "1");
    service.held = true;
    const before = service.reads;
    // The first read finds the old value, every later one the new one.
    service.forceRead = () => ({ ...VALUE, version: service.reads - before > 1 ? 2 : 1 });
    const many = Array.from({ length: 50 }, connect);
    for (const client of many) client.send(["VWAIT", "a", "1", "60000"]);
    await until("the read begins", () => service.reads > before);
    // This client saw its version at another node; the pending read may find an older one.
    const late = connect();
    late.send(["VWAIT", "a", "2", "100"]);
    await until("all wait", async () =>
      JSON.stringify(await writer.ask("INFO", "clients")).includes("blocked_clients:51"),
    );
    service.release();
    for (const client of many) expect(await client.receive()).toEqual([2, { bulk: "v" }]);
    expect(await late.receive()).toEqual({ nullArray: true });
    expect(service.reads - before, "a few for all of them, not one for each").toBeLessThanOrEqual(6);
  });

  it("reads again when the key changes during a read", async () => {
    const { connect, service } = await startTestServer();
    const [writer, waiter] = [connect(), connect()];
    await writer.ask("SET", "a", "1");
    const { reads } = service;
    service.held = true;
    waiter.send(["VWAIT", "a", "1", "60000"]);
    await until("the read begins", () => service.reads > reads);
    writer.send(["SET", "a", "2"]);
    await until("the write begins", () => service.pending >= 2);
    service.release();
    expect(await waiter.receive()).toEqual([2, { bulk: "2" }]);
  });
});

describe("waiting by other means", () => {
  it("works over HTTP with an ETag", async () => {
    const { connect, base } = await startHttpNode();
    const writer = connect();
    const wait = (tag: string, waitMs: number) =>
      fetch(`${base}a?waitMs=${waitMs}`, { headers: { "if-none-match": tag } });
    const first = wait('"0"', 60_000);
    await writer.ask("SET", "a", "1");
    const response = await first;
    expect([response.status, response.headers.get("etag"), await response.text()]).toEqual([200, '"1"', "1"]);
    expect((await wait('"1"', 30)).status).toBe(304);
    const gone = wait('"1"', 60_000);
    await writer.ask("DEL", "a");
    expect((await gone).status).toBe(404);
    for (const query of ["waitMs=0", "waitMs=60001", "waitMs=x"]) {
      expect((await fetch(`${base}a?${query}`, { headers: { "if-none-match": '"1"' } })).status, query).toBe(400);
    }
    expect((await fetch(`${base}a?waitMs=10`)).status).toBe(400);
  });

  it("works in a program that embeds the node, until it is aborted or the node closes", async () => {
    const directory = temporaryDirectory();
    const address = `127.0.0.1:${await freePort()}`;
    const node = await openNode({
      cluster: "test",
      node: "n1",
      data: directory,
      nodes: { n1: address },
      storage: { size: "64MiB", durability: "none" },
    });
    onTestFinished(() => node.close());
    const waiting = node.waitForChange("a", 0);
    await node.set("a", "1");
    expect(await waiting).toMatchObject({ version: 1 });
    const gone = node.waitForChange("a", 1);
    await node.delete("a");
    expect(await gone).toBeNull();
    const abort = new AbortController();
    const aborted = node.waitForChange("a", 0, abort.signal);
    abort.abort();
    await expect(aborted).rejects.toMatchObject({ code: "INVALID" });
    const closed = node.waitForChange("a", 0);
    const closing = expect(closed).rejects.toMatchObject({ code: "FAILED" });
    await node.close();
    await closing;
  });
});
