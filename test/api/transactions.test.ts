// Goal: transactions are serializable under contention, snapshots keep their bound, keys expire, changes are announced, and
// misuse gets a clear error. Method: real stores.
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { History } from "../../src/kv/history.ts";
import { type Change, type KvStore, openStore, type StoreOptions } from "../../src/api/storage.ts";
import { Random } from "../../src/base/random.ts";
import { until } from "../support/processes.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";
import { codeOf, text } from "./outcomes.ts";

async function opened(options: Partial<StoreOptions> = {}): Promise<KvStore> {
  const store = await openStore({ path: temporaryDirectory(), size: "32MiB", durability: "none", ...options });
  onTestFinished(() => store.close());
  return store;
}

const numberOf = (value: Uint8Array | null): number => Number(text(value));
const increment = (value: Uint8Array | null): string => String(numberOf(value) + 1);
const times = <T>(count: number, run: (at: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, at) => run(at)));

async function listed<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

describe("transactions", () => {
  it.each([1, 3])("keep the sum of a bank on %i volumes, in every snapshot", async (volumes) => {
    const directory = temporaryDirectory();
    const store = await opened({
      path: ["a", "b", "c"].slice(0, volumes).map((name) => join(directory, name)),
      cache: 0,
    });
    const random = new Random(volumes);
    await times(16, async () => {
      for (let i = 0; i < 15; i++) {
        const [from, to] = [`account:${random.below(20)}`, `account:${random.below(20)}`];
        await store.transaction(async (tx) => {
          tx.put(from, String(numberOf(await tx.get(from)) - 1));
          tx.put(to, increment(await tx.get(to)));
        });
        const snapshot = store.snapshot();
        expect((await snapshot.range().toArray()).reduce((sum, { value }) => sum + numberOf(value), 0)).toBe(0);
        snapshot.close();
      }
    });
  });

  it("show plain reads all of their writes or none", async () => {
    const store = await opened();
    for (let round = 1; round <= 30; round++) {
      const committed = store.transaction((tx) => {
        for (let i = 100; i < 800; i++) tx.put(String(i), String(round));
      });
      while (numberOf(await store.get("100")) < round) await nextTurn();
      expect(numberOf(await store.get("799"))).toBe(round);
      await committed;
    }
  });

  it("lose no update of one key, beside plain writes of the key that they read", async () => {
    const store = await opened();
    const results = await times(200, async () => numberOf(await store.update("counter", increment)));
    expect(new Set(results).size).toBe(200);
    void store.put("counter", "500");
    expect(text(await store.update("counter", increment))).toBe("501");
    expect([text(await store.update("counter", () => undefined)), await store.update("counter", () => null)]).toEqual([
      "501",
      null,
    ]);
  });

  it("notice a new key in a range that they have read", async () => {
    const store = await opened();
    await times(10, (at) =>
      store.transaction(async (tx) => {
        if ((await tx.range({ prefix: "seat:" }).toArray()).length < 3) tx.put(`seat:${at}`, "taken");
      }),
    );
    expect(await listed(store.keys({ prefix: "seat:" }))).toHaveLength(3);
  });

  it("end with a conflict, and do not hang, if their function changes what they read", { tags: "slow" }, async () => {
    const store = await opened();
    const running = store.update("key", (value) => store.put("key", increment(value)).then(() => "lost"));
    expect([await codeOf(running), text(await store.get("key"))]).toEqual(["conflict", "8"]);
  });

  it("write nothing past their limit, and refuse calls after their end", async () => {
    const store = await opened();
    const large = new Uint8Array(store.maxBatchBytes);
    expect(await codeOf(store.transaction((tx) => ["a", "b"].forEach((key) => tx.put(key, large))))).toBe("too-large");
    expect(store.has("a")).toBe(false);
    const ended = await store.transaction((tx) => tx);
    expect(() => ended.put("a", "1")).toThrow("has ended");
    expect(await codeOf(ended.get("a"))).toBe("closed");
  });

  it("and the writes that wait for them are completed by close", async () => {
    const path = temporaryDirectory();
    const store = await opened({ path });
    const value = Buffer.from("1");
    const calls = [
      store.put("a", "1"),
      times(5, () => store.update("a", increment)),
      store.put("b", value),
      store.close(),
    ];
    value.fill("9");
    await Promise.all(calls);
    const again = await opened({ path });
    expect([text(await again.get("a")), text(await again.get("b"))]).toEqual(["6", "1"]);
  });
});

