/** The stored forms of roots and pages, their names, and the cache. */
import { describe, expect, it } from "vitest";
import { slotOfName } from "../../../src/base/hash-slot.ts";
import { isDataKey, isUserKey, pageKey, userKey } from "../../../src/base/key.ts";
import { Random } from "../../../src/base/random.ts";
import { toByteString, toBytes, unlessDamaged } from "../../../src/values/structures/byte-string.ts";
import {
  DamagedStructure,
  decodePage,
  garbageOf,
  PAGE_MISS,
  PageCache,
  PageNames,
  Tree,
  treeLimits,
} from "../../../src/values/structures/tree.ts";

const OWNER = userKey("foo");
const LIMITS = { ...treeLimits(1000), rootBytes: 70, pageBytes: 70, maxChildren: 4 };
const [LONG, LONGER] = ["x".repeat(30), "y".repeat(130)];
const nameOf = (counter: string) => `p\x2f\x96twelve bytes${counter}`;

// Disks and backups hold these bytes, so every later version must read them.
const SMALL_ROOT = "\x01\x00\x00\x00\x02" + "\x02\x01\xff" + "\x06a\x00";
const HEADER = "\x02\x04ufoo\xac\x02";
const LEFT = `${HEADER}\x00\x00\x00\x03\x06a\x011\x06b\x012\x06c\x1e${LONG}`;
const RIGHT = `${HEADER}\x00\x00\x00\x01\x0ade\x82\x01${LONGER}`;
const NODE = `\x01\x02\x03\x10${nameOf("\0")}\x01d\x01\x10${nameOf("\x01")}\x03\x04a\x00\x05b\x013\x06f\x014`;
const ROOT = `\x01\x01m${NODE}`;
const INNER = `${HEADER}\x01a${NODE}`;
const HIGH_ROOT = `\x01\x00\x02\x01\x04\x10${nameOf("\x02")}\x00`;

function open(root: string, pages: readonly string[] = [LEFT, RIGHT, INNER]): Tree {
  const byName = new Map(pages.map((page, at) => [nameOf(String.fromCharCode(at)), decodePage(toBytes(page))]));
  return Tree.open(toBytes(root), byName);
}

const seal = (tree: Tree) =>
  tree.seal({ owner: OWNER, base: 300, names: new PageNames("twelve bytes"), limits: LIMITS });

describe("the format of trees", () => {
  it("is read from fixed bytes", () => {
    expect(open(SMALL_ROOT).range(0, 9)).toEqual(Object.entries({ "": "\xff", a: "" }));
    for (const root of [ROOT, HIGH_ROOT])
      expect(open(root).range(0, 9)).toEqual(Object.entries({ b: "3", c: LONG, de: LONGER, f: "4" }));
    expect(open(ROOT).meta).toBe("m");
    expect(decodePage(toBytes(RIGHT))).toMatchObject({ owner: OWNER, base: 300, probe: "de" });
    expect(decodePage(toBytes(INNER))).toMatchObject({ owner: OWNER, base: 300, probe: "a" });
  });

  it("is written as these bytes", () => {
    const first = Tree.open(null, new Map());
    for (const [key, value] of Object.entries({ a: "1", b: "2", c: LONG, de: LONGER })) first.set(key, value);
    const { root, pages } = seal(first);
    expect(pages.map(({ bytes }) => toByteString(bytes))).toEqual([LEFT, RIGHT]);
    const second = open(toByteString(root));
    second.meta = "m";
    second.delete("a");
    second.set("b", "3");
    second.set("f", "4");
    expect(toByteString(seal(second).root)).toBe(ROOT);
  });

  it("refuses another format, bytes that are cut off, and a page in the wrong place", () => {
    for (let end = 0; end < ROOT.length; end++) expect(() => open(ROOT.slice(0, end))).toThrow(DamagedStructure);
    for (let end = 0; end < LEFT.length; end++)
      expect(() => open(ROOT, [LEFT.slice(0, end)])).toThrow(DamagedStructure);
    expect(() => open(`\x03${ROOT.slice(1)}`)).toThrow("unknown format");
    expect(() => open(ROOT.replace("\x06f", "\x06b"))).toThrow("out of order");
    expect(() => open(ROOT, [RIGHT, LEFT]).get("c")).toThrow("does not fit");
    expect(garbageOf(toBytes("text"))).toEqual([]);
  });

  it("gives no other error than damage or a miss for changed bytes (seed 1)", () => {
    const random = new Random(1);
    const changed = (text: string): string => {
      const at = random.below(3 * text.length);
      return at >= text.length
        ? text
        : text.slice(0, at) + String.fromCharCode(random.below(random.chance(0.5) ? 8 : 256)) + text.slice(at + 1);
    };
    const use = (): unknown => {
      const tree = open(changed(random.chance(0.5) ? ROOT : HIGH_ROOT), [LEFT, RIGHT, INNER].map(changed));
      tree.range(random.below(4), 9);
      tree.deleteRange(1, random.below(4));
      tree.set("bb", LONGER);
      return seal(tree);
    };
    let damaged = 0;
    for (let round = 0; round < 5000; round++) {
      try {
        if (unlessDamaged(use) === null) damaged++;
      } catch (error) {
        expect(error).toBe(PAGE_MISS);
      }
    }
    expect(damaged).toBeGreaterThan(500);
  });
});

describe("names of pages", () => {
  it("have their owner's slot, are hidden, and never repeat", () => {
    const names = new PageNames("{a tag} here");
    const sources = [names, new PageNames(names.fork()), new PageNames(names.fork())];
    const all = sources.flatMap((source) => Array.from({ length: 300 }, () => source.next(OWNER)));
    expect(new Set(all).size).toBe(900);
    expect(all.every((name) => slotOfName(name) === slotOfName(OWNER) && isDataKey(name) && !isUserKey(name))).toBe(
      true,
    );
  });
});

describe("the page cache", () => {
  it("drops the least recently used page at its limit", () => {
    const cache = new PageCache(1000);
    const page = decodePage(toBytes(LEFT));
    const [a, b, c] = [pageKey(0, "a"), pageKey(0, "b"), pageKey(0, "c")];
    for (const name of [a, b, b]) cache.set(name, page);
    cache.get(a);
    cache.set(c, page);
    expect([a, b, c].map((name) => cache.get(name))).toEqual([page, undefined, page]);
    for (const name of [a, b, c]) cache.delete(name);
    expect(cache.bytes).toBe(0);
  });
});
