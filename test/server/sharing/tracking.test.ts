// Goal: each change of a cached key is followed by an invalidation, in each mode and through any node.
import { expect, it } from "vitest";
import { slotOfName } from "../../../src/base/hash-slot.ts";
import { userKey } from "../../../src/base/key.ts";
import { until } from "../../support/processes.mjs";
import type { RespClient } from "../../support/resp-client.mjs";
import { TestCluster } from "../../support/test-cluster.ts";
import { connected, refuses, run } from "./helpers.ts";

const tracking = (cluster: TestCluster, options = "") =>
  connected(cluster, 0, "HELLO 3", `CLIENT TRACKING ON ${options}`.trim());
const nextKeys = async (client: RespClient) => ((await client.next()) as unknown[]).at(-1);

// A single node has no gaps, so these are all the messages.
it.each([
  ["", ["GET a", "SET b 1"], "a"],
  ["", ["MULTI", "SELECT 0", "TTL a", "EXEC"], "a"],
  ["", ["EVAL redis.call('get','a') 0"], "a"],
  ["OPTIN", ["CLIENT CACHING YES", "MULTI", "PTTL c", "GET a", "EXEC", "GET b"], "a"],
  ["OPTOUT", ["CLIENT CACHING NO", "GET b", "GET a"], "a"],
  ["OPTOUT", ["MULTI", "CLIENT CACHING NO", "GET c", "EXEC", "GET a"], "a"],
  ["NOLOOP", ["MGET a c", "SET c 1", "HSET a f v"], "a"],
  ["BCAST PREFIX a NOLOOP", ["SET ab 1", "MSET ac 1 ad 1"], "a"],
])("with options '%s', %j tracks only %s", async (options, commands, key) => {
  const cluster = await TestCluster.start(1);
  const client = await tracking(cluster, options);
  await run(client, ...commands);
  await connected(cluster, 0, "SET b 2", "SET a 2");
  expect(await client.next()).toEqual(["invalidate", [key]]);
  expect(await run(client, "PING")).toBe("PONG");
});

it.each(["", "BCAST PREFIX a"])(
  "with options '%s', a later read does not delay the invalidation of an own write",
  async (mode) => {
    const cluster = await TestCluster.start(1);
    await connected(cluster, 0, "SET a old");
    const client = await tracking(cluster, mode);
    client.send(["SET", "b", "1"], ["GET", "a"], ["SET", "a", "new"], ["GET", "a"]);
    const received: unknown[] = [];
    while (received.at(-1) !== "new") received.push(await client.next());
    expect(received.slice(received.indexOf("old"))).toContainEqual(["invalidate", ["a"]]);
  },
);

it("invalidates directly behind a transaction that reads and writes a key, although a read follows", async () => {
  const cluster = await TestCluster.start(1);
  await connected(cluster, 0, "SET a old");
  const client = await tracking(cluster);
  client.send(["MULTI"], ["GET", "a"], ["SET", "a", "new"], ["EXEC"], ["GET", "a"]);
  const received: unknown[] = [];
  while (received.at(-1) !== "new") received.push(await client.next());
  const atExec = received.findIndex((one) => Array.isArray(one) && one[0] === "old");
  expect(received.slice(atExec, atExec + 2)).toEqual([
    ["old", "OK"],
    ["invalidate", ["a"]],
  ]);
});

it("invalidates at the bound of the table, at a flush, at an expiry, and past a blocked command", async () => {
  const cluster = await TestCluster.start(1, { settings: { parameters: { "tracking-table-max-keys": 2 } } });
  const [client, other] = [await tracking(cluster), cluster.connect(0)];
  await run(client, "MGET a b c");
  expect(await nextKeys(client)).toEqual(["a"]);
  await run(other, "FLUSHALL");
  expect(await nextKeys(client)).toBeNull();
  client.send(["GET", "a"], ["BLPOP", "list", "0"]);
  await client.receive();
  await run(other, "SET a 1");
  expect(await nextKeys(client)).toEqual(["a"]);
  const writer = await tracking(cluster, "BCAST NOLOOP");
  await run(writer, "SET brief 1 PX 50");
  expect(await nextKeys(writer)).toEqual(["brief"]);
});

it("names the keys of every group, redirects to another node, and empties caches when a slot moves", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(6, { settings: { groups: "separate" } });
  const target = cluster.connect(4);
  const id = Number(await run(target, "CLIENT ID"));
  await run(target, "ACL SETUSER app on nopass +@all", "SUBSCRIBE __redis__:invalidate");
  await refuses(await connected(cluster, 0, "AUTH app x"), `CLIENT TRACKING ON REDIRECT ${id}`, /does not exist/);
  const client = await tracking(cluster, `REDIRECT ${id}`);
  const { layout } = cluster.node(0);
  for (const tag of ["a", "b"]) {
    for (const [node, write] of [
      "SET $ 1",
      "HSET $ f v",
      "MSET $ 1 x 1",
      "INCR $",
      "SADD $ m",
      "MSET y 1 $ 1",
    ].entries()) {
      const key = `{${tag}}${node}`;
      await run(client, `TYPE ${key}`);
      await connected(cluster, node, write.replace("$", key));
      expect(await nextKeys(target)).toEqual([key]);
    }
  }
  expect(layout.groupOf(userKey("a"))).not.toBe(layout.groupOf(userKey("b")));
  const [slot, to] = [slotOfName(userKey("a")), layout.membersOf(layout.groupOf(userKey("b")))];
  await run(client, "GET a");
  await until("the order is taken", async () =>
    JSON.stringify(await client.ask("REPLICA", "MOVES", "MOVE", `${slot}`, `${slot}`, ...to)).includes('"OK"'),
  );
  await until("the unchanged key is invalidated", async () => String(await nextKeys(target)) === "a");
  await cluster.stop(4);
  client.send(["GET", "b"], ["SET", "b", "1"]);
  await client.untilEnded();
});

it("BCAST invalidates everything when a node stops, and again and again without a majority", async () => {
  const cluster = await TestCluster.start(3);
  const client = await tracking(cluster, "BCAST");
  await cluster.stop(2);
  expect(await nextKeys(client)).toBeNull();
  await cluster.stop(1);
  for (let count = 0; count < 12; count++) expect(await nextKeys(client)).toBeNull();
});

it("empties the caches at all nodes when a flush is decided, although its client has left and keys remain", {
  tags: "slow",
}, async () => {
  const cluster = await TestCluster.start(3);
  // More keys than the first step deletes, which needs no budget.
  const names = Array.from({ length: 1100 }, (_, at) => `name:${at}`);
  await cluster.fill(
    0,
    names.map((name) => [name, "old"]),
  );
  let mayDelete = false;
  for (const node of [0, 1, 2]) cluster.node(node).service.budget.account("flush").mayWork = () => mayDelete;
  const client = await tracking(cluster);
  await run(client, `MGET ${names.slice(0, 50).join(" ")}`);
  const leaving = cluster.connect(1);
  leaving.send(["FLUSHDB"]);
  await until("n2 has flushed", () => cluster.node(1).service.countKeys() < names.length / 2);
  leaving.close();
  await expect.poll(() => nextKeys(client), { timeout: 60_000 }).toBeNull();
  mayDelete = true;
});
