// An unknown option never widens a result. The compiler checks the lines with @ts-expect-error.
import { join } from "node:path";
import { expect, expectTypeOf, it, onTestFinished } from "vitest";
import { openStore, type RangeOptions } from "../../../src/api/storage.js";
import type { NodeEntry, NodeRange, NodeRangeOptions, NodeView, PlogNode } from "../../../src/index.js";
import type { Range, ValueOf } from "../../../src/kv/range.js";
import { temporaryDirectory } from "../../support/temporary-directory.js";
import { fill, openCluster } from "../real-nodes.js";

const WIDENING: object[] = [
  { start: "bob/", end: "bob0", limit: 10 },
  { prefx: "bob/" },
  { prefix: undefined, tenant: "bob" },
  { prefix: "b", startAfter: "bob/" },
  { prefix: "bob/", end: ["bob", 1] },
  { prefix: "b", lowerBound: "bob/" },
];

async function openBoth() {
  const { first: node } = await openCluster(1);
  const store = await openStore({ path: temporaryDirectory(), size: "8MiB", durability: "none" });
  onTestFinished(() => store.close());
  return { node, store, view: node.view({ encoding: "text" }) };
}

it("refuses an unknown option that may be a bound, in each call that has bounds", async () => {
  const { node, store, view } = await openBoth();
  const calls: ((options: object) => unknown)[] = [
    (options) => node.range(options),
    (options) => node.keys(options),
    (options) => node.watch(options),
    (options) => node.stream("s").range(options),
    (options) => view.range(options),
    (options) => view.watch(options),
    (options) => store.range(options),
    (options) => store.keys(options),
    (options) => store.entries(options),
    (options) => store.transaction((tx) => tx.range(options)),
  ];
  for (const call of calls)
    for (const options of WIDENING) await expect(Promise.resolve(options).then(call)).rejects.toThrow(/has no option/);
  expect(() => node.range({ prefix: "bob/", limt: 1 } as object)).toThrow("did you mean limit?");
});

it("still takes an object that a program also uses for other things", async () => {
  const { node } = await openBoth();
  await fill(node, "bob/", 2);
  const shared = { limit: 5, signal: new AbortController().signal, verbose: true, start: undefined };
  const bounded = { prefix: "bob/", tenant: "bob", id: 7 };
  for (const options of [shared, bounded]) expect(await node.range(options).toArray()).toHaveLength(2);
});

it("refuses only what looks like a bound in calls that need none", async () => {
  const { node, store } = await openBoth();
  expect(() => node.view({ encoding: "text", ...{ prefx: "bob/" } })).toThrow("did you mean prefix?");
  for (const other of [{ keyPrefix: "bob/" }, { namespace: "bob" }])
    expect(() => node.view({ encoding: "text", ...other })).toThrow("did you mean prefix?");
  await expect(node.logs.read("l", { form: 5 } as object)).rejects.toThrow("did you mean from?");
  expect(() => node.logs.follow("l", { start: 5 } as object)).toThrow(/has no option/);
  await expect(node.restore("backup", { prefix: "bob/" } as object)).rejects.toThrow(/has no option/);
  expect(() => store.restore("backup", { prefix: "bob/" } as object)).toThrow(/has no option/);
});

it("deletes nothing if deletePrefix gets an option", async () => {
  const { node, view } = await openBoth();
  await fill(node, "bob/", 2);
  for (const target of [node, view]) {
    const deletion = Reflect.apply(target.deletePrefix, target, ["bob/", { dryRun: true }]);
    await expect(deletion).rejects.toThrow("has no option `dryRun`");
  }
  expect(await node.deletePrefix("bob/")).toBe(2);
});

it("takes the object from which the other arguments of a call come", async () => {
  const { node, store } = await openBoth();
  const scores = { min: 1, max: 2, limit: 5 };
  expect(await node.sortedSet("z").between(scores.min, scores.max, scores)).toEqual([]);
  const query = { entity: "l", group: "g", limit: undefined };
  await expect(node.stream("s").pending(query.group, query)).rejects.not.toBeInstanceOf(TypeError);
  expect(await node.logs.read(query.entity, query)).toEqual([]);
  const followed = { prefix: "l", signal: new AbortController().signal };
  await node.logs.follow(followed, followed).return?.();
  expect(await node.view({ encoding: "json", ...{ name: "users" } }).get("absent")).toBe(null);
  for (const target of [node, store]) {
    const job = { from: join(temporaryDirectory(), "backup"), name: "nightly", replace: true };
    await target.backup(job.from);
    expect(await target.restore(job.from, job)).toBe(0);
  }
});

it("lets the compiler refuse unknown options, and infer the type of values", async () => {
  const { node, store, view } = await openBoth();
  // @ts-expect-error: no such option
  expect(() => node.range({ start: "a", limit: 1 })).toThrow(TypeError);
  // @ts-expect-error: no such option
  expect(() => view.range({ start: "a", limit: 1 })).toThrow(TypeError);
  // @ts-expect-error: no such option
  expect(() => store.range({ start: "a", limit: 1 })).toThrow(TypeError);
  // @ts-expect-error: no such option
  expect(() => store.entries({ start: "a", limit: 1 })).toThrow(TypeError);
  // @ts-expect-error: no such option
  await expect(store.transaction((tx) => tx.range({ start: "a", limit: 1 }))).rejects.toThrow(TypeError);
  // @ts-expect-error: a limit is a number
  expect(() => node.range({ limit: "1" })).toThrow(TypeError);
  const options: RangeOptions = {};
  expectTypeOf((await store.range(options).toArray())[0]?.value).toEqualTypeOf<Uint8Array | undefined>();
  expectTypeOf((await view.range({ prefix: "a", values: false }).toArray())[0]?.value).toEqualTypeOf<undefined>();
  expectTypeOf((await view.range({ prefix: "a" }).toArray())[0]?.value).toEqualTypeOf<string | undefined>();
  expectTypeOf((await view.range().toArray())[0]?.value).toEqualTypeOf<string | undefined>();
});

it("keeps the types that programs of 0.8.0 use", async () => {
  const { node, store } = await openBoth();
  const ofNode = <O extends NodeRangeOptions>(options: O): NodeRange<NodeEntry<O>> => node.range(options);
  const ofStore = <O extends RangeOptions>(options: O): Range<ValueOf<O>> => store.range(options);
  expectTypeOf(ofNode({ values: false })).toEqualTypeOf(node.range<{ values: false }>({ values: false }));
  expectTypeOf(ofStore({ values: false })).toEqualTypeOf(store.range<{ values: false }>({ values: false }));
  expectTypeOf(store.range({ values: false })).toEqualTypeOf<Range<undefined>>();
  const shared = { prefix: "bob/", tenant: "bob" };
  expect(await node.range(shared).toArray()).toEqual([]);
  expectTypeOf<ReturnType<PlogNode["batch"]>>().toEqualTypeOf<Promise<boolean>>();
  expectTypeOf<ReturnType<PlogNode["getMany"]>>().toEqualTypeOf<Promise<(Uint8Array | null)[]>>();
  expectTypeOf<ReturnType<NodeView<string>["getMany"]>>().toEqualTypeOf<Promise<(string | null)[]>>();
});
