// One contract for a node and for a client: the same calls give the same results and the same errors.
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { type NodeTransaction, type PlogDatabase, type Simulation, simulate } from "../../../src/api/simulation.ts";
import { type CallTrace, PlogClient } from "../../../src/index.ts";
import { LastingService } from "../../../src/sim/lasting-service.ts";
import { withSixNodes } from "../library/six-nodes.ts";

const text = (bytes: Uint8Array | null): string | null => bytes && Buffer.from(bytes).toString();

describe.each(["node", "client"] as const)("a %s", (kind) => {
  const test = (
    name: string,
    scenario: (db: PlogDatabase, other: PlogDatabase, sim: Simulation) => Promise<unknown>,
  ): void =>
    it(name, async () => {
      await simulate({ faults: [] }, async (sim) => {
        const open = (at: number): Promise<PlogDatabase> =>
          kind === "node" ? Promise.resolve(sim.nodes[at] as PlogDatabase) : sim.connect();
        await scenario(await open(0), await open(1), sim);
      });
    });

  test("has the calls on keys in a view and in a transaction too", async (db) => {
    type Keys = Pick<
      NodeTransaction,
      "has" | "type" | "increment" | "append" | "expire" | "expiresAt" | "list" | "token" | "delete"
    >;
    const use = async (keys: { [Name in keyof Keys]: (...values: never[]) => unknown }): Promise<void> => {
      const all = keys as Keys;
      expect([await all.increment("n", 2), await all.append("n", "0"), await all.list("l").push("a", "b")]).toEqual([
        2n,
        2,
        2,
      ]);
      expect([
        await all.type("l"),
        await all.expiresAt("l"),
        await all.expiresAt("none"),
        await all.token("n"),
      ]).toEqual(["list", undefined, null, 0]);
      expect([await all.expire("l", 4e12), await all.expiresAt("l")]).toEqual([true, 4e12]);
      expect([await all.delete("n"), await all.delete("l"), await all.has("l")]).toEqual([true, true, false]);
    };
    const view = db.view({ prefix: "v/", encoding: "json" });
    await use(db);
    await use(view);
    await db.transaction(use);
    await view.transaction(use);
    await view.batch([
      { type: "put", key: "k", value: [1] },
      { type: "hash.increment", key: "h", field: "f", by: 3 },
    ]);
    expect([(await view.keys().toArray()).sort(), text(await db.hash("v/h").get("f"))]).toEqual([["h", "k"], "3"]);
    expect(
      await view.transaction(async (tx) => [
        await tx.compareAndSet("k", [2], 7),
        await tx.compareAndSet("k", [2], 1),
        await tx.getMany(["k"]),
      ]),
    ).toEqual([false, true, [[2]]]);
  });

  test("keeps the order of its calls on a key, and takes buffers at once", async (db) => {
    const buffer = Buffer.from("0");
    const calls = Array.from({ length: 600 }, (_, at) => db.append("k", buffer.fill(String(at % 10))));
    expect([(await Promise.all(calls)).at(-1), text(await db.get("k"))]).toEqual([600, "0123456789".repeat(60)]);
  });

  test("refuses wrong arguments with the same errors", async (db) => {
    class Options {
      get when(): "present" {
        return "present";
      }
    }
    await expect(db.set("k", 30 as never)).rejects.toThrow(
      new TypeError("a value is a string or a Uint8Array, not number"),
    );
    await expect(db.set("k", "\ud800")).rejects.toThrow("half of a surrogate pair");
    await expect(db.set("k", "v", Object.create({ NX: true }) as never)).rejects.toThrow('use when: "absent"');
    await expect(db.list("l").push(new Set(["a"]) as never)).rejects.toThrow(TypeError);
    await expect(db.set("k", "x".repeat(2 << 20))).rejects.toMatchObject({ code: "TOO_LARGE", outcome: "not-applied" });
    expect([await db.set("k", "v", new Options()), await db.hash("h").setMany(new Map([["é", "€"]]))]).toEqual([
      null,
      1,
    ]);
    expect((await db.hash("h").scan().toArray()).flat().map(text)).toEqual(["é", "€"]);
  });

  test("names the key, the operation and the caller in an error, and traces each call", async (db) => {
    const traces: unknown[] = [];
    const onError = (trace: unknown): number => traces.push((trace as CallTrace).operation);
    subscribe("tracing:plogdb:error", onError);
    onTestFinished(() => void unsubscribe("tracing:plogdb:error", onError));
    await db.set("tag", "many");
    async function chargeCustomer(): Promise<void> {
      await db.batch([
        { type: "put", key: "a", value: "" },
        { type: "increment", key: "tag" },
      ]);
    }
    const stack: unknown = expect.stringContaining("chargeCustomer");
    await expect(chargeCustomer()).rejects.toMatchObject({
      code: "NOT_INTEGER",
      operation: "increment",
      key: "tag",
      stack,
    });
    await expect(db.hash("tag").get("f")).rejects.toMatchObject({
      code: "WRONG_TYPE",
      operation: "hash.get",
      key: "tag",
    });
    await expect(db.batch([{ type: "delete", key: "a" }, { type: "put", key: "b" } as never])).rejects.toThrow(
      '(operations[1] of "b")',
    );
    expect(traces).toEqual(["batch", "hash.get", "batch"]);
  });

  test("pages a sorted set from its end, also among equal scores, and trims it", async (db) => {
    const feed = db.sortedSet("feed");
    await db.batch(
      ["a", "b", "c", "d", "e"].map((member, at) => ({ type: "sortedSet.set", key: "feed", member, score: at >> 1 })),
    );
    const page = async (options: Parameters<typeof feed.between>[2]) =>
      (await feed.between(0, 2, options)).map(({ member }) => text(member)).join("");
    expect([
      await page({ reverse: true, limit: 2 }),
      await page({ reverse: true, limit: 2, after: { member: "d", score: 1 } }),
    ]).toEqual(["ed", "cb"]);
    expect([
      await page({ excludeMin: true, excludeMax: true }),
      await page({ after: { member: "c", score: 1 } }),
    ]).toEqual(["cd", "de"]);
    await db.batch([
      { type: "sortedSet.trim", key: "feed", start: -4 },
      { type: "expire", key: "feed", ttlMs: 5000 },
    ]);
    expect([
      await feed.deleteBetween(2, 1),
      await feed.deleteBetween(2, 9),
      await feed.trim(0, 2),
      await page({}),
    ]).toEqual([0, 1, 1, "bc"]);
    expect(((await db.expiresAt("feed")) ?? 0) - db.now()).toBeCloseTo(5000, -2);
  });

  test("commits no transaction in which a call has failed unnoticed", async (db) => {
    const view = db.view({ encoding: "json" });
    const mistakes: ((tx: NodeTransaction) => unknown)[] = [
      (tx) => tx.set("order", 30 as never),
      (tx) => tx.increment("text").then(String).finally(String),
      (tx) => tx.hash("text").set("f", "v"),
      (tx) => view.in(tx).set("order", null),
    ];
    await db.set("text", "thirty");
    const charge = (mistake: (tx: NodeTransaction) => unknown) =>
      db.transaction(async (tx) => {
        void mistake(tx);
        for (const key of ["a", "b", "c"]) await tx.has(key);
        return tx.increment("account", -30);
      });
    for (const mistake of mistakes) await expect(charge(mistake)).rejects.toThrow();
    expect(await charge((tx) => tx.increment("text").catch(() => 0))).toBe(-30n);
  });

  test("runs a transaction again after a conflict, and ends one that conflicts with itself", async (db, other) => {
    await Promise.all(
      [db, other].flatMap((one) => Array.from({ length: 20 }, () => one.transaction((tx) => tx.increment("n")))),
    );
    const spoiled = db.transaction(async (tx) => [await tx.get("n"), await db.increment("n"), await tx.delete("x")]);
    await expect(spoiled).rejects.toMatchObject({ retryable: false, outcome: "not-applied", key: "n" });
    expect(text(await db.get("n"))).toBe("48");
  });

  test("gives the waiters of a lock their turns in order, also when some give up", async (db, other, sim) => {
    const [first, turns, waits] = [await db.lock("lock"), [] as number[], [] as Promise<unknown>[]];
    const giveUp = new AbortController();
    for (const [at, one] of [db, db, other, db, other, other, db, other].entries()) {
      const wait = one.lock("lock", { signal: at === 0 || at === 4 ? giveUp.signal : undefined });
      waits.push(wait.then((lock) => turns.push(at) > 0 && lock.release(), String));
      await sim.sleep(10);
    }
    giveUp.abort();
    await sim.sleep(8000);
    await first.release();
    await Promise.all(waits);
    expect([turns, (await other.tryLock("lock")) !== null]).toEqual([[1, 2, 3, 5, 6, 7], true]);
  });

  test("leaves no lock behind when it is cut off during the attempt", async (db, other, sim) => {
    const own = db instanceof PlogClient ? db : 0;
    const calls = Array.from({ length: 20 }, (_, at) =>
      sim
        .sleep(at / 20)
        .then(() => db.tryLock(`lock/${at}`, { ttlMs: 600_000 }))
        .catch(() => `lock/${at}`),
    );
    await sim.sleep(1);
    for (const node of [0, 1, 2]) sim.cut(node, own);
    await sim.sleep(5000);
    sim.heal();
    const failed = (await Promise.all(calls)).filter((result) => typeof result === "string");
    await sim.sleep(3000);
    expect(failed).not.toEqual([]);
    expect(await Promise.all(failed.map((key) => other.token(key)))).toEqual(failed.map(() => 0));
  });

  test("completes its earlier work when it closes, and releases its locks afterwards", async (db, other, sim) => {
    const lock = await db.lock("lock", { ttlMs: 300 });
    lock.signal.addEventListener("abort", () => void lock.release());
    const next = other.lock("lock").then(() => other.getMany(["batch", "slow"]));
    const work = [
      db.batch([lock.fence, { type: "put", key: "batch", value: "1" }]),
      db.transaction((tx) =>
        sim.sleep(1000).then(async () => (await tx.token("lock")) === lock.token && tx.set("slow", "1")),
      ),
    ];
    const wait = expect(db.list("l").shift({ timeoutMs: 60_000 })).rejects.toMatchObject({ code: "FAILED" });
    await Promise.all([db.close(), wait]);
    expect([await Promise.all(work), (await next).map(text)]).toEqual([
      [true, true],
      ["1", "1"],
    ]);
    await expect(db.set("k", "v")).rejects.toMatchObject({ code: "FAILED", outcome: "not-applied" });
  });

  test("waits for elements and changes, and ends a wait by its signal", async (db, other, sim) => {
    const over = new AbortController();
    const [job, change] = [db.list("jobs").shift({ timeoutMs: 60_000 }), db.waitForChange("k", 0)];
    const ended = [
      db.list("none").pop({ signal: over.signal }),
      db.waitForChange("none", 0, { signal: over.signal }),
    ].map((wait) => wait.catch(String));
    await sim.sleep(100);
    over.abort("enough");
    await Promise.all([other.list("jobs").push("a"), other.set("k", "v")]);
    expect([text(await job), (await change)?.version, await Promise.all(ended)]).toEqual([
      "a",
      1,
      ["enough", "enough"],
    ]);
    expect(await db.list("none").pop({ timeoutMs: 50 })).toBe(null);
  });

  test("tells which prefix takes the space, also that of large structures", async (db, _other, sim) => {
    await Promise.all([db.set("a/1", "x".repeat(5000)), db.set("a/b/2", "x"), db.set("plain", "x")]);
    await db.list("big:jobs").push(Array.from({ length: 300 }, () => "x".repeat(1000)));
    await sim.sleep(100);
    const usage = await db.usage();
    expect(usage.map(({ prefix, keys }) => [prefix, keys])).toEqual([
      ["big:", 1],
      ["a/", 2],
      ["", 1],
    ]);
    expect(usage[0]?.bytes).toBeGreaterThan(300_000);
    expect((await db.usage({ prefix: "a/" })).map(({ prefix }) => prefix)).toEqual(["a/", "a/b/"]);
  });

  test("does not count the replaced pages of a structure for its prefix", async (db, _other, sim) => {
    const hash = db.hash("hot:hash");
    for (const letter of "abcde")
      await hash.setMany(new Map(Array.from({ length: 100 }, (_, at) => [`field ${at}`, letter.repeat(1000)])));
    await db.set("large:1", "x".repeat(150_000));
    await sim.sleep(100);
    const usage = await db.usage();
    expect(usage.map(({ prefix }) => prefix)).toEqual(["large:", "hot:"]);
    expect(usage[1]?.bytes).toBeGreaterThan(100_000);
    expect(usage[1]?.bytes).toBeLessThan(120_000);
  });

  test("lists, watches, and follows logs", async (db, other) => {
    const [changes, entries] = [db.watch({ prefix: "p/" }), db.logs.follow("log")];
    await db.set("p/1", "a");
    expect(String((await changes.next()).value.key)).toBe("p/1");
    await Promise.all([other.set("p/2", "b"), other.logs.append("log", "entry")]);
    expect([text((await changes.next()).value.value), text((await entries.next()).value.value)]).toEqual([
      "b",
      "entry",
    ]);
    expect((await db.range({ prefix: "p/", reverse: true }).toArray()).map(({ key }) => String(key))).toEqual([
      "p/2",
      "p/1",
    ]);
    expect([await db.logs.checkpoint("log", 1, "state"), (await db.logs.snapshot("log"))?.index]).toEqual([true, 1]);
    expect([await db.deletePrefix("p/"), (await db.status()).ready]).toEqual([2, true]);
  });
});

