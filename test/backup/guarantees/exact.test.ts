// Goal: an exact restore makes its selection equal to the backup and touches nothing else. No other restore leaves later
// keys in silence, and no slip, wrong clock or second cluster changes what is restored.
// Method: real nodes in this process, through the command and the library.
// @module-tag slow
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { Command } from "commander";
import * as fc from "fast-check";
import { expect, it, onTestFinished, vi } from "vitest";
import { NodeTarget } from "../../../src/api/node/node-target.ts";
import { backupsIn } from "../../../src/backup/backup-list.ts";
import { encodeManifest, readManifest } from "../../../src/backup/manifest.ts";
import { ExtraKeys } from "../../../src/backup/restore/extra-keys.ts";
import { backupCluster } from "../../../src/tools/transfer/backup/cluster-backup.ts";
import { restoreCluster } from "../../../src/tools/transfer/backup/cluster-restore.ts";
import { addBackup } from "../../../src/tools/transfer/backup/commands.ts";
import { PortsTarget } from "../../../src/tools/transfer/backup/ports-target.ts";
import { Connection } from "../../../src/tools/common/connection.ts";
import { openCluster } from "../../api/real-nodes.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { backup, restore } from "../commands.ts";
import { Printed, TestCluster } from "../nodes.ts";

const newPath = (): string => join(temporaryDirectory(), "backup");
const textOf = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();
const EXACT = { policy: "replace", exact: true } as const;

async function keepBackup({ config }: TestCluster, to: string, keep = 5): Promise<string> {
  expect(await backupCluster({ config, to, keep, rate: 0 }, new Printed())).toBe(0);
  return backupsIn(to).at(-1) ?? "";
}

it("names later keys and changes nothing, until they are kept or deleted by choice", async () => {
  const [cluster, from] = [await TestCluster.start(1), newPath()];
  const [client, other] = [cluster.connect(0), cluster.connect(0)];
  await other.must("SELECT", "1");
  await client.must("MSET", "a[*]:1", "saved", "b:1", "saved");
  await backup(cluster, from);
  const outside = ["a*:2", "a[*]", "A[*]:2", "b", "c:1"];
  for (const key of ["a[*]:1", "a[*]:2", "b:2", ...outside]) await client.must("SET", key, "later");
  await client.must("HSET", "b:hash", ...Array.from({ length: 2000 }, (_, at) => `${at}`.padEnd(100)));
  await other.must("SET", "b:2", "later");
  const selection = { prefixes: ["b:", "a[*]:"], databases: [0, 2] };
  const run = async (more: object): Promise<string> => {
    const printed = new Printed();
    const options = { config: cluster.config, from, rate: 0, policy: "replace", ...selection, ...more } as const;
    const end = await restoreCluster(options, printed).catch(String);
    return [...printed.lines, end].join("\n");
  };
  expect(await run({})).toMatch(/extra: "a\[\*\]:2".*"b:2".*"b:hash".*nothing was restored.*\(3\).*--exact/s);
  expect(await run({ exact: true, dryRun: true })).toMatch(/would delete: "b:2" in database 0.*delete 3 keys/s);
  expect(await client.must("MGET", "a[*]:1", "b:2")).toEqual(["later", "later"]);
  expect(await run({ keepExtra: true })).toMatch(/still in the cluster: 3 keys.*\n0$/s);
  expect(await client.must("MGET", "a[*]:1", "b:2")).toEqual(["saved", "later"]);
  expect(await run({ exact: true })).toMatch(/are exactly those of the backup.*\n0$/s);
  expect(((await client.must("KEYS", "*")) as string[]).toSorted()).toEqual(["a[*]:1", "b:1", ...outside].toSorted());
  expect(await other.must("GET", "b:2")).toBe("later");
});

it("deletes logs and keys that have expired in the backup, and no lock", async () => {
  const [{ first: node }, from] = [await openCluster(1), newPath()];
  await node.set("t/kept", "saved");
  await node.set("t/session", "saved", { ttlMs: 3_600_000 });
  await node.backup(from);
  await Promise.all([node.set("t/session", "renewed"), node.logs.append("t/log", "entry"), node.set("u", "later")]);
  const lock = await node.lock("t/lock", { ttlMs: 600_000 });
  await expect(node.restore(from, { prefix: "t/", replace: true })).rejects.toThrow(/\(1\).*"t\/log"/);
  const later = vi.spyOn(NodeTarget.prototype, "nowMs").mockReturnValue(Date.now() + 7_200_000);
  onTestFinished(() => later.mockRestore());
  expect(await node.restore(from, { prefix: "t/", exact: true, dryRun: true })).toMatchObject({ delete: 2, extra: 0 });
  expect(await node.restore(from, { prefix: "t/", exact: true })).toBe(1);
  expect((await node.keys().toArray()).map(textOf).toSorted()).toEqual(["t/kept", "t/lock", "u"]);
  await lock?.release();
  expect(await node.restore(from, { keys: ["u"], exact: true })).toBe(0);
  expect(await node.get("u")).toBeNull();
});

