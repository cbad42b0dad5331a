// Goal: a backup of an open store contains every durable write with all records of its key, an incremental one also what
// was deleted, and both restore into another store. Method: native stores on small volumes, used through `openStore`.
import { readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { type KvStore, openStore } from "../../src/api/storage.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { MEDIUM } from "../../src/storage/native/disk-tools.ts";

async function start(path: string): Promise<KvStore> {
  const store = await openStore({ path, size: "16MiB", durability: "none", cache: "1MiB" });
  onTestFinished(() => store.close());
  return store;
}

/** All records, as text. */
async function contentOf(store: KvStore): Promise<readonly string[]> {
  const all: string[] = [];
  for await (const key of store.keys()) {
    for (const { position } of store.records(key)) {
      const record = await store.getRecord(key, position);
      const { floor, header, value } = record ?? { floor: 0, header: key, value: key };
      all.push([key, header, value].map((part) => Buffer.from(part).toString("hex")).join() + ` ${position} ${floor}`);
    }
  }
  return all.toSorted();
}

describe("store.backup", () => {
  it("saves and restores all records, fully and incrementally, while the store is written", async () => {
    const dir = temporaryDirectory();
    const [store, other] = [await start(join(dir, "a")), await start(join(dir, "b"))];
    const large = "x".repeat(60_000);
    for (let i = 0; i < 2000; i++) void store.put(`k${i}`, i % 40 === 0 ? large : `v${i}`);
    await store.putRecord("log", { position: 1, value: "first", header: new Uint8Array([7, 0, 9]) });
    await store.putRecord("log", { position: 2, floor: 1, value: "second" });
    await store.flush();
    const running = store.backup(join(dir, "full"));
    for (let i = 0; i < 200; i++) void store.put(`later${i}`, "v");
    const full = await running;
    expect(full.keys).toBeGreaterThanOrEqual(2001);
    expect(full.unreadable).toBe(0);

    await store.delete("k1");
    await store.put("k2", "changed");
    await store.markRecord("log", { position: 2, header: new Uint8Array([1]), decided: false });
    await store.flush();
    const next = await store.backup(join(dir, "next"), { since: join(dir, "full") });
    expect(next.keys).toBe(2200);
    expect(next.keysRead).toBeLessThan(1000);
    expect(await other.restore(join(dir, "next"))).toBe(2200);
    expect(await contentOf(other)).toEqual(await contentOf(store));
  });

  it("saves the headers that were updated since the earlier backup, before and after merge makes them durable", async () => {
    const dir = temporaryDirectory();
    const store = await start(join(dir, "store"));
    await store.putRecord("log", { position: 1, value: "first" });
    await store.putRecord("log", { position: 2, floor: 1, value: "second" });
    await store.flush();
    let earlier = join(dir, "0");
    await store.backup(earlier);
    const check = async (name: string): Promise<void> => {
      const [next, other] = [join(dir, name), await start(join(dir, `${name}.store`))];
      await store.backup(next, { since: earlier });
      await other.restore(next);
      expect(await contentOf(other), name).toEqual(await contentOf(store));
      earlier = next;
    };
    await store.markRecord("log", { position: 2, header: new Uint8Array([1]), decided: false });
    await check("updated");
    await store.markRecord("log", { position: 2, header: new Uint8Array([2]), decided: true });
    // Merge must copy the keys that stay, and so reaches the record beside them.
    const write = (name: string, i: number): Promise<void> => store.put(name + String(i % 60), Buffer.alloc(60_000));
    for (let i = 0; i < 60; i++) await Promise.all([write("stays", i), write("changes", i)]);
    for (let i = 0; store.records("log").length > 1; i++) await write("changes", i);
    await check("merged");
  });

  it("refuses a store with keys, a damaged backup and a directory in use, and changes nothing", async () => {
    const dir = temporaryDirectory();
    const [store, other] = [await start(join(dir, "a")), await start(join(dir, "b"))];
    await store.put("key", "value");
    await store.putRecord("log", { position: 1, value: "old" });
    const backup = join(dir, "backup");
    await store.backup(backup);
    await expect(store.backup(backup)).rejects.toMatchObject({ code: "bad-path" });
    await expect(store.restore(backup)).rejects.toMatchObject({ code: "bad-options" });
    await store.put("key", "newer");
    await store.putRecord("log", { position: 5, value: "newer" });
    expect(await store.restore(backup, { replace: true })).toBe(2);
    expect(store.records("log").map(({ position }) => position)).toEqual([1]);
    expect(Buffer.from((await store.get("key")) ?? []).toString()).toBe("value");

    await store.flush();
    const later = join(dir, "later");
    await store.backup(later);
    const [name = ""] = readdirSync(later).filter((one) => one.endsWith(".data"));
    const bytes = readFileSync(join(later, name));
    bytes[10] = (bytes[10] ?? 0) ^ 1;
    writeFileSync(join(later, name), bytes);
    await expect(other.restore(later)).rejects.toMatchObject({ code: "bad-backup" });
    expect(other.stats().keys).toBe(0);
    // Nor does the damage spread to the next backup, which would share the file.
    await expect(store.backup(join(dir, "next"), { since: later })).rejects.toMatchObject({ code: "bad-backup" });
  });
});

describe("the directory of a backup", () => {
  it("takes one backup at a time, with files that only their owner can read", async () => {
    const [store, other, dir] = [
      await start(temporaryDirectory()),
      await start(temporaryDirectory()),
      temporaryDirectory(),
    ];
    await store.put("a", "1");
    const results = await Promise.allSettled([store.backup(dir), store.backup(dir), store.backup(dir)]);
    const refused = { reason: { code: "bad-path" } };
    expect(results.filter(({ status }) => status === "rejected")).toMatchObject([refused, refused]);
    expect(await other.restore(dir)).toBe(1);
    expect(readdirSync(dir).map((name) => statSync(join(dir, name)).mode & 0o777)).toEqual([0o600, 0o600, 0o600]);
  });

  it("belongs to a backup on another machine while that refreshes its claim", async () => {
    const [store, dir] = [await start(temporaryDirectory()), temporaryDirectory()];
    const claim = join(dir, "running-elsewhere-1-0-0");
    writeFileSync(claim, "");
    await expect(store.backup(dir)).rejects.toThrow("another machine");
    utimesSync(claim, 1, 1);
    await expect(store.backup(dir)).resolves.toMatchObject({ keys: 0 });
  });
});

it("saves a store on a mechanical disk with few reads (D30)", async () => {
  const dir = temporaryDirectory();
  const options = { path: join(dir, "a"), size: "16MiB", cache: 0, [MEDIUM]: "simulated-hdd" } as const;
  const [store, other] = [await openStore(options), await start(join(dir, "b"))];
  onTestFinished(() => store.close());
  for (let i = 0; i < 2000; i++) void store.put(`k${i}`, `v${i}`);
  do await store.put("k0", "v0");
  while (!store.stats().rotates);
  expect(await store.backup(join(dir, "full"))).toMatchObject({ keys: 2000, unreadable: 0 });
  expect(store.stats().diskReads).toBeLessThan(20);
  await other.restore(join(dir, "full"));
  for (let i = 0; i < 2000; i++) expect(Buffer.from((await other.get(`k${i}`)) ?? "").toString()).toBe(`v${i}`);
});
