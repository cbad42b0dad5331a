// Goal: users belong to the whole cluster: a change reaches every node and its open connections, and outlasts restarts.
import { expect, it, onTestFinished, vi } from "vitest";
import { TcpWire } from "../../../src/net/tcp-sockets.ts";
import { slotOfName } from "../../../src/base/hash-slot.ts";
import { settingKey } from "../../../src/base/key.ts";
import { hashPassword } from "../../../src/config/index.ts";
import { readKey } from "../../../src/node/promises.ts";
import { until } from "../../support/processes.mjs";
import { TestCluster, WITH_SECRET } from "../../support/test-cluster.ts";
import { startTestServer, testConfig, userEntry } from "../harness.ts";
import { connected, refuses, request, run, untilBlocked } from "./helpers.ts";
import { Lease } from "../../../src/services/common/lease.ts";
import { PATIENT_MS } from "../../support/patience.mjs";

const [CREATE, LOGIN] = ["ACL SETUSER app on >secret ~a:* &a:* +@all", "AUTH app secret"];
const SOON_CUT_OFF = { settings: { ...WITH_SECRET.settings, timeouts: { requestMs: PATIENT_MS, cutOffMs: 1000 } } };

it("new rules hold for what connections of other nodes have begun, and refusals are reported", async () => {
  const cluster = await TestCluster.start(3);
  const admin = await connected(cluster, 1, CREATE);
  const begin = (...commands: string[]) => connected(cluster, 0, LOGIN, ...commands);
  const [idle, blocked, queued] = [
    await begin("SET a:1 v"),
    await begin(),
    await begin("MULTI", "SET a:kept v", "SET a:1 w"),
  ];
  const ending = [blocked, await begin("SUBSCRIBE a:1"), await begin("MONITOR")];
  blocked.send(["BLPOP", "a:list", "0"]);
  await untilBlocked(idle, 1);
  await run(admin, "ACL SETUSER app resetkeys ~a:kept resetchannels -monitor");
  await refuses(idle, "GET a:1", /^NOPERM/);
  await refuses(queued, "EXEC", /^NOPERM/);
  await refuses(idle, "EVAL redis.call('get','b') 0", /ACL failure/);
  await refuses(idle, "AUTH secret app", /^WRONGPASS/);
  expect((await request(cluster, "app:secret", "GET", "/v1/keys/c")).status).toBe(403);
  for (const client of ending) await client.untilEnded();
  expect(await run(admin, "MGET a:1 a:kept")).toEqual(["v", null]);
  const log = (await run(admin, "ACL LOG")) as string[][];
  expect(log.map((entry) => `${entry[5]} ${entry[7]}`)).toEqual([
    "http c",
    "toplevel AUTH",
    "lua b",
    "multi a:1",
    "toplevel a:1",
  ]);
  expect(JSON.stringify([log, await run(admin, "ACL LIST")])).not.toContain("secret");
  expect((await request(cluster, "", "GET", "/metrics")).text).toContain("plogdb_server_denied_keys_total 4");
  expect(await run(admin, "ACL DELUSER app nobody")).toBe(1);
  await idle.untilEnded();
});

it("concurrent changes all count, reach a node that was down, and are never used without a majority", async () => {
  const cluster = await TestCluster.start(3, SOON_CUT_OFF);
  await Promise.all([0, 1, 2, 0, 1, 2].map((node, at) => connected(cluster, node, `${CREATE} ~${at}`)));
  expect(await run(await connected(cluster, 0, LOGIN), "EXISTS 0 1 2 3 4 5")).toBe(0);
  expect(await run(cluster.connect(0), "FLUSHALL", "DBSIZE")).toBe(0);
  const stored = await readKey(cluster.node(0).service, settingKey("users"));
  expect(stored.status === "ok" && Buffer.from(stored.value).toString()).toMatch(/^(?!.*secret).*"app"/);
  await cluster.stop(2);
  await refuses(cluster.connect(0), "ACL SETUSER default off", /^UNKNOWN the change is stored, but n3 may still admit/);
  await cluster.stopAll();
  await cluster.open(1);
  await refuses(cluster.connect(1), "PING", /^NOAUTH/);
  await refuses(cluster.connect(1), LOGIN, /^NOQUORUM this node cannot confirm/);
  expect((await request(cluster, "app:secret", "GET", "/v1/cluster")).status).toBe(503);
  await cluster.stop(1);
  await cluster.open(2);
  const early = await connected(cluster, 2, "PING");
  await cluster.open(1);
  await early.untilEnded();
  await until("the node has the change", async () => JSON.stringify(await cluster.ask(2, "PING")).includes("NOAUTH"));
});

