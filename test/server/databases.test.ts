// Goal: the databases 0 to 15 are separate sets of keys, and cluster clients find each key once. Method: sessions and
// connections with a server over a service in memory.
import { describe, expect, it } from "vitest";
import { DATABASES } from "../../src/base/key.ts";
import { SLOTS, slotOfKey } from "../../src/base/hash-slot.ts";
import { freePort } from "../support/processes.mjs";
import { openClient, startTestServer, testConfig } from "./harness.ts";
import { bulk, error, OK, playSessions } from "./sessions.ts";

const QUEUED = { simple: "QUEUED" };

playSessions("databases", {
  "have keys of their own": [
    ["SET a zero", OK],
    ["SELECT 1", OK],
    ["GET a", null],
    ["SET a one", OK],
    ["INCR counter", 1],
    ["DBSIZE", 2],
    ["KEYS a*", [bulk("a")]],
    ["SCAN 0 MATCH a", [bulk("0"), [bulk("a")]]],
    ["SELECT 15", OK],
    ["DBSIZE", 0],
    ["KEYS *", []],
    ["SELECT 16", error("ERR DB index is out of range")],
    ["SELECT -1", error("ERR DB index is out of range")],
    ["SELECT 0", OK],
    ["GET a", bulk("zero")],
    ["DEL a", 1],
    ["DBSIZE", 0],
    ["SELECT 1", OK],
    ["GET a", bulk("one")],
    ["RESET", { simple: "RESET" }],
    ["GET a", null],
  ],
  "can be selected in a transaction, and one key of two databases is two keys": [
    ["MULTI", OK],
    ["SELECT 3", QUEUED],
    ["SET a 3", QUEUED],
    ["EXEC", [OK, OK]],
    ["GET a", bulk("3")],
    ["WATCH a", OK],
    ["SELECT 0", OK],
    ["MULTI", OK],
    ["DISCARD", OK],
    ["GET a", null],
    ["MULTI", OK],
    ["SELECT 4", QUEUED],
    ["DISCARD", OK],
    ["SET a 0", OK],
    ["SELECT 4", OK],
    ["GET a", null],
  ],
});

describe("a database", () => {
  it("is named by INFO, CLIENT LIST and CONFIG", async () => {
    const { client } = await startTestServer();
    await client.ask("SET", "a", "1");
    await client.ask("SELECT", "7");
    await client.ask("MSET", "a", "1", "b", "2");
    const keyspace = JSON.stringify(await client.ask("INFO", "keyspace"));
    expect(keyspace).toContain("db0:keys=1,");
    expect(keyspace).toContain("db7:keys=2,");
    expect(JSON.stringify(await client.ask("CLIENT", "LIST"))).toContain(" db=7 ");
    expect(await client.ask("CONFIG", "GET", "databases")).toEqual([bulk("databases"), bulk(String(DATABASES))]);
  });

  it("has its own keyspace notifications", async () => {
    const { connect } = await startTestServer();
    const [listener, writer] = [connect(), connect()];
    await writer.ask("CONFIG", "SET", "notify-keyspace-events", "KEA");
    await listener.ask("PSUBSCRIBE", "__key*");
    await writer.ask("SELECT", "2");
    await writer.ask("SET", "a", "1");
    expect(await listener.receive()).toEqual(["pmessage", "__key*", "__keyspace@2__:a", "set"].map(bulk));
    expect(await listener.receive()).toEqual(["pmessage", "__key*", "__keyevent@2__:set", "a"].map(bulk));
  });

  it("lists at the port for cluster clients the keys of the slots for which its node is first", async () => {
    const { placement, nodes } = testConfig();
    const half = SLOTS / 2;
    const [group] = placement.groups;
    const [node] = nodes;
    if (group === undefined || node === undefined) throw new Error("the test configuration has a node and a group");
    const groups = [
      { ...group, last: half - 1 },
      { ...group, number: 1, space: 1, members: ["n2"], first: half, last: SLOTS - 1 },
    ];
    const first = { ...node, clusterClientPort: await freePort() };
    const change = { placement: { groups, digest: 1 }, nodes: [first, { ...node, id: "n2", replica: 1 }] };
    const { service } = await startTestServer(change);
    const client = openClient(first.clusterClientPort);
    const names = Array.from({ length: 100 }, (_, i) => `key:${i}`);
    const own = names.filter((name) => slotOfKey(Buffer.from(name)) < half);
    for (const name of own) await client.ask("SET", name, "v");
    expect(service.countKeys()).toBe(own.length);
    expect(await client.ask("DBSIZE")).toBe(own.length);
    expect((await client.ask("KEYS", "*")) as unknown[]).toHaveLength(own.length);
  });
});
