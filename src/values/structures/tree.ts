/**
 * The ordered map of byte strings in which every structure is stored: a copy-on-write Bε-tree (Brodal and Fagerberg,
 * 2003) whose references count their elements (C12 to C14). A `Tree` is a working copy. It collects changes above an
 * immutable root, and `seal` turns them into a new root and new pages. It knows no data types and does no I/O.
 *
 * A method that lacks pages asks the source for all that it can name, and throws PAGE_MISS. It has then changed nothing.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { LimitError } from "../errors.ts";
import { unlessDamaged } from "./byte-string.ts";
import { type Change, Changes, combined, type Delta } from "./changes.ts";
import type { PageNames } from "./page-names.ts";
import {
  type Child,
  childAt,
  childIndexOf,
  countBefore,
  decodeRoot,
  dropChild,
  EMPTY_LEAF,
  encodePage,
  encodeRoot,
  type Garbage,
  garbageBelow,
  type NewPage,
  nodeOf,
  PAGE_MISS,
  type PageOrigin,
  type PageSource,
  type TreeNode,
  treeNode,
} from "./page.ts";
import { Balancer, type Freed } from "./tree-balance.ts";
import { type Element, readRange } from "./tree-range.ts";
import { type TreeLimits, unstored } from "./tree-split.ts";
import { imageOfNode, nodeOfImage, type TreeImage } from "./tree-image.ts";

export { DamagedStructure } from "./byte-string.ts";
export { PageCache } from "./page-cache.ts";
export { PageNames } from "./page-names.ts";
export { decodePage, type Garbage, type NewPage, type Page, PAGE_MISS, type PageSource } from "./page.ts";
export { type TreeLimits, treeLimits } from "./tree-split.ts";

export const MAX_META_BYTES = 128;
/** A field or member of 64 KiB, and what a type puts before it. */
const MAX_KEY_BYTES = 65_536 + 64;
/** An upper bound for the numbers and names in a page that has one element or three children. */
const PAGE_OVERHEAD_BYTES = 160;
/** The space of a larger element is freed by the change that removes it, and not when a buffer fills. */
const LARGE_ELEMENT_BYTES = 8192;
/** So is that of a value which shrinks to less than half, and by this much. */
const LARGE_SHRINK_BYTES = 1024;
/** Up to this many elements of a range are removed one by one, which usually writes no page. */
const SHORT_RANGE = 64;
/** A lookup or a change takes as long as reading this many elements in order. */
const RANDOM_WORK = 2;
/** So many bytes take their reader as long as one more element. */
const BYTES_PER_WORK = 256;

export interface SealOptions extends PageOrigin {
  readonly names: PageNames;
  readonly limits: TreeLimits;
}

export interface Sealed {
  readonly root: Uint8Array;
  /** They must be stored before the root (C16). */
  readonly pages: NewPage[];
  /** What the old root reaches and the new one does not. */
  readonly garbage: Garbage[];
}

export class Tree {
  readonly #pages: PageSource;
  #root: TreeNode;
  #meta: string;
  #size: number;
  #changes = 0;
  #changedBytes = 0;
  /** The newest changes. They are sorted only when a rank is needed. */
  #unsorted: Map<string, Change> | null = null;
  /** Older changes, newest first. Each list is over twice as long as the one before it (Bentley and Saxe, 1980). */
  #sorted: Changes[] = [];
  #freed: Freed | null = null;
  readonly #garbage: Garbage[] = [];
  #longestKey = 0;
  #longestElement = 0;

  private constructor(root: TreeNode, meta: string, pages: PageSource) {
    this.#root = root;
    this.#meta = meta;
    this.#size = root.count;
    this.#pages = pages;
  }

  /** Null opens an empty tree. Throws DamagedStructure if the root is invalid. */
  static open(root: Uint8Array | null, pages: PageSource): Tree {
    if (root === null) return new Tree(EMPTY_LEAF, "", pages);
    const { node, meta } = decodeRoot(root);
    return new Tree(node, meta, pages);
  }

