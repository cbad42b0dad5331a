// The tree finds what a plain set of prefixes finds.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { PrefixTree } from "../../src/services/keys/prefix-tree.ts";

const name = fc.string({ unit: fc.constantFrom("a", "b"), maxLength: 5 });

it("finds the items under all prefixes of a name, after any additions and deletions", async () => {
  const holds = fc.property(fc.array(fc.tuple(fc.boolean(), name), { size: "medium" }), name, (changes, wanted) => {
    const tree = new PrefixTree<string>();
    const present = new Set<string>();
    for (const [adds, prefix] of changes) {
      tree[adds ? "add" : "delete"](prefix, prefix);
      present[adds ? "add" : "delete"](prefix);
    }
    expect(tree.find(wanted)).toEqual([...present].filter((prefix) => wanted.startsWith(prefix)).sort());
  });
  await fc.assert(holds);
});