it("users move with their slot", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(6);
  const [key, { layout, service }] = [settingKey("users"), cluster.node(0)];
  const [slot, from] = [slotOfName(key), layout.groupOf(key)];
  const to = layout.groups.find(({ number }) => number !== from)?.members.join(" ");
  const admin = await connected(cluster, 0, CREATE);
  const order = `REPLICA MOVES MOVE ${slot} ${slot} ${to}`.split(" ");
  await until("the order is taken", async () => JSON.stringify(await admin.ask(...order)).includes('"OK"'));
  await until("the slot has moved", () => layout.groupOf(key) !== from && !layout.isMoving(key));
  expect(await readKey(service, key)).toMatchObject({ found: true });
  expect(await run(admin, "ACL SETUSER second", "ACL USERS")).toEqual(["app", "default", "second"]);
});

it("users of the file have rules and several passwords, and need no other node", async () => {
  const password = [await hashPassword("old"), await hashPassword("new")];
  const users = { root: { role: "admin", password }, app: { role: "write", password, rules: "~a:* -del" } };
  const cluster = await TestCluster.plan(3, { settings: { users } });
  await cluster.open(0);
  const root = await connected(
    cluster,
    0,
    "AUTH app old",
    "AUTH root new",
    "REPLICA STATUS",
    "ACL DRYRUN app SET a:1 v",
  );
  for (const command of ["GET b", "DEL a:1", "MONITOR"])
    expect(await run(root, `ACL DRYRUN app ${command}`)).toContain("no permissions");
  for (const command of ["SETUSER root off", "DELUSER app", "SETUSER default on nopass"])
    await refuses(root, `ACL ${command}`, /configuration/);
});

it("the file overrides a stored default user without a password, and wrong rules change nothing", async () => {
  const { client, connect, server } = await startTestServer();
  await run(client, "ACL SETUSER default -flushall");
  const root = await userEntry("root", "admin");
  for (const rules of ["+nosuch", ">plain", "nopass"])
    expect(() => server.reload({ ...testConfig(), users: [{ ...root, rules }] })).toThrow(/^users.root.rules: /);
  await run(client, "PING");
  server.reload({ ...testConfig(), users: [root] });
  await client.untilEnded();
  await refuses(connect(), "PING", /^NOAUTH/);
  await refuses(connect(), "AUTH default x", /^WRONGPASS/);
});

it("CLIENT KILL USER ends the connections of a user at all nodes, and counts them", async () => {
  const cluster = await TestCluster.start(3);
  const admin = await connected(cluster, 0, "ACL SETUSER shop on >secret ~* +@all");
  const clients = await Promise.all([0, 1, 2].map((node) => connected(cluster, node, "AUTH shop secret")));
  const other = await connected(cluster, 1, "PING");
  expect(await run(admin, "CLIENT KILL USER shop")).toBe(3);
  for (const client of clients) await client.untilEnded();
  expect(await run(other, "PING")).toBe("PONG");
});

