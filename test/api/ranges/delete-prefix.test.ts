// `deletePrefix`: its fence, its batches, and its errors.
import { expect, it, onTestFinished, vi } from "vitest";
import type { Ask } from "../../../src/api/calls/backend.ts";
import { deleteAll } from "../../../src/api/calls/delete-prefix.ts";
import { Backlog } from "../../../src/api/node/backlog.ts";
import { Deletion } from "../../../src/api/node/ranges/deletions.ts";
import { type PlogDatabase, PlogError } from "../../../src/api/simulation.ts";
import { clientBytes, type Key, userKey } from "../../../src/base/key.ts";
import { Shares } from "../../../src/executor/transactions/shares.ts";
import { Transactions } from "../../../src/executor/transactions/transactions.ts";
import { RANKS } from "../../../src/values/key-lists.ts";
import { withSixNodes } from "../library/six-nodes.ts";
import { numbered, onBoth, put } from "./both.ts";

const { pass } = Backlog.prototype;

/** Calls `before` with the number of each batch of two keys or more. Returns their sizes. */
function watchBatches(before: (number: number) => unknown = () => undefined): number[] {
  const sizes: number[] = [];
  const spy = vi.spyOn(Backlog.prototype, "pass").mockImplementation(async function (this: Backlog, call, run) {
    if (call.keys.length > 1 && call.keys[0]?.includes("t/") === true) await before(sizes.push(call.keys.length));
    return pass.call(this, call, run);
  });
  onTestFinished(() => spy.mockRestore());
  return sizes;
}

const countOf = async (db: PlogDatabase): Promise<number> => (await db.keys({ prefix: "t/" }).toArray()).length;

onBoth((test) => {
  test("deletes in few batches while its fence holds, and leaves the key of the lock", async (db) => {
    await put(db, numbered("t/", 200));
    await db.hash("t/hash").set("f", "v");
    const lock = await db.lock("t/lock");
    const sizes = watchBatches();
    expect(await db.view({ prefix: "t/", encoding: "text" }).deletePrefix("", { fence: lock.fence })).toBe(201);
    expect([sizes.length, await countOf(db), await lock.release()]).toEqual([2, 1, true]);
  });

  test("deletes nothing after its lock has ended", async (db, other) => {
    await put(db, numbered("t/", 1100));
    const { fence } = await db.lock("lock");
    watchBatches((number) => number === 2 && other.delete("lock"));
    expect([await db.deletePrefix("t/", { fence }), await countOf(db)]).toEqual([null, 550]);
    expect([await db.deletePrefix("t/", { fence }), await countOf(db)]).toEqual([null, 550]);
    expect(await db.deletePrefix("none/", { fence })).toBe(null);
  });

  test("deletes nothing with a wrong fence", async (db) => {
    await put(db, ["t/a"]);
    const lock = await db.lock("lock");
    const view = db.view({ prefix: "t", encoding: "text" });
    for (const fence of [lock, undefined, null, lock.token, { ...lock.fence, token: 0 }, { ...lock.fence, extra: 1 }]) {
      await expect(db.deletePrefix("t/", { fence } as never)).rejects.toThrow(/fence|token/);
      await expect(view.deletePrefix("/", { fence } as never)).rejects.toThrow(/fence|token/);
    }
    await expect(db.deletePrefix("t/", lock.fence as never)).rejects.toThrow("has no option");
    expect([await countOf(db), await view.deletePrefix("/")]).toEqual([1, 1]);
  });

  test("says that the outcome is unknown only if it may have deleted keys", async (db) => {
    await put(db, numbered("t/", 1100));
    watchBatches((number) => {
      if (number !== 2) throw new PlogError("DENIED", "refused", "not-applied");
    });
    await expect(db.deletePrefix("t/")).rejects.toMatchObject({ code: "DENIED", outcome: "not-applied" });
    await expect(db.deletePrefix("t/")).rejects.toMatchObject({ code: "DENIED", outcome: "unknown" });
  });

  test("deletes structures one by one if their batch finds no space", async (db) => {
    const { fence } = await db.lock("lock");
    for (const options of [{}, { fence }]) {
      for (const key of numbered("t/", 20)) await db.hash(key).set("f", "v");
      const sizes = watchBatches((number) => {
        if (number > 1 && (sizes.at(-1) ?? 0) > 2) throw new PlogError("DISKFULL", "full", "not-applied");
      });
      expect([await db.deletePrefix("t/", options), await countOf(db)]).toEqual([20, 0]);
      vi.restoreAllMocks();
    }
  });

  test("neither counts nor changes the keys that were deleted after their listing", async (db, other) => {
    for (const gone of [3, 10]) {
      const keys = numbered(`t/${gone}/`, 10);
      await put(db, keys);
      watchBatches(() => Promise.all(keys.slice(0, gone).map((key) => other.delete(key))));
      expect(await db.deletePrefix(`t/${gone}/`)).toBe(10 - gone);
      vi.restoreAllMocks();
      await put(db, keys);
      const found = await db.getMany(keys, { versions: true });
      expect(found.map((one) => one?.version)).toEqual(keys.map(() => 3));
    }
  });

  test("deletes nothing if its lock ends between the read of the fence and the commit", async (db, other) => {
    await put(db, numbered("t/", 10));
    const { fence } = await db.lock("lock");
    const { commit } = Transactions.prototype;
    const spy = vi.spyOn(Transactions.prototype, "commit");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementationOnce(function (this: Transactions, ...given) {
      void other.delete("lock").then(() => commit.apply(this, given));
    });
    expect([await db.deletePrefix("t/", { fence }), await countOf(db)]).toEqual([null, 10]);
  });

  test("waits with a fence while its group declines, and then loads nothing", async (db, _other, sim) => {
    await put(db, numbered("t/", 40));
    const { fence } = await db.lock("lock");
    const { commit } = Transactions.prototype;
    const untilMs = sim.now() + 100;
    const spy = vi.spyOn(Transactions.prototype, "commit");
    onTestFinished(() => spy.mockRestore());
    spy.mockImplementation(function (this: Transactions, ...given) {
      if (sim.now() < untilMs) given[3]({ status: "declined" });
      else commit.apply(this, given);
    });
    expect(await db.deletePrefix("t/", { fence })).toBe(40);
    expect(spy.mock.calls.map(([branches]) => branches.length)).toEqual([41, 41, 41, 41]);
  });

  test("deletes large values in runs while a node lacks blind deletions", async (db) => {
    const spy = vi.spyOn(Transactions.prototype, "allowsBlindDeletions").mockReturnValue(false);
    onTestFinished(() => spy.mockRestore());
    for (const key of numbered("t/", 20)) await db.set(key, "x".repeat(100_000));
    const { fence } = await db.lock("lock");
    const sizes = watchBatches();
    expect([await db.deletePrefix("t/", { fence }), await countOf(db)]).toEqual([20, 0]);
    expect(sizes.length, "not key by key").toBeLessThan(10);
  });
});

