// Goal: no client sees half a restore, nothing old passes for new after one, and the library restores like the command.
// Method: real nodes, whose restores are interrupted at their first write.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { NodeTarget } from "../../../src/api/node/node-target.ts";
import { Corrections } from "../../../src/backup/cluster/corrections.ts";
import { encodeManifest, type Manifest, readManifest } from "../../../src/backup/manifest.ts";
import { backupsIn } from "../../../src/backup/backup-list.ts";
import { KeyBatches } from "../../../src/backup/restore/key-batches.ts";
import { connect, loadConfig, openNode, openServer, type PlogClient } from "../../../src/index.ts";
import { openCluster, PATIENT, STORAGE } from "../../api/real-nodes.ts";
import { openClient } from "../../server/harness.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { backup, restore } from "../commands.ts";
import { TestCluster } from "../nodes.ts";
import { freePort } from "../../support/processes.mjs";

const newPath = (): string => join(temporaryDirectory(), "backup");
const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

function editManifest(directory: string, change: Partial<Manifest>): void {
  writeFileSync(join(directory, "manifest.json"), encodeManifest({ ...readManifest(directory), ...change }));
}

/** A server in this program, with a client at its Redis port. */
async function openWithLibrary(settings: object = {}) {
  const cluster = await TestCluster.plan(1, { store: "files", settings: { storage: STORAGE, ...settings } });
  const config = loadConfig(cluster.config, {}, {});
  const server = await openServer(config);
  onTestFinished(() => server.close());
  await server.node.ready;
  return { node: server.node, client: openClient(server.client.port), port: server.client.port, config };
}

async function openDatabase(cluster: string, nodes: readonly string[]): Promise<PlogClient> {
  const db = await connect({ cluster, nodes, requestMs: 20_000 });
  onTestFinished(() => db.close());
  return db;
}

describe("the command", { tags: "slow" }, () => {
  it("keeps clients from the keys of a prefix until their restore has ended, and from no others", async () => {
    const [cluster, from] = [await TestCluster.start(3), newPath()];
    const [client, other] = [cluster.connect(2), cluster.connect(1)];
    await client.must("MSET", "orders:1", "saved", "users:1", "saved");
    await backup(cluster, from);
    await client.must("MSET", "orders:1", "wrong", "users:1", "newer");
    const spy = vi.spyOn(KeyBatches.prototype, "write").mockRejectedValue(new Error("interrupted"));
    onTestFinished(() => spy.mockRestore());
    const options = { prefixes: ["orders:"], databases: [0], policy: "replace" } as const;
    await expect(restore(cluster, from, options)).rejects.toThrow("interrupted");
    spy.mockRestore();
    for (const words of ["GET orders:1", "MGET users:1 orders:1", "SET orders:2 v", "KEYS *", "EVAL return 1 orders:1"])
      await expect(client.must(...words.split(" "))).rejects.toThrow("LOADING");
    await other.must("SELECT", "1");
    expect([await client.must("GET", "users:1"), await other.must("GET", "orders:1")]).toEqual(["newer", null]);
    await expect(restore(cluster, from, { prefixes: ["users:"] })).rejects.toThrow(
      "a restore of other keys has not ended",
    );
    expect(await restore(cluster, from, options)).toMatchObject({ code: 0, written: 1 });
    expect(await client.must("MGET", "orders:1", "users:1")).toEqual(["saved", "newer"]);
  });

  it("lets clients in again if it only fails for keys that differ", async () => {
    const [cluster, from] = [await TestCluster.start(1), newPath()];
    await cluster.ask(0, "SET", "key", "saved");
    await backup(cluster, from);
    await cluster.ask(0, "SET", "key", "newer");
    expect(await restore(cluster, from)).toMatchObject({ code: 1, different: 1 });
    expect(await cluster.connect(0).must("GET", "key")).toBe("newer");
  });

  it("takes a backup of 0.9.0 for the cluster's own only if its versions agree", async () => {
    const [cluster, other, from] = [await TestCluster.start(1), await TestCluster.start(1), newPath()];
    for (const value of ["1", "2", "3"]) await cluster.ask(0, "SET", "key", value);
    await backup(cluster, from);
    editManifest(from, { lineage: undefined });
    await Promise.all([cluster.ask(0, "SET", "key", "4"), other.ask(0, "SET", "key", "4")]);
    expect(await restore(cluster, from, { policy: "replace" })).toMatchObject({ code: 0, written: 1 });
    await expect(restore(other, from, { policy: "replace" })).rejects.toThrow("--allow-old-versions");
    expect(await other.connect(0).must("GET", "key")).toBe("4");
  });

  it("fails for a backup that lacks damaged keys, unless that is allowed", async () => {
    const [cluster, from] = [await TestCluster.start(1), newPath()];
    await backup(cluster, from);
    editManifest(from, { unreadable: 1 });
    expect(await restore(cluster, from)).toMatchObject({ code: 1 });
    expect(await restore(cluster, from, { allowMissing: true })).toMatchObject({ code: 0 });
    const { first: node } = await openCluster(1);
    await expect(node.restore(from)).rejects.toMatchObject({ code: "CORRUPT" });
    expect(await node.restore(from, { allowMissing: true })).toBe(0);
  });
});

