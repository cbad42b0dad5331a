// Appends to logs in batches and transactions (A1 to A6), and reading a log newest first.
import { describe, expect, expectTypeOf, it, onTestFinished, vi } from "vitest";
import { ExecutorCalls } from "../../../src/api/node/calls.ts";
import {
  type NodeBatchOperation,
  type NodeTransaction,
  type PlogDatabase,
  PlogError,
  type Simulation,
  simulate,
} from "../../../src/api/simulation.ts";
import { Trips } from "../../../src/executor/hosts/trips.ts";
import { LogCalls } from "../../../src/executor/logs/log-calls.ts";
import { Log, REQUEST_MEMORY_MS } from "../../../src/values/structures/log.ts";
import { withSixNodes } from "./six-nodes.ts";

const RESULTS = { results: true } as const;
const COUNT = { type: "increment", key: "count" } as const;
const INVALID = { code: "INVALID", outcome: "not-applied" };
const UNKNOWN = { code: "UNKNOWN" };

const append = (requestId: string, key = "room") =>
  ({ type: "logs.append", key, value: requestId, requestId }) as const;
const countOf = (db: PlogDatabase): Promise<number> =>
  db.get("count").then((bytes) => Number(Buffer.from(bytes ?? [])));
const entriesOf = async (db: PlogDatabase, key = "room"): Promise<string[]> =>
  (await db.logs.read(key)).map(({ value }) => Buffer.from(value).toString());

/** Trims the log, and lets it forget its ids as if they were old. */
async function forget(db: PlogDatabase): Promise<void> {
  const { completeUpload } = Log.prototype;
  const later = vi.spyOn(Log.prototype, "completeUpload").mockImplementation(function (
    this: Log,
    index,
    bytes,
    keep,
    nowMs,
  ) {
    completeUpload.call(this, index, bytes, keep, nowMs + 2 * REQUEST_MEMORY_MS);
  });
  await db.logs.checkpoint("room", (await db.logs.info("room"))?.last ?? 0, "state").finally(() => later.mockRestore());
}

