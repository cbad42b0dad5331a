// Goal: the backup of a store is one moment, and a long series of backups stays small and restores to any time.
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { readManifest } from "../../../src/backup/manifest.ts";
import { backupsIn } from "../../../src/backup/backup-list.ts";
import { headerWithExpiry } from "../../../src/kv/expiry.ts";
import { type KvStore, openStore, type Transaction } from "../../../src/api/storage.ts";
import { openCluster } from "../../api/real-nodes.ts";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";

async function newStore(): Promise<KvStore> {
  const store = await openStore({ path: temporaryDirectory(), size: "64MiB" });
  onTestFinished(() => store.close());
  return store;
}

it("has each row once while batches and single writes rename them", { tags: "slow" }, async () => {
  const [store, folder] = [await newStore(), join(temporaryDirectory(), "backups")];
  const rows = Array.from({ length: 300 }, (_, row) => row);
  await Promise.all(rows.map((row) => store.put(`${row}:0`, "v")));
  let isOver = false;
  const renaming = rows.map(async (row) => {
    for (let step = 1; !isOver; step++) {
      const [key, old] = [`${row}:${step}`, `${row}:${step - 1}`];
      if (row % 2 === 0)
        await store.batch([
          { type: "put", key, value: "v" },
          { type: "delete", key: old },
        ]);
      else await store.put(key, "v").then(() => store.delete(old));
    }
  });
  const results = [await store.backup(folder, { keep: 2 }), await store.backup(folder, { keep: 2 })];
  isOver = true;
  await Promise.all(renaming);
  for (const [at, directory] of backupsIn(folder).entries()) {
    const [copy, counts] = [await newStore(), rows.map(() => 0)];
    expect([await copy.restore(directory), readManifest(directory).format]).toEqual([results[at]?.keys, 5]);
    for await (const key of copy.keys()) {
      const row = Number.parseInt(Buffer.from(key).toString(), 10);
      counts[row] = (counts[row] ?? 0) + 1;
    }
    expect(rows.filter((row) => counts[row] !== 1 && !(row % 2 === 1 && counts[row] === 2))).toEqual([]);
  }
});

it("shows no part of a restore to the program of the store", { tags: "slow" }, async () => {
  const [store, from] = [await newStore(), join(temporaryDirectory(), "backup")];
  const keys = Array.from({ length: 300 }, (_, at) => `key:${at}`);
  await Promise.all(keys.map((key) => store.put(key, "saved")));
  await store.backup(from);
  await Promise.all(keys.map((key) => store.put(key, "wrong")));
  const [snapshot, listing, range] = [store.snapshot(), store.entries(), store.range()];
  await Promise.all([listing.next(), range.next()]);
  const firstChange = new Promise((resolve) => store.on("change", resolve));
  const early = [(tx: Transaction) => tx.get("key:0"), (tx: Transaction) => tx.put("key:0", "newer")].map((use) =>
    store.transaction((tx) => firstChange.then(async () => use(tx))),
  );
  const calls = [
    () => store.get("key:0"),
    () => store.has("key:0"),
    () => store.getRecord("key:0"),
    () => store.put("key:0", "newer"),
    () => store.update("key:0", () => "newer"),
    () => store.snapshot(),
    () => store.keys().next(),
    () => listing.next(),
    () => range.next(),
    () => store.backup(join(temporaryDirectory(), "half")),
    () => store.restore(from, { replace: true }),
  ];
  const during = calls.map((call) => firstChange.then<unknown>(call));
  const restored = store.restore(from, { replace: true });
  const results = await Promise.allSettled([...early, ...during]);
  expect(results).toMatchObject(results.map(() => ({ reason: { code: "restoring" } })));
  expect(await restored).toBe(keys.length);
  expect(
    [await snapshot.get("key:0"), await store.get("key:0")].map((value) => Buffer.from(value ?? []).toString()),
  ).toEqual(["wrong", "saved"]);
  snapshot.close();
});