it("a node on a new disk lets nobody in until it knows the users", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3, WITH_SECRET);
  await connected(cluster, 0, "ACL SETUSER shop on >secret ~* +@all");
  await cluster.stopAll();
  await cluster.openEmptied(2);
  const client = cluster.connect(2);
  for (const command of [
    "AUTH shop secret",
    "AUTH secret",
    "SUBSCRIBE c",
    "MONITOR",
    "CONFIG SET timeout 1",
    "SHUTDOWN",
  ])
    await refuses(client, command, /^LOADING/);
  expect(await run(client, "INFO persistence")).toContain("loading:1");
  await Promise.all([cluster.open(0), cluster.open(1)]);
  await until("the user arrives", async () =>
    JSON.stringify(await client.ask("AUTH", "shop", "secret")).includes('"OK"'),
  );
});

it("a user with several patterns lists and counts its keys without examining others", async () => {
  const cluster = await TestCluster.start(1);
  const own = Array.from({ length: 60 }, (_, at) => `${["shop:", "prices:", "shop:x"][at % 3]}${at}`);
  await cluster.fill(
    0,
    [...own, ...Array.from({ length: 500 }, (_, at) => `other:${at}`)].map((key) => [key, "v"]),
  );
  const shop = await connected(
    cluster,
    0,
    "ACL SETUSER shop on nopass ~shop:* ~shop:x* %R~prices:* +@all",
    "AUTH shop x",
  );
  expect(await run(shop, "DBSIZE")).toBe(own.length);
  expect(await run(shop, "KEYS other*")).toEqual([]);
  const found: string[] = [];
  let [cursor, pages] = ["0", 0];
  do {
    const [next, keys] = (await run(shop, `SCAN ${cursor} COUNT 10`)) as [string, string[]];
    [cursor, pages] = [next, pages + 1];
    found.push(...keys);
  } while (cursor !== "0");
  expect(found.sort()).toEqual(own.sort());
  expect(pages).toBeLessThan(20);
});

it("a cluster restricts nobody while its peers prove nothing", async () => {
  const client = (await TestCluster.start(3)).connect(0);
  for (const rules of [
    ">secret",
    "off",
    "resetkeys ~a:*",
    "resetkeys %R~*",
    "resetchannels",
    "-flushall",
    "db=0",
    "-@all",
  ])
    await refuses(client, `ACL SETUSER default ${rules}`, /^ERR .* the same `secret`/);
  await run(client, "ACL SETUSER default order=key", "ACL SETUSER shop on >secret ~shop:* +@all");
});

it.each([">secret", "resetkeys"])(
  "a single node without a secret takes no peers after %s for default",
  async (rule) => {
    const cluster = await TestCluster.plan(1, { spares: ["b"] });
    await cluster.open(0);
    await cluster.serving(0);
    await connected(cluster, 0, `ACL SETUSER default ${rule}`);
    const judge = vi.spyOn(TcpWire.prototype, "judge");
    onTestFinished(() => judge.mockRestore());
    await cluster.open(1);
    await until("the spare is refused", () =>
      judge.mock.results.some(({ value }) => String(value).includes("`secret`")),
    );
    expect(cluster.node(0).layout.nodes).toHaveLength(1);
  },
);

it("a node without a lease holds back the messages of a stored user, and drops them if the user is gone (C53)", async () => {
  const cluster = await TestCluster.start(3, SOON_CUT_OFF);
  const admin = await connected(cluster, 0, CREATE, "ACL SETUSER other on >secret &* +@all");
  const gone = await connected(cluster, 0, LOGIN, "SUBSCRIBE a:1");
  const staying = await connected(cluster, 0, "AUTH other secret", "SUBSCRIBE a:1");
  const doubt = vi.spyOn(Lease.prototype, "doubt", "get").mockReturnValue("asking");
  onTestFinished(() => doubt.mockRestore());
  await run(admin, "PUBLISH a:1 news", "ACL DELUSER app");
  expect(await gone.receive()).toBeUndefined(); // its connection has ended
  doubt.mockRestore();
  staying.send(["PING"]);
  expect(JSON.stringify(await staying.receive())).toContain("news");
  await Promise.all([1, 2].map((node) => cluster.stop(node)));
  await staying.untilEnded();
});