describe("the library", { tags: "slow" }, () => {
  it("selects keys, keeps newer ones, and writes nothing in a dry run", async () => {
    const [{ first: node }, from] = [await openCluster(1), newPath()];
    await Promise.all([node.set("ann/1", "saved"), node.set("bob/1", "saved"), node.hash("ann/2").set("f", "v")]);
    await node.backup(from);
    await Promise.all([node.delete("ann/1"), node.set("bob/1", "newer"), node.delete("ann/2")]);
    const values = async () => (await Promise.all([node.get("ann/1"), node.get("bob/1")])).map(textOf);
    expect(await node.restore(from, { replace: true, dryRun: true })).toMatchObject({ create: 2, replace: 1, keep: 0 });
    expect(await node.restore(from, { replace: true, database: 1 })).toBe(0);
    await expect(node.restore(from, { keys: ["mistyped"] })).rejects.toMatchObject({ code: "INVALID" });
    await expect(node.restore(from, { prefix: "bob" })).rejects.toMatchObject({ code: "REFUSED" });
    expect(await values()).toEqual([null, "newer"]);
    expect(await node.restore(from, { replace: true, prefix: "ann/" })).toBe(2);
    expect(await node.restore(from, { keepNewer: true })).toBe(3);
    expect(await values()).toEqual(["saved", "newer"]);
    for (const wrong of [{ keys: [] }, { keys: "a" }, { before: "now" }, { replace: true, keepNewer: true }])
      await expect(node.restore(from, wrong as never)).rejects.toThrow(TypeError);
  });

  it("refuses the calls of all nodes until an interrupted restore is repeated or ended", async () => {
    const [{ first: node, all: nodes }, from] = [await openCluster(3), newPath()];
    await node.set("key", "saved");
    await node.backup(from);
    const spy = vi.spyOn(NodeTarget.prototype, "isEmpty");
    onTestFinished(() => spy.mockRestore());
    for (const end of [() => node.restore(from), () => node.endRestore()]) {
      spy.mockRejectedValueOnce(new Error("interrupted"));
      await expect(node.restore(from, { replace: true })).rejects.toThrow("interrupted");
      for (const one of nodes) await expect(one.get("key")).rejects.toMatchObject({ code: "LOADING" });
      await end();
      for (const one of nodes) expect(textOf(await one.get("key"))).toBe("saved");
    }
  });

  it.each([{}, { prefix: "k" }])("saves no part of a restore of %o in a series of backups", async (selection) => {
    const [{ first: node }, from, folder] = [await openCluster(1), newPath(), newPath()];
    await node.set("key", "saved");
    await Promise.all([node.backup(from), node.backup(folder, { keep: 1 })]);
    const kept = backupsIn(folder);
    const spy = vi.spyOn(NodeTarget.prototype, "isEmpty").mockRejectedValueOnce(new Error("interrupted"));
    onTestFinished(() => spy.mockRestore());
    await expect(node.restore(from, { replace: true, ...selection })).rejects.toThrow("interrupted");
    await expect(node.backup(folder, { keep: 1 })).rejects.toMatchObject({ code: "REFUSED" });
    expect(backupsIn(folder)).toEqual(kept);
    await node.endRestore();
    await node.backup(folder, { keep: 1 });
    expect(backupsIn(folder)).not.toEqual(kept);
  });

  it("saves no part of a restore that begins and ends around the last rounds of a backup", async () => {
    const [{ first: node }, { first: copy }, from, to] = [
      await openCluster(1),
      await openCluster(1),
      newPath(),
      newPath(),
    ];
    await Promise.all([node.set("a/1", "saved"), node.set("a/2", "saved")]);
    await node.backup(from);
    await Promise.all([node.set("a/1", "wrong"), node.set("a/2", "wrong")]);
    const [{ isEmpty }, { settle }] = [NodeTarget.prototype, Corrections.prototype];
    // The rounds run while the restore has its hold, and has not written yet.
    const rounds = vi.spyOn(Corrections.prototype, "settle").mockImplementationOnce(async function (this: Corrections) {
      const held = vi.spyOn(NodeTarget.prototype, "isEmpty");
      onTestFinished(() => held.mockRestore());
      const settleNow = (): Promise<void> => settle.call(this);
      held.mockImplementationOnce(function (this: NodeTarget) {
        return settleNow().then(() => isEmpty.call(this));
      });
      await node.restore(from, { prefix: "a/", replace: true });
    });
    onTestFinished(() => rounds.mockRestore());
    await node.backup(to);
    await copy.restore(to);
    expect((await copy.getMany(["a/1", "a/2"])).map(textOf)).toEqual(["saved", "saved"]);
  });

  it("keeps a client from the keys of a prefix, on all its ways, and from no others", async () => {
    const [{ first: node, peers }, from] = [await openCluster(1), newPath()];
    const db = await openDatabase("test", peers);
    await Promise.all([db.set("a/key", "saved"), db.list("a/jobs").push("job"), db.set("b/key", "0")]);
    await node.backup(from);
    const [version] = await Promise.all([db.set("a/key", "wrong"), db.delete("a/jobs")]);
    const [seen, watch]: [string[], ReturnType<PlogClient["watch"]>] = [[], db.watch({ prefix: "" })];
    const watching = (async () => {
      for await (const { key, value } of watch) seen.push(`${textOf(key)}=${textOf(value)}`);
    })();
    await watch.ready;
    const changed = db
      .waitForChange("a/key", version ?? 0)
      .then((found) => seen.push(`waited=${textOf(found?.value ?? null)}`));
    const popped = db
      .list("a/jobs")
      .shift({ timeoutMs: 60_000 })
      .catch((error: unknown) => error);
    expect(await db.list("a/jobs").size()).toBe(0);
    // The restore writes all its keys, and cannot end its hold.
    const { order } = NodeTarget.prototype;
    const spy = vi.spyOn(NodeTarget.prototype, "order").mockImplementation(function (this: NodeTarget, request) {
      return request.step === "finish" ? Promise.reject(new Error("interrupted")) : order.call(this, request);
    });
    onTestFinished(() => spy.mockRestore());
    await expect(node.restore(from, { prefix: "a/", replace: true })).rejects.toThrow("interrupted");
    spy.mockRestore();
    expect(await popped).toMatchObject({ code: "LOADING" });
    let runs = 0;
    const refused = [
      () => db.get("a/key"),
      () => db.getMany(["b/key", "a/key"]),
      () => db.batch([{ type: "put", key: "a/new", value: "v" }]),
      () => db.keys().toArray(),
      () => db.range({ gte: "a/j", lt: "b" }).toArray(),
      () => db.logs.append("a/log", "entry"),
      () => db.watch({ prefix: "a/", initial: true }).next(),
      // Its second run has reserved its keys.
      () =>
        db.transaction(async (tx) => {
          await tx.increment("b/key");
          await (++runs === 1 ? node.increment("b/key") : tx.set("a/key", "newer"));
        }),
    ];
    for (const call of refused) await expect(call(), String(call)).rejects.toMatchObject({ code: "LOADING" });
    expect([await db.keys({ prefix: "b/" }).toArray(), await db.range({ lt: "a/" }).toArray()]).toMatchObject([
      { length: 1 },
      [],
    ]);
    await expect.poll(() => seen, PATIENT).toEqual(["b/key=1"]);
    await node.endRestore();
    await changed;
    await expect.poll(() => seen.toSorted(), PATIENT).toEqual(["a/key=saved", "b/key=1", "waited=saved"]);
    expect(await db.list("a/jobs").size()).toBe(1);
    watch.close();
    await watching;
  });

  it("keeps clients out of a cluster that awaits its restore, also after a restore of some keys", async () => {
    const [{ first: saved }, from] = [await openCluster(1), newPath()];
    await Promise.all([saved.set("a", "saved"), saved.set("b", "saved")]);
    await saved.backup(from);
    const { node, port, config } = await openWithLibrary({ awaitRestore: true });
    const db = await openDatabase(config.clusterId, [`127.0.0.1:${port}`]);
    await expect(db.set("b", "early")).rejects.toMatchObject({ code: "LOADING", outcome: "not-applied" });
    await node.restore(from, { keys: ["a"] });
    await expect(db.get("a")).rejects.toMatchObject({ code: "LOADING" });
    await node.restore(from, { keepNewer: true, allowOldVersions: true });
    expect(textOf(await db.get("b"))).toBe("saved");
  });

  it("gives a log a new id whenever it takes entries back", async () => {
    const [{ first: node }, from] = [await openCluster(1), newPath()];
    const idOf = async (): Promise<number> => (await node.logs.info("log"))?.logId ?? 0;
    await node.logs.append("log", "first");
    await node.backup(from);
    const ids = [await idOf()];
    for (const entry of ["second", "another second"]) {
      await node.restore(from, { replace: true });
      expect(await idOf()).toBe(ids.at(-1));
      await node.logs.append("log", entry);
      await node.restore(from, { replace: true });
      ids.push(await idOf());
    }
    expect(new Set(ids).size).toBe(3);
    expect((await node.logs.read("log", { from: 1 })).map(({ value }) => textOf(value))).toEqual(["first"]);
  });

  it("does not open the data of a cluster with logins, nor drop its users in silence", async () => {
    const [source, { node }, from] = [await openWithLibrary(), await openWithLibrary(), newPath()];
    await source.node.set("secret", "value");
    await source.client.must("ACL", "SETUSER", "default", ">password");
    await source.node.backup(from);
    expect(readFileSync(join(from, "manifest.json"), "utf8")).toContain('"needsLogin": true');
    await expect(node.restore(from)).rejects.toThrow("has users or functions");
    await expect(node.restore(from, { allowMissing: true })).rejects.toThrow("would let anyone in");
    expect(await node.has("secret")).toBe(false);
    expect(await node.restore(from, { allowMissing: true, allowOpen: true })).toBe(1);
  });

  it("does not record a node as open whose secret is in a file", async () => {
    const [secretFile, from] = [newPath(), newPath()];
    writeFileSync(secretFile, `${"5f3a9c".repeat(8)}\n`);
    const nodes = { n1: `127.0.0.1:${await freePort()}` };
    await using node = await openNode({
      cluster: "c",
      node: "n1",
      nodes,
      data: newPath(),
      storage: { size: "64MiB" },
      secretFile,
    });
    await node.backup(from);
    expect(readFileSync(join(from, "manifest.json"), "utf8")).not.toContain('"needsLogin": false');
  });
});