describe.each(["node", "client"] as const)("a %s", (kind) => {
  const test = (name: string, scenario: (db: PlogDatabase, sim: Simulation) => Promise<unknown>): void =>
    it(name, async () => {
      await simulate({ faults: [] }, async (sim) =>
        scenario(kind === "node" ? (sim.nodes[0] as PlogDatabase) : await sim.connect(), sim),
      );
    });

  /** The next batch ends as UNKNOWN, after it was applied or without that. `meanwhile` runs before its caller learns of it. */
  function loseNext(fate: "applied" | "dropped", meanwhile: () => Promise<unknown> = () => Promise.resolve()): void {
    let isArmed = true;
    const { run } = ExecutorCalls.prototype;
    const spy = vi.spyOn(ExecutorCalls.prototype, "run").mockImplementation(async function (
      this: ExecutorCalls,
      call,
      prepare,
    ) {
      if (!isArmed) return run.call(this, call, prepare);
      isArmed = false;
      if (fate === "applied") await run.call(this, call, prepare);
      await meanwhile();
      throw new PlogError("UNKNOWN", "the answer is lost", "unknown");
    });
    onTestFinished(() => spy.mockRestore());
  }

  test("returns the indexes and sums of a batch", async (db) => {
    const results = await db.batch(
      [
        { type: "check", key: "room", version: 0 },
        append("a"),
        { type: "put", key: "k", value: "v" },
        { type: "logs.append", key: "room", value: Uint8Array.of(255) },
        append("a", "other"),
        { type: "increment", key: "count", by: 2n ** 62n },
        { type: "hash.increment", key: "h", field: "f", by: -2 },
        { type: "sortedSet.increment", key: "z", member: "m", by: Infinity },
      ],
      RESULTS,
    );
    expect(results).toEqual([null, 1, null, 2, 1, 2n ** 62n, -2n, Infinity]);
    expectTypeOf(results?.[1]).toEqualTypeOf<number | undefined>();
    expect([...((await db.logs.read("room", { from: 2 }))[0]?.value ?? [])]).toEqual([255]);
    expect(await db.batch([{ type: "put", key: "k", value: "v" }], RESULTS)).toEqual([null]);
    expect(await db.batch([], RESULTS)).toEqual([]);
    expect(await db.batch([{ type: "check", key: "k", version: 0 }, COUNT], RESULTS)).toBeNull();
    expect(await db.view({ prefix: "ro", encoding: "json" }).batch([append("b", "om")], RESULTS)).toEqual([3]);
  });

  test("skips a repeated batch, although its conditions no longer hold", async (db) => {
    const lock = await db.lock("lock");
    const batch: NodeBatchOperation[] = [
      lock.fence,
      { type: "check", key: "count", version: 0 },
      { ...append("a"), expectedIndex: 1 },
      { ...append("b"), expectedIndex: 2 },
      { type: "logs.append", key: "other", value: "without an id" },
      COUNT,
    ];
    expect(await db.batch(batch, RESULTS)).toEqual([null, null, 1, 2, 1, 1n]);
    await lock.release();
    expect([await db.batch(batch), await db.batch(batch, RESULTS)]).toEqual([true, [null, null, 1, 2, null, null]]);
    expect(await db.batch([lock.fence, append("c"), COUNT])).toBe(false);
    expect(await db.batch([COUNT, { ...append("c"), expectedIndex: 2 }])).toBe(false);
    expect([await entriesOf(db), await entriesOf(db, "other"), await countOf(db)]).toEqual([
      ["a", "b"],
      ["without an id"],
      1,
    ]);
    expect(await db.batch([append("c")], RESULTS)).toEqual([3]);
  });

  test("shares the ids among appends, batches and transactions", async (db) => {
    const inTransaction = (id: string) =>
      db
        .transaction(async (tx) => {
          await tx.increment("count");
          return tx.logs.append("room", id, { requestId: id });
        })
        .catch((error: unknown) => (error as PlogError).index);
    const ways = [
      (id: string) => db.logs.append("room", id, { requestId: id }),
      async (id: string) => (await db.batch([COUNT, append(id)], RESULTS))?.[1],
      inTransaction,
    ];
    for (const [at, first] of ways.entries()) {
      expect(await first(`id${at}`)).toBe(at + 1);
      for (const again of ways) expect(await again(`id${at}`)).toBe(at + 1);
    }
    expect(await Promise.all([...ways.slice(1), ...ways.slice(1)].map((way) => way("at once")))).toEqual([4, 4, 4, 4]);
    expect([await countOf(db), (await entriesOf(db)).length]).toEqual([3, 4]);
  });

  test("refuses wrong ids and arguments, and writes nothing", async (db) => {
    await db.batch([append("a"), COUNT]);
    const refused: NodeBatchOperation[][] = [
      [{ ...append("a"), value: "another entry" }],
      [append("a"), append("b")],
      [append("b", "other"), append("a")],
      [append("b"), append("b")],
    ];
    for (const appends of refused) {
      await expect(db.batch([COUNT, ...appends])).rejects.toMatchObject({ ...INVALID, operation: "logs.append" });
      const body = async (tx: NodeTransaction): Promise<void> => {
        await tx.increment("count");
        for (const { key, value, requestId } of appends as ReturnType<typeof append>[])
          await tx.logs.append(key, value, { requestId });
      };
      await expect(db.transaction(body)).rejects.toMatchObject(
        appends === refused.at(-1) ? INVALID : { code: "REPEATED" },
      );
    }
    const batchWith = (fields: object) => db.batch([COUNT, { ...append("b"), ...fields }]);
    await expect(batchWith({ key: "count" })).rejects.toMatchObject({ code: "WRONG_TYPE", key: "count" });
    await expect(batchWith({ requestId: "x".repeat(257) })).rejects.toMatchObject({ code: "TOO_LARGE" });
    await expect(batchWith({ value: Buffer.alloc(17 << 20) })).rejects.toMatchObject({ code: "TOO_LARGE" });
    for (const wrong of [
      { requestId: "" },
      { requestId: 7 },
      { requestID: "b" },
      { value: ["b"] },
      { key: Uint8Array.of(255) },
    ])
      await expect(batchWith(wrong)).rejects.toThrow(TypeError);
    await expect(db.batch([append("b")], { versions: true })).rejects.toMatchObject(INVALID);
    await expect(db.batch([COUNT], { versions: true, results: true } as typeof RESULTS)).rejects.toThrow(TypeError);
    await expect(
      db.batch([
        { type: "delete", key: "room" },
        { ...append("b"), expectedIndex: 2 },
      ]),
    ).rejects.toMatchObject(INVALID);
    await expect(db.batch([append("b"), { type: "hash.increment", key: "count", field: "f" }])).rejects.toThrow("type");
    expect([await entriesOf(db), await db.has("other"), await countOf(db)]).toEqual([["a"], false, 1]);
  });

  test("knows an id after a trim, and with `after` notices that it is forgotten", async (db) => {
    const batch = [{ ...append("a"), after: 0 }, COUNT];
    await db.batch([...batch]);
    await db.logs.checkpoint("room", 1, "state");
    expect(await db.batch(batch, RESULTS)).toEqual([1, null]);
    await db.batch([append("b")]);
    await forget(db);
    await expect(db.batch(batch)).rejects.toMatchObject(UNKNOWN);
    const careless = async (tx: NodeTransaction): Promise<void> => {
      await tx.logs.append("room", "a", { requestId: "a", after: 0 }).catch(() => null);
      await tx.increment("count");
    };
    await expect(db.transaction(careless)).rejects.toMatchObject(UNKNOWN);
    expect([await countOf(db), (await db.logs.info("room"))?.last]).toEqual([1, 2]);
  });

  test("repeats a batch whose answer is lost, with the bytes that it was given", async (db) => {
    const value = Buffer.from("a");
    loseNext("dropped");
    const sent = db.batch(
      [{ ...append("a"), value }, { type: "stream.add", key: "s", fields: new Map([["f", value]]) }, COUNT],
      RESULTS,
    );
    value.fill("x");
    expect(await sent).toEqual([1, null, 1n]);
    expect(JSON.stringify(await db.stream("s").range())).toContain("97");
    vi.restoreAllMocks();
    loseNext("applied");
    expect(await db.batch([append("b"), COUNT], RESULTS)).toEqual([2, null]);
    vi.restoreAllMocks();
    loseNext("applied");
    await expect(db.batch([{ type: "logs.append", key: "room", value: "c" }, COUNT])).rejects.toMatchObject(UNKNOWN);
    expect([await entriesOf(db), await countOf(db)]).toEqual([["a", "b", "c"], 3]);
  });

  const LOSSES = {
    "is deleted": (db: PlogDatabase) => db.delete("room"),
    "is deleted and written again": (db: PlogDatabase) => db.delete("room").then(() => db.logs.append("room", "new")),
    "has forgotten the id": forget,
  };
  for (const [name, lose] of Object.entries(LOSSES))
    test(`does not count twice if the log ${name} before the repetition`, async (db, sim) => {
      loseNext("applied", () => lose(sim.nodes[1] as PlogDatabase));
      await expect(db.batch([append("a"), COUNT])).rejects.toMatchObject(UNKNOWN);
      expect(await countOf(db)).toBe(1);
      await db.logs.append("room", "next");
      await sim.sleep(3000);
      vi.restoreAllMocks();
      loseNext("dropped");
      expect(await db.batch([append("b"), COUNT])).toBe(true);
    });

  test("does not apply a late first try after its repetition and a deletion", async (db, sim) => {
    const { run } = ExecutorCalls.prototype;
    let late = (): Promise<unknown> => Promise.reject(new Error("no try has arrived"));
    const spy = vi.spyOn(ExecutorCalls.prototype, "run").mockImplementationOnce(function (
      this: ExecutorCalls,
      ...values
    ) {
      late = () => run.apply(this, values);
      return Promise.reject(new PlogError("UNKNOWN", "the node is silent", "unknown"));
    });
    onTestFinished(() => spy.mockRestore());
    expect(await db.batch([append("a"), COUNT])).toBe(true);
    await db.delete("room");
    await late();
    expect([await db.has("room"), await countOf(db)]).toEqual([false, 1]);
    const others = sim.nodes.map((node, at) => node.batch([append(`new${at}`), COUNT]));
    expect(await Promise.all(others)).toEqual([true, true, true]);
    await late();
    expect([(await entriesOf(db)).sort(), await countOf(db)]).toEqual([["new0", "new1", "new2"], 4]);
  });

  test("stays in doubt if the repetition is refused", async (db, sim) => {
    loseNext("dropped", () => (sim.nodes[1] as PlogDatabase).set("k", "v"));
    await expect(db.batch([{ type: "check", key: "k", version: 0 }, append("a")])).rejects.toMatchObject(UNKNOWN);
  });

  for (const [name, prepare] of Object.entries({
    "needs an epoch": (db: PlogDatabase) => db.logs.append("room", "old").then(() => db.delete("room")),
    "is repeated": () => loseNext("dropped"),
  }))
    test(`completes a batch that ${name} before it closes, and takes no new one`, async (db, sim) => {
      await prepare(db);
      const sent = db.batch([append("a"), COUNT], RESULTS);
      const closed = db.close();
      await expect(db.batch([append("b"), COUNT])).rejects.toMatchObject({ code: "FAILED", outcome: "not-applied" });
      await closed;
      expect([await sent, await entriesOf(sim.nodes[1] as PlogDatabase)]).toEqual([[1, 1n], ["a"]]);
    });

  test("commits each append of a transaction, although an earlier one lets the log forget ids", async (db) => {
    await db.batch([append("old")]);
    await db.logs.checkpoint("room", 1, "state");
    const { add } = Log.prototype;
    // Only the commit has a clock. There, the trimmed id is old enough.
    const later = vi.spyOn(Log.prototype, "add").mockImplementation(function (this: Log, entry, run) {
      return add.call(this, entry, { ...run, nowMs: run.nowMs && run.nowMs + 3_600_000 });
    });
    onTestFinished(() => later.mockRestore());
    const send = (tx: NodeTransaction) =>
      Promise.all(["a", "b"].map((id) => tx.logs.append("room", id, { requestId: id, after: 0 })));
    expect([await db.transaction(send), (await db.logs.info("room"))?.last]).toEqual([[2, 3], 3]);
  });

  test("wakes the followers of a log, and runs transactions on a log in pages again", async (db, sim) => {
    const events = (sim.nodes[2] as PlogDatabase).logs.follow("room");
    const first = events.next();
    await sim.sleep(200);
    const sinceMs = sim.now();
    await db.batch([append("a"), COUNT]);
    expect([(await first).value.index, sim.now() - sinceMs < 200]).toEqual([1, true]);
    await events.return?.();
    await db.batch(Array.from({ length: 300 }, (_, at) => append(`${at}`.padEnd(100))));
    const send = (_: unknown, at: number) =>
      db.transaction((tx) => tx.logs.append("room", "t", { requestId: `t${at}` }));
    expect((await Promise.all(Array.from({ length: 4 }, send))).sort()).toEqual([302, 303, 304, 305]);
    expect(await db.batch([append("7".padEnd(100)), COUNT], RESULTS)).toEqual([9, null]);
  });

  test("reads a log newest first, and fetches only what it returns", async (db) => {
    const newest = async (options = {}): Promise<number[]> =>
      (await db.logs.read("room", { reverse: true, ...options })).map(({ index, value }) => {
        expect(Buffer.from(value).toString()).toBe(String(index));
        return index;
      });
    expect(await newest()).toEqual([]);
    await db.batch(Array.from({ length: 4200 }, (_, at) => ({ type: "logs.append", key: "room", value: `${at + 1}` })));
    const reads = vi.spyOn(LogCalls.prototype, "read");
    onTestFinished(() => reads.mockRestore());
    expect(await newest({ limit: 3 })).toEqual([4200, 4199, 4198]);
    expect(reads.mock.calls.map(([, , count]) => count)).toEqual([0, 3]);
    expect([await newest({ from: 2 }), await newest({ from: 0 }), await newest({ limit: 0 })]).toEqual([
      [2, 1],
      [],
      [],
    ]);
    expect([await newest({ from: 9999, limit: 1 }), (await newest()).length]).toEqual([[4200], 1000]);
    expect(await newest({ limit: 5000 })).toEqual(Array.from({ length: 4200 }, (_, at) => 4200 - at));
    await db.logs.checkpoint("room", 4198, "state");
    expect([await newest(), await newest({ from: 4198 })]).toEqual([[4200, 4199], []]);
  });
});

