// An unknown option never widens a result. The compiler checks the lines with @ts-expect-error.
import { expect, expectTypeOf, it, onTestFinished } from "vitest";
import { openStore, type RangeOptions } from "../../../src/api/storage.ts";
import type { NodeEntry, NodeRange, NodeRangeOptions, NodeView, PlogNode } from "../../../src/index.ts";
import type { Range, ValueOf } from "../../../src/kv/range.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { fill, openCluster } from "../real-nodes.ts";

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

it("refuses unknown options in calls that need no bound", async () => {
  const { node, store } = await openBoth();
  expect(() => node.view({ encoding: "text", ...{ prefx: "bob/" } })).toThrow("did you mean prefix?");
  await expect(node.logs.read("l", { form: 5 } as object)).rejects.toThrow("did you mean from?");
  expect(() => node.logs.follow("l", { start: 5 } as object)).toThrow(/has no option/);
  await expect(node.restore("backup", { pattern: "bob/*" } as object)).rejects.toThrow(/has no option/);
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
  expectTypeOf<ReturnType<PlogNode["batch"]>>().toEqualTypeOf<Promise<boolean>>();
  expectTypeOf<ReturnType<PlogNode["getMany"]>>().toEqualTypeOf<Promise<(Buffer | null)[]>>();
  expectTypeOf<ReturnType<NodeView<string>["getMany"]>>().toEqualTypeOf<Promise<(string | null)[]>>();
});
