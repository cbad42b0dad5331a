// Clients on real sockets: their proof, the rules of users, routes, a planned stop, and clients that misbehave.
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect as dial } from "node:net";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { encodeRequest } from "../../../src/api/client/connection.ts";
import { Sessions } from "../../../src/api/sessions/sessions.ts";
import { type ClientOptions, connect, loadConfig, openServer, type PlogClient } from "../../../src/index.ts";
import { encodePieces, FRAME_CLIENT, FRAME_DATA } from "../../../src/net/framing.ts";
import { RespClient } from "../../support/resp-client.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { addresses, openCluster, openSpare, PATIENT, STORAGE } from "../real-nodes.ts";

const secret = "a secret of this test only";

async function client(nodes: readonly string[], options: Partial<ClientOptions> = {}): Promise<PlogClient> {
  const db = await connect({ cluster: "test", nodes, requestMs: 20_000, ...options });
  onTestFinished(() => db.close());
  return db;
}

it("needs the secret and the name of its cluster", async () => {
  const { peers } = await openCluster(1, { secret });
  await expect(client(peers, { secret: "another secret of this test" })).rejects.toMatchObject({ code: "DENIED" });
  await expect(client(peers, { requestMs: 200 })).rejects.toThrow("`secret`");
  await expect(client(peers, { secret: "short" })).rejects.toMatchObject({ code: "CONFIG" });
  await expect(client((await openCluster(1)).peers, { cluster: "other" })).rejects.toMatchObject({ code: "FOREIGN" });
  expect(await (await client(peers, { secret })).set("k", Buffer.alloc(100_000))).toBe(1);
});

async function loneServer(settings: object): Promise<{ peer: string; listen: string; admin: RespClient }> {
  const [[peer = "", listen = ""], file] = [await addresses(2), join(temporaryDirectory(), "n1.yaml")];
  const nodes = { n1: { peer, client: listen } };
  writeFileSync(
    file,
    JSON.stringify({ cluster: "test", node: "n1", data: ["data"], peer, listen, nodes, storage: STORAGE, ...settings }),
  );
  const server = await openServer(loadConfig(file, {}, {}));
  onTestFinished(() => server.close());
  await server.node.ready;
  const admin = new RespClient(server.client.port);
  onTestFinished(() => admin.close());
  return { peer, listen, admin };
}

it("has the rights of its user, until these are revoked", async () => {
  const { listen, admin } = await loneServer({ secret });
  await admin.ask("ACL", "SETUSER", "ann", "on", Buffer.from(">pässword"), "~ann/*", "%R~shared/*", "+@all", "-del");
  await admin.ask("ACL", "SETUSER", "default", ">other");
  for (const login of [{}, { user: "ann", password: "wrong" }])
    await expect(client([listen], login)).rejects.toMatchObject({ code: "DENIED" });
  const db = await client([listen], { user: "ann", password: "pässword" });
  await db.transaction((tx) =>
    Promise.all([tx.set("ann/1", "v"), tx.get("shared/1"), tx.stream("ann/s").createGroup("g")]),
  );
  expect([await db.stream("ann/s").readGroup("g", "c"), (await db.range({ prefix: "ann/" }).toArray()).length]).toEqual(
    [[], 1],
  );
  const forbidden = [
    () => db.get("bob/1"),
    () => db.getMany(["ann/1", "bob/1"]),
    () => db.set("shared/1", "v"),
    () => db.delete("ann/1"),
    () => db.lock("shared/1"),
    () => db.logs.append("bob/1", "v"),
    () => db.batch([{ type: "logs.append", key: "shared/log", value: "v", requestId: "1" }]),
    () => db.transaction((tx) => tx.logs.append("shared/log", "v")),
    () => db.stream("bob/s").createGroup("g"),
    () => db.stream("bob/s").readGroup("g", "c"),
    () =>
      db.batch([
        { type: "put", key: "ann/2", value: "v" },
        { type: "increment", key: "bob/1" },
      ]),
    () => db.transaction((tx) => tx.set("ann/2", "v").then(() => tx.hash("bob/1").size())),
    () => db.range({ gte: "ann/" }).toArray(),
    () => db.transaction((tx) => tx.range({ gte: "ann/" }).toArray()),
    () => db.deletePrefix("ann/"),
    () => db.keys().toArray(),
    () => db.usage(),
    () => db.watch({ prefix: "bob/" }).next(),
  ];
  for (const call of forbidden) await expect(call(), String(call)).rejects.toMatchObject({ code: "DENIED" });
  expect(await db.has("ann/2")).toBe(false);
  const wait = expect(db.waitForChange("ann/1", 1)).rejects.toMatchObject({ code: "DENIED" });
  await admin.ask("ACL", "DELUSER", "ann");
  await expect(db.get("ann/1")).rejects.toMatchObject({ code: "DENIED" });
  await wait;
  expect((await db.failed).code).toBe("DENIED");
});

