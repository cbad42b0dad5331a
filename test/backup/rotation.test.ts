// Goal: scheduled backups delete only what they may, the nodes know their age, and a restore takes just what is named.
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { backupsIn } from "../../src/backup/backup-list.ts";
import { Rotation } from "../../src/backup/rotation.ts";
import { checkBackups } from "../../src/tools/transfer/backup/check.ts";
import { backupCluster } from "../../src/tools/transfer/backup/cluster-backup.ts";
import { TestCluster } from "../support/test-cluster.ts";
import { restore } from "./commands.ts";
import { Printed } from "./nodes.ts";

async function start() {
  const cluster = await TestCluster.start(1);
  const to = join(cluster.directory, "backups");
  await cluster.connect(0).must("MSET", "a", "1", Buffer.from("ä").toString("latin1"), "2");
  const next = async (keep = 1): Promise<string> => {
    expect(await backupCluster({ config: cluster.config, to, keep, rate: 0 }, new Printed())).toBe(0);
    return backupsIn(to).at(-1) ?? "";
  };
  return { cluster, to, next };
}

it("deletes no folder that it has not made, or that somebody has changed", async () => {
  const { to, next } = await start();
  const [plain, annotated, linked] = [await next(3), await next(3), await next(3)];
  const [copy, archive] = [join(to, "2001-01-01T00-00-00.000Z"), join(to, "archive")];
  cpSync(plain, copy, { recursive: true });
  writeFileSync(join(annotated, "notes.txt"), "");
  renameSync(linked, archive);
  symlinkSync(archive, linked);
  const newest = await next();
  expect(existsSync(plain)).toBe(false);
  for (const path of [copy, annotated, linked, newest]) expect(await checkBackups(path, new Printed())).toBe(0);
});

it("keeps the last good backup through failed runs and a FLUSHALL", async () => {
  const { cluster, to, next } = await start();
  const good = await next();
  const before = readdirSync(to);
  const fail = async (directory: string): Promise<never> => {
    mkdirSync(directory);
    writeFileSync(join(directory, "0001-000001.data.partial"), "");
    await expect(next()).rejects.toThrow("another backup is writing");
    throw new Error("the disk is full");
  };
  await expect(
    Rotation.use(to, { name: "test", identity: undefined, nowMs: Date.now }, (rotation) => rotation.add(fail)),
  ).rejects.toThrow("the disk is full");
  await expect(
    Rotation.use(to, { name: "other", identity: undefined, nowMs: Date.now }, (rotation) => rotation.add(fail)),
  ).rejects.toThrow("of the cluster test");
  expect(readdirSync(to)).toEqual(before);
  await cluster.connect(0).must("FLUSHALL");
  await next();
  const empty = await next();
  expect(backupsIn(to)).toEqual([good, empty]);
});

it("finds damage without a cluster, and does not pass it on", async () => {
  const { to, next } = await start();
  const damaged = await next();
  writeFileSync(join(damaged, readdirSync(damaged).find((name) => name.endsWith(".data")) ?? ""), "x", { flag: "r+" });
  await expect(checkBackups(to, new Printed())).rejects.toThrow("is damaged");
  await next();
  expect(await checkBackups(to, new Printed())).toBe(0);
});

it("reports the age of the last backup, also after a restart", async () => {
  const { cluster, next } = await start();
  const age = async () => {
    const page = await (await fetch(`http://127.0.0.1:${cluster.servers[0]?.http?.port}/metrics`)).text();
    return /^plogdb_backup_age_seconds (.*)/m.exec(page)?.[1];
  };
  expect(await age()).toBe("+Inf");
  await next();
  await cluster.connect(0).must("SET", "flushed", "behind the note");
  await cluster.stop(0);
  await cluster.open(0);
  await expect.poll(age).toMatch(/^\d{1,3}$/);
});

it("restores named keys or one database, and nothing in a dry run", async () => {
  const { cluster, to, next } = await start();
  const [client, other] = [cluster.connect(0), cluster.connect(0)];
  await other.must("SELECT", "2");
  await other.must("HSET", "a", "field", "1");
  const from = await next();
  await client.must("FLUSHALL");
  const keys = () => Promise.all([client, other].map((one) => one.must("DBSIZE")));
  await expect(restore(cluster, to)).rejects.toThrow(from);
  expect(await restore(cluster, from, { dryRun: true, exclusive: true, policy: "replace" })).toEqual({ code: 0 });
  expect(await keys()).toEqual([0, 0]);
  expect(await restore(cluster, from, { databases: [2] })).toMatchObject({ code: 0, written: 1 });
  expect(await keys()).toEqual([0, 1]);
  expect(await restore(cluster, from, { keys: ["ä", "mistyped"] })).toMatchObject({ code: 1, written: 1 });
  expect(await keys()).toEqual([1, 1]);
});
