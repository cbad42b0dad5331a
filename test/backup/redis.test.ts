// Goal: import and export carry all keys with deadlines and databases, say what they leave out, and lose no change of a
// server that is written meanwhile. Method: a file that Redis 7.0 wrote, and a real redis-server where one is installed.
import { execFileSync } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { importFromFile } from "../../src/tools/transfer/redis/file-import.ts";
import { ImportTarget } from "../../src/tools/transfer/redis/import-target.ts";
import { KeyCopier } from "../../src/tools/transfer/redis/key-copier.ts";
import { importFromRedis } from "../../src/tools/transfer/redis/redis-import.ts";
import { bulk } from "../server/sessions.ts";
import { until } from "../support/processes.mjs";
import { hasRedis } from "../support/redis-server.mjs";
import { Printed, TestCluster } from "./nodes.ts";
import { startRedis } from "./redis-servers.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

const FILE = fileURLToPath(new URL("redis-7.0.rdb", import.meta.url));
const FAR_MS = 4_102_444_800_000;

describe("an RDB file", () => {
  it("is imported with deadlines and databases", async () => {
    const cluster = await TestCluster.start(1);
    const printed = new Printed();
    const options = { config: cluster.config, from: FILE, isOnce: false, isVerified: true };
    expect(await importFromFile(options, printed)).toBe(0);
    expect(printed.events).toEqual([
      { event: "copied", keys: 17, left: {} },
      { event: "verified", compared: 17, different: 0, missing: 0, additional: 0 },
    ]);
    expect(await cluster.ask(0, "MGET", "text", "number", "negative")).toEqual(["value", "12345", "-70000"].map(bulk));
    expect(await cluster.ask(0, "GET", "packed")).toEqual(bulk("abcdefgh".repeat(500)));
    expect(await cluster.ask(0, "PEXPIRETIME", "deadline")).toBe(FAR_MS);
  });

  it("is refused as a whole if it is damaged, cut off or something else", async () => {
    const [cluster, path] = [await TestCluster.start(1), join(temporaryDirectory(), "bad.rdb")];
    const good = readFileSync(FILE);
    const flipped = Buffer.from(good);
    flipped[good.length - 100] = (flipped[good.length - 100] ?? 0) ^ 1;
    const begin = good.subarray(0, 9);
    const endless = Buffer.concat([begin, Buffer.from("0081000fffffffffffff", "hex")]); // a key of 4 PiB
    const unpacked = Buffer.concat([begin, Buffer.from("00c30181000fffffffffffff00", "hex")]); // one byte for as many
    const short = good.subarray(0, good.length - 9);
    for (const bytes of [flipped, short, endless, unpacked, Buffer.from("no RDB file at all")]) {
      writeFileSync(path, bytes);
      const options = { config: cluster.config, from: path, isOnce: false, isVerified: false };
      await expect(importFromFile(options, new Printed())).rejects.toMatchObject({ exitCode: 3 });
    }
    expect(await cluster.ask(0, "DBSIZE")).toBe(0);
  });
});

