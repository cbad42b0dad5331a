// `tx.range` (L12): what it returns, what conflicts with it, and what does not.
import { expect, it, onTestFinished, vi } from "vitest";
import { type NodeTransaction, type PlogDatabase, simulate } from "../../../src/api/simulation.ts";
import { Random } from "../../../src/base/random.ts";
import { SpanGuard } from "../../../src/executor/lists/span-guard.ts";
import type { NodeRangeOptions } from "../../../src/index.ts";
import { ListNotes } from "../../../src/replica/gate/list-notes.ts";
import { GroupNames } from "../../../src/replica/group-names.ts";
import { ClusterKeys } from "../../../src/services/keys/cluster-keys.ts";
import { Flush } from "../../../src/services/keys/flush.ts";
import { KeyDraft } from "../../../src/api/node/transactions/key-draft.ts";
import { withSixNodes } from "../library/six-nodes.ts";
import { text } from "../outcomes.ts";
import { namesOf, numbered, onBoth, put } from "./both.ts";

function spy<Spy extends { mockRestore(): void }>(made: Spy): Spy {
  onTestFinished(() => made.mockRestore());
  return made;
}

/** How often a transaction runs if `change` follows its first range. */
async function runsBeside(
  db: PlogDatabase,
  options: NodeRangeOptions,
  change: () => Promise<unknown>,
  writes = true,
): Promise<number> {
  let runs = 0;
  await db.transaction(async (tx) => {
    await tx.range(options).toArray();
    if (++runs === 1) await change();
    if (writes) await tx.increment("result");
  });
  return runs;
}

async function enter(db: PlogDatabase, room: string, name: string): Promise<boolean> {
  return db.transaction(async (tx) => {
    const [first] = await tx.range({ prefix: room, limit: 1, values: false }).toArray();
    return first === undefined && tx.set(room + name, "");
  });
}

