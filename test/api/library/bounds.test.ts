// An unknown option never widens a result. The compiler checks the lines with @ts-expect-error.
import { expect, expectTypeOf, it, onTestFinished } from "vitest";
import { openStore, type RangeOptions } from "../../../src/api/storage.js";
import { temporaryDirectory } from "../../support/temporary-directory.js";
import { fill, openCluster } from "../real-nodes.js";

const WIDENING: object[] = [
  { start: "bob/", end: "bob0", limit: 10 },
  { prefx: "bob/" },
  { prefix: undefined, tenant: "bob" },
  { prefix: "b", startAfter: "bob/" },
  { prefix: "bob/", end: ["bob", 1] },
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
    (options) => node.view({ encoding: "text", ...options }),
    (options) => node.stream("s").range(options),
    (options) => node.logs.read("l", options),
    (options) => node.restore("backup", options),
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