it("refuses for a key that arrives just before the hold, and lets clients in again", async () => {
  const [{ first: node }, from] = [await openCluster(1), newPath()];
  await node.backup(from);
  const { order } = NodeTarget.prototype;
  const spy = vi.spyOn(NodeTarget.prototype, "order").mockImplementation(async function (this: NodeTarget, request) {
    if (request.step === "hold") await node.set("t/late", "acknowledged");
    return order.call(this, request);
  });
  onTestFinished(() => spy.mockRestore());
  await expect(node.restore(from, { prefix: "t/", replace: true })).rejects.toMatchObject({ code: "REFUSED" });
  expect(textOf(await node.get("t/late"))).toBe("acknowledged");
});

it("deletes nothing once somebody has let the clients in", async () => {
  const [{ first: node }, from] = [await openCluster(1), newPath()];
  await node.backup(from);
  await node.set("t/key", "later");
  const { delete: remove } = ExtraKeys.prototype;
  const spy = vi.spyOn(ExtraKeys.prototype, "delete").mockImplementation(async function (this: ExtraKeys, keys) {
    await node.endRestore();
    return remove.call(this, keys);
  });
  onTestFinished(() => spy.mockRestore());
  await expect(node.restore(from, { prefix: "t/", exact: true })).rejects.toThrow("an operator has ended it");
  expect(textOf(await node.get("t/key"))).toBe("later");
});

it("deletes nothing because of the backup of another cluster, or of one that lacks keys", async () => {
  const [{ first: node }, { first: other }, own, foreign] = [
    await openCluster(1),
    await openCluster(1),
    newPath(),
    newPath(),
  ];
  await Promise.all([node.backup(own), other.backup(foreign)]);
  await node.set("key", "later");
  writeFileSync(join(own, "manifest.json"), encodeManifest({ ...readManifest(own), unreadable: 1 }));
  await expect(node.restore(own, { exact: true })).rejects.toThrow("damaged");
  await expect(node.restore(foreign, { exact: true })).rejects.toThrow("a backup of another cluster");
  expect(textOf(await node.get("key"))).toBe("later");
  await node.restore(foreign, { exact: true, allowOtherCluster: true });
  expect(await node.get("key")).toBeNull();
});

it("ends equal to the backup after it was cut off at drawn requests", async () => {
  const [cluster, from] = [await TestCluster.start(1), newPath()];
  const client = cluster.connect(0);
  const fill = async (count: number, value: string): Promise<void> => {
    await client.must("MSET", ...Array.from({ length: count }, (_, at) => [`t:${at}`, value]).flat());
    await client.must("RPUSH", `t:list:${value}`, ...new Array<string>(40).fill(value.padEnd(10_000)));
    await client.must("RPUSH", "t:list", ...new Array<string>(40).fill(value.padEnd(10_000)));
  };
  const state = async (): Promise<unknown[]> => {
    const keys = ((await client.must("KEYS", "t:*")) as string[]).toSorted();
    const lists = keys.filter((key) => key.startsWith("t:list")).map((key) => client.must("LRANGE", key, "0", "-1"));
    return [keys, await client.must("MGET", ...keys), await Promise.all(lists)];
  };
  await fill(20, "saved");
  await backup(cluster, from);
  const saved = await state();
  let left = Infinity;
  const { call } = Connection.prototype;
  // Like a killed process, the restore sends nothing more, not even the end of its hold.
  const spy = vi.spyOn(Connection.prototype, "call").mockImplementation(function (this: Connection, ...words) {
    return words[0] === "REPLICA" && left-- <= 0 ? Promise.reject(new Error("killed")) : call.apply(this, words);
  });
  onTestFinished(() => spy.mockRestore());
  const options = { ...EXACT, prefixes: ["t:"], databases: [0] };
  let held = 0;
  const property = fc.property(
    fc.array(fc.integer({ min: 6, max: 24 }), { minLength: 1, maxLength: 2 }),
    async (cuts) => {
      await fill(600, "later");
      await client.must("DEL", "t:0", "t:list:saved");
      for (left of cuts) {
        await restore(cluster, from, options).catch((error: unknown) =>
          expect(error).toMatchObject({ message: "killed" }),
        );
        held += await client.must("GET", "t:1").then(
          () => 0,
          () => 1,
        );
      }
      left = Infinity;
      expect(await restore(cluster, from, options)).toMatchObject({ code: 0 });
      expect(await state()).toEqual(saved);
    },
  );
  await fc.assert(property, { numRuns: 6, endOnFailure: true });
  expect(held).toBeGreaterThan(0);
});

