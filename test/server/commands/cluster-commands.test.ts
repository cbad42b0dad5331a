// Goal: cluster clients find the nodes: slots of keys, nodes for each slot, also while a node is down. Method: the
// order of nodes from literals; sessions against a server over a service in memory. test/clients runs the clients
// themselves.
import { describe, expect, it } from "vitest";
import { hasMajority } from "../../../src/replica/stats/peer-view.ts";
import { clusterNodeId, type Member, sharesOf, type SlotRange } from "../../../src/server/state/cluster-view.ts";
import { databaseKey, userKey } from "../../../src/base/key.ts";
import { SLOTS, slotOfKey, slotOfName } from "../../../src/map/index.ts";
import { startTestServer } from "../harness.ts";
import { arity, bulk, error, OK, playSessions } from "../sessions.ts";

const slot = (key: string): number => slotOfKey(Buffer.from(key));

describe("the slot of a key", () => {
  it("matches the check value of the specification", () => {
    expect(slot("123456789")).toBe(0x31c3 % SLOTS);
    expect(slot("foo")).toBe(12_182);
    expect(slot("")).toBe(0);
  });

  it("is that of the hash tag if it is not empty", () => {
    expect(slot("{user1000}.following")).toBe(slot("{user1000}.followers"));
    expect(slot("{user1000}.following")).toBe(slot("user1000"));
    expect(slot("foo{}{bar}")).not.toBe(slot("bar"));
    expect(slot("foo{{bar}}zap")).toBe(slot("{bar"));
    expect(slot("foo{bar}{zap}")).toBe(slot("bar"));
    expect(slot("foo{bar")).not.toBe(slot("bar"));
  });

  it("is the same for the name and for the internal form of a key", () => {
    for (const key of [
      "",
      "foo",
      "{user1000}.following",
      "foo{}{bar}",
      "foo{{bar}}zap",
      "foo{bar",
      "}{",
      "{a}{b}",
      "\xff\x00",
    ]) {
      expect(slotOfName(userKey(key)), key).toBe(slotOfKey(Buffer.from(key, "latin1")));
      expect(slotOfName(databaseKey(15, key)), key).toBe(slotOfKey(Buffer.from(key, "latin1")));
    }
  });
});

function member(id: string, health: Member["health"], isSlow = false, isDrained = false): Member {
  return { id, host: "h", port: 1, peerPort: 2, isSelf: id === "a", health, isSlow, isDrained };
}

const ALL = { first: 0, last: SLOTS - 1 };
const orders = (ranges: readonly SlotRange[]): string[] =>
  ranges.map(({ members }) => members.map(({ id }) => id).join(""));

describe("the nodes of a slot", () => {
  it("give each online node a share of the slots, and each share a different order of the others", () => {
    const ranges = sharesOf(ALL, [member("a", "online"), member("b", "online"), member("c", "online")]);
    expect(orders(ranges)).toEqual(["abc", "acb", "bca", "bac", "cab", "cba"]);
    expect(ranges[0]?.first).toBe(0);
    expect(ranges.at(-1)?.last).toBe(SLOTS - 1);
    for (const [i, { first }] of ranges.entries()) if (i > 0) expect(first).toBe((ranges[i - 1]?.last ?? 0) + 1);
    for (const { first, last } of ranges) expect(Math.abs(last - first + 1 - SLOTS / 6)).toBeLessThanOrEqual(1);
  });

  it("divide the share of a failed node between the others, and list it last", () => {
    const ranges = sharesOf(ALL, [member("a", "online"), member("b", "failed"), member("c", "online")]);
    expect(orders(ranges)).toEqual(["acb", "acb", "cab", "acb", "cab", "cab"]);
  });

  it("list a slow node behind healthy ones and before failed ones", () => {
    const ranges = sharesOf(ALL, [member("a", "online", true), member("b", "failed"), member("c", "online")]);
    expect(new Set(orders(ranges))).toEqual(new Set(["cab"]));
  });

  it("list a drained node behind slow ones and before failed ones", () => {
    const ranges = sharesOf(ALL, [
      member("a", "online", false, true),
      member("b", "online", true),
      member("c", "failed"),
    ]);
    expect(new Set(orders(ranges))).toEqual(new Set(["bac"]));
  });

  it("cover groups of one and of two nodes", () => {
    expect(orders(sharesOf(ALL, [member("a", "online")]))).toEqual(["a"]);
    expect(orders(sharesOf(ALL, [member("a", "online"), member("b", "online")]))).toEqual(["ab", "ba"]);
  });

  it("do not serve keys without a majority", () => {
    expect(hasMajority([{ role: "voter" }, { role: "silent" }, { role: "learner" }])).toBe(false);
    expect(hasMajority([{ role: "voter" }, { role: "silent" }, { role: "voter" }])).toBe(true);
  });
});

