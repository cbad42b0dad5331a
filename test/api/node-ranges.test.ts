// Ranges, cursors and views of a node: against a sorted list, on the real engine with one group and with several.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { cursorOf, spanFrom } from "../../src/api/calls/cursor.ts";
import type { NodeRangeOptions, PlogNode } from "../../src/index.ts";
import { fill, openCluster, PATIENT } from "./real-nodes.ts";

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const text = (given: Uint8Array): string => Buffer.from(given).toString("latin1");
const names = (most: number) => fc.string({ unit: fc.constantFrom("\0", "a", "b", "c", "\xff"), maxLength: most });
const INVALID = expect.objectContaining({ code: "INVALID" }) as Error;

/** Each page goes through the next node. */
async function pagesOf(nodes: readonly PlogNode[], options: NodeRangeOptions): Promise<string[][]> {
  const pages: string[][] = [];
  let cursor: string | null = null;
  do {
    const wanted: NodeRangeOptions = { ...options, cursor };
    const page = (nodes[pages.length % nodes.length] as PlogNode).range(wanted);
    pages.push((await page.toArray()).map(({ key, value }) => text(value ?? key)));
    ({ cursor } = page);
  } while (cursor !== null);
  return pages;
}

describe("a range", () => {
  it.each(process.env.PLOGDB_LONG === "1" ? [1, 6] : [1])(
    "has the keys of its bounds in full pages, at %i nodes",
    { tags: "slow" },
    async (count) => {
      const { all, first } = await openCluster(count);
      await Promise.all(all.map((node) => node.ready));
      const keys = [...new Set(await fc.sample(names(7), { numRuns: 1200 }))].sort();
      await Promise.all(keys.map((key) => first.set(bytes(key), bytes(key))));
      await Promise.all(keys.splice(100, 50).map((key) => first.delete(bytes(key))));
      const bounds = fc.record(
        { prefix: names(1), gt: names(3), gte: names(1), lt: names(3), lte: names(3) },
        { requiredKeys: [] },
      );
      const shapes = fc.record({
        reverse: fc.boolean(),
        values: fc.boolean(),
        limit: fc.constantFrom(7, 40, 300, Infinity),
      });
      const holds = fc.property(
        fc.oneof(bounds, fc.record({ prefix: names(1) })) as typeof bounds,
        shapes,
        async (given, shape) => {
          const { prefix = "", gt, gte = "", lt = "\u0100", lte = "\u0100" } = given;
          const right = keys.filter(
            (key) => key.startsWith(prefix) && (gt === undefined || key > gt) && key >= gte && key < lt && key <= lte,
          );
          const pages = await pagesOf(all, {
            ...shape,
            ...Object.fromEntries(Object.entries(given).map(([name, one]) => [name, bytes(one)])),
          });
          expect(pages.flat()).toEqual(shape.reverse ? right.reverse() : right);
          expect(pages.slice(0, -1).filter(({ length }) => length !== shape.limit)).toEqual([]);
        },
      );
      await fc.assert(holds, { numRuns: 30 });
    },
  );

  it("has versions and long strings, but no structures and no expired keys", async () => {
    const { first: node } = await openCluster(1, { storage: { size: "64MiB", maxValue: "1KiB" } });
    await Promise.all([node.set("a", "1"), node.hash("b").set("f", "v"), node.set("c", "1", { ttlMs: 1 })]);
    for (let part = 0; part < 3; part++) await node.append("d", "x".repeat(1000));
    const right = await Promise.all(
      ["a", "d"].map(async (key) => ({ key: bytes(key), ...(await node.getWithVersion(key)) })),
    );
    await expect.poll(() => node.range().toArray(), PATIENT).toEqual(right);
    expect(await pagesOf([node], { values: false })).toEqual([["a", "b", "d"]]);
    expect(await node.getMany(["d", "c", "a", "d"])).toEqual([1, 2, 0, 1].map((at) => right[at]?.value ?? null));
    expect(await node.getMany([])).toEqual([]);
    await expect(node.getMany(["a", "b"])).rejects.toMatchObject({ code: "WRONG_TYPE" });
  });

  it("continues where its loop was left, also behind a deleted key, and refuses other cursors", async () => {
    const { first: node } = await openCluster(1);
    const keys = await fill(node, "k", 5);
    const range = node.range({ prefix: "k" });
    for await (const { key } of range) if (await node.delete(key)) break;
    const { cursor } = range;
    expect((await node.range({ prefix: "k", cursor }).toArray()).map(({ key }) => text(key))).toEqual(keys.slice(1));
    expect(await pagesOf([node], { limit: 2 })).toEqual([keys.slice(1, 3), keys.slice(3)]);
    for (const wrong of [{ prefix: "l" }, { reverse: true }, { cursor: "" }, { cursor: `${cursor}A` }])
      expect(() => node.range({ cursor, ...wrong })).toThrow(INVALID);
  });

  it("takes no cursor in which a character was changed", async () => {
    const span = { low: "u", high: "v", reverse: false };
    const holds = fc.property(names(9), fc.nat(), fc.string({ maxLength: 2 }), (name, place, other) => {
      const cursor = cursorOf({ ...span, low: `u${name}` });
      const changed = cursor.slice(0, place % cursor.length) + other + cursor.slice((place % cursor.length) + 1);
      expect(spanFrom(span, cursor).low).toBe(`u${name}`);
      if (changed !== cursor) expect(() => spanFrom(span, changed)).toThrow(INVALID);
    });
    await fc.assert(holds);
  });
});