it("needs the rights to each range until its commit, and to the key of a fence", async () => {
  const { listen, admin } = await loneServer({ secret });
  await admin.ask("ACL", "SETUSER", "ann", "on", ">password", "~a/*", "~b/*", "+@all");
  const db = await client([listen], { user: "ann", password: "password" });
  await db.set("b/1", "v");
  const revoked = db.transaction(async (tx) => {
    for (const prefix of ["a/", "b/"]) await tx.range({ prefix }).toArray();
    await admin.ask("ACL", "SETUSER", "ann", "resetkeys", "~b/*");
    await tx.delete("b/1");
  });
  await expect(revoked).rejects.toMatchObject({ code: "DENIED" });
  const fence = { type: "fence", key: "a/lock", token: 1 } as const;
  await expect(db.deletePrefix("b/", { fence })).rejects.toMatchObject({ code: "DENIED" });
  expect(await db.deletePrefix("b/")).toBe(1);
});

it("needs the right to trim for an append with maxLength, and the rights of the writes that it defers", async () => {
  const { listen, admin } = await loneServer({ secret });
  await admin.ask("ACL", "SETUSER", "ann", "on", ">password", "~ann/*", "+@all", "-xtrim");
  const db = await client([listen], { user: "ann", password: "password" });
  const append = { type: "logs.append", key: "ann/log", value: "v" } as const;
  await db.transaction((tx) => tx.batch([append]));
  const forbidden = [
    () => db.logs.trim("ann/log", { upTo: 1 }),
    () => db.logs.append("ann/log", "v", { maxLength: 1 }),
    () => db.batch([{ ...append, maxLength: 1 }]),
    () => db.transaction((tx) => tx.logs.append("ann/log", "v", { maxLength: 1 })),
    () => db.transaction((tx) => tx.batch([{ ...append, maxLength: 1 }])),
    () => db.transaction((tx) => Promise.all([tx.batch([append]), tx.set("bob/1", "v")])),
  ];
  for (const call of forbidden) await expect(call(), String(call)).rejects.toMatchObject({ code: "DENIED" });
  expect(await db.logs.info("ann/log")).toMatchObject({ first: 1, last: 1 });
});

it("gets no reports that name keys without SCAN, and can still follow one log", { tags: "slow" }, async () => {
  const { listen, admin } = await loneServer({ secret });
  await admin.ask("ACL", "SETUSER", "ann", "on", ">password", "~*", "+@all", "-scan");
  const db = await client([listen], { user: "ann", password: "password" });
  const follows = vi.spyOn(Sessions.prototype, "follow");
  onTestFinished(() => follows.mockRestore());
  await expect(db.logs.follow({ prefix: "log" }).next()).rejects.toMatchObject({ code: "DENIED" });
  const one = db.logs.follow("log");
  const first = one.next();
  await db.logs.append("log", "entry");
  expect((await first).value).toMatchObject({ index: 1 });
  expect(follows).not.toHaveBeenCalled();
  await one.return?.();
});

it("takes no element and commits nothing with a right that was revoked while it waited", async () => {
  const { listen, admin } = await loneServer({ secret });
  await admin.ask("ACL", "SETUSER", "ann", "on", ">password", "~*", "+@all");
  const db = await client([listen], { user: "ann", password: "password" });
  const taken = db
    .list("jobs")
    .shift({ timeoutMs: 60_000 })
    .catch((error: unknown) => error);
  const commit = db.transaction(async (tx) => {
    await tx.set("k", "v");
    await admin.ask("ACL", "SETUSER", "ann", "resetkeys");
    await admin.ask("RPUSH", "jobs", "not for ann");
  });
  const outcomes = [await commit.catch((error: unknown) => error), await taken];
  expect(outcomes).toMatchObject([{ code: "DENIED" }, { code: "DENIED" }]);
  expect([await admin.ask("LLEN", "jobs"), await admin.ask("EXISTS", "k")]).toEqual([1, 0]);
});

