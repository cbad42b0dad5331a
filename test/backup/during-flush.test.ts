// Goal: a backup has all of a flush or nothing of it (E7). Method: the flush comes at a chosen request of the backup.
// The profile "backups" of the simulator has the races.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import type { BackupRequest } from "../../src/backup/cluster/calls.ts";
import { encodeManifest, readManifest } from "../../src/backup/manifest.ts";
import { BackupCalls } from "../../src/services/backup/calls.ts";
import { OK } from "../server/sessions.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { backup, restore } from "./commands.ts";
import { contentsOf } from "./contents.ts";
import { TestCluster } from "./nodes.ts";

interface Interruption {
  readonly isDue: (request: BackupRequest, answer: Buffer) => boolean;
  readonly act: () => Promise<unknown>;
}

/** Each acts once, and holds back the answers at which it is due meanwhile. Their results arrive in the returned list. */
function interrupt(...interruptions: readonly Interruption[]): readonly Promise<unknown>[] {
  const results: Promise<unknown>[] = [];
  const serve: BackupCalls["serve"] = Reflect.get(BackupCalls.prototype, "serve");
  const spy = vi.spyOn(BackupCalls.prototype, "serve").mockImplementation(async function (this: BackupCalls, ...all) {
    const answer = await serve.apply(this, all);
    for (const [at, { isDue, act }] of interruptions.entries())
      if (isDue(all[0], answer)) await (results[at] ??= act());
    return answer;
  });
  onTestFinished(() => spy.mockRestore());
  return results;
}

it("has no key from before a flush", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3);
  await cluster.fill(
    0,
    Array.from({ length: 300 }, (_, at) => [`k${at}`, "old"]),
  );
  const flush = async (): Promise<unknown[]> => [
    await cluster.ask(1, "FLUSHDB"),
    await cluster.ask(1, "MSET", "k1", "new", "k2", "new"),
  ];
  const replies = interrupt({ isDue: (_request, answer) => answer.includes("old"), act: flush });
  const [target, to] = [await TestCluster.start(1), join(temporaryDirectory(), "backup")];
  expect(await backup(cluster, to)).toMatchObject({ keys: 2, unreadable: 0 });
  expect(await Promise.all(replies)).toEqual([[OK, OK]]);
  expect(await restore(target, to)).toMatchObject({ code: 0, written: 2 });
  expect(await contentsOf(target.connect(0))).toEqual(await contentsOf(cluster.connect(0)));
});

it("has a large copy whose original is flushed", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(1);
  const value = "v".repeat(100_000);
  await cluster.fill(0, [["orders", value]]);
  const copyAndFlush = async (): Promise<unknown[]> => [
    await cluster.ask(0, "COPY", "orders", "orders", "DB", "1"),
    await cluster.ask(0, "FLUSHDB"),
  ];
  // A key of another transaction makes the backup take a second round.
  const replies = interrupt(
    { isDue: ({ call }) => call === "intents", act: () => cluster.ask(0, "MSET", "a", "1", "b", "2") },
    { isDue: ({ call }) => call === "read", act: copyAndFlush },
  );
  const [target, to] = [await TestCluster.start(1), join(temporaryDirectory(), "backup")];
  expect(await backup(cluster, to)).toMatchObject({ keys: 1, unreadable: 0 });
  expect(await Promise.all(replies)).toEqual([OK, [1, OK]]);
  expect(await restore(target, to)).toMatchObject({ code: 0, written: 1 });
  expect(await contentsOf(target.connect(0))).toEqual(await contentsOf(cluster.connect(0)));
});

/** So many that some lie in the few buckets of the first step. */
const BRIEF = Array.from({ length: 5000 }, (_, at): [string, string] => [`k${at}`, "brief"]);

it("passes no key to the next backup that was written and flushed meanwhile", { tags: "slow" }, async () => {
  const [cluster, dir] = [await TestCluster.start(1), temporaryDirectory()];
  const flush = async (): Promise<unknown> => {
    await cluster.ask(0, "FLUSHDB");
    return cluster.ask(0, "DBSIZE"); // it waits until the records of a flush are gone
  };
  const asksForDigests = (request: BackupRequest): boolean =>
    request.call === "buckets" && request.page === null && request.end > request.first + 1;
  const replies = interrupt(
    { isDue: asksForDigests, act: () => cluster.fill(0, BRIEF) },
    { isDue: (_request, answer) => answer.includes("brief"), act: flush },
  );
  expect(await backup(cluster, join(dir, "first"))).toMatchObject({ keys: 0 });
  expect(await replies[1]).toBe(0);
  expect(await backup(cluster, join(dir, "next"), join(dir, "first"))).toMatchObject({ keys: 0 });
  expect(readManifest(join(dir, "next")).generation).toBe(2);
});

it("does not build on a backup that may contain such keys", async () => {
  const [cluster, dir] = [await TestCluster.start(1), temporaryDirectory()];
  const [old, next] = [join(dir, "old"), join(dir, "next")];
  await cluster.fill(0, BRIEF.slice(0, 3));
  await backup(cluster, old);
  writeFileSync(join(old, "manifest.json"), encodeManifest({ ...readManifest(old), hasExactDigests: undefined }));
  expect(await backup(cluster, next, old)).toMatchObject({ keys: 3, keysRead: 3 });
  expect(await backup(cluster, join(dir, "last"), next)).toMatchObject({ keys: 3, keysRead: 0 });
});

it("has no flushed key that a lagging node still lists", { tags: "slow" }, async () => {
  const [cluster, dir] = [await TestCluster.start(1), temporaryDirectory()];
  const isFirstPage = (request: BackupRequest): boolean =>
    request.call === "buckets" && request.page !== null && request.first === 0;
  const serve: BackupCalls["serve"] = Reflect.get(BackupCalls.prototype, "serve");
  let oldPage: Buffer | undefined;
  const spy = vi.spyOn(BackupCalls.prototype, "serve").mockImplementation(async function (this: BackupCalls, ...all) {
    const answer = await serve.apply(this, all);
    return isFirstPage(all[0]) ? (oldPage ??= answer) : answer;
  });
  onTestFinished(() => spy.mockRestore());
  await cluster.fill(0, BRIEF);
  await backup(cluster, join(dir, "before"));
  expect(oldPage?.includes("brief")).toBe(true);
  await cluster.ask(0, "FLUSHDB");
  await cluster.ask(0, "SET", "k1", "new");
  expect(await backup(cluster, join(dir, "after"))).toMatchObject({ keys: 1 });
});
