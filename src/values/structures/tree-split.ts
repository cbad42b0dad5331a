/** The sizes of nodes, and how a node that is too large is divided (C13). */
import type { Changes } from "./changes.ts";
import { type Child, childAt, type TreeNode, treeNode } from "./page.ts";

/** The sizes are not part of the format: a tree can be read and changed with any limits. */
export interface TreeLimits {
  /** Bytes of references and changes in a root, and in a page. A larger element gets a leaf of its own. */
  readonly rootBytes: number;
  readonly pageBytes: number;
  /** At least 3. */
  readonly maxChildren: number;
  /** The largest value that the store takes. */
  readonly maxValueBytes: number;
  /** A job on more elements becomes a task (C41). The steps of a task have sizes in proportion. */
  readonly longElements: number;
  /** A longer string moves into pages when a part of it changes (C40). Infinity while a node could not read it there. */
  readonly plainBytes: number;
}

const PAGE_BYTES = 8192;
/** The highest `plainBytes`. */
export const PLAIN_BYTES = 4 * PAGE_BYTES;

export function treeLimits(maxValueBytes: number): TreeLimits {
  const pageBytes = Math.min(PAGE_BYTES, Math.floor(maxValueBytes / 4));
  return {
    rootBytes: pageBytes >>> 1,
    pageBytes,
    maxChildren: 16,
    maxValueBytes,
    longElements: 8192,
    plainBytes: 4 * pageBytes,
  };
}

/** The usual size of a reference without its key. */
const REFERENCE_BYTES = 24;

export function referenceBytes(children: readonly Child[]): number {
  let bytes = REFERENCE_BYTES * children.length;
  for (let index = 1; index < children.length; index++) bytes += children[index]?.low.length ?? 0;
  return bytes;
}

export function bytesOf(node: TreeNode): number {
  return referenceBytes(node.children) + node.changes.text.length;
}

export function unstored(low: string, node: TreeNode): Child {
  return { low, count: node.count, target: node };
}

/** Three children always fit, however long their keys are. So a split leaves at least two in each part. */
export function childrenFitPage(children: readonly Child[], limits: TreeLimits): boolean {
  if (children.length <= 3) return true;
  return children.length <= limits.maxChildren && referenceBytes(children) <= 0.75 * limits.pageBytes;
}

/** Leaves of about equal size. The first one begins at `low`. */
export function splitLeaf(low: string, elements: Changes, pageBytes: number): Child[] {
  const leaves: Child[] = [];
  for (let from = 0, to = 1; from < elements.length; from = to++) {
    const start = elements.offsetAt(from);
    const rest = elements.text.length - start;
    const goal = start + rest / Math.ceil(rest / pageBytes);
    while (elements.offsetAt(to) < goal && elements.offsetAt(to + 1) <= start + pageBytes) to++;
    const bound = from === 0 ? low : separator(elements.keyAt(from - 1), elements.keyAt(from));
    leaves.push(unstored(bound, treeNode(0, [], elements.slice(from, to))));
  }
  return leaves;
}

/** The shortest key above `below` that is not above `key`. */
function separator(below: string, key: string): string {
  let common = 0;
  while (common < below.length && below.charCodeAt(common) === key.charCodeAt(common)) common++;
  return key.slice(0, common + 1);
}

export function halve(node: TreeNode): { left: TreeNode; bound: string; right: TreeNode } {
  const { height, children, changes } = node;
  const middle = children.length >>> 1;
  const bound = childAt(node, middle).low;
  const cut = changes.lowerBound(bound);
  return {
    left: treeNode(height, children.slice(0, middle), changes.slice(0, cut)),
    bound,
    right: treeNode(height, children.slice(middle), changes.slice(cut)),
  };
}

/** The node that has the elements of two neighbours. The range of `right` begins at `bound`. */
export function join(left: TreeNode, bound: string, right: TreeNode): TreeNode {
  const children = right.children.map((child, index) => (index === 0 ? { ...child, low: bound } : child));
  return treeNode(left.height, left.children.concat(children), left.changes.merge(right.changes));
}
