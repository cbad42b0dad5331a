/** A tree with its pages in a map. It loads pages only after a miss, and frees garbage at once. */
import assert from "node:assert/strict";
import { type Key, userKey } from "../../../src/base/key.ts";
import { childIndexOf, decodeRoot, garbageBelow, type TreeNode } from "../../../src/values/structures/page.ts";
import {
  decodePage,
  type Garbage,
  type Page,
  PAGE_MISS,
  PageNames,
  Tree,
  treeLimits,
  type TreeLimits,
} from "../../../src/values/structures/tree.ts";

export const TINY: TreeLimits = { ...treeLimits(1 << 20), rootBytes: 96, pageBytes: 160, maxChildren: 4 };

export class StoredTree {
  readonly stored = new Map<Key, Page>();
  readonly loaded = new Set<Key>();
  readonly #names = new PageNames("twelve bytes");
  root: Uint8Array | null = null;
  limits: TreeLimits;
  runs = 0;
  pageBytesWritten = 0;

  constructor(limits = treeLimits(1 << 20)) {
    this.limits = limits;
  }

  /** Repeats `work` until no page is missing, and commits its changes. */
  run<R>(work: (tree: Tree) => R): R {
    for (;;) {
      const missed: Key[] = [];
      const get = (name: Key) => (this.loaded.has(name) ? this.#page(name) : void missed.push(name));
      this.runs++;
      try {
        const tree = Tree.open(this.root, { get });
        const result = work(tree);
        if (tree.changes > 0) this.#commit(tree);
        assert.equal(missed.length, 0);
        return result;
      } catch (error) {
        if (error !== PAGE_MISS) throw error;
        assert(missed.length > 0);
        for (const name of missed) this.loaded.add(name);
      }
    }
  }

  free(garbage: readonly Garbage[]): void {
    for (const { name, isSubtree } of garbage) {
      if (isSubtree) this.free(garbageBelow(this.#page(name).node));
      assert(this.stored.delete(name), "a page is freed once");
    }
  }

  /** Every stored page lies on the path of its probe, and has stored children. */
  checkPages(): void {
    if (this.root === null) return;
    const root = decodeRoot(this.root).node;
    for (const { name } of garbageBelow(root)) this.#page(name);
    for (const page of this.stored.values()) {
      let node: TreeNode = root;
      while (node.height > page.node.height)
        node = this.#page(node.children[childIndexOf(node, page.probe)]?.target as Key).node;
      assert(node === page.node, "the root reaches every stored page");
      assert(node.children.length <= this.limits.maxChildren);
      assert(node.changes.length === 1 || node.changes.text.length <= this.limits.pageBytes);
      for (const { name } of garbageBelow(node)) this.#page(name);
    }
  }

  #commit(tree: Tree): void {
    const { root, pages, garbage } = tree.seal({
      owner: userKey("k"),
      base: 7,
      names: this.#names,
      limits: this.limits,
    });
    assert(root.length <= this.limits.rootBytes + tree.meta.length + 16);
    for (const { name, bytes } of pages) {
      this.stored.set(name, decodePage(bytes));
      this.loaded.add(name);
      this.pageBytesWritten += bytes.length;
    }
    this.root = root;
    this.free(garbage);
  }

  #page(name: Key): Page {
    const page = this.stored.get(name);
    assert(page !== undefined, "a reachable page is stored");
    return page;
  }
}