it("has only the rights of default at a port for peers that asks for no proof", async () => {
  const { peer, admin } = await loneServer({});
  const early = await client([peer]);
  await early.set("private", "v");
  await admin.ask("ACL", "SETUSER", "default", "resetkeys", "~public/*");
  for (const db of [early, await client([peer])]) {
    await expect(db.get("private")).rejects.toMatchObject({ code: "DENIED" });
    expect(await db.get("public/1")).toBeNull();
  }
});

it("sees no error while its first node is replaced and closed, which tells its own program", {
  tags: "slow",
}, async () => {
  const { first, last, peers } = await openCluster(3, { secret });
  const db = await client(peers.slice(-1), { secret });
  let [isOver, added] = [false, 0];
  const keys = Array.from({ length: 8 }, (_, at) => `n${at}`);
  const load = Promise.all(
    keys.map(async (key) => {
      for (; !isOver; added++) await db.increment(key);
    }),
  );
  await openSpare("n4", peers, { secret, zone: "z2" });
  await expect.poll(async () => (await first.status()).spares, PATIENT).toEqual(["n4"]);
  await Promise.race([load, first.replaceNode("n3", "n4", { wait: true })]);
  expect((await last.failed).code).toBe("REMOVED");
  await expect(last.set("k", "v")).rejects.toMatchObject({ code: "REMOVED", outcome: "not-applied", retryable: false });
  await last.close();
  await first.close();
  isOver = true;
  await load;
  expect((await db.getMany(keys)).reduce((sum, value) => sum + Number(Buffer.from(value ?? "0")), 0)).toBe(added);
});

it("is served beside clients that send nonsense, or flood without reading", async () => {
  const { peers } = await openCluster(1);
  const db = await client(peers);
  await db.set("large", Buffer.alloc(100_000));
  const frameOf = (bytes: Buffer): Buffer => Buffer.concat(encodePieces(FRAME_DATA, [bytes.fill(1, 0, 4)]));
  const flood = Buffer.concat(Array.from({ length: 2000 }, () => frameOf(encodeRequest("get", ["ularge"]))));
  const hidden = frameOf(encodeRequest("get", ["susers"]));
  for (const bytes of [flood, frameOf(Buffer.alloc(40, 0xee)), hidden]) {
    const socket = dial(Number(peers[0]?.split(":")[1]), "127.0.0.1").on("error", () => undefined);
    for (const greeting of [
      Buffer.concat(encodePieces(FRAME_CLIENT, [Buffer.alloc(0)])),
      frameOf(encodeRequest("hello", [{ protocol: 1, cluster: "test" }])),
    ]) {
      socket.write(greeting);
      await once(socket, "data");
    }
    socket.write(bytes);
    if (bytes === hidden) expect(String(await once(socket, "data"))).toContain("does not understand");
    else await new Promise((resolve) => socket.on("close", resolve));
    socket.destroy();
    expect(await db.has("large")).toBe(true);
  }
  expect(await Promise.all(Array.from({ length: 600 }, async () => (await db.get("large"))?.length))).toEqual(
    new Array(600).fill(100_000),
  );
});

it("has its ranges among the hot keys, and its slow calls in the slow log, but not its waits", async () => {
  const { first, peers } = await openCluster(1, { http: "127.0.0.1:0" });
  const db = await client(peers);
  const report = async (path: string): Promise<string> =>
    (await fetch(`http://127.0.0.1:${first.http?.port}/v1/${path}`)).text();
  await db.set("feed/1", "v");
  await Promise.all(Array.from({ length: 200 }, () => db.range({ prefix: "feed/" }).toArray()));
  await db.transaction((tx) => tx.increment("slow").then(() => db.list("jobs").shift({ timeoutMs: 50 })));
  expect(await report("hotkeys")).toContain("feed/");
  expect(await report("slowlog")).toContain("plogdb.transaction");
  expect(await report("slowlog")).not.toContain("shift");
  expect(JSON.parse(await report("usage?prefix=feed"))).toMatchObject({
    prefixes: [{ name: { value: "feed/" }, keys: 1 }],
  });
});