describe("CLUSTER", () => {
  it("derives equal node ids at every node", () => {
    expect(clusterNodeId("demo", "n1")).toMatch(/^[0-9a-f]{40}$/);
    expect(clusterNodeId("demo", "n1")).not.toBe(clusterNodeId("demo", "n2"));
    expect(clusterNodeId("a", "bc")).not.toBe(clusterNodeId("ab", "c"));
  });

  it("reports the version of the map as epoch, and lists a drained node last", async () => {
    const { client } = await startTestServer();
    const info = async (): Promise<string> => JSON.stringify(await client.ask("CLUSTER", "INFO"));
    expect(await info()).toContain("cluster_current_epoch:1");
    expect(await client.ask("REPLICA", "DRAIN", "n1", "ON")).toEqual({ simple: "OK" });
    expect(await info()).toContain("cluster_current_epoch:2");
    expect(JSON.stringify(await client.ask("CLUSTER", "NODES"))).toContain(" 0 0 2 connected");
    const map = JSON.stringify(await client.ask("REPLICA", "MAP"));
    expect(map).toContain('\\"drained\\":[\\"n1\\"]');
    expect(map, "programs of other releases read it").toContain('\\"last\\":16383}]');
    expect(JSON.stringify(await client.ask("REPLICA", "STATUS"))).toContain('\\"mapVersion\\":2,\\"drained\\":true');
    expect(JSON.stringify(await client.ask("INFO", "cluster"))).toContain("cluster_map_version:2");
    expect(await client.ask("REPLICA", "DRAIN", "n1", "OFF")).toEqual({ simple: "OK" });
    expect(await client.ask("REPLICA", "DRAIN", "n9", "ON")).toEqual({
      error: "ERR there is no node n9 in this cluster",
    });
    expect(await client.ask("REPLICA", "DRAIN", "n1", "MAYBE")).toEqual({ error: "ERR syntax error, say ON or OFF" });
  });

  it("counts and returns the keys of a slot", async () => {
    const { client } = await startTestServer();
    await client.ask("MSET", "{foo}1", "a", "{foo}2", "b", "other", "c");
    await client.ask("DEL", "{foo}2");
    expect(await client.ask("CLUSTER", "COUNTKEYSINSLOT", String(slot("foo")))).toBe(1);
    expect(await client.ask("CLUSTER", "GETKEYSINSLOT", String(slot("foo")), "10")).toEqual([bulk("{foo}1")]);
    expect(await client.ask("CLUSTER", "GETKEYSINSLOT", String(slot("foo")), "0")).toEqual([]);
  });

  it("describes the nodes in the old form and the new one", async () => {
    const { client } = await startTestServer();
    const nodes = await client.ask("CLUSTER", "NODES");
    expect(JSON.stringify(nodes)).toMatch(/[0-9a-f]{40} 127\.0\.0\.1:\d+@\d+ myself,master - 0 0 1 connected 0-/);
    expect(JSON.stringify(await client.ask("CLUSTER", "SLOTS"))).toContain("127.0.0.1");
    expect(JSON.stringify(await client.ask("CLUSTER", "SHARDS"))).toContain('"role"},{"bulk":"master"');
    expect(JSON.stringify(await client.ask("CLUSTER", "INFO"))).toContain("cluster_slots_assigned:16384");
  });
});

playSessions("commands of cluster clients", {
  "are accepted without effect": [
    ["READONLY", OK],
    ["READWRITE", OK],
    ["ASKING", OK],
    ["SET a 1", OK],
    ["GET a", bulk("1")],
  ],
  "refuse invalid arguments": [
    ["CLUSTER", arity("cluster")],
    ["CLUSTER NOPE", error("ERR unknown subcommand 'NOPE'. Try CLUSTER HELP.")],
    ["CLUSTER KEYSLOT", arity("cluster|keyslot")],
    ["CLUSTER KEYSLOT foo", 12_182],
    ["CLUSTER COUNTKEYSINSLOT 16384", error("ERR Invalid slot")],
    ["CLUSTER COUNTKEYSINSLOT x", error("ERR value is not an integer or out of range")],
    ["CLUSTER GETKEYSINSLOT 1 -1", error("ERR Invalid number of keys")],
  ],
});
