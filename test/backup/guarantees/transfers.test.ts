// Goal: an import or export overwrites nothing unasked, an interrupted import ends equal to its source, and an export is one
// moment. Method: the commands in this process, against real servers.
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { importFromFile } from "../../../src/tools/transfer/redis/file-import.ts";
import { ImportMark } from "../../../src/tools/transfer/redis/import-mark.ts";
import type { ImportOptions } from "../../../src/tools/transfer/redis/import-target.ts";
import { exportCluster } from "../../../src/tools/transfer/redis/redis-export.ts";
import { importFromRedis } from "../../../src/tools/transfer/redis/redis-import.ts";
import { hasRedis } from "../../support/redis-server.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { contentsOf } from "../contents.ts";
import { Printed, TestCluster } from "../nodes.ts";
import { run, startRedis } from "../redis-servers.ts";

const ONCE = { isOnce: true, isVerified: false };

/** A file with one SET for each key. */
function write(path: string, keys: Readonly<Record<string, string>>): string {
  const commands = Object.entries(keys).map((pair) => ["SET", ...pair].map((word) => `$${word.length}\r\n${word}\r\n`));
  writeFileSync(path, commands.map((words) => `*3\r\n${words.join("")}`).join(""));
  return path;
}

function importFile({ config }: TestCluster, from: string, more: Partial<ImportOptions> = {}): Promise<number> {
  return importFromFile({ config, from, ...ONCE, ...more }, new Printed());
}

/** The next import is interrupted when it has written all keys. */
function interruptOnce(): void {
  const spy = vi.spyOn(ImportMark.prototype, "end").mockRejectedValueOnce(new Error("interrupted"));
  onTestFinished(() => spy.mockRestore());
}

/** Another client writes a key just after the next import has begun. */
function writeMeanwhile(cluster: TestCluster): void {
  const spy = vi.spyOn(ImportMark.prototype, "begin").mockImplementationOnce(async function (
    this: ImportMark,
    ...given
  ) {
    await this.begin(...given);
    await cluster.ask(0, "SET", "order", "new");
  });
  onTestFinished(() => spy.mockRestore());
}

describe("an import of a file", { tags: "slow" }, () => {
  it("continues after an interruption and a restart, deletes what its source lacks, and is not repeated", async () => {
    const [cluster, path] = [await TestCluster.start(1), join(temporaryDirectory(), "keys.aof")];
    interruptOnce();
    await expect(importFile(cluster, write(path, { balance: "1", token: "valid" }))).rejects.toThrow("interrupted");
    await cluster.stop(0);
    await cluster.open(0);
    await cluster.serving(0);
    await expect(importFile(cluster, write(`${path}.other`, { a: "1" }))).rejects.toThrow("the cluster has keys");
    expect(await importFile(cluster, write(path, { balance: "2" }))).toBe(0);
    expect(await contentsOf(cluster.connect(0))).toEqual({ "0 balance": ["2", -1] });
    await expect(importFile(cluster, path)).rejects.toThrow("the cluster has keys");
  });

  it.each([
    ["SET", "balance", "newer"],
    ["EVAL", "return redis.call('SET', 'balance', 'newer')", "0"],
  ])("does not continue after a client's %s at any node", async (...words) => {
    const [cluster, path] = [await TestCluster.start(3), join(temporaryDirectory(), "keys.aof")];
    interruptOnce();
    await expect(importFile(cluster, write(path, { balance: "1" }))).rejects.toThrow("interrupted");
    await cluster.connect(2).must(...words);
    await expect(importFile(cluster, path)).rejects.toThrow("the cluster has keys");
    expect(await cluster.connect(0).must("GET", "balance")).toBe("newer");
    expect(await importFile(cluster, path, { replace: true })).toBe(0);
    expect(await cluster.connect(0).must("GET", "balance")).toBe("1");
  });

  it("deletes no key that a client writes while it continues", async () => {
    const [cluster, path] = [await TestCluster.start(1), join(temporaryDirectory(), "keys.aof")];
    interruptOnce();
    await expect(importFile(cluster, write(path, { balance: "1" }))).rejects.toThrow("interrupted");
    writeMeanwhile(cluster);
    await expect(importFile(cluster, path)).rejects.toThrow("another client has written");
    expect(await cluster.connect(0).must("GET", "order")).toBe("new");
  });

  it("fails for a key that it leaves out, and counts it as missing, until that is allowed", async () => {
    const [{ config }, printed] = [await TestCluster.start(1), new Printed()];
    const from = write(join(temporaryDirectory(), "keys.aof"), { a: "1", ["k".repeat(20_000)]: "1" });
    expect(await importFromFile({ config, from, ...ONCE, isVerified: true }, printed)).toBe(1);
    expect(printed.events.find(({ event }) => event === "verified")).toMatchObject({ missing: 1 });
    expect(await importFromFile({ config, from, ...ONCE, isVerified: true, allowMissing: true }, printed)).toBe(0);
  });
});

