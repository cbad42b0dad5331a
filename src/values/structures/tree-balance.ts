/**
 * Brings a changed tree within its limits: it moves buffered changes down, and splits and merges nodes (C13, C14). It
 * changes no node, but makes new ones. After a missing page it continues elsewhere, so that one pass finds many misses.
 */
import { Changes } from "./changes.ts";
import {
  type Child,
  dropChild,
  EMPTY_LEAF,
  type Garbage,
  nodeOf,
  PAGE_MISS,
  type PageSource,
  type TreeNode,
  treeNode,
} from "./page.ts";
import {
  bytesOf,
  childrenFitPage,
  halve,
  join,
  referenceBytes,
  splitLeaf,
  type TreeLimits,
  unstored,
} from "./tree-split.ts";

/** A child, and the indexes of the buffered changes in its range. */
interface Share {
  readonly child: Child;
  readonly from: number;
  readonly to: number;
  readonly bytes: number;
  /** The child's elements after these changes. */
  readonly count: number;
  moves: boolean;
}

/** What the changes of a working copy have freed. A buffered change does not show the size of the element below it. */
export interface Freed {
  /** The changes of these keys move down to their leaves. */
  readonly urgentKeys: Set<string>;
  /** The most by which the value of any other key has shrunk. */
  shrunkBytes: number;
}

/**
 * How much space of old values the changes for one child may keep in use, in pages. A leaf with nothing else must be small
 * enough to merge with its neighbour.
 */
const MOST_HIDDEN_PAGES = { leaf: 1 / 16, inner: 1 } as const;

export class Balancer {
  readonly #pages: PageSource;
  readonly #limits: TreeLimits;
  readonly #freed: Freed | null;
  readonly #garbage: Garbage[];
  readonly #balanced = new Set<TreeNode>();
  #misses = 0;

  /** Replaced pages are added to `garbage`. */
  constructor(pages: PageSource, limits: TreeLimits, freed: Freed | null, garbage: Garbage[]) {
    this.#pages = pages;
    this.#limits = limits;
    this.#freed = freed;
    this.#garbage = garbage;
  }

  /** A root with the same elements, below which no node is empty or too large. */
  root(changed: TreeNode): TreeNode {
    const { rootBytes } = this.#limits;
    for (let node = changed; ;) {
      if (node.height > 0) node = this.#flush(node, rootBytes);
      if (this.#misses > 0) throw PAGE_MISS;
      if (node.count === 0) return EMPTY_LEAF;
      const lower = this.#withoutLevel(node);
      if (lower !== null) node = lower;
      else if (!this.#canBeRoot(node)) node = treeNode(node.height + 1, this.#balance("", node), Changes.NONE);
      else if (bytesOf(node) <= rootBytes || node.changes.length === 0) return node;
    }
  }

  #canBeRoot({ height, children, changes }: TreeNode): boolean {
    const { rootBytes, maxChildren } = this.#limits;
    if (height === 0) return changes.text.length <= rootBytes;
    return children.length === 1 || (children.length <= maxChildren && referenceBytes(children) <= 0.75 * rootBytes);
  }

  /** The only child as the root, if it is being rewritten and is small enough. */
  #withoutLevel(root: TreeNode): TreeNode | null {
    const only = root.children[0]?.target;
    if (root.children.length !== 1 || typeof only !== "object") return null;
    const lower = treeNode(only.height, only.children, only.changes.merge(root.changes));
    return this.#canBeRoot(lower) ? lower : null;
  }

