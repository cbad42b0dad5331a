// Goal: the four data types keep their stored encodings, and behave as plain arrays and maps do. Method: pinned bytes, and
// seeded operations beside a model.
import { describe, expect, it } from "vitest";
import { Random } from "../../../src/base/random.ts";
import { Hash } from "../../../src/values/structures/hash.ts";
import { List } from "../../../src/values/structures/list.ts";
import { HASH_BYTES, hashed } from "../../../src/values/structures/member-hash.ts";
import { MemberSet } from "../../../src/values/structures/set.ts";
import { SortedSet } from "../../../src/values/structures/sorted-set.ts";
import { Tree } from "../../../src/values/structures/tree.ts";

const emptyTree = (): Tree => Tree.open(null, new Map());
const hex = (bytes: string): string => Buffer.from(bytes, "latin1").toString("hex");
const hashOf = (name: string): string => hex(hashed(name).slice(0, HASH_BYTES));

/** The meta, then the elements. */
function stored(fill: (tree: Tree) => void): string[] {
  const tree = emptyTree();
  fill(tree);
  return [hex(tree.meta), ...tree.range(0, tree.size).map((element) => element.map(hex).join(":"))];
}

describe("the stored form never changes", () => {
  it("of the hash of a name, which has the published values of HalfSipHash", () => {
    expect(["", "\x00", "\x00\x01\x02", "\x00\x01\x02\x03"].map(hashOf)).toEqual([
      "218d1f59b9",
      "be552412f8",
      "ce0f1a45f7",
      "d5e78a175b",
    ]);
    expect(hashOf("a longer name")).toBe("2d542186af");
  });

  it("of a hash", () => {
    const elements = stored((tree) => {
      tree.meta = "\x7f";
      new Hash(tree).set("a", "x");
      new Hash(tree).set("", "y");
    });
    expect(elements).toEqual(["8101", "218d1f59b9:800179", "9af19ddebc61:7f78"]);
  });

  it("of a set", () => {
    expect(stored((tree) => new MemberSet(tree).add("a"))).toEqual(["01", "9af19ddebc61:00"]);
  });

  it("of a list", () => {
    const elements = stored((tree) => {
      const list = new List(tree);
      list.push("right", "c");
      list.push("left", "a");
      list.insert(1, "b");
    });
    expect(elements).toEqual([
      "0fffffffffffff10000000000001",
      "0fffffffffffff:61",
      "0fffffffffffff80:62",
      "10000000000000:63",
    ]);
  });

  it("of a sorted set", () => {
    const elements = stored((tree) => {
      new SortedSet(tree).set("a", -2);
      new SortedSet(tree).set("", 1.5);
    });
    expect(elements).toEqual([
      "",
      "00218d1f59b9:bff8000000000000",
      "009af19ddebc61:3fffffffffffffff",
      "013fffffffffffffff61:",
      "01bff8000000000000:",
    ]);
  });
});

describe("a scan", () => {
  it("returns each lasting member once, among changes and with equal hashes (seed 1)", () => {
    const colliding = ["m389936", "m1214072", "m739027", "m2942117"];
    expect(new Set(colliding.map(hashOf)).size).toBe(2);
    const lasting = [...colliding, ...Array.from({ length: 200 }, (_, at) => `m${at}`)];
    const [set, random] = [new MemberSet(emptyTree()), new Random(1)];
    for (const member of lasting) set.add(member);
    const seen: string[] = [];
    let cursor = 0;
    do {
      const step = set.scan(cursor, 1);
      seen.push(...step.items.filter((member) => member.startsWith("m")));
      cursor = step.cursor;
      set.add(`passing${random.below(100)}`);
      set.delete(`passing${random.below(100)}`);
    } while (cursor !== 0);
    expect(seen.sort()).toEqual(lasting.sort());
  });
});

describe("a list", () => {
  it.each<[string, (size: number) => number]>([
    ["behind the first element", () => 1],
    ["before the last one", (size) => size - 1],
    ["in the middle", (size) => size >> 1],
    ["behind the same inner element", (size) => Math.min(size, 500)],
  ])("keeps its order and moves few elements if all insertions are %s", (_where, indexIn) => {
    const tree = emptyTree();
    const [list, model] = [new List(tree), ["first", "last"]];
    for (const element of model) list.push("right", element);
    for (let step = 0; step < 3000; step++) {
      list.insert(indexIn(model.length), String(step));
      model.splice(indexIn(model.length), 0, String(step));
    }
    expect(list.range(0, list.size)).toEqual(model);
    expect(tree.range(0, tree.size).every(([key]) => key.length <= 32)).toBe(true);
    expect(tree.changes).toBeLessThan(20 * model.length);
  });
});

describe("a sorted set", () => {
  it("orders and counts extreme scores as numbers (seed 1)", () => {
    const scores = [0, 5e-324, 1, 1 - 2 ** -53, 1 + 2 ** -52, Number.MAX_VALUE, Infinity].flatMap((one) => [one, -one]);
    const [set, model, random] = [new SortedSet(emptyTree()), new Map<string, number>(), new Random(1)];
    for (let step = 0; step < 500; step++) {
      const [member, score] = ["\xff".repeat(random.below(20)), scores[random.below(scores.length)] ?? 0];
      if (random.chance(0.3)) expect(set.delete(member)).toBe(model.delete(member));
      else {
        expect(set.set(member, score)).toBe(!model.has(member));
        model.set(member, score + 0);
      }
      const sorted = [...model].sort((a, b) => a[1] - b[1] || a[0].length - b[0].length);
      expect(set.range(0, set.size)).toEqual(sorted);
      expect(set.rank(member) ?? -1).toBe(sorted.findIndex(([name]) => name === member));
      expect(set.rankOfScore(score, "before")).toBe(sorted.filter((one) => one[1] < score).length);
      expect(set.rankOfScore(score, "after")).toBe(sorted.filter((one) => one[1] <= score).length);
    }
  });
});
