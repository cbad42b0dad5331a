// Goal: readers see all of a batch or nothing, and batches keep their place among other writes, on any number of volumes.
// Method: real stores with readers in every turn of the event loop. transaction-crashes.test.ts covers power failures.
import { join } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { CallBatch } from "../../../src/kv/call-batch.ts";
import { type BatchOperation, type KvStore, openStore } from "../../../src/api/storage.ts";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { text } from "../outcomes.ts";

const KEYS = Array.from({ length: 400 }, (_, i) => `row:${String(i).padStart(3, "0")}`);
const ENDS = [KEYS[0] ?? "", KEYS.at(-1) ?? ""];

async function storeOn(volumes: number): Promise<KvStore> {
  const home = temporaryDirectory();
  const path = Array.from({ length: volumes }, (_, number) => join(home, String(number)));
  const store = await openStore({ path, size: volumes * (32 << 20), durability: "none" });
  onTestFinished(() => store.close());
  return store;
}

function putAll(store: KvStore, value: string, keys = KEYS): Promise<void> {
  return store.batch(keys.map((key) => ({ type: "put", key, value })));
}

/** Resolves with the first view of several batches, or null. Each turn reads while batches are under way. */
async function findMixedView(store: KvStore, rounds: number): Promise<string | null> {
  await putAll(store, "0");
  const views: Promise<(Uint8Array | null | undefined)[]>[] = [];
  const writes: Promise<void>[] = [];
  for (let round = 1; round <= rounds; round++) {
    writes.push(putAll(store, String(round)));
    await new Promise(setImmediate);
    // The engine applies the batch during this loop.
    const peeked: (Uint8Array | null | undefined)[] = [];
    for (let i = 0; i < 3000; i++) peeked.push(store.peek(ENDS[i % 2] ?? ""));
    views.push(Promise.resolve(peeked), Promise.all(ENDS.map((key) => store.get(key))));
    const page = store.range({ limit: KEYS.length }).toArray();
    views.push(page.then((entries) => entries.map(({ value }) => value)));
    if (round % 4 === 0) await Promise.all(writes);
  }
  await Promise.all(writes);
  const sets = (await Promise.all(views)).map((view) => new Set(view.flatMap((one) => (one ? [text(one)] : []))));
  return [...(sets.find(({ size }) => size > 1) ?? [])].join() || null;
}

describe.each([1, 3])("batches on %i volumes", (volumes) => {
  it("are seen whole by peek, get and a page of a range", async () => {
    expect(await findMixedView(await storeOn(volumes), 24)).toBeNull();
  });

  it("are seen whole by getRecord", async () => {
    const store = await storeOn(volumes);
    await putAll(store, "0");
    const writing = putAll(store, "1");
    await new Promise(setImmediate);
    const records = await Promise.all(ENDS.map((key) => store.getRecord(key)));
    expect(records.map((record) => text(record?.value ?? null))).toEqual(["1", "1"]);
    await writing;
  });

  it("are seen whole by iterations without an order", async () => {
    const store = await storeOn(volumes);
    const writing = putAll(store, "new");
    await new Promise(setImmediate);
    const [keys, entries] = await Promise.all([store.keys().toArray(), store.entries().toArray()]);
    expect([keys.length, entries.length]).toEqual([KEYS.length, KEYS.length]);
    await writing;
  });

  it("are seen by expiresAt when they have ended, among other writes that are under way", async () => {
    const store = await storeOn(volumes);
    const [key = "", other = ""] = ENDS;
    const expiresAtMs = (step: number): number => 4e12 + step;
    const steps = fc.array(fc.record({ isBatch: fc.boolean(), deletes: fc.boolean(), waits: fc.boolean() }));
    const property = fc.property(steps, async (all) => {
      await store.delete(key);
      const states = [null, ...all.map(({ deletes }, step) => (deletes ? null : expiresAtMs(step)))];
      const ended: Promise<void>[] = [];
      for (const [step, { isBatch, deletes, waits }] of all.entries()) {
        const write: BatchOperation = deletes
          ? { type: "delete", key }
          : { type: "put", key, value: "v", expiresAtMs: expiresAtMs(step) };
        const writing = store.batch(isBatch ? [write, { type: "delete", key: other }] : [write]);
        ended.push(writing.then(() => expect(states.slice(step + 1)).toContain(store.expiresAt(key))));
        if (waits) await new Promise(setImmediate);
      }
      await Promise.all(ended);
      expect(store.expiresAt(key)).toBe(states.at(-1));
    });
    await fc.assert(property, { numRuns: 60 });
  });

  it("take effect in the order of the calls, among puts, deletions and snapshots", async () => {
    const store = await storeOn(volumes);
    const key = fc.constantFrom(...KEYS.slice(0, 6));
    const call = fc.record({ keys: fc.array(key, { maxLength: 4 }), deletes: fc.boolean(), waits: fc.boolean() });
    const model = new Map<string, string | null>();
    let serial = 0;
    const check = async (reader: Pick<KvStore, "get">, expected: ReadonlyMap<string, string | null>): Promise<void> => {
      for (const [name, value] of expected) expect(text(await reader.get(name))).toBe(value);
    };
    const property = fc.property(fc.array(call, { maxLength: 12 }), async (calls) => {
      const [before, snapshot] = [new Map(model), store.snapshot()];
      for (const { keys, deletes, waits } of calls) {
        const value = String(serial++);
        const operations = keys.map(
          (key): BatchOperation => (deletes ? { type: "delete", key } : { type: "put", key, value }),
        );
        void (keys.length === 1 && !deletes ? store.put(keys[0] ?? "", value) : store.batch(operations));
        for (const name of keys) model.set(name, deletes ? null : value);
        if (waits) await new Promise(setImmediate);
      }
      await store.flush();
      await check(store, model);
      await check(snapshot, before);
      snapshot.close();
      expect(store.pendingBytes).toBe(0);
    });
    await fc.assert(property, { numRuns: 60 });
  });

  it("come before a transaction that is called after them", async () => {
    const store = await storeOn(volumes);
    const calls: Promise<void>[] = [];
    for (let round = 0; round < 30; round++) {
      const key = `last:${round}`;
      calls.push(
        putAll(store, "batch", [key, ...KEYS.slice(0, 8)]),
        store.transaction((tx) => tx.put(key, "commit")),
      );
      await new Promise(setImmediate);
    }
    await Promise.all(calls);
    const values = (await store.range({ prefix: "last:" }).toArray()).map(({ value }) => text(value));
    expect(values).toEqual(Array(30).fill("commit"));
  });
});

