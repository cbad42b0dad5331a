// Goal: structures travel unchanged between a cluster and each release of Redis, on every way. Method: real servers, read
// with ordinary commands on both sides.
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { importFromFile } from "../../src/tools/transfer/redis/file-import.ts";
import { ImportTarget } from "../../src/tools/transfer/redis/import-target.ts";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { importFromRedis } from "../../src/tools/transfer/redis/redis-import.ts";
import { hasRedis } from "../support/redis-server.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { contentsOf, fillWithAllTypes } from "./contents.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { RELEASES, run, startRedis, untilInfo } from "./redis-servers.ts";
import { TYPES } from "../../src/redis/rdb/types.ts";

const LOGGED = ["--appendonly", "yes", "--appendfsync", "no"];

async function imported(from: string) {
  const [cluster, printed] = [await TestCluster.start(1), new Printed()];
  const options = { config: cluster.config, from, isOnce: true, isVerified: true };
  const code = await (from.startsWith("/") ? importFromFile : importFromRedis)(options, printed);
  return {
    code,
    config: cluster.config,
    text: printed.lines.join("\n"),
    contents: await contentsOf(cluster.connect(0)),
  };
}

describe.each(RELEASES)("the structures of $name", ({ program }) => {
  it.runIf(program)("come from files and from the server, and go back", { tags: "slow" }, async () => {
    const dir = temporaryDirectory();
    const { client, address } = await startRedis(LOGGED, program, dir);
    await fillWithAllTypes(client, 600);
    await run(client, "save");
    const wanted = { code: 0, contents: await contentsOf(client) };
    expect(await imported(join(dir, "dump.rdb"))).toMatchObject(wanted);
    const { config, ...live } = await imported(address);
    expect(live).toMatchObject(wanted);
    await run(client, "flushall; set stream other");
    for (const to of [address, join(dir, "keys")])
      expect(await exportCluster({ config, to, replace: true }, new Printed())).toBe(0);
    expect(await contentsOf(client)).toEqual(wanted.contents);
    expect(await imported(join(dir, "keys"))).toMatchObject(wanted);
    const next = temporaryDirectory();
    expect(await exportCluster({ config, to: join(next, "dump.rdb") }, new Printed())).toBe(0);
    const loaded = await startRedis(["--sanitize-dump-payload", "yes"], program, next);
    await untilInfo(loaded, /\bloading:0/);
    expect(await contentsOf(loaded.client)).toEqual(wanted.contents);
  });

  it.runIf(program).each(["is forbidden", "has unknown encodings"])("come from a server whose DUMP %s", async (how) => {
    const { client, address } = await startRedis([], program);
    await fillWithAllTypes(client, 150);
    const wanted = { code: 0, contents: await contentsOf(client) };
    if (how === "is forbidden") await client.must("ACL", "SETUSER", "default", "-dump");
    else {
      const known = { ...TYPES };
      Object.assign(TYPES, { redis: {}, valkey: {} });
      onTestFinished(() => void Object.assign(TYPES, known));
    }
    expect(await imported(address)).toMatchObject(wanted);
  });

  it.runIf(program)(
    "lose the expiry times of fields, which fails the import, and the fields that have expired",
    async ({ skip }) => {
      const dir = temporaryDirectory();
      const { client } = await startRedis(LOGGED, program, dir);
      skip(JSON.stringify(await client.must("COMMAND", "INFO", "HSETEX")) === "[null]");
      const fields = { small: "1", large: "x".repeat(99) };
      for (const [key, value] of Object.entries(fields)) {
        await run(
          client,
          `hset ${key} gone 1 kept ${value}; hexpire ${key} 1000 fields 2 gone kept; hpersist ${key} fields 1 kept;
        hsetex ${key} ex 9000 fields 1 later 1; hsetex all ex 1000 fields 1 ${key} 1; save`,
        );
      }
      const { now } = Date;
      const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + 2_000_000);
      onTestFinished(() => clock.mockRestore());
      for (const name of ["dump.rdb", "appendonlydir"]) {
        const { code, contents, text } = await imported(join(dir, name));
        const hashOf = (kept: string) => [{ hash: Object.entries({ kept, later: "1" }) }, -1];
        expect([code, contents]).toEqual([1, { "0 small": hashOf(fields.small), "0 large": hashOf(fields.large) }]);
        expect(text).toContain("simplified: 2 keys (single fields no longer expire)");
      }
    },
  );
});

describe.runIf(hasRedis)("an import fails", () => {
  it("if an element is too large, and leaves no part of its structure", async () => {
    const { client, address } = await startRedis();
    await client.must("RPUSH", "list", ...new Array<string>(9).fill("x".repeat(50_000)), "x".repeat(200_000));
    const { code, contents, text } = await imported(address);
    expect([code, contents]).toEqual([1, {}]);
    expect(text).toMatch(/refused: 1 key .*too large/);
  });

  it("if one element differs at the end", async () => {
    const { client, address } = await startRedis();
    await run(client, "hset h f 1; rpush l a b; sadd s a; zadd z 1 a; xadd x 1-1 f v; xgroup create x g 0");
    const { write } = ImportTarget.prototype;
    const changes = { h: "hset h f 2", l: "rpoplpush l l", s: "sadd s b", z: "zadd z 2 a", x: "xgroup setid x g $" };
    const spy = vi.spyOn(ImportTarget.prototype, "write").mockImplementation(async function (
      this: ImportTarget,
      items,
    ) {
      for (const { key } of items) await client.must(...changes[key as keyof typeof changes].split(" "));
      return write.call(this, items);
    });
    onTestFinished(() => spy.mockRestore());
    expect(await imported(address)).toMatchObject({ code: 1, text: expect.stringContaining("5 different") });
  });
});