describe("a restore that was interrupted", () => {
  const keys = Array.from({ length: 300 }, (_, at) => `key:${at}`);

  /** The volume of a store whose process has died when the first keys of a restore were durable. */
  async function interrupt(): Promise<{ readonly path: string; readonly from: string; readonly other: string }> {
    const [saved, home] = [await newStore(), temporaryDirectory()];
    const [path, from, other] = [join(home, "data"), join(home, "backup"), join(home, "other")];
    await Promise.all(keys.map((key) => saved.put(key, new Uint8Array(10_000))));
    await saved.backup(from);
    await saved.backup(other);
    const program = `
      const { openStore } = await import(${JSON.stringify(new URL("../../../dist/api/storage.js", import.meta.url))});
      const store = await openStore({ path: ${JSON.stringify(path)}, size: "64MiB", maxPending: "256KiB" });
      store.on("change", () => process.kill(process.pid, "SIGKILL"));
      await store.restore(${JSON.stringify(from)});`;
    expect(spawnSync(process.execPath, ["--input-type=module", "-e", program]).signal).toBe("SIGKILL");
    return { path, from, other };
  }

  it("keeps the program out after a crash, until the same call has been repeated", { tags: "slow" }, async () => {
    const { path, from, other } = await interrupt();
    const store = await openStore({ path });
    onTestFinished(() => store.close());
    await expect(store.restore(other, { replace: true })).rejects.toThrow("another backup was interrupted");
    for (const call of [store.get("key:0"), store.put("key:0", "newer"), store.keys().next(), store.backup(other)])
      await expect(call).rejects.toMatchObject({ code: "restoring" });
    expect(await store.restore(from)).toBe(keys.length);
    await store.close();
    await using again = await openStore({ path });
    expect([(await again.keys().toArray()).length, again.stats().keys]).toEqual([keys.length, keys.length]);
  });

  it("leaves its part to a program that accepts the loss", { tags: "slow" }, async () => {
    const { path } = await interrupt();
    await (await openStore({ path, acceptLoss: true })).close();
    await using store = await openStore({ path });
    const { length } = await store.keys().toArray();
    expect([length > 0, length < keys.length, store.stats().keys]).toEqual([true, true, length]);
  });

  it("keeps the program out after a full disk", { tags: "slow" }, async () => {
    const [saved, path, from] = [await newStore(), temporaryDirectory(), join(temporaryDirectory(), "backup")];
    await Promise.all(keys.map((key) => saved.put(key, new Uint8Array(50_000))));
    await saved.backup(from);
    const small = await openStore({ path, size: "8MiB" });
    await expect(small.restore(from)).rejects.toMatchObject({ code: "disk-full" });
    await expect(small.get("key:0")).rejects.toMatchObject({ code: "restoring" });
    await small.close();
    await using store = await openStore({ path, size: "64MiB" });
    expect([await store.restore(from), store.has("key:0")]).toEqual([keys.length, true]);
  });
});

it("overwrites no write that was called just before a restore", async () => {
  const [saved, store, from] = [await newStore(), await newStore(), join(temporaryDirectory(), "backup")];
  await saved.put("key", "saved");
  await saved.backup(from);
  const written = store.put("key", "newer");
  await expect(store.restore(from)).rejects.toMatchObject({ code: "bad-options" });
  await written;
  expect(Buffer.from((await store.get("key")) ?? []).toString()).toBe("newer");
});

it("restores a key whose expired record has a higher position", async () => {
  const [store, from] = [await newStore(), join(temporaryDirectory(), "backup")];
  await store.putRecord("key", { position: 1, value: "saved" });
  await store.backup(from);
  await store.putRecord("key", { position: 7, value: "expired", header: headerWithExpiry(1) });
  expect([store.has("key"), await store.restore(from, { replace: true })]).toEqual([false, 1]);
  expect(Buffer.from((await store.get("key")) ?? []).toString()).toBe("saved");
});

it("keeps few files in a series, and restores the last backup before a time", { tags: "slow" }, async () => {
  const [{ first: node }, folder] = [await openCluster(1), join(temporaryDirectory(), "backups")];
  const times: Date[] = [];
  for (let minute = 0; minute < 16; minute++) {
    await Promise.all(
      Array.from({ length: 12 }, (_, at) => node.hash(`${minute}:${at}`).set("minute", String(minute))),
    );
    await node.set("minute", String(minute));
    expect(await node.backup(folder, { keep: 14 })).toMatchObject({ keys: 12 * (minute + 1) + 1 });
    const time = times.push(new Date()) && Date.now();
    await until("the clock moves", () => Date.now() > time);
  }
  const all = backupsIn(folder);
  expect([all.length, readdirSync(folder).length]).toEqual([14, 15]);
  expect(readManifest(all.at(-1) ?? "").files.length).toBeLessThanOrEqual(35);
  await expect(node.restore(folder, { before: times[1], replace: true })).rejects.toThrow("has no backup from before");
  await expect(node.restore(folder, { replace: true })).rejects.toThrow("is a folder of backups");
  for (const minute of [2, 15]) {
    const { first: copy } = await openCluster(1);
    expect(await copy.restore(folder, { before: times[minute] })).toBe(12 * (minute + 1) + 1);
    expect(Buffer.from((await copy.get("minute")) ?? []).toString()).toBe(String(minute));
  }
});