it("reads the entries that a trim leaves while it reads newest first", () =>
  simulate({ faults: [] }, async ({ nodes: [db, other] }) => {
    if (db === undefined || other === undefined) throw new Error("the simulation has three nodes");
    await db.batch(["a", "b", "c"].map((id) => append(id)));
    const { read } = LogCalls.prototype;
    let meanwhile: (() => Promise<unknown>) | null = null;
    const spy = vi.spyOn(LogCalls.prototype, "read").mockImplementation(function (this: LogCalls, ...values) {
      const before = values[2] > 0 ? meanwhile?.() : undefined;
      if (before !== undefined) meanwhile = null;
      void Promise.resolve(before).then(() => read.apply(this, values));
    });
    onTestFinished(() => spy.mockRestore());
    const newest = async (): Promise<number[]> =>
      (await db.logs.read("room", { reverse: true })).map(({ index }) => index);
    meanwhile = () => other.logs.checkpoint("room", 1, "state");
    expect(await newest()).toEqual([3, 2]);
    meanwhile = () => other.logs.append("room", "d").then(() => other.logs.checkpoint("room", 3, "state"));
    expect(await newest()).toEqual([4]);
    meanwhile = () => other.delete("room");
    await expect(newest()).rejects.toMatchObject({ code: "FOREIGN" });
  }));

it("counts each message once if all six nodes send it, with keys in several groups", () =>
  withSixNodes(async (sim, node) => {
    const counters = ["a", "b", "c"].map((key) => ({ type: "hash.increment", key, field: "room" }) as const);
    const send = async (db: PlogDatabase): Promise<unknown[]> => {
      const indexes = [];
      for (let at = 1; at <= 8; at++) indexes.push((await db.batch([append(`m${at}`), ...counters], RESULTS))?.[0]);
      return indexes;
    };
    const trips = vi.spyOn(Trips.prototype, "begin");
    onTestFinished(() => trips.mockRestore());
    for (const indexes of await Promise.all(sim.nodes.map(send))) expect(indexes).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    for (const { key } of counters) expect(await node.hash(key).increment("room", 0)).toBe(8n);
    expect(trips).toHaveBeenCalled();
  }));