  /** The pages that replace a node whose range begins at `low`. */
  #balance(low: string, node: TreeNode): Child[] {
    const { pageBytes } = this.#limits;
    const misses = this.#misses;
    let parts: Child[];
    if (node.height === 0) parts = splitLeaf(low, node.changes, pageBytes);
    else if (childrenFitPage(node.children, this.#limits)) {
      const flushed = this.#flush(node, pageBytes);
      if (flushed !== node && this.#misses === misses) return this.#balance(low, flushed);
      parts = node.count === 0 ? [] : [unstored(low, node)];
    } else {
      const { left, bound, right } = halve(node);
      return this.#balance(low, left).concat(this.#balance(bound, right));
    }
    for (const { target } of parts) if (typeof target !== "string") this.#balanced.add(target);
    return parts;
  }

  /** Moves changes to children until the rest fits. Returns the same node if there is nothing to do. */
  #flush(node: TreeNode, maxBytes: number): TreeNode {
    const shares = this.#sharesOf(node, maxBytes);
    if (!shares.some((share) => share.moves)) return node;
    const { height, changes } = node;
    const misses = this.#misses;
    const children = shares.flatMap(({ child, from, to, count, moves }) => {
      if (!moves) return [child];
      if (count > 0) return this.#rewrite(child, height - 1, changes.slice(from, to));
      dropChild(child, height - 1, this.#garbage);
      return [];
    });
    const kept = shares.filter((share) => !share.moves).map(({ from, to }) => changes.slice(from, to));
    return treeNode(
      height,
      this.#misses > misses ? children : this.#mergeSmall(children, height - 1),
      Changes.concat(kept),
    );
  }

  #sharesOf(node: TreeNode, maxBytes: number): Share[] {
    const { children, changes } = node;
    let excess = bytesOf(node) - maxBytes;
    let to = 0;
    const shares = children.map((child, index): Share => {
      const from = to;
      const next = children[index + 1];
      to = next === undefined ? changes.length : changes.lowerBound(next.low, from);
      const bytes = changes.offsetAt(to) - changes.offsetAt(from);
      const count = child.count + changes.delta(from, to);
      const isCut = typeof child.target !== "string" && !this.#balanced.has(child.target);
      // Removals are small, so they could stay in a buffer permanently while their elements fill the disk.
      const moves = isCut || 2 * count <= child.count || this.#freesSpace(node, child, from, to);
      if (moves) excess -= bytes;
      return { child, from, to, bytes, count, moves };
    });
    if (excess <= 0) return shares;
    for (const share of shares.toSorted((a, b) => b.bytes - a.bytes)) {
      if (excess <= 0 || share.bytes === 0) break;
      if (!share.moves) excess -= share.bytes;
      share.moves = true;
    }
    return shares;
  }

  /**
   * Whether the changes for a child keep too much space of old values in use. While values shrink, the other buffered
   * replacements are taken to have shrunk as much, as far as the child's pages can hold such elements.
   */
  #freesSpace({ changes, height }: TreeNode, child: Child, from: number, to: number): boolean {
    if (this.#freed === null) return false;
    const { urgentKeys, shrunkBytes } = this.#freed;
    let replaced = 0;
    for (let index = from; index < to; index++) {
      if (urgentKeys.size > 0 && urgentKeys.has(changes.keyAt(index))) return true;
      if (changes.deltaAt(index) === 0) replaced++;
    }
    const { pageBytes, maxChildren } = this.#limits;
    const mostElementBytes = (pageBytes * maxChildren ** (height - 1)) / child.count;
    const hiddenBytes = replaced * Math.min(shrunkBytes, mostElementBytes);
    return hiddenBytes >= pageBytes * (height === 1 ? MOST_HIDDEN_PAGES.leaf : MOST_HIDDEN_PAGES.inner);
  }

  #rewrite(child: Child, height: number, changes: Changes): Child[] {
    const old = this.#load(child, height);
    if (old === undefined) return [child];
    const parts = this.#balance(child.low, treeNode(height, old.children, old.changes.merge(changes)));
    if (typeof child.target !== "string") return parts;
    // A large element keeps its page when it gets neighbours.
    const same = parts.find(
      ({ target }) => height === 0 && typeof target !== "string" && target.changes.text === old.changes.text,
    );
    if (same === undefined) this.#retire(child);
    return parts.map((part) => (part === same ? { ...part, target: child.target } : part));
  }

  /** Merges each new node below a quarter of its size with a neighbour, if both fit one page. */
  #mergeSmall(children: readonly Child[], height: number): Child[] {
    const merged: Child[] = [];
    for (const right of children) {
      const left = merged.at(-1);
      const isWanted = left !== undefined && (this.#isSmall(left) || this.#isSmall(right));
      const both = isWanted ? this.#joined(left, right, height) : null;
      if (left === undefined || both === null) merged.push(right);
      else {
        this.#retire(left);
        this.#retire(right);
        merged.pop();
        // Small children of both may have become neighbours.
        const node = treeNode(height, this.#mergeSmall(both.children, height - 1), both.changes);
        for (const part of this.#balance(left.low, node)) merged.push(part);
      }
    }
    return merged;
  }

  #isSmall({ target }: Child): boolean {
    if (typeof target === "string") return false;
    if (target.height === 0) return 4 * bytesOf(target) < this.#limits.pageBytes;
    return target.children.length < Math.max(2, this.#limits.maxChildren / 4);
  }

  #joined(left: Child, right: Child, height: number): TreeNode | null {
    const first = this.#load(left, height);
    const second = this.#load(right, height);
    if (first === undefined || second === undefined) return null;
    if (height === 0 && bytesOf(first) + bytesOf(second) > this.#limits.pageBytes) return null;
    const both = join(first, right.low, second);
    return childrenFitPage(both.children, this.#limits) ? both : null;
  }

  #load(child: Child, height: number): TreeNode | undefined {
    const node = nodeOf(child, height, this.#pages);
    if (node === undefined) this.#misses++;
    return node;
  }

  #retire({ target }: Child): void {
    if (typeof target === "string") this.#garbage.push({ name: target, isSubtree: false });
  }
}