it("refuses to write beside a node of 0.11.0, which checks no rights", async () => {
  const [cluster, from] = [await TestCluster.start(1), newPath()];
  await cluster.ask(0, "SET", "a", "saved");
  await backup(cluster, from);
  const { survey } = PortsTarget.prototype;
  const spy = vi.spyOn(PortsTarget.prototype, "survey").mockImplementation(async function (this: PortsTarget, request) {
    return (await survey.call(this, request)).map((answer) => ({ ...answer, checksJobs: undefined }));
  });
  onTestFinished(() => spy.mockRestore());
  await cluster.ask(0, "SET", "a", "newer");
  await expect(restore(cluster, from, EXACT)).rejects.toThrow("finish the upgrade");
  expect(await cluster.connect(0).must("GET", "a")).toBe("newer");
});

it.each([
  [["--prefix", ""], "--prefix is empty"],
  [["--prefix", "a", "--prefix="], "--prefix is empty"],
  [["--prefix", "--dry-run"], "has no value"],
  [["--database", ""], "whole number"],
  [["--before", ""], "is empty"],
  [["--before", "2027-01-31 14:05"], "a zone"],
  [["--from", ""], "is empty"],
  [["--from", "b"], "only once"],
  [["--exact", "--no-exclusive"], "exclude each other"],
  [["--exact", "--keep-newer"], "exclude each other"],
])("refuses the command with %j", async (words, message) => {
  const program = new Command().exitOverride().configureOutput({ writeErr: () => undefined });
  addBackup(program);
  const all = ["restore", "--config", join(temporaryDirectory(), "none.yaml"), "--from", "a", ...words];
  await expect(program.parseAsync(all, { from: "user" })).rejects.toThrow(message);
});

it("takes no unset variable for all keys in the library", async () => {
  const { first: node } = await openCluster(1);
  for (const slip of [
    { prefix: "" },
    { prefix: ["a", ""] },
    { prefix: [] },
    { prefix: undefined },
    { keys: undefined },
  ])
    await expect(node.restore(newPath(), { ...slip, exact: true })).rejects.toThrow(TypeError);
});

it("lets two clusters of one name share a folder, and each delete and choose only its own backups", async () => {
  const [real, trial, fresh, to] = [
    await TestCluster.start(1),
    await TestCluster.start(1),
    await TestCluster.start(1),
    newPath(),
  ];
  await Promise.all([real.ask(0, "SET", "price", "real"), trial.ask(0, "SET", "price", "trial")]);
  const own = await keepBackup(real, to, 1);
  const list = join(to, "backups.json");
  const { cluster, backups } = JSON.parse(readFileSync(list, "utf8")) as { cluster: string; backups: object[] };
  const asOfLastRelease = backups.map((entry) => ({ ...entry, owner: undefined, finishedAt: undefined }));
  writeFileSync(list, JSON.stringify({ cluster, backups: asOfLastRelease }));
  expect(await restore(fresh, to, { before: Date.now() + 1000, dryRun: true })).toMatchObject({ code: 0 });
  await keepBackup(trial, to, 1);
  const other = await keepBackup(trial, to, 1);
  expect(backupsIn(to)).toEqual([own, other]);
  const before = Date.now() + 1000;
  expect(await restore(real, to, { ...EXACT, before })).toMatchObject({ code: 0, from: own });
  await expect(restore(fresh, to, { before })).rejects.toThrow("that this cluster has made");
  expect(await restore(fresh, to, { before: { name: basename(own) } })).toMatchObject({ code: 0, from: own });
  await expect(restore(real, to, { before: before + 60_000 })).rejects.toThrow("has not come yet");
  const next = await keepBackup(real, to, 1);
  expect(backupsIn(to)).toEqual([other, next]);
  expect(await backup(trial, newPath(), next)).toMatchObject({ keysRead: 1 });
});
