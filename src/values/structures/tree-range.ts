/**
 * Reads elements by rank. The elements of a leaf's range are the leaf's own, changed by the buffers on the path to it.
 * Each change states its effect on the count, so binary searches find a rank without merging these lists.
 */
import type { Changes } from "./changes.ts";
import { childAt, countBefore, nodeOf, PAGE_MISS, type PageSource, type TreeNode } from "./page.ts";

export type Element = readonly [key: string, value: string];

/** The part of a list of changes that lies in the range of a node. Lists of windows have the newest changes first. */
interface Window {
  readonly changes: Changes;
  from: number;
  readonly to: number;
}

interface Reading {
  readonly pages: PageSource;
  readonly elements: Element[];
  hasMissed: boolean;
  leavesLeft: number;
}

/** Only a leaf with a single element can be larger than a page. It counts as this many. */
const SINGLE_WEIGHT = 8;

/**
 * `pending` are changes above the root, newest first. The ranks are half open and within the tree. The result
 * ends early after `maxLeaves`.
 */
export function readRange(
  root: TreeNode,
  pending: readonly Changes[],
  pages: PageSource,
  from: number,
  to: number,
  maxLeaves: number,
): Element[] {
  const reading: Reading = { pages, elements: [], hasMissed: false, leavesLeft: maxLeaves };
  visit(reading, root, pending.map(whole), from, to);
  if (reading.hasMissed) throw PAGE_MISS;
  return reading.elements;
}

function whole(changes: Changes): Window {
  return { changes, from: 0, to: changes.length };
}

/** Ranks count from the start of the node's range. */
function visit(reading: Reading, node: TreeNode, windows: Window[], from: number, to: number): void {
  const own = whole(node.changes);
  windows.push(own);
  if (node.height === 0) {
    if (reading.hasMissed) return;
    skipTo(windows, from);
    collect(windows.slice(0, -1), own, to - from, reading.elements);
    return;
  }
  let index = 0;
  let rank = 0;
  for (let high = from === 0 ? 0 : node.children.length - 1; index < high;) {
    const middle = (index + high + 1) >>> 1;
    const middleRank = rankOfChild(node, middle, windows);
    if (middleRank > from) high = middle - 1;
    else {
      index = middle;
      rank = middleRank;
    }
  }
  for (; index < node.children.length && rank < to && reading.leavesLeft > 0; index++) {
    const child = childAt(node, index);
    const inner = windowsOfChild(node, index, windows);
    let count = child.count;
    for (const window of inner) count += window.changes.delta(window.from, window.to);
    if (count <= 0) continue;
    const below = nodeOf(child, node.height - 1, reading.pages);
    if (node.height === 1 || below === undefined) reading.leavesLeft -= child.count === 1 ? SINGLE_WEIGHT : 1;
    if (below === undefined) reading.hasMissed = true;
    else visit(reading, below, inner, Math.max(0, from - rank), Math.min(count, to - rank));
    rank += count;
  }
}

function rankOfChild(node: TreeNode, index: number, windows: readonly Window[]): number {
  const { low } = childAt(node, index);
  let rank = countBefore(node.children, index);
  for (const { changes, from, to } of windows) rank += changes.delta(from, changes.lowerBound(low, from, to));
  return rank;
}

function windowsOfChild(node: TreeNode, index: number, windows: readonly Window[]): Window[] {
  const inner: Window[] = [];
  const isLast = index === node.children.length - 1;
  for (const { changes, from, to } of windows) {
    const start = index === 0 ? from : changes.lowerBound(childAt(node, index).low, from, to);
    const end = isLast ? to : changes.lowerBound(childAt(node, index + 1).low, start, to);
    if (start < end) inner.push({ changes, from: start, to: end });
  }
  return inner;
}

/** Starts all windows at the element of this rank: the highest key that has at most `rank` elements below it. */
function skipTo(windows: readonly Window[], rank: number): void {
  const [first] = windows;
  if (first !== undefined && windows.length === 1) {
    first.from += rank;
    return;
  }
  const searches = windows.map((window) => ({ window, low: window.from, high: window.to, found: 0 }));
  for (let left = rank; ;) {
    const widest = searches.reduce((a, b) => (b.high - b.low > a.high - a.low ? b : a));
    if (widest.low === widest.high) return;
    const middle = (widest.low + widest.high) >>> 1;
    const pivot = widest.window.changes.keyAt(middle);
    let below = 0;
    for (const search of searches) {
      const { changes, from } = search.window;
      search.found = search === widest ? middle : changes.find(pivot, search.low, search.high);
      below += changes.delta(from, search.found < 0 ? ~search.found : search.found);
    }
    for (const search of searches) {
      const index = search.found < 0 ? ~search.found : search.found;
      if (below > left) search.high = index;
      else {
        search.window.from = index;
        search.low = search.found < 0 ? index : index + 1;
      }
    }
    if (below <= left) left -= below;
  }
}

/** Merges the window of a leaf with those above it, until `count` elements are found. The newest change of a key counts. */
function collect(above: readonly Window[], own: Window, count: number, elements: Element[]): void {
  for (const end = elements.length + count; elements.length < end;) {
    const lowest = lowestOf(above);
    const last = Math.min(own.to, own.from + end - elements.length);
    // The leaf has most elements. Those before the next change are taken in one go.
    const found = lowest === null ? ~last : own.changes.find(lowest.changes.keyAt(lowest.from), own.from, last);
    const until = found < 0 ? ~found : found;
    own.changes.appendTo(elements, own.from, until);
    own.from = found < 0 ? until : until + 1;
    if (lowest === null || elements.length === end) return;
    lowest.changes.appendTo(elements, lowest.from, ++lowest.from);
  }
}

/** The newest window that begins with the lowest key. Older windows can lose changes that it overrides. */
function lowestOf(windows: readonly Window[]): Window | null {
  let lowest: Window | null = null;
  let key: string | null = null;
  for (const window of windows) {
    if (window.from >= window.to) continue;
    const order =
      lowest === null ? -1 : window.changes.compareAt(window.from, (key ??= lowest.changes.keyAt(lowest.from)));
    if (order === 0) window.from++;
    if (order >= 0) continue;
    lowest = window;
    key = null;
  }
  return lowest;
}