it("the readers catch a store that does not isolate batches", async () => {
  const mutant = vi.spyOn(CallBatch.prototype, "isolate").mockReturnValue();
  onTestFinished(() => mutant.mockRestore());
  const store = await storeOn(1);
  while ((await findMixedView(store, 8)) === null);
  expect(mutant).toHaveBeenCalled();
});

it("batches and puts of one turn share a journal", async () => {
  const store = await storeOn(2);
  const { runs } = store.stats();
  await Promise.all(KEYS.slice(0, 50).flatMap((key) => [putAll(store, key, KEYS.slice(0, 8)), store.put(key, "one")]));
  expect(store.stats().runs - runs).toBeLessThan(20);
});

describe.each([
  ["a batch on one volume", 1, (store: KvStore) => putAll(store, "new")],
  ["a batch on three volumes", 3, (store: KvStore) => putAll(store, "new")],
  ["a transaction", 1, (store: KvStore) => store.transaction((tx) => KEYS.forEach((key) => tx.put(key, "new")))],
])("has and %s", (_name, volumes, write) => {
  it("shows no key while only the engine has applied the writes, and all keys to their listeners", async () => {
    const store = await storeOn(volumes);
    const count = (): number => KEYS.filter((key) => store.has(key)).length;
    const [heard, seen] = [new Set<number>(), new Set<number>()];
    store.on("change", () => heard.add(count()));
    const { onDurable } = CallBatch.prototype;
    // When the engine reports a batch, it has applied it.
    const spy = vi.spyOn(CallBatch.prototype, "onDurable").mockImplementation(function (this: CallBatch, ...result) {
      if (heard.size === 0) seen.add(count());
      onDurable.apply(this, result);
    });
    onTestFinished(() => spy.mockRestore());
    await write(store);
    expect([[...seen], [...heard], count()]).toEqual([[0], [KEYS.length], KEYS.length]);
  });
});

it("has shows a put that has ended, while the engine has applied the later batch of its key", async () => {
  const store = await storeOn(1);
  const reports: (() => void)[] = [];
  const { onDurable } = CallBatch.prototype;
  const spy = vi.spyOn(CallBatch.prototype, "onDurable").mockImplementation(function (this: CallBatch, ...result) {
    reports.push(() => onDurable.apply(this, result));
  });
  onTestFinished(() => spy.mockRestore());
  const has = (): boolean[] => ["job", "done"].map((key) => store.has(key));
  // A large value has a batch of its own.
  const put = store.put("job", new Uint8Array(256 << 10));
  const batch = store.batch([
    { type: "delete", key: "job" },
    { type: "put", key: "done", value: "v" },
  ]);
  await until("the engine has applied both", () => reports.length === 2);
  const seen = [has()];
  for (const report of reports) {
    report();
    seen.push(has());
  }
  expect(seen.map(String)).toEqual(["false,false", "true,false", "false,true"]);
  await Promise.all([put, batch]);
});

it("a full store that refuses deletions on two volumes names a way that works", async () => {
  const home = temporaryDirectory();
  const store = await openStore({ path: [join(home, "0"), join(home, "1")], size: "32MiB", durability: "none" });
  onTestFinished(() => store.close());
  await putAll(store, "old");
  let serial = 0;
  const fill = async (): Promise<never> => {
    for (;;) await Promise.all(KEYS.slice(0, 20).map(() => store.put(String(serial++), new Uint8Array(20_000))));
  };
  await expect(fill()).rejects.toMatchObject({ code: "disk-full" });
  await expect(store.batch(KEYS.map((key) => ({ type: "delete", key })))).rejects.toMatchObject({
    code: "disk-full",
    message: expect.stringContaining("call `delete` for each key"),
  });
  expect(KEYS.filter((key) => store.has(key))).toEqual(KEYS);
  await Promise.all(KEYS.map((key) => store.delete(key)));
  expect(KEYS.filter((key) => store.has(key))).toEqual([]);
});