onBoth((test) => {
  test("returns what a map would, with the writes before its call", async (db) => {
    const random = new Random(Number(process.env.PLOGDB_SEED ?? 1));
    const all = numbered("k/", 120);
    const model = new Map(all.filter(() => random.chance(0.6)).map((key) => [key, "v"]));
    await put(db, [...model.keys(), "k", "k0"]);
    const pick = (): string => all[random.below(all.length)] ?? "";
    let runs = 0;
    await db.transaction(async (tx) => {
      expect(++runs).toBe(1);
      const write = (): void => {
        for (let count = random.below(12); count > 0; count--) {
          const [key, value] = [pick(), String(random.next32())];
          if (random.chance(0.5)) void tx.set(key, model.set(key, value).get(key) ?? "");
          else if (model.delete(key)) void tx.delete(key);
        }
      };
      for (let round = 0; round < 25; round++) {
        write();
        const [gte, reverse, values] = [random.chance(0.5) ? pick() : "k/", random.chance(0.5), random.chance(0.5)];
        const limit = random.chance(0.5) ? Infinity : random.below(6);
        const sorted = [...model].filter(([key]) => key >= gte).sort(([a], [b]) => (a < b !== reverse ? -1 : 1));
        const range = tx.range({ prefix: "k/", gte, reverse, values, limit });
        write();
        expect((await range.toArray()).map(({ key, value }) => [String(key), text(value)])).toEqual(
          sorted.slice(0, limit).map(([key, value]) => [key, values ? value : undefined]),
        );
      }
    });
    expect(await namesOf(db.range({ prefix: "k/" }))).toEqual([...model.keys()].sort());
  });

  test("ends a loop that writes into its own range", async (db) => {
    await put(db, numbered("k/", 40));
    await db.transaction(async (tx) => {
      for await (const { key } of tx.range({ prefix: "k/" })) await tx.set(`k/z${String(key)}`, "copy");
    });
    expect(await db.keys({ prefix: "k/" }).toArray()).toHaveLength(80);
  });

  test("has versions, expiry times, structures, long strings, cursors and views", async (db) => {
    await db.set("v/a", "1", { expiresAtMs: 4e12 });
    await db.hash("v/h").set("f", "v");
    for (let part = 0; part < 3; part++) await db.append("w/long", "x".repeat(40_000));
    const view = db.view({ prefix: "v/", encoding: "json" });
    await db.transaction(async (tx) => {
      await Promise.all([tx.set("v/b", "2"), tx.list("v/l").push("x"), tx.append("w/long", "y")]);
      const page = view.in(tx).range({ limit: 1 });
      expect(await page.toArray()).toEqual([{ key: "a", value: 1, version: 1, expiresAtMs: 4e12 }]);
      expect(await view.in(tx).range({ cursor: page.cursor }).toArray()).toEqual([{ key: "b", value: 2, version: 0 }]);
      expect(await namesOf(view.in(tx).range({ values: false }))).toEqual(["a", "b", "h", "l"]);
      expect((await tx.range({ prefix: "w/" }).toArray())[0]?.value).toHaveLength(120_001);
    });
    expect(await view.transaction(({ range }) => namesOf(range({ gt: "a" })))).toEqual(["b"]);
  });

  test("runs again after a change in the part that it has read, and after no other", async (db, other) => {
    const cases: [NodeRangeOptions, () => Promise<unknown>, runs: number][] = [
      [{}, () => other.set("k/c", "new"), 2],
      [{}, () => other.set("k/b", "changed"), 2],
      [{}, () => other.delete("k/b"), 2],
      [{ values: false }, () => other.delete("k/d"), 2],
      [{ values: false }, () => other.hash("k/c").set("f", "v"), 2],
      [{ gt: "k/f" }, () => other.set("k/g", "new"), 2],
      [{ limit: 2 }, () => other.set("k/c", "new"), 2],
      [{ limit: 1, reverse: true }, () => other.set("k/g", "new"), 2],
      [{ limit: 4 }, () => other.set("k/g", "new"), 2],
      [{}, () => put(other, ["k.", "k0", "k"]), 1],
      [{ gt: "k/b", lt: "k/f" }, () => put(other, ["k/b", "k/f"], "changed"), 1],
      [{ limit: 2 }, () => put(other, ["k/d\0", "k/f"], "changed"), 1],
      [{ limit: 3 }, () => other.set("k/g", "new"), 1],
      [{ limit: 1, reverse: true }, () => put(other, ["k/d", "k/e"], "changed"), 1],
      [{ values: false }, () => other.set("k/b", "changed"), 1],
    ];
    for (const writes of [true, false]) {
      for (const [at, [options, change, runs]] of cases.entries()) {
        await other.deletePrefix("k/");
        await put(other, ["k/b", "k/d", "k/f"]);
        expect(await runsBeside(db, { prefix: "k/", ...options }, change, writes), `case ${at}`).toBe(runs);
      }
    }
  });

  test("runs again if a key that it has found expires", async (db, other, sim) => {
    for (const values of [true, false]) {
      await other.set("k/a", "v", { ttlMs: 1500 });
      expect(await runsBeside(db, { prefix: "k/", values }, () => sim.sleep(2000))).toBe(2);
    }
  });

  test("drops the error of a run whose range has changed", async (db, other) => {
    const found = await db.transaction(async (tx) => {
      const names = await namesOf(tx.range({ prefix: "k/" }));
      if (names.length > 0) return names;
      await other.set("k/a", "v");
      throw new Error("empty");
    });
    expect(found).toEqual(["k/a"]);
  });

  test("lets only one of several callers into an empty prefix", async (db, other) => {
    for (const room of numbered("room/", 4)) {
      const entered = await Promise.all([db, other, db, other].map((one, at) => enter(one, `${room}/`, String(at))));
      expect(entered.filter(Boolean)).toHaveLength(1);
    }
  });

  test("refuses wrong options, a range after the end, and a function that writes into it from outside", async (db) => {
    await put(db, ["k/a"]);
    await expect(db.transaction((tx) => tx.range({ prefx: "k/" } as never))).rejects.toThrow("has no option `prefx`");
    const { range, tx } = await db.transaction((tx) => ({ tx, range: tx.range({ prefix: "k/" }) }));
    for (const late of [range, tx.range()]) await expect(late.toArray()).rejects.toThrow("the transaction has ended");
    let runs = 0;
    const spoil = async (tx: NodeTransaction): Promise<void> => {
      await tx.range({ prefix: "k/" }).toArray();
      await db.set(`k/${runs++}`, "outside");
    };
    await expect(db.transaction(spoil)).rejects.toThrow("conflicts with itself");
  });
});