describe("a view", () => {
  it("keeps to its prefix, and returns what it was given, in every call", async () => {
    const { first: node } = await openCluster(1);
    const view = node.view({ prefix: "é/", encoding: "json" });
    const [keys, values] = [
      ["", "a", "b", "ü"],
      [0, false, "", { list: ["ß"] }],
    ];
    await Promise.all([node.set("é", "?"), node.set("é0", "?"), view.set("", 0), view.compareAndSet("a", false, 0)]);
    await node.transaction((tx) => view.in(tx).set("b", ""));
    await node.batch([view.operation({ type: "put", key: "ü", value: values[3] })]);
    expect(await view.getMany([...keys, "x"])).toEqual([...values, null]);
    expect(await Promise.all(keys.map((key) => view.get(key)))).toEqual(values);
    const entries = keys.map((key, at) => ({ key, value: values[at] }));
    expect(await view.range().toArray()).toMatchObject(entries);
    expect(await view.range({ gt: "a", reverse: true }).toArray()).toMatchObject(entries.slice(2).reverse());
    expect((await view.watch({ prefix: "a", initial: true }).next()).value).toMatchObject({ key: "a", value: false });
    for (const nothing of [undefined, null, Number.NaN])
      await expect(view.set("x", nothing)).rejects.toThrow(TypeError);
    const texts = node.view({ encoding: "text" });
    await texts.set("bom", "\ufeffa");
    expect(await texts.get("bom")).toBe("\ufeffa");
  });

  it("names a value that it cannot read, and a range can go on behind it", async () => {
    const { first: node } = await openCluster(1);
    const view = node.view({ prefix: "v/", encoding: "json" });
    await Promise.all([node.set("v/a", "{"), node.set("v/b", "1"), node.set("raw", Uint8Array.of(0xff))]);
    const [range, whole] = [view.range(), view.range()];
    const calls = [
      () => view.get("a"),
      () => view.getMany(["b", "a"]),
      () => range.next(),
      () => range.toArray(),
      () => whole.toArray(),
      () => whole.toArray(),
      () => whole.next(),
    ];
    for (const call of [...calls, () => node.transaction((tx) => view.in(tx).get("a"))])
      await expect(call()).rejects.toMatchObject({
        code: "WRONG_TYPE",
        message: expect.stringContaining('"v/a"') as string,
      });
    expect(await view.range({ cursor: range.cursor }).toArray()).toMatchObject([{ key: "b", value: 1 }]);
    await expect(node.view({ encoding: "text" }).get("raw")).rejects.toMatchObject({ code: "WRONG_TYPE" });
  });
});