it("a client goes on at once when a node dies, and its watch, its wait and its lock outlast each node", () =>
  simulate({ faults: [] }, async (sim) => {
    const db = await sim.connect();
    const [watch, wait, lock] = [
      db.watch({ prefix: "k", initial: true }),
      db.waitForChange("end", 0),
      await db.lock("lock", { ttlMs: 1000 }),
    ];
    const copy = new Map<string, number>();
    void (async () => {
      for await (const { key, version } of watch) copy.set(String(key), version);
    })();
    for (const node of [0, 1, 2]) {
      await sim.sleep(2000);
      sim.kill(node);
      await sim.sleep(1);
      const sinceMs = sim.now();
      await Promise.all(["k1", "k2", "k3", "k4"].map((key) => db.increment(key)));
      expect(sim.now() - sinceMs).toBeLessThan(250);
      sim.start(node);
    }
    await db.set("end", "");
    await sim.sleep(1000);
    expect([[...copy.values()], (await wait)?.version, lock.signal.aborted]).toEqual([[3, 3, 3, 3], 1, false]);
  }));

it("a client that hangs in a transaction, or dies while it waits for a lock, delays others only briefly", () =>
  simulate({ faults: [] }, async (sim) => {
    const [hanging, dying, db] = [await sim.connect(), await sim.connect(), await sim.connect()];
    const lock = await db.lock("lock");
    void dying.lock("lock", { ttlMs: 600_000 });
    void hanging.transaction((tx) => tx.increment("n").then(() => sim.pause(hanging, 600_000)));
    await sim.sleep(100);
    sim.kill(dying);
    await lock.release();
    const sinceMs = sim.now();
    await Promise.all([db.transaction((tx) => tx.increment("n")), db.lock("lock")]);
    expect(sim.now() - sinceMs).toBeLessThan(4500);
  }));

it("a client sends each call to a node that holds its key", () =>
  withSixNodes(async (sim) => {
    const db = await sim.connect();
    const keys = Array.from({ length: 60 }, (_, at) => `key${at}`);
    await Promise.all(keys.map((key) => db.get(key)));
    await sim.sleep(100);
    const reads = vi.spyOn(LastingService.prototype, "read");
    onTestFinished(() => reads.mockRestore());
    await Promise.all(keys.map((key) => db.get(key)));
    const services = reads.mock.contexts as LastingService[];
    expect(reads.mock.calls.map(([key], at) => services[at]?.holds(key))).toEqual(keys.map(() => true));
  }));