it("gives each of many callers at six nodes the next number, and holds no writers", { tags: "slow" }, async () => {
  const pause = spy(vi.spyOn(Flush.prototype, "pause"));
  await withSixNodes(async (sim, node) => {
    const send = (db: PlogDatabase, caller: number): Promise<unknown> =>
      db.transaction(async (tx) => {
        const count = (await tx.range({ prefix: "m/", values: false }).toArray()).length;
        await tx.set(`m/${String(count).padStart(4, "0")} ${caller}`, "");
      });
    await Promise.all(
      [...sim.nodes, ...sim.nodes].map(async (db, caller) => {
        for (let round = 0; round < 2; round++) await send(db, caller);
      }),
    );
    expect((await namesOf(node.range({ prefix: "m/" }))).map((name) => name.split(" ")[0])).toEqual(numbered("m/", 24));
  });
  expect(pause).not.toHaveBeenCalled();
});

it("commits in its first run beside steady writers behind its limit, and examines few names", async () => {
  await simulate({ faults: [] }, async ({ nodes: [db, other] }) => {
    if (db === undefined || other === undefined) throw new Error("there are three nodes");
    await put(db, numbered("k/", 1000));
    let isOver = false;
    const writers = numbered("k/0002", 4).map(async (key) => {
      while (!isOver) await other.increment(key);
    });
    const listed = spy(vi.spyOn(GroupNames.prototype, "range"));
    const guarded = spy(vi.spyOn(SpanGuard.prototype, "holds"));
    expect(await runsBeside(db, { prefix: "k/", limit: 3 }, () => Promise.resolve())).toBe(1);
    isOver = true;
    await Promise.all(writers);
    expect(guarded).toHaveBeenCalledTimes(1);
    expect(listed.mock.results.flatMap(({ value }) => (value as { keys: string[] }).keys)).toHaveLength(2 * 2 * 3);
  });
});

it("confirms more ranges than a member has filters for, and ends all notes", async () => {
  const begun = spy(vi.spyOn(ListNotes.prototype, "begin"));
  await simulate({ faults: [] }, async (sim) => {
    const [db, other] = sim.nodes as unknown as [PlogDatabase, PlogDatabase];
    let runs = 0;
    await db.transaction(async (tx) => {
      await Promise.all(numbered("k/", 50).map((prefix) => tx.range({ prefix }).toArray()));
      if (++runs === 1) await other.set("k/0049/phantom", "");
      await tx.set("result", "");
    });
    expect(runs).toBe(2);
    await sim.sleep(50);
    const kept = begun.mock.results.map(({ value }, at) =>
      (begun.mock.contexts[at] as ListNotes).take((value as { id: string }).id),
    );
    expect(new Set(kept)).toEqual(new Set([null]));
  });
});

it("lets the commits of a burst wait, so that members keep few notes", async () => {
  let open = 0;
  let most = 0;
  const { watch, unwatch } = ClusterKeys.prototype;
  spy(vi.spyOn(ClusterKeys.prototype, "watch")).mockImplementation(function (this: ClusterKeys) {
    most = Math.max(most, ++open);
    return watch.call(this);
  });
  spy(vi.spyOn(ClusterKeys.prototype, "unwatch")).mockImplementation(function (this: ClusterKeys, ended) {
    open--;
    unwatch.call(this, ended);
  });
  await simulate({ faults: [] }, async ({ nodes: [db] }) => {
    const entered = await Promise.all(numbered("room/", 150).map((room) => enter(db as PlogDatabase, room, "/ann")));
    expect(new Set(entered)).toEqual(new Set([true]));
  });
  expect([most, open]).toEqual([96, 0]);
});

it("does not list again what its run has deleted, and sees what it writes there afterwards", async () => {
  await simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    const keys = Array.from({ length: 30 }, (_, at) => `job/${10 + at}`);
    await db.batch(keys.map((key) => ({ type: "put", key, value: "" })));
    const steps = spy(vi.spyOn(KeyDraft.prototype, "step"));
    const taken = await db.transaction(async (tx) => {
      const take = async (reverse: boolean): Promise<string> => {
        const key = String((await tx.range({ prefix: "job/", limit: 1, reverse }).toArray())[0]?.key);
        await tx.delete(key);
        return key;
      };
      const all = [];
      for (let at = 0; at < 30; at++) all.push(await take(at >= 20));
      await tx.set("job/15", "");
      return [...all, await take(true), await take(false)];
    });
    expect(taken).toEqual([...keys.slice(0, 20), ...keys.slice(20).reverse(), "job/15", "undefined"]);
    expect(steps.mock.calls.length).toBeLessThan(6 * keys.length);
  });
});
