// Goal: the adapters for Level and Keyv behave as the users of these interfaces expect. Method: the test suite of
// abstract-level, and the real packages on real stores.
import { readdirSync, writeFileSync } from "node:fs";
import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { Keyv } from "keyv";
import { expect, it, onTestFinished } from "vitest";
import { keyvAdapter } from "../../src/api/keyv.ts";
import { PlogLevel } from "../../src/api/level.ts";
import { openStore } from "../../src/api/storage.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

/** The suite passes options of its own to hooks and events. PlogLevel refuses them: a misspelt bound would clear all keys. */
const REFUSED_OPTIONS = [
  "PlogLevel has no option `passive`",
  "clear has no option `custom`",
  "PlogLevel has no option `userland`",
  "clear has no option `custom`",
];

it("passes the test suite of abstract-level, except for unknown options", { tags: "long" }, () => {
  const suite = fileURLToPath(new URL("level-suite.mjs", import.meta.url));
  const { stdout } = spawnSync(process.execPath, [suite, temporaryDirectory()], {
    encoding: "utf8",
    maxBuffer: 2 ** 26,
  });
  const failures = [...stdout.matchAll(/^not ok \d+ (?:TypeError: )?([^;\n]*)/gm)].map(([, cause]) => cause);
  expect(failures).toEqual(REFUSED_OPTIONS);
  expect(Number(/^# pass +(\d+)/m.exec(stdout)?.[1])).toBeGreaterThan(4000);
  for (const feature of [/^# snapshot\(\) on open db/m, /^# .*seek/m, /^# .*clear/m]) expect(stdout).toMatch(feature);
});

it("shares its keys with the store, is locked while open, and clears more than snapshots can keep", async () => {
  const location = temporaryDirectory();
  const db = new PlogLevel(location, { maxSnapshotMemory: "256KiB", maxPending: "256KiB" });
  onTestFinished(() => db.close());
  const people = db.sublevel<string, object>("people", { valueEncoding: "json" });
  await Promise.all(Array.from({ length: 3000 }, (_, id) => people.put(String(id), { id })));
  await db.batch().put("", "empty").put("\0", "zero").write();
  expect(Buffer.from((await db.store.get("!people!7")) ?? []).toString()).toBe('{"id":7}');
  await expect(new PlogLevel(location).open()).rejects.toMatchObject({ cause: { code: "LEVEL_LOCKED" } });
  await people.clear();
  expect(await db.iterator().all()).toEqual([
    ["", "empty"],
    ["\0", "zero"],
  ]);
});

it.each([-1, 1200])("clear with the limit %i spares what is written after it began", async (limit) => {
  const db = new PlogLevel(temporaryDirectory(), { size: "64MiB" });
  onTestFinished(() => db.close());
  const keys = Array.from({ length: 1500 }, (_, i) => String(1000 + i));
  await db.batch(keys.map((key) => ({ type: "put", key, value: "old" })));
  await Promise.all([
    db.clear({ limit }),
    db.put("1001", "new"),
    db.put("2100 new", "new"),
    db.batch([{ type: "put", key: "2150", value: "new" }]),
    db.del("2160"),
  ]);
  expect(await db.keys().all()).toEqual(["1001", "2100 new", "2150", ...(limit < 0 ? [] : keys.slice(limit))]);
});

it("keeps the order of writes to a key, also above maxPending and after a batch", async () => {
  const db = new PlogLevel(temporaryDirectory(), { maxPending: "1MiB" });
  onTestFinished(() => db.close());
  await db.open();
  await Promise.all([db.put("a", "a".repeat(900_000)), db.put("k", "k".repeat(300_000)), db.put("k", "new")]);
  await Promise.all([db.batch([{ type: "put", key: "gone", value: "1" }]), db.del("gone")]);
  const absent = Array.from({ length: 2000 }, () => "gone");
  expect(await db.getMany([...absent, "k"])).toEqual([...absent.map(() => undefined), "new"]);
});

const rowsOf = (count: number, value: string) =>
  Array.from({ length: count }, (_, at) => ({
    type: "put" as const,
    key: String(10_000 + at),
    value: value + String(at),
  }));

it("stores a batch of many runs as a whole, or nothing of it if the store is too small", async () => {
  const db = new PlogLevel(temporaryDirectory(), { size: "32MiB", durability: "none" });
  onTestFinished(() => db.close());
  await db.batch(rowsOf(2000, "v".repeat(1000)));
  for (const count of [800, 2000]) {
    await expect(db.batch(rowsOf(count, "w".repeat(20_000)))).rejects.toMatchObject({ code: "disk-full" });
  }
  await db.put("more", "v");
  expect(db.store.stats().keys).toBe(2001);
  expect((await db.values().all()).filter((value) => value.startsWith("v"))).toHaveLength(2001);
});

it.each(["0", "64MiB"])(
  "rewrites all rows in the loop of an iterator, which keeps its snapshot (cache: %s)",
  async (cache) => {
    const location = temporaryDirectory();
    const db = new PlogLevel(location, { size: "64MiB", durability: "none", maxSnapshotMemory: "256KiB", cache });
    onTestFinished(() => db.close());
    const rows = rowsOf(600, "v".repeat(4000));
    await db.batch(rows);
    const files = readdirSync(location);
    const seen: object[] = [];
    for await (const [key, value] of db.iterator())
      await db.put(rows.at(-seen.push({ type: "put", key, value }))?.key ?? "", "new");
    expect(seen).toEqual(rows);
    expect([new Set(await db.values().all()), readdirSync(location)]).toEqual([new Set(["new"]), files]);
  },
);

it("ends a snapshot whose directory takes no values, and writes all the same", async () => {
  const location = temporaryDirectory();
  const db = new PlogLevel(location, {
    size: "64MiB",
    maxSnapshotMemory: "256KiB",
    snapshotDirectory: `${location}/absent`,
  });
  onTestFinished(() => db.close());
  await db.batch(rowsOf(200, "v".repeat(4000)));
  const snapshot = db.snapshot();
  await db.batch(rowsOf(200, "new"));
  await expect(db.get("10000", { snapshot })).rejects.toMatchObject({ code: "snapshot-too-old" });
});

it("stores the entries of Keyv with their expiry, and clears one namespace", async () => {
  const store = await openStore({ path: temporaryDirectory(), size: "16MiB" });
  onTestFinished(() => store.close());
  const users = new Keyv({ store: keyvAdapter(store), namespace: "users" });
  const pages = new Keyv({ store: keyvAdapter(store), namespace: "pages" });
  await Promise.all([users.set("a", { name: "ä" }, 3_600_000), users.set("b", 2), pages.set("a", 1)]);
  expect([await users.get("a"), await users.delete("b"), await users.delete("b")]).toEqual([
    { name: "ä" },
    true,
    false,
  ]);
  expect(store.expiresAt('keyv:"users":users:a')).toBeLessThanOrEqual(Date.now() + 3_600_000);
  await users.clear();
  expect([await users.get("a"), await pages.get("a")]).toEqual([undefined, 1]);
});

it("lets Keyv's clear delete the earlier writes, and no later one", async () => {
  const store = await openStore({ path: temporaryDirectory(), size: "16MiB" });
  onTestFinished(() => store.close());
  const [one, other] = [keyvAdapter(store), keyvAdapter(store)];
  await Promise.all(Array.from({ length: 1200 }, (_, at) => one.set(`ä${at}`, "old")));
  const earlier = one.set("earlier", "old");
  const cleared = one.clear();
  await Promise.all([earlier, cleared, one.set("ä0", "new"), other.set("ä999", "new"), one.set("later", "new")]);
  expect(await Array.fromAsync(one.iterator())).toEqual(["later", "ä0", "ä999"].map((key) => [key, "new"]));
});

it.each([{ prefix: "a" }, { start: "a", end: "b" }, { gte: "a", LT: "b" }])(
  "refuses to clear %o of Level",
  async (bounds) => {
    const db = new PlogLevel(temporaryDirectory(), { size: "16MiB" });
    onTestFinished(() => db.close());
    const people = db.sublevel("people");
    await people.put("z", "stays");
    for (const level of [db, people])
      await expect(level.clear(bounds as object)).rejects.toThrow(/clear has no option/);
    expect(await people.get("z")).toBe("stays");
  },
);

/** The path of its module. The dependency is Keyv 6, so .ci/run installs this one. */
const { KEYV_5 = "" } = process.env;

it.runIf(KEYV_5)("lets Keyv 5 and 6 list, share and clear the same entries", async () => {
  // The calls of this test have the same types in both.
  const { Keyv: Keyv5 } = (await import(KEYV_5)) as { Keyv: typeof Keyv };
  const store = await openStore({ path: temporaryDirectory(), size: "16MiB" });
  onTestFinished(() => store.close());
  const other = new Keyv({ store: keyvAdapter(store), namespace: "user" });
  await other.setMany([
    { key: "a", value: 1, ttl: 3_600_000 },
    { key: "user:a", value: 2 },
  ]);
  for (const options of [{}, { namespace: "users" }]) {
    const [five, six] = [
      new Keyv5({ store: keyvAdapter(store), ...options }),
      new Keyv({ store: keyvAdapter(store), ...options }),
    ];
    await Promise.all([five.setMany([{ key: "a:ä", value: { n: 5 } }]), six.set("b", Buffer.of(6)), six.set("c", 0)]);
    expect(await six.deleteMany(["c", "d"])).toEqual([true, false]);
    for (const keyv of [five, six]) {
      const entries: unknown[] = [];
      for await (const entry of keyv.iterator()) entries.push(entry);
      expect(entries).toEqual([
        ["a:ä", { n: 5 }],
        ["b", Buffer.of(6)],
      ]);
      expect(await keyv.hasMany(["b", "c"])).toEqual([true, false]);
    }
    await six.clear();
    expect(await store.keys().toArray()).toHaveLength(2);
  }
  expect(await other.get(["a", "user:a"])).toEqual([1, 2]);
  expect(store.expiresAt('keyv:"user":user:a')).toBeLessThanOrEqual(Date.now() + 3_600_000);
});

it("refuses the directory of a LevelDB, instead of looking empty", async () => {
  const dir = temporaryDirectory();
  writeFileSync(`${dir}/CURRENT`, "MANIFEST-000002\n");
  await expect(new PlogLevel(dir).open()).rejects.toMatchObject({ cause: { code: "foreign" } });
  expect(readdirSync(dir)).toEqual(["CURRENT"]);
});

it("takes the `cacheSize` of classic-level", async () => {
  const db = new PlogLevel(temporaryDirectory(), { cacheSize: 8 << 20 });
  onTestFinished(() => db.close());
  await db.put("key", "value");
  expect(await db.get("key")).toBe("value");
  await expect(new PlogLevel(temporaryDirectory(), { cacheSize: -1 }).open()).rejects.toMatchObject({
    cause: { message: expect.stringContaining("cache") },
  });
});