describe("a snapshot", () => {
  it("keeps its values while merge reuses their space, and while many younger ones come and go", async () => {
    const store = await opened({ size: "16MiB", cache: 0, maxSnapshotMemory: "1MiB" });
    await store.put("key", "first");
    const snapshot = store.snapshot();
    for (let i = 0; i < 300; i++) await store.update("key", () => new Uint8Array(100_000));
    expect(text(await snapshot.get("key"))).toBe("first");
  });

  it("ends when it needs too much memory, and writes and younger snapshots continue", async () => {
    const store = await opened({ maxSnapshotMemory: "1MiB" });
    await times(15, (at) => store.put(`key ${at}`, new Uint8Array(100_000)));
    const old = store.snapshot();
    await times(8, (at) => store.delete(`key ${at}`));
    const young = store.snapshot();
    await times(15, (at) => store.delete(`key ${at}`));
    expect([await codeOf(old.get("key 1")), await codeOf(old.range().next())]).toEqual([
      "snapshot-too-old",
      "snapshot-too-old",
    ]);
    expect(await young.range().toArray()).toHaveLength(7);
  });

  it("that is left open ends when neither it nor its iterators are reachable", async () => {
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    const store = await opened();
    await store.put("a", "1");
    const closes = vi.spyOn(History.prototype, "close");
    onTestFinished(() => closes.mockRestore());
    const range = store.snapshot().range();
    await store.delete("a");
    store.snapshot();
    await until("the second snapshot is collected", () => {
      collect();
      return closes.mock.calls.some(([moment]) => moment === 2);
    });
    expect(await range.toArray()).toHaveLength(1);
  });

  it("and iterators reject their calls after close", async () => {
    const store = await opened();
    await times(3, (at) => store.put(String(at), "v"));
    const [closed, open] = [store.snapshot(), store.snapshot()];
    const iterators = [store.range(), open.range(), store.keys({}), store.entries({})];
    closed.close();
    expect(await codeOf(closed.get("1"))).toBe("closed");
    for (const iterator of iterators) await iterator.next();
    await store.close();
    const calls = [open.get("1"), open.has("1"), store.update("1", increment), ...iterators.map((one) => one.next())];
    expect(new Set(await Promise.all(calls.map(codeOf)))).toEqual(new Set(["closed"]));
    open.close();
  });
});

describe("expiry", () => {
  it("hides a key from all reads, survives a restart and a backup, and frees the key", async () => {
    const [path, backup] = [temporaryDirectory(), join(temporaryDirectory(), "backup")];
    const first = await opened({ path });
    const expiresAtMs = Date.now() + 3_600_000;
    await first.batch([
      { type: "put", key: "a", value: "1", expiresAtMs },
      { type: "put", key: "b", value: "1", ttlMs: 1 },
    ]);
    await Promise.all([first.put("b", "2"), first.update("a", increment)]);
    await first.backup(backup);
    await first.close();
    const [store, restored] = [await opened({ path }), await opened()];
    await restored.restore(backup);
    expect([store.expiresAt("a"), restored.expiresAt("a"), store.expiresAt("b")]).toEqual([
      expiresAtMs,
      expiresAtMs,
      Infinity,
    ]);
    const [snapshot, changes] = [store.snapshot(), [] as string[]];
    store.on("change", ({ type, key }) => changes.push(`${type} ${text(key)}`));
    await snapshot.has("a");
    const now = Date.now.bind(Date);
    const clock = vi.spyOn(Date, "now").mockImplementation(() => now() + 7_200_000);
    onTestFinished(() => clock.mockRestore());
    expect([store.peek("a"), store.has("a"), await store.get("a"), await restored.get("a")]).toEqual([
      null,
      false,
      null,
      null,
    ]);
    for (const items of [store.keys(), store.entries(), store.range(), store.entries({ values: false })])
      expect(await listed<unknown>(items)).toHaveLength(1);
    await until("the key is deleted", () => changes.length > 0);
    expect([changes, store.stats().keys, text(await snapshot.get("a"))]).toEqual([["expire a"], 1, "2"]);
  });
});

