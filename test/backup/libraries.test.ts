// Goal: libraries of functions pass through backup, restore, import and export. Method: real servers of both kinds.
import { join } from "node:path";
import { expect, it } from "vitest";
import { readManifest } from "../../src/backup/manifest.ts";
import { importFromFile } from "../../src/tools/transfer/redis/file-import.ts";
import { exportCluster } from "../../src/tools/transfer/redis/redis-export.ts";
import { importFromRedis } from "../../src/tools/transfer/redis/redis-import.ts";
import { hasRedis } from "../support/redis-server.mjs";
import type { RespClient } from "../support/resp-client.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup, restore } from "./commands.ts";
import { Printed, TestCluster } from "./nodes.ts";
import { startRedis } from "./redis-servers.ts";

const load = (client: RespClient, name: string, result = name) =>
  client.must(
    "FUNCTION",
    "LOAD",
    "REPLACE",
    `#!lua name=${name}\nredis.register_function('${name}', function() return '${result}' end) -- \xe4`,
  );
const listed = async (client: RespClient) =>
  ((await client.must("FUNCTION", "LIST", "WITHCODE")) as unknown[]).map(String).sort();

it("restores them, and replaces another library of the same name only on request", async () => {
  const [source, target, to] = [
    await TestCluster.start(1),
    await TestCluster.start(1),
    join(temporaryDirectory(), "backup"),
  ];
  const [from, into] = [source.connect(0), target.connect(0)];
  for (const name of ["a", "b"]) await load(from, name);
  await backup(source, to);
  expect(readManifest(to)).toMatchObject({ format: 4, keys: 0 });
  await load(into, "a", "newer");
  expect([(await restore(target, to)).code, (await restore(target, to, { policy: "keep" })).code]).toEqual([1, 0]);
  expect([await into.must("FCALL", "a", "0"), await into.must("FCALL", "b", "0")]).toEqual(["newer", "b"]);
  expect([(await restore(target, to, { policy: "replace" })).code, (await restore(target, to)).code]).toEqual([0, 0]);
  expect(await listed(into)).toEqual(await listed(from));
});

it.runIf(hasRedis)("imports them from a server and its files, and exports them to both", async () => {
  const [cluster, dir, out] = [await TestCluster.start(1), temporaryDirectory(), temporaryDirectory()];
  const redis = await startRedis(["--appendonly", "yes", "--appendfsync", "always"], undefined, dir);
  const [own, other, address] = [cluster.connect(0), redis.client, `redis://127.0.0.1:${redis.port}`];
  for (const name of ["a", "b", "gone"]) await load(other, name);
  await other.must("FUNCTION", "RESTORE", (await other.must("FUNCTION", "DUMP")) as string, "FLUSH");
  await other.must("FUNCTION", "DELETE", "gone");
  await load(other, "a", "changed");
  await other.must("SAVE");
  const expected = await listed(other);
  const expectImported = async (from: string): Promise<void> => {
    await own.must("FUNCTION", "FLUSH");
    const options = { config: cluster.config, from, isOnce: true, isVerified: true };
    expect(await (from === address ? importFromRedis : importFromFile)(options, new Printed())).toBe(0);
    expect(await listed(own)).toEqual(expected);
  };
  for (const from of [address, join(dir, "dump.rdb"), join(dir, "appendonlydir")]) await expectImported(from);
  await own.must("FUNCTION", "RESTORE", (await other.must("FUNCTION", "DUMP")) as string, "REPLACE");
  await other.must("FUNCTION", "RESTORE", (await own.must("FUNCTION", "DUMP")) as string, "REPLACE");
  await other.must("FUNCTION", "FLUSH");
  for (const to of [address, join(out, "commands"), join(out, "dump.rdb")]) {
    expect(await exportCluster({ config: cluster.config, to }, new Printed())).toBe(0);
    await expectImported(to);
  }
  expect(await listed((await startRedis([], undefined, out)).client)).toEqual(expected);
});