describe.runIf(hasRedis)("with a server", { tags: "slow" }, () => {
  it("an import that is continued deletes what the server has deleted", async () => {
    const [cluster, { client, address }] = [await TestCluster.start(1), await startRedis()];
    const importOnce = () => importFromRedis({ config: cluster.config, from: address, ...ONCE }, new Printed());
    await run(client, "mset balance 1 token valid; select 2; rpush queue a");
    interruptOnce();
    await expect(importOnce()).rejects.toThrow("interrupted");
    await run(client, "del queue; select 0; del token");
    expect(await importOnce()).toBe(0);
    expect(await contentsOf(cluster.connect(0))).toEqual({ "0 balance": ["1", -1] });
  });

  it("an import that is continued deletes no key that a client writes meanwhile", async () => {
    const [cluster, { client, address }] = [await TestCluster.start(1), await startRedis()];
    const importOnce = () => importFromRedis({ config: cluster.config, from: address, ...ONCE }, new Printed());
    await run(client, "set balance 1");
    interruptOnce();
    await expect(importOnce()).rejects.toThrow("interrupted");
    writeMeanwhile(cluster);
    await expect(importOnce()).rejects.toThrow("another client has written");
    expect(await cluster.connect(0).must("GET", "order")).toBe("new");
  });

  it("an import fails for users that the cluster lacks, but not for default, its own login or cached scripts", async () => {
    const [cluster, { client, address }] = [await TestCluster.start(1), await startRedis()];
    await run(client, "set a 1; script load return; acl setuser mover on >word ~* +@all; acl setuser shop on >word");
    const from = address.replace("//", "//mover:word@");
    const importOnce = (more = {}, printed = new Printed()) =>
      importFromRedis({ config: cluster.config, from, ...ONCE, replace: true, ...more }, printed);
    const printed = new Printed();
    expect([await importOnce({}, printed), await cluster.connect(0).must("DBSIZE")]).toEqual([1, 0]);
    expect(printed.events).toContainEqual({ event: "users", missing: ["shop"], areListed: true });
    expect(await importOnce({ allowMissing: true })).toBe(0);
    await cluster.ask(0, "ACL", "SETUSER", "shop");
    expect(await importOnce()).toBe(0);
    await run(client, "acl setuser mover -acl");
    expect(await importOnce()).toBe(1);
  });

  it("an export fails for users that the server or a file lacks", async () => {
    const [cluster, { client, address }, home] = [await TestCluster.start(1), await startRedis(), temporaryDirectory()];
    const exportTo = (to: string, more = {}) => exportCluster({ config: cluster.config, to, ...more }, new Printed());
    await cluster.ask(0, "ACL", "SETUSER", "shop");
    expect([await exportTo(address), await exportTo(join(home, "1.rdb"))]).toEqual([1, 1]);
    await run(client, "acl setuser shop");
    expect([await exportTo(address), await exportTo(join(home, "2.rdb"), { allowMissing: true })]).toEqual([0, 0]);
  });

  it("an export spares its keys, in any database", async () => {
    const [cluster, { client, address }] = [await TestCluster.start(1), await startRedis()];
    await cluster.ask(0, "SET", "balance", "1");
    await run(client, "select 5; set own 1; select 0");
    await expect(exportCluster({ config: cluster.config, to: address }, new Printed())).rejects.toThrow("has keys");
    expect(await client.must("GET", "balance")).toBeNull();
  });
});

it("an export beside transfers has their sum, and leaves only its file", { tags: "slow" }, async () => {
  const [cluster, target, directory] = [await TestCluster.start(1), await TestCluster.start(1), temporaryDirectory()];
  const accounts = Array.from({ length: 2000 }, (_, at) => `account:${at}`);
  await cluster.fill(
    0,
    accounts.map((key) => [key, "0"]),
  );
  const script = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])";
  let isOver = false;
  const transfers = [1, 2, 3].map(async (step) => {
    const client = cluster.connect(0);
    for (let at = 0; !isOver; at += step)
      await client.must("EVAL", script, "2", `account:${at % 2000}`, `account:${(at * 7 + 1) % 2000}`);
  });
  const to = join(directory, "all.rdb");
  expect(await exportCluster({ config: cluster.config, to }, new Printed()).finally(() => (isOver = true))).toBe(0);
  await Promise.all(transfers);
  expect([readdirSync(directory), await importFile(target, to)]).toEqual([["all.rdb"], 0]);
  const values = ((await target.connect(0).must("MGET", ...accounts)) as string[]).map(Number);
  expect([values.reduce((sum, value) => sum + value), values.some((value) => value !== 0)]).toEqual([0, true]);
});