it("announces durable changes in their order, and none of an aborted transaction", async () => {
  const store = await opened();
  const changes: string[] = [];
  const listener = ({ type, key }: Change): void => void changes.push(`${type} ${text(key)} ${store.has(key)}`);
  store.on("change", listener);
  await store.put("a", "1");
  await store.update("a", () => null);
  const aborted = store.transaction((tx) => {
    tx.put("b", "1");
    throw new Error("on purpose");
  });
  await expect(aborted).rejects.toThrow("on purpose");
  await store.off("change", listener).put("c", "1");
  expect(changes).toEqual(["put a true", "delete a false"]);
});

it("names bad arguments", async () => {
  const store = await opened();
  const cases: [string, ErrorConstructor, () => unknown][] = [
    ["options", TypeError, () => store.range("a" as never)],
    ["gte", TypeError, () => store.keys({ gte: 1 as never })],
    ["prefix", RangeError, () => store.entries({ prefix: "a".repeat(70_000) })],
    ["reverse", TypeError, () => store.range({ reverse: "yes" as never })],
    ["limit", RangeError, () => store.range({ limit: -1 })],
    ["limit", RangeError, () => store.range({ limit: Number.NaN })],
    ["ttlMs", RangeError, () => store.put("a", "1", { ttlMs: 0 })],
    ["expiresAtMs", TypeError, () => store.put("a", "1", { expiresAtMs: new Date() as never })],
    ["body", TypeError, () => store.transaction(null as never)],
    ["change", TypeError, () => store.update("a", "1" as never)],
    ["event", RangeError, () => store.on("put" as never, () => undefined)],
  ];
  for (const [name, kind, call] of cases) {
    expect(call).toThrow(kind);
    expect(call).toThrow(`\`${name}\``);
  }
});

it("leaves no unhandled rejection if flush reports a failure while changes have a listener", async () => {
  const store = await opened({ size: "16MiB" });
  store.on("change", () => undefined);
  const fill = async (): Promise<never> => {
    for (let key = 0; ; key++) {
      void store.put(String(key), new Uint8Array(store.maxValueBytes));
      await store.flush();
    }
  };
  await expect(fill()).rejects.toMatchObject({ code: "disk-full" });
  await nextTurn(); // an unhandled rejection would fail the run here
});

it.each([false, true])(
  "a range has the writes of its transaction before its call, and no later ones (reverse: %s)",
  async (reverse) => {
    const store = await openStore({ path: temporaryDirectory(), size: "64MiB", cache: 0 });
    const keys = Array.from({ length: 99 }, (_, i) => String(100 + i));
    await store.batch(keys.slice(0, 60).map((key) => ({ type: "put", key, value: "old" })));
    await store.transaction(async (tx) => {
      for (const key of keys.slice(60)) tx.put(key, "old");
      const [listed, seen] = [tx.keys(), [] as string[]];
      for await (const { key, value } of tx.range({ reverse })) {
        const next = Number(Buffer.from(key)) + (reverse ? -1 : 1);
        seen.push(Buffer.concat([key, value]).toString());
        if (next % 3 === 0) tx.delete(String(next));
        else tx.put(next % 3 === 1 ? String(next) : `${next}+`, "new");
      }
      expect(seen.sort()).toEqual(keys.map((key) => `${key}old`));
      expect((await listed.toArray()).map((key) => Buffer.from(key).toString())).toEqual(keys);
      expect(await tx.keys({ prefix: "150" }).toArray()).toEqual([]);
      expect(() => tx.put("k", "v", { expiresAtMs: 60_000 })).toThrow("lies in 1970");
    });
    await store.close();
  },
);
