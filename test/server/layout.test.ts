// Goal: a server follows the layout of its cluster while it runs: which nodes exist, and which of them hold a key. Method:
// sessions against a server over a service in memory, whose layout the test changes as a newer cluster map does.
import { expect, it } from "vitest";
import type { ClusterMap, MapNode } from "../../src/map/cluster-map.ts";
import { clusterNodeId } from "../../src/server/state/cluster-view.ts";
import { SLOTS } from "../../src/map/index.ts";
import { mapOf } from "../support/map.ts";
import { until } from "../support/processes.mjs";
import { RespFailure } from "../support/resp.mjs";
import { NO_PLACEMENT } from "../../src/map/placement.ts";
import { startTestServer, testConfig, type TestServer } from "./harness.ts";
import { errorLike } from "./sessions.ts";

const local = (port: number) => ({ host: "127.0.0.1", port });
const NODES: readonly MapNode[] = ["n1", "n2", "n3", "n4"].map((id, i) => {
  return { id, zone: id, peer: local(i + 1), client: local(i + 11) };
});
const SLOT_OF_A = 15_495;

/** One group of all keys. */
function layoutWith(version: number, members: readonly string[]): ClusterMap {
  return mapOf(version, NODES, [{ number: 0, members }], [{ first: 0, last: SLOTS - 1, group: 0 }]);
}

async function startMember(): Promise<TestServer> {
  const nodes = NODES.slice(0, 3).map((node, replica) => ({ ...node, replica }));
  const groups = [{ number: 0, space: 0, members: ["n1", "n2", "n3"], first: 0, last: SLOTS - 1 }];
  return startTestServer({ nodes, placement: { groups, digest: 0 }, timeouts: { requestMs: 50 } });
}

/** The answer as text; errors with their message. */
async function ask(test: TestServer, ...command: string[]): Promise<string> {
  const answer = await test.connect().call(command);
  if (answer.status !== "reply") return answer.status;
  const { value } = answer;
  return value instanceof RespFailure ? value.message : typeof value === "string" ? value : JSON.stringify(value);
}

async function listedNodes(test: TestServer): Promise<string[]> {
  const text = await ask(test, "cluster", "nodes");
  return NODES.map(({ id }) => id).filter((id) => text.includes(clusterNodeId(testConfig().clusterId, id)));
}

it("names the nodes of the newest layout", async () => {
  const test = await startMember();
  expect(await listedNodes(test)).toEqual(["n1", "n2", "n3"]);
  expect(test.layout.adopt(layoutWith(5, ["n1", "n2", "n4"]))).toBe(true);
  expect(await listedNodes(test)).toEqual(["n1", "n2", "n4"]);
  expect(test.layout.adopt(layoutWith(4, ["n1", "n2", "n3"]))).toBe(false);
  expect(await listedNodes(test)).toEqual(["n1", "n2", "n4"]);
});

it("sends clients to the members when this node is none any more", async () => {
  const test = await startMember();
  expect(await ask(test, "set", "a", "1")).toBe("OK");
  test.service.servesAllKeys = false;
  test.layout.adopt(layoutWith(2, ["n4", "n2", "n3"]));
  expect(await ask(test, "get", "a")).toBe(`MOVED ${SLOT_OF_A} 127.0.0.1:14`);
  expect(await ask(test, "mget", "a", "b")).toMatch(/^CROSSSLOT/);
  // A list of no keys would be wrong.
  expect(await ask(test, "dbsize")).toMatch(/^NOQUORUM/);
  expect(await ask(test, "ping")).toBe("PONG");
});

it("says that it does not know the groups yet", async () => {
  const test = await startTestServer({ placement: NO_PLACEMENT });
  for (const command of [["get", "a"], ["dbsize"], ["scan", "0"], ["flushall"]]) {
    expect(await ask(test, ...command)).toMatch(/^LOADING the node has joined/);
  }
  expect(await ask(test, "cluster", "slots")).toBe("[]");
});

it("serves cluster clients that know earlier than this node that its group has taken slots over", async () => {
  const test = await startMember();
  const groups = [["n4"], ["n1"]].map((members, number) => ({ number, members }));
  const before = mapOf(2, NODES, groups, [{ first: 0, last: SLOTS - 1, group: 0 }]);
  const moving = { first: SLOT_OF_A, last: SLOTS - 1, group: 0, stage: "copy", to: 1 } as const;
  test.layout.adopt(mapOf(2, NODES, groups, [{ first: 0, last: SLOT_OF_A - 1, group: 0 }, moving]));
  test.service.servesAllKeys = false;
  expect(await ask(test, "set", "a", "1")).toBe("OK");
  expect(await ask(test, "set", "b", "1")).toMatch(/^MOVED .*:14$/);
  test.layout.adopt({ ...before, version: 3 });
  expect(await ask(test, "set", "a", "1")).toMatch(/^MOVED .*:14$/);
});

/** All slots move from group 0 with n1 to n3 to group 1 with n4. */
function movedTo4(version: number): ClusterMap {
  const before = layoutWith(version, ["n1", "n2", "n3"]);
  return mapOf(
    version,
    NODES,
    [...before.groups, { number: 1, members: ["n4"] }],
    [{ first: 0, last: SLOTS - 1, group: 1 }],
  );
}

it("completes a transaction whose key has moved after WATCH", async () => {
  const test = await startMember();
  const client = test.connect();
  await client.ask("CLUSTER", "SLOTS"); // a client that can follow redirections
  expect(await client.ask("WATCH", "a")).toMatchObject({ simple: "OK" });
  test.layout.adopt(movedTo4(2));
  await client.ask("MULTI");
  expect(await client.ask("SET", "a", "1")).toMatchObject({ simple: "QUEUED" });
  expect(await client.ask("EXEC")).toEqual([{ simple: "OK" }]);
  expect(await client.ask("GET", "a")).toEqual(errorLike(/^MOVED/));
});

it("answers VWAIT also if the key has moved and changes at another node", async () => {
  const test = await startMember();
  const client = test.connect();
  await client.ask("SET", "a", "1");
  client.send(["VWAIT", "a", "1", "60000"]);
  await until("the key was read", () => test.service.reads > 0 && test.service.pending === 0);
  test.service.listen(null); // this node learns of no change any more
  test.service.holds = () => false;
  await test.connect().ask("SET", "a", "2");
  test.layout.adopt(movedTo4(2));
  expect(await client.receive()).toEqual([2, { bulk: "2" }]);
});

it("lists nodes that have just lost their keys, so that clients keep their connections", async () => {
  const test = await startMember();
  test.layout.adopt(movedTo4(2));
  const { groups, ...after } = movedTo4(3);
  test.layout.adopt({ ...after, groups: groups.map((group) => ({ ...group, members: ["n4"] })) });
  const [range] = JSON.parse(await ask(test, "cluster", "slots")) as [unknown, unknown, [string, number]][];
  const ports = range?.slice(2).map((node) => (node as [string, number])[1]);
  expect(ports?.[0]).toBe(14);
  expect(ports).toHaveLength(2); // with the node that answers; no other one is up
  expect(await listedNodes(test)).toEqual(["n1", "n2", "n3", "n4"]);
});