it("reads no value from a disk, wherever its keys and its fence lie (T26)", { tags: "slow" }, async () => {
  await withSixNodes(async (sim, node) => {
    const reads = (): number => sim.nodes.reduce((sum, one) => sum + one.stats().diskReads, 0);
    for (const name of ["none", "a", "b"]) await put(node, numbered(`t/${name}/`, 60));
    for (const key of numbered("filler/", 40)) await node.set(key, "x".repeat(100_000));
    await sim.sleep(500);
    const before = reads();
    expect(await node.deletePrefix("t/none/")).toBe(60);
    for (const tag of ["a", "b"]) {
      const { fence } = await node.lock(`{${tag}}lock`);
      expect(await node.deletePrefix(`t/${tag}/`, { fence })).toBe(60);
    }
    const after = reads();
    expect(after - before, "only a few hidden keys").toBeLessThan(6);
    expect(await countOf(node)).toBe(0);
    await node.get("filler/0000");
    expect(reads(), "the old values have left the cache").toBeGreaterThan(after);
  });
});

it("deletes the keys of all groups with a fence, also large ones", { tags: "slow" }, async () => {
  await withSixNodes(async (_, node) => {
    await put(node, numbered("t/", 100));
    for (const key of numbered("t/large", 30)) await node.set(key, "x".repeat(60_000));
    const { fence } = await node.lock("lock");
    expect([await node.deletePrefix("t/", { fence }), await countOf(node)]).toEqual([130, 0]);
  });
});

it("counts structures whose group was not known when the batches were formed (T26)", { tags: "slow" }, async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  await withSixNodes(async (sim, node) => {
    const keys = numbered("t/", 12);
    for (const key of keys) await node.hash(key).set("f", "v");
    await sim.sleep(100);
    // That is the group of a key that moves, or that the node is reading at another one.
    const { groupOf } = Transactions.prototype;
    vi.spyOn(Transactions.prototype, "groupOf").mockImplementation(function (this: Transactions, key) {
      return key.includes("t/") ? -1 : groupOf.call(this, key);
    });
    // Meanwhile, shares become intents.
    const { decide } = Shares.prototype;
    vi.spyOn(Shares.prototype, "decide").mockImplementationOnce(function (this: Shares, commit) {
      void sim.sleep(700).then(() => decide.call(this, commit));
    });
    expect([await node.deletePrefix("t/"), await countOf(node)]).toEqual([12, 0]);
  });
});

it("sends a client's keys in parts that have the same members", { tags: "slow" }, async () => {
  const requests = vi.spyOn(Deletion.prototype, "run");
  onTestFinished(() => requests.mockRestore());
  await withSixNodes(async (sim, node) => {
    const membersOf = new Map<string, string>();
    await put(node, numbered("t/", 30));
    for (const key of numbered("t/", 30)) {
      const views = (await Promise.all(sim.nodes.map((one) => one.inspect(key)))).flat();
      membersOf.set(key, [...new Set(views.map(({ nodeId }) => nodeId))].sort().join());
    }
    const db = await sim.connect();
    const { fence } = await db.lock("lock");
    expect([await db.deletePrefix("t/", { fence }), await countOf(db)]).toEqual([30, 0]);
    const parts = requests.mock.calls.map(([keys]) => [...new Set(keys.map((key) => membersOf.get(clientBytes(key))))]);
    expect(parts.length).toBeGreaterThan(1);
    expect(parts.map(({ length }) => length)).toEqual(parts.map(() => 1));
  });
});

it.each([
  { prefix: "t/", sizes: [4000, 4000, 1000] },
  { prefix: "t".repeat(200), sizes: [2000, 2000, 2000, 2000, 1000] },
])("gathers pages up to a number of keys or a size of names: $sizes", async ({ prefix, sizes }) => {
  const all = numbered(prefix, 9000).map((name) => userKey(name));
  const pages = async (from: number) => ({
    keys: all.slice(from, from + 1000),
    next: from < 8000 ? from + 1000 : RANKS,
  });
  const sent: (readonly Key[])[] = [];
  const ask = async (_: string, keys: readonly Key[]): Promise<number> => {
    sent.push(keys);
    return keys.length;
  };
  expect(await deleteAll(pages, ask as Ask, { splitByNodes: (keys) => [keys] }, null)).toBe(9000);
  expect([sent.map(({ length }) => length), sent.flat()]).toEqual([sizes, all]);
});