  static ofImage({ root, meta, longest }: TreeImage, pages: PageSource): Tree {
    const tree = new Tree(nodeOfImage(root), meta, pages);
    [tree.#longestKey, tree.#longestElement] = longest;
    return tree;
  }

  image(): TreeImage {
    return {
      root: imageOfNode(this.#changedRoot()),
      meta: this.#meta,
      longest: [this.#longestKey, this.#longestElement],
    };
  }

  /** The pages that removed ranges have cut off. */
  get garbage(): readonly Garbage[] {
    return this.#garbage;
  }

  /** The levels of pages below the root. */
  get height(): number {
    return this.#root.height;
  }

  /** The size of the changes of single elements. */
  get changedBytes(): number {
    return this.#changedBytes;
  }

  get size(): number {
    return this.#size;
  }

  /** Rises with every change of an element or of `meta`. */
  get changes(): number {
    return this.#changes;
  }

  /** Up to 128 bytes in the root, for the data type. */
  get meta(): string {
    return this.#meta;
  }

  set meta(meta: string) {
    assert(meta.length <= MAX_META_BYTES, "the metadata of a type fit the root");
    if (meta !== this.#meta) this.#changes++;
    this.#meta = meta;
  }

  get(key: string): string | undefined {
    const value = this.#lookUp(key);
    if (value === null) throw PAGE_MISS;
    return value;
  }

  /** Reports the missing pages of many lookups at once. */
  need(keys: readonly string[]): void {
    if (this.#root.height === 0) return;
    this.#pages.spend?.(RANDOM_WORK * keys.length);
    let hasMissed = false;
    for (const key of keys) if (this.#lookUp(key) === null) hasMissed = true;
    if (hasMissed) throw PAGE_MISS;
  }

  /** Returns the old value. */
  set(key: string, value: string): string | undefined {
    const old = this.get(key);
    this.replace(key, old, value);
    return old;
  }

  /** Like `set` for a key whose value is known. It reads no page. */
  replace(key: string, old: string | undefined, value: string): void {
    if (old === value) this.#changes++;
    else this.#change(key, old, value);
  }

  /** Like `set` for a key that is certainly absent. It reads no page. */
  add(key: string, value: string): void {
    this.#change(key, undefined, value);
  }

  /** A faster `add` for many elements whose keys ascend. */
  addSorted(elements: readonly Element[]): void {
    for (const [key, value] of elements) this.#measure(key, value);
    this.#pending();
    this.#addNewest(Changes.adding(elements));
    this.#size += elements.length;
    this.#changes += elements.length;
  }

  /** Returns the old value. */
  delete(key: string): string | undefined {
    const old = this.get(key);
    if (old !== undefined) this.#change(key, old, undefined);
    return old;
  }

  /** Like `delete` for an element that is certainly present. It reads no page. */
  remove([key, value]: Element): void {
    this.#change(key, value, undefined);
  }

  /** The number of elements below `key`. */
  rank(key: string): number {
    let rank = 0;
    for (const changes of this.#pending()) rank += changes.delta(0, changes.lowerBound(key));
    for (let node = this.#root; ;) {
      rank += node.changes.delta(0, node.changes.lowerBound(key));
      if (node.height === 0) return rank;
      const index = childIndexOf(node, key);
      rank += countBefore(node.children, index);
      node = this.#below(node, childAt(node, index));
    }
  }

  /** The elements in a half-open range of ranks, which may reach beyond the tree. They end after `maxLeaves`. */
  range(fromRank: number, toRank: number, maxLeaves = Infinity): readonly Element[] {
    const from = Math.max(0, fromRank);
    const to = Math.min(this.#size, toRank);
    if (from >= to) return [];
    this.#pages.spend?.(to - from);
    const elements = readRange(this.#root, this.#pending(), this.#pages, from, to, maxLeaves);
    let bytes = 0;
    for (const element of elements) bytes += element[0].length + element[1].length;
    this.#pages.spend?.(Math.floor(bytes / BYTES_PER_WORK));
    return elements;
  }

  /** Of a long range, it reads only the pages at both ends. */
  deleteRange(fromRank: number, toRank: number): void {
    const from = Math.max(0, fromRank);
    const to = Math.min(this.#size, toRank);
    // A cut copies the pending changes, so it must remove a fair share of them.
    if (to - from <= Math.max(SHORT_RANGE, (this.#pending().at(-1)?.length ?? 0) / SHORT_RANGE)) {
      for (const [key, value] of this.range(from, to)) this.#change(key, value, undefined);
      return;
    }
    const first = this.range(from, from + 1)[0]?.[0] ?? "";
    const last = this.range(to - 1, to)[0]?.[0] ?? "";
    const garbage: Garbage[] = [];
    this.#root = this.#cut(this.#root, first, last, garbage);
    for (const item of garbage) this.#garbage.push(item);
    this.#sorted = this.#sorted.map((changes) => changes.without(first, last));
    this.#size -= to - from;
    this.#changes++;
  }

  /**
   * The stored form of the tree. Each call names its pages anew, and leaves the working copy as it is. Throws LimitError
   * if an element is too large.
   */
  seal(at: SealOptions): Sealed {
    this.#checkLimits(at);
    let root = this.#changedRoot();
    const garbage = this.#garbage.slice();
    if (root.height > 0 || root.changes.text.length > at.limits.rootBytes) {
      root = new Balancer(this.#pages, at.limits, this.#freed, garbage).root(root);
    }
    const pages: NewPage[] = [];
    return { root: encodeRoot(this.#meta, root, storeChildren(root, "", at, pages)), pages, garbage };
  }

  #changedRoot(): TreeNode {
    const { height, children, changes } = this.#root;
    let pending = Changes.NONE;
    for (const older of this.#pending()) pending = older.merge(pending);
    return treeNode(height, children, changes.merge(pending));
  }

  /** An inner page may have to hold three keys, so no later change fails because of an element that was accepted. */
  #checkLimits({ limits, owner }: SealOptions): void {
    const maxElement = Math.max(0, limits.maxValueBytes - owner.length - PAGE_OVERHEAD_BYTES);
    const maxKey = Math.min(MAX_KEY_BYTES, Math.floor(maxElement / 3));
    if (this.#longestKey > maxKey) {
      throw new LimitError(
        `a field or member is too long: the limit is ${maxKey === MAX_KEY_BYTES ? "64 KiB" : "a third of storage.maxValue"}`,
      );
    }
    if (this.#longestElement > maxElement) {
      throw new LimitError(`an element is too large: storage.maxValue allows about ${maxElement} bytes`);
    }
  }

  /** Null if a page is missing. */
  #lookUp(key: string): string | undefined | null {
    const change = this.#unsorted?.get(key);
    if (change !== undefined) return change.delta < 0 ? undefined : change.value;
    for (const changes of this.#sorted) {
      const index = changes.find(key);
      if (index >= 0) return changes.valueAt(index);
    }
    for (let node: TreeNode | undefined = this.#root; node !== undefined;) {
      const index = node.changes.find(key);
      if (index >= 0) return node.changes.valueAt(index);
      if (node.height === 0) return undefined;
      node = nodeOf(childAt(node, childIndexOf(node, key)), node.height - 1, this.#pages);
    }
    return null;
  }

  #measure(key: string, value: string): void {
    this.#pages.onAdded?.();
    this.#changedBytes += key.length + value.length;
    this.#longestKey = Math.max(this.#longestKey, key.length);
    this.#longestElement = Math.max(this.#longestElement, key.length + value.length);
  }

  #change(key: string, old: string | undefined, value: string | undefined): void {
    this.#pages.spend?.(RANDOM_WORK);
    const own: Delta = value === undefined ? -1 : old === undefined ? 1 : 0;
    if (value === undefined) this.#changedBytes += key.length;
    else this.#measure(key, value);
    if (old !== undefined) this.#noteFreed(key, old, value);
    this.#unsorted ??= new Map();
    const earlier = this.#unsorted.get(key);
    const delta = earlier === undefined ? own : combined(earlier.delta, own);
    if (delta === null) this.#unsorted.delete(key);
    else this.#unsorted.set(key, { delta, value: value ?? "" });
    this.#size += own;
    this.#changes++;
  }

  #noteFreed(key: string, old: string, value: string | undefined): void {
    const shrunkBytes = value !== undefined && 2 * value.length < old.length ? old.length - value.length : 0;
    const isUrgent = key.length + old.length > LARGE_ELEMENT_BYTES || shrunkBytes >= LARGE_SHRINK_BYTES;
    if (!isUrgent && shrunkBytes === 0) return;
    this.#freed ??= { urgentKeys: new Set(), shrunkBytes: 0 };
    if (isUrgent) this.#freed.urgentKeys.add(key);
    else this.#freed.shrunkBytes = Math.max(this.#freed.shrunkBytes, shrunkBytes);
  }

  /** All changes above the root as sorted lists, newest first. */
  #pending(): readonly Changes[] {
    if (this.#unsorted !== null) this.#addNewest(Changes.sorted(this.#unsorted));
    this.#unsorted = null;
    return this.#sorted;
  }

  #addNewest(changes: Changes): void {
    let newest = changes;
    while (this.#sorted[0] !== undefined && this.#sorted[0].length <= 2 * newest.length) {
      newest = this.#sorted[0].merge(newest);
      this.#sorted.shift();
    }
    this.#sorted.unshift(newest);
  }

  #below(parent: TreeNode, child: Child): TreeNode {
    const node = nodeOf(child, parent.height - 1, this.#pages);
    if (node === undefined) throw PAGE_MISS;
    return node;
  }

  /**
   * The node without the keys from `first` to `last`. `hasFirst` and `hasLast` say whether these keys are in the node's
   * range. The children at both ends stay, even if they are empty, so no key outside the cut changes its path.
   */
  #cut(node: TreeNode, first: string, last: string, garbage: Garbage[], hasFirst = true, hasLast = true): TreeNode {
    const from = hasFirst ? childIndexOf(node, first) : -1;
    const to = hasLast ? childIndexOf(node, last) : Infinity;
    const children = node.children.flatMap((child, index) => {
      if (index < from || index > to) return [child];
      if (index > from && index < to) {
        dropChild(child, node.height - 1, garbage);
        return [];
      }
      if (typeof child.target === "string") garbage.push({ name: child.target, isSubtree: false });
      return [
        unstored(child.low, this.#cut(this.#below(node, child), first, last, garbage, index === from, index === to)),
      ];
    });
    return treeNode(node.height, children, node.changes.without(first, last));
  }
}

/** Adds the new nodes below a node to `pages`, and returns the names of its children. Its range begins at `low`. */
function storeChildren(node: TreeNode, low: string, at: SealOptions, pages: NewPage[]): Key[] {
  return node.children.map(({ target, low: own }, index) => {
    if (typeof target === "string") return target;
    const bound = index === 0 ? low : own;
    const bytes = encodePage(at, bound, target, storeChildren(target, bound, at, pages));
    if (bytes.length > at.limits.maxValueBytes)
      throw new LimitError("a page of the structure exceeds storage.maxValue");
    const name = at.names.next(at.owner);
    pages.push({ name, bytes });
    return name;
  });
}

/** All pages of a tree that was deleted or replaced. The pages of an invalid root are left to the sweep. */
export function garbageOf(root: Uint8Array): Garbage[] {
  return unlessDamaged(() => garbageBelow(decodeRoot(root).node)) ?? [];
}
