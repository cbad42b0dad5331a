/** The tree against a sorted array, and what its operations cost in pages. */
import assert from "node:assert/strict";
import { describe, expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { LimitError } from "../../../src/values/errors.ts";
import { garbageOf, type Tree } from "../../../src/values/structures/tree.ts";
import { StoredTree, TINY } from "./stored-tree.ts";

type Model = [string, string][];
const SEEDS = Number(process.env.PLOGDB_TREE_SEEDS ?? 24);
const numbered = (n: number) => String(n).padStart(8, "0");
const scattered = (n: number) => (Math.imul(n, 0x9e3779b1) >>> 0).toString(36);

/** Applies one random operation to both, and compares their answers. */
function step(tree: Tree, model: Model, random: Random, keyOf: (n: number) => string, addShare: number): void {
  const key = keyOf(random.below(1500));
  const above = model.findIndex(([other]) => other >= key);
  const rank = above < 0 ? model.length : above;
  const old = model[rank]?.[0] === key ? model[rank][1] : undefined;
  const from = random.chance(0.3) ? 0 : random.below(model.length + 2);
  if (random.chance(addShare)) {
    const value = String.fromCharCode(random.below(256)).repeat(random.below(random.chance(0.01) ? 12_000 : 12));
    if (old === undefined && random.chance(0.5)) tree.add(key, value);
    else assert.equal(tree.set(key, value), old);
    model.splice(rank, old === undefined ? 0 : 1, [key, value]);
  } else if (random.chance(0.3)) {
    assert.equal(tree.delete(key), old);
    if (old !== undefined) model.splice(rank, 1);
  } else if (random.chance(0.2)) {
    const count = random.below(random.chance(0.05) ? 400 : 4);
    tree.deleteRange(from, from + count);
    model.splice(from, count);
  } else {
    const to = from + random.below(20);
    assert.deepEqual([tree.get(key), tree.rank(key), tree.range(from, to)], [old, rank, model.slice(from, to)]);
  }
  assert.equal(tree.size, model.length);
}

function filled(count: number, keyOf = numbered, value = "v".repeat(20)): StoredTree {
  const stored = new StoredTree();
  stored.run((tree) => {
    for (let n = 0; n < count; n++) tree.set(keyOf(n), value);
  });
  stored.loaded.clear();
  stored.runs = stored.pageBytesWritten = 0;
  return stored;
}

describe("a tree", () => {
  it.each(Array.from({ length: SEEDS }, (_, seed) => seed))(
    "equals a sorted array and leaks no page (seed %i)",
    (seed) => {
      const random = new Random(seed);
      const pageBytes = 40 + random.below(600);
      const stored = new StoredTree({
        ...TINY,
        pageBytes,
        rootBytes: 30 + random.below(pageBytes),
        maxChildren: 3 + random.below(14),
      });
      const binary = (n: number) => n.toString(2).slice(1).replaceAll("0", "\0").replaceAll("1", "\xff");
      const keyOf =
        [numbered, scattered, binary, (n: number) => "x".repeat(n % 7 === 0 ? 300 : 0) + String(n)][seed % 4] ??
        numbered;
      let model: Model = [];
      for (let commit = 0; commit < 80; commit++) {
        const isLong = random.chance(0.1);
        const steps = 1 + random.below(isLong ? 500 : 12);
        const stepSeed = random.next32();
        if (isLong) stored.run((tree) => tree.range(0, Infinity));
        else if (random.chance(0.3)) stored.loaded.clear();
        model = stored.run((tree) => {
          const [next, again] = [model.slice(), new Random(stepSeed)];
          for (let n = 0; n < steps; n++) step(tree, next, again, keyOf, commit % 40 < 25 ? 0.85 : 0.2);
          return next;
        });
        stored.checkPages();
      }
      assert.deepEqual(
        stored.run((tree) => tree.range(-1, Infinity)),
        model,
      );
      if (seed % 2 === 0) stored.run((tree) => tree.deleteRange(0, Infinity));
      else stored.free(garbageOf(stored.root ?? new Uint8Array()));
      expect(stored.stored.size).toBe(0);
    },
  );

  it("keeps its metadata without elements", () => {
    const stored = new StoredTree();
    stored.run((tree) => (tree.meta = "\0\xff"));
    expect(stored.run((tree) => [tree.meta, tree.size, tree.changes])).toEqual(["\0\xff", 0, 0]);
  });

  const keys = Array.from({ length: 5000 }, (_, n) => numbered(4 * n));
  it.each<[string, (tree: Tree) => unknown]>([
    ["range", (tree) => tree.range(0, Infinity)],
    ["need", (tree) => tree.need(keys)],
    ["seal", (tree) => keys.forEach((key) => tree.add(`${key}+`, "v".repeat(50)))],
  ])("finds the missing pages of a whole level in one run of %s", (_, work) => {
    const stored = filled(20_000);
    stored.run(work);
    expect(stored.runs).toBe(3);
  });

  it("trims a range without reading its pages, and returns to a root alone", () => {
    const stored = filled(50_000);
    stored.run((tree) => tree.deleteRange(5, 49_995));
    expect(stored.loaded.size).toBeLessThanOrEqual(2 * 3); // two paths of three levels
    expect(stored.stored.size).toBe(0);
  });

  it("writes a fraction of a page per random change, also at ten times the size", () => {
    const [small = 0, large = 0] = [15_000, 150_000].map((count) => {
      const stored = filled(count, scattered);
      const random = new Random(1);
      for (let batch = 0; batch < 400; batch++) {
        const changed = Array.from({ length: 64 }, () => scattered(random.below(count)));
        stored.run((tree) => {
          tree.need(changed);
          for (const key of changed) tree.set(key, numbered(batch).padEnd(20));
        });
      }
      return stored.pageBytesWritten / (400 * 64);
    });
    expect(large).toBeLessThan(Math.min(1000, 2.5 * small));
  });

  it("writes a large element once, and frees it with the change that replaces it", () => {
    const stored = new StoredTree();
    for (let n = 0; n < 40; n++) stored.run((tree) => tree.add(numbered(n), "v".repeat(100_000)));
    expect(stored.pageBytesWritten).toBeLessThan(41 * 100_000);
    for (let n = 0; n < 40; n++) stored.run((tree) => tree.set(numbered(n), "small"));
    expect([...stored.stored.values()].filter((page) => page.byteLength > 8192)).toEqual([]);
  });

  const storedBytes = (stored: StoredTree): number =>
    stored.stored.values().reduce((sum, page) => sum + page.byteLength, 0);

  it.for([
    { count: 1000, from: 4000, to: 100, atOnce: 250 },
    { count: 1000, from: 4000, to: 1, atOnce: 1 },
    { count: 2000, from: 900, to: 10, atOnce: 1 },
    { count: 2000, from: 900, to: 10, atOnce: 100 },
    { count: 4000, from: 200, to: 0, atOnce: 7 },
  ])("frees the space of $count values that shrink from $from to $to bytes, $atOnce at once", (shape) => {
    const stored = filled(shape.count, scattered, "v".repeat(shape.from));
    for (let first = 0; first < shape.count; first += shape.atOnce) {
      const keys = Array.from({ length: Math.min(shape.atOnce, shape.count - first) }, (_, n) => scattered(first + n));
      stored.run((tree) => {
        tree.need(keys);
        for (const key of keys) tree.set(key, "v".repeat(shape.to));
      });
    }
    stored.checkPages();
    const fresh = filled(shape.count, scattered, "v".repeat(shape.to));
    expect(storedBytes(stored)).toBeLessThan(2 * storedBytes(fresh) + 32_768);
  });

  it("frees a few values that shrink among many small ones, and rewrites only their paths", () => {
    const stored = filled(20_000, scattered);
    const before = storedBytes(stored);
    for (let n = 0; n < 100; n++) stored.run((tree) => tree.set(scattered(n), "v".repeat(3000)));
    for (let n = 100; n < 3000; n++) stored.run((tree) => tree.set(scattered(n), "w".repeat(20)));
    stored.pageBytesWritten = 0;
    for (let n = 0; n < 100; n++) stored.run((tree) => tree.set(scattered(n), "v".repeat(n % 2 === 0 ? 20 : 1400)));
    expect(storedBytes(stored)).toBeLessThan(1.15 * before + 50 * 1400);
    expect(stored.pageBytesWritten).toBeLessThan(100 * 3 * 8192);
  });

  it("frees pages as single elements are removed", () => {
    const stored = filled(1000, scattered, "v".repeat(2000));
    for (let n = 10; n < 1000; n++) stored.run((tree) => tree.delete(scattered(n)));
    expect(stored.stored.size).toBeLessThan(20);
  });

  it("takes members of 64 KiB with a common prefix, and refuses what no page can hold", () => {
    const stored = filled(30, (n) => numbered(n).padStart(65_536));
    stored.checkPages();
    expect(() => stored.run((tree) => tree.add("k".repeat(66_000), ""))).toThrow(LimitError);
    expect(() => stored.run((tree) => tree.add("k", "v".repeat(1 << 20)))).toThrow(LimitError);
    expect(stored.run((tree) => tree.size)).toBe(30);
  });
});