describe.runIf(hasRedis)("a running Redis server", () => {
  it("is copied while it is written, and both sides are equal after the switch", { tags: "slow" }, async () => {
    const [cluster, redis] = [await TestCluster.start(1), await startRedis()];
    const { client } = redis;
    for (let i = 0; i < 2000; i++) client.send(["SET", `k${i}`, String(i)]);
    client.send(["HSET", "h", "a", "b"], ["SET", "deadline", "v", "PXAT", String(FAR_MS)]);
    await client.receiveMany(2002);
    const body =
      "redis.register_function('write', function(keys, args) return redis.call('SET', keys[1], args[1]) end)";
    expect(await client.ask("FUNCTION", "LOAD", `#!lua name=test\n${body}`)).toEqual(bulk("test"));
    const printed = new Printed();
    const options = { config: cluster.config, from: redis.address, isOnce: false, isVerified: true };
    const running = importFromRedis(options, printed);
    let changes = 0;
    const isFollowing = (): boolean => printed.events.some(({ event }) => event === "following");
    for (let i = 0; i < 200 || !isFollowing(); i++) {
      const at = (base: number): string => `k${base + (i % 200)}`;
      await client.ask("INCR", at(0));
      await client.ask("DEL", at(200));
      await client.ask("RENAME", at(400), `renamed${i}`);
      await client.ask("MSET", at(600), "changed", `new${i}`, "v");
      await client.ask("PEXPIREAT", at(800), String(FAR_MS));
      await client.ask("LPUSH", at(200), "now a list");
      await client.ask("SORT", at(200), "ALPHA", "STORE", at(1000));
      await client.ask("EVAL", "redis.call('SET', KEYS[1], ARGV[1])", "1", at(1200), String(i));
      await client.ask("FCALL", "write", "1", at(1400), String(i));
      changes++;
    }
    await client.ask("MOVE", "k1500", "2");
    await client.ask("COPY", "k1501", "copied", "DB", "3");
    await client.ask("SET", "k1700", "x".repeat(200 * 1024));
    await client.ask("SELECT", "5");
    await client.ask("FLUSHDB");
    process.emit("SIGINT");
    expect(await running).toBe(0);
    expect(changes).toBeGreaterThanOrEqual(200);
    expect(printed.events.at(-1)).toMatchObject({ event: "verified", different: 0, missing: 0, additional: 0 });
    const switched = printed.events.find(({ event }) => event === "switched");
    expect(switched).toMatchObject({ flushes: 1 });
    expect(await cluster.ask(0, "STRLEN", "k1700")).toBe(200 * 1024);
    expect(await cluster.ask(0, "EXISTS", "k200", "k1000", "h")).toBe(3);
    await client.ask("SELECT", "0");
    expect(await cluster.ask(0, "GET", "k1200")).toEqual(await client.ask("GET", "k1200"));
  });

  it("ends its first copy although some change always waits", async () => {
    const [cluster, redis, printed] = [await TestCluster.start(1), await startRedis(), new Printed()];
    await redis.client.ask("SET", "k", "0");
    const isFollowing = (): boolean => printed.events.some(({ event }) => event === "following");
    const { write } = ImportTarget.prototype;
    const requests = vi.spyOn(KeyCopier.prototype, "request");
    const writes = vi.spyOn(ImportTarget.prototype, "write").mockImplementation(async function (
      this: ImportTarget,
      all,
    ) {
      const before = requests.mock.calls.length;
      if (!isFollowing()) await redis.client.ask("INCR", "k");
      await until("the next change waits", () => isFollowing() || requests.mock.calls.length > before);
      await write.call(this, all);
    });
    for (const spy of [requests, writes]) onTestFinished(() => spy.mockRestore());
    const options = { config: cluster.config, from: redis.address, isOnce: false, isVerified: true };
    const running = importFromRedis(options, printed);
    await until("the import follows changes", isFollowing);
    const last = await redis.client.ask("GET", "k");
    process.emit("SIGINT");
    expect(await running).toBe(0);
    expect(await cluster.ask(0, "GET", "k")).toEqual(last);
  });

  it("that refuses to report its changes ends the import with that reason", async () => {
    const [cluster, redis] = [await TestCluster.start(1), await startRedis()];
    await redis.client.ask("ACL", "SETUSER", "default", "-psync");
    const options = { config: cluster.config, from: redis.address, isOnce: false, isVerified: false };
    await expect(importFromRedis(options, new Printed())).rejects.toThrow(/psync.*--once/);
  });

  it("ends the import at once when a change cannot be copied", async () => {
    const [cluster, redis, printed] = [await TestCluster.start(1), await startRedis(), new Printed()];
    const options = { config: cluster.config, from: redis.address, isOnce: false, isVerified: false };
    const running = importFromRedis(options, printed);
    const refused = expect(running).rejects.toThrow("'get'");
    await until("the import follows changes", () => printed.events.some(({ event }) => event === "following"));
    await redis.client.ask("ACL", "SETUSER", "default", "-get");
    await redis.client.ask("SET", "k", "v");
    await refused;
  });

  it("gets all keys of a cluster, directly or through a file for redis-cli --pipe", async () => {
    const [cluster, redis, dir] = [await TestCluster.start(3), await startRedis(), temporaryDirectory()];
    const tricky = "*1\r\n$8\r\nFLUSHALL\r\n";
    await cluster.fill(0, [
      [tricky, tricky],
      ["=1+1", "v"],
    ]);
    await cluster.ask(0, "SET", "deadline", "v", "PXAT", String(FAR_MS));
    const config = { config: cluster.config };
    expect(await exportCluster({ ...config, to: redis.address }, new Printed())).toBe(0);
    const check = async (): Promise<void> => {
      expect(await redis.client.ask("DBSIZE")).toBe(3);
      expect(await redis.client.ask("GET", tricky)).toEqual(bulk(tricky));
      expect(await redis.client.ask("PEXPIRETIME", "deadline")).toBe(FAR_MS);
    };
    await check();
    await redis.client.ask("FLUSHALL");
    const file = join(dir, "export.resp");
    expect(await exportCluster({ ...config, to: file }, new Printed())).toBe(0);
    expect(statSync(file).mode & 0o077, "only for its owner").toBe(0);
    execFileSync("redis-cli", ["-p", String(redis.port), "--pipe"], { input: readFileSync(file) });
    await check();
    const other = await TestCluster.start(1);
    expect(
      await importFromFile({ config: other.config, from: file, isOnce: true, isVerified: true }, new Printed()),
    ).toBe(0);
    expect(await other.ask(0, "GET", tricky)).toEqual(bulk(tricky));
  });
});
