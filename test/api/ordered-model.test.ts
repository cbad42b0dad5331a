// Goal: ranges, snapshots and transactions agree with a sorted map. Method: fast-check draws sequences of calls for real
// stores, with and without a cache, on one volume and on two. It prints the seed of a failure. PLOGDB_SEEDS sets the number
// of sequences.
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { decodeJournal, encodeJournal } from "../../src/kv/journal.ts";
import { type KvStore, openStore, type Reader, type Snapshot } from "../../src/api/storage.ts";
import { deletionOf, headerOf, keyOf, putOf } from "../../src/kv/values.ts";
import { LONG } from "../support/cluster.mjs";
import { temporaryDirectory } from "../support/temporary-directory.ts";

type Model = Map<string, string>;
type Drawn<T> = T extends fc.Arbitrary<infer Value> ? Value : never;

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const text = (value: Uint8Array): string => Buffer.from(value).toString("latin1");
const names = (minLength: number) =>
  fc.string({ unit: fc.constantFrom("\0", "a", "\x80", "\xff"), minLength, maxLength: 3 });
const bound = fc.oneof({ arbitrary: fc.constant(undefined), weight: 4 }, names(0));
const values = fc.tuple(fc.nat(), fc.constantFrom(0, 1, 1, 300)).map(([number, times]) => String(number).repeat(times));
const writes = fc.array(fc.tuple(names(1), fc.option(values, { freq: 3 })), { maxLength: 30, size: "max" });
const queries = fc.record({
  gt: bound,
  gte: bound,
  lt: bound,
  lte: bound,
  prefix: bound,
  reverse: fc.boolean(),
  limit: fc.option(fc.nat(12), { nil: undefined, freq: 2 }),
});
const kinds = fc.constantFrom("writes", "unawaited", "transaction", "aborted", "snapshot", "close");
const steps = fc.array(fc.record({ kind: kinds, writes, query: queries }), { maxLength: 14, size: "max" });

function change(model: Model, changes: Drawn<typeof writes>): Model {
  for (const [key, value] of changes) {
    if (value === null) model.delete(key);
    else model.set(key, value);
  }
  return model;
}

async function compare(reader: KvStore | Reader, model: Model, query: Drawn<typeof queries>): Promise<void> {
  const { gt, gte = "", lt, lte, prefix = "", reverse, limit } = query;
  const isBelow = (key: string): boolean => (lt === undefined || key < lt) && (lte === undefined || key <= lte);
  const keys = [...model.keys()]
    .filter((key) => key > (gt ?? "") && key >= gte && isBelow(key) && key.startsWith(prefix))
    .sort();
  const expected = (reverse ? keys.reverse() : keys).slice(0, limit);
  const options = Object.fromEntries(
    Object.entries(query).map(([name, given]) => [name, typeof given === "string" ? bytes(given) : given]),
  );
  const entries = await reader.range(options).toArray();
  expect(entries.map(({ key, value }) => [text(key), text(value)])).toEqual(
    expected.map((key) => [key, model.get(key)]),
  );
  const listed: string[] = [];
  for await (const key of reader.keys(options)) listed.push(text(key));
  expect(listed).toEqual(expected);
  const key = prefix || "a";
  const value = await reader.get(bytes(key));
  expect([value && text(value), await reader.has(bytes(key))]).toEqual([model.get(key) ?? null, model.has(key)]);
}

async function transact(
  store: KvStore,
  model: Model,
  { kind, writes: changes, query }: Drawn<typeof steps>[number],
): Promise<void> {
  const running = store.transaction(async (tx) => {
    for (const [key, value] of changes) {
      if (value === null) tx.delete(bytes(key));
      else tx.put(bytes(key), value);
    }
    await compare(tx, change(new Map(model), changes), query);
    await compare(store, model, query);
    if (kind === "aborted") throw new Error("on purpose");
  });
  if (kind === "aborted") await expect(running).rejects.toThrow("on purpose");
  else await running.then(() => change(model, changes));
}

async function play(store: KvStore, model: Model, sequence: Drawn<typeof steps>): Promise<void> {
  const snapshots: [Snapshot, Model][] = [];
  const start = (changes: Drawn<typeof writes>): void => {
    for (const [key, value] of changes) void (value === null ? store.delete(bytes(key)) : store.put(bytes(key), value));
    change(model, changes);
  };
  for (const step of sequence) {
    const { kind, query } = step;
    if (kind === "transaction" || kind === "aborted") await transact(store, model, step);
    else if (kind === "close") snapshots.splice(step.writes.length % 3, 1)[0]?.[0].close();
    else {
      // The same keys are written just before the snapshot and just after it.
      if (kind === "unawaited") start(step.writes.map(([key]) => [key, "before"]));
      if (kind !== "writes") snapshots.push([store.snapshot(), new Map(model)]);
      start(step.writes);
    }
    await Promise.all(snapshots.map(([snapshot, then]) => compare(snapshot, then, query)));
    await store.flush();
    await compare(store, model, query);
  }
  for (const [snapshot] of snapshots) snapshot.close();
}

it.each([
  ["one volume", ["a"], "8MiB"],
  ["two volumes without a cache", ["a", "b"], 0],
])("a store with %s behaves like a sorted map", async (_name, volumes, cache) => {
  const directory = temporaryDirectory();
  const options = {
    path: volumes.map((name) => join(directory, name)),
    size: "32MiB",
    cache,
    durability: "none",
  } as const;
  const model: Model = new Map();
  const property = fc.property(steps, fc.boolean(), async (sequence, ordered) => {
    const store = await openStore({ ...options, ordered });
    await play(store, model, sequence).finally(() => store.close());
  });
  // The sequences build on each other, so that merge has work. So a failure is not shrunk.
  await fc.assert(property, { numRuns: Number(process.env["PLOGDB_SEEDS"] ?? (LONG ? 1000 : 30)), endOnFailure: true });
});

it("a journal is read as it was written, and other bytes are refused or give valid writes", async () => {
  const property = fc.property(writes, fc.uint8Array({ maxLength: 64 }), (changes, noise) => {
    const written = changes.map(([key, value]) =>
      value === null ? deletionOf(keyOf(key)) : putOf(keyOf(key), Uint8Array.from(bytes(value)), headerOf(noise)),
    );
    const journal = Uint8Array.from(encodeJournal(written));
    expect(decodeJournal(journal)).toEqual(written);
    if (written.length > 0) expect(decodeJournal(journal.subarray(0, -1))).toBeNull();
    for (const { key } of decodeJournal(noise) ?? []) expect(key).not.toBe("");
  });
  await fc.assert(property, { numRuns: 40 });
});
