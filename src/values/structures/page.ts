/**
 * The nodes of a tree, and their stored forms as a root and as a page. docs/internals/structures.md describes the
 * format.
 */
import { assert } from "../../base/assert.ts";
import { isPageKey, isUserKey, type Key, rawKey } from "../../base/key.ts";
import { check, DamagedStructure, FieldReader, toBytes, toByteString, varint, withLength } from "./byte-string.ts";
import { Changes } from "./changes.ts";

/** The first byte gives the format. A later format takes new numbers. */
const ROOT_FORMAT = 1;
const PAGE_FORMAT = 2;
const MAX_HEIGHT = 64;

export interface TreeNode {
  /** 0 for a leaf. */
  readonly height: number;
  /** None in a leaf, at least one otherwise. */
  readonly children: readonly Child[];
  /** The elements of a leaf, or the changes that have not yet moved to the children (C14). */
  readonly changes: Changes;
  /** The number of elements, with the effect of `changes`. */
  readonly count: number;
}

export interface Child {
  /** The child has the keys from here to the next child's `low`. Ignored for the first child, which has no bound. */
  readonly low: string;
  readonly count: number;
  /** The name of a stored page, or a node that is not yet stored. */
  readonly target: Key | TreeNode;
}

/** What the sweep needs to test a page (C15). */
export interface PageOrigin {
  readonly owner: Key;
  /** The owner's stamp on which the attempt that wrote the page was conditional. */
  readonly base: number;
}

export interface Page extends PageOrigin {
  /** A sort key whose path leads through this page in every tree that has the page. */
  readonly probe: string;
  readonly node: TreeNode;
  readonly byteLength: number;
}

export interface PageSource {
  /** Undefined if the page is not at hand. The source notes the name, so that the page is loaded for the next run. */
  get(name: Key): Page | undefined;
  /** Learns of work before it is done, in units of the reading of one element. It may throw PAGE_MISS (C43). */
  spend?(work: number): void;
  /** Learns that an element is added or replaced. */
  onAdded?(): void;
}

export interface NewPage {
  readonly name: Key;
  readonly bytes: Uint8Array;
}

/** A page that a tree no longer reaches. */
export interface Garbage {
  readonly name: Key;
  /** True if the page has children, and all pages below it are garbage too. */
  readonly isSubtree: boolean;
}

/** Thrown when pages are missing. It is a constant, because a stack trace would cost more than the lookup. */
export const PAGE_MISS = new Error("a page of the structure is not loaded");

export function treeNode(height: number, children: readonly Child[], changes: Changes): TreeNode {
  return { height, children, changes, count: countBefore(children, children.length) + changes.delta() };
}

export const EMPTY_LEAF = treeNode(0, [], Changes.NONE);

export function countBefore(children: readonly Child[], index: number): number {
  let count = 0;
  for (let at = 0; at < index; at++) count += children[at]?.count ?? 0;
  return count;
}

export function childAt(node: TreeNode, index: number): Child {
  const child = node.children[index];
  assert(child !== undefined, "the node has a child at this index");
  return child;
}

/** The index of the child whose range has the key. */
export function childIndexOf(node: TreeNode, key: string): number {
  let low = 0;
  let high = node.children.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    if (childAt(node, middle).low <= key) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** The node of a child at this height. Undefined if the source lacks its page. */
export function nodeOf({ target, count }: Child, height: number, pages: PageSource): TreeNode | undefined {
  if (typeof target !== "string") return target;
  const node = pages.get(target)?.node;
  check(node === undefined || (node.height === height && node.count === count), "a page does not fit its parent");
  return node;
}

/** Adds all stored pages of a child at this height to `garbage`, without reading them. */
export function dropChild({ target }: Child, height: number, garbage: Garbage[]): void {
  if (typeof target === "string") garbage.push({ name: target, isSubtree: height > 0 });
  else for (const child of target.children) dropChild(child, height - 1, garbage);
}

export function garbageBelow(node: TreeNode): Garbage[] {
  const garbage: Garbage[] = [];
  for (const child of node.children) dropChild(child, node.height - 1, garbage);
  return garbage;
}

/** `names` has the page of each child. */
export function encodeRoot(meta: string, node: TreeNode, names: readonly Key[]): Uint8Array {
  return toBytes(varint(ROOT_FORMAT) + withLength(meta) + encodeNode(node, names));
}

/** `low` is the lowest key of the node's range. A leaf's range can shrink, so its probe is its first key instead. */
export function encodePage(origin: PageOrigin, low: string, node: TreeNode, names: readonly Key[]): Uint8Array {
  const header = withLength(origin.owner) + varint(origin.base) + withLength(node.height > 0 ? low : "");
  return toBytes(varint(PAGE_FORMAT) + header + encodeNode(node, names));
}

function encodeNode(node: TreeNode, names: readonly Key[]): string {
  check(node.height > 0 || node.changes.onlyAdds, "a change has no element");
  let text = varint(node.height) + varint(names.length);
  for (let index = 0; index < names.length; index++) {
    const { low, count } = childAt(node, index);
    text += (index > 0 ? withLength(low) : "") + varint(count) + withLength(names[index] ?? "");
  }
  return text + varint(node.changes.length) + node.changes.text;
}

/** Stands for the root of a key that was absent, while a restore or import writes its pages. Reading it is an error. */
export const UNFINISHED = "plogdb: the restore or import of this key is not finished";

export function isUnfinished(root: Uint8Array): boolean {
  return root.length === UNFINISHED.length && toByteString(root) === UNFINISHED;
}

/** Throws DamagedStructure unless the bytes are a valid root. */
export function decodeRoot(bytes: Uint8Array): { readonly meta: string; readonly node: TreeNode } {
  const text = toByteString(bytes);
  if (text === UNFINISHED) throw new DamagedStructure(UNFINISHED);
  const reader = new FieldReader().moveTo(text, 0);
  check(reader.varint() === ROOT_FORMAT, "the root has an unknown format");
  return { meta: reader.withLength(), node: decodeNode(reader) };
}

/** Throws DamagedStructure unless the bytes are a valid page. The page does not refer to `bytes`. */
export function decodePage(bytes: Uint8Array): Page {
  const reader = new FieldReader().moveTo(toByteString(bytes), 0);
  check(reader.varint() === PAGE_FORMAT, "a page has an unknown format");
  const owner = rawKey(reader.withLength());
  const base = reader.varint();
  const low = reader.withLength();
  const node = decodeNode(reader);
  check(isUserKey(owner) && node.count > 0, "a page has no owner or no elements");
  return { owner, base, probe: node.height > 0 ? low : node.changes.keyAt(0), node, byteLength: bytes.length };
}

function decodeNode(reader: FieldReader): TreeNode {
  const height = reader.varint();
  const childCount = reader.varint();
  check(height <= MAX_HEIGHT && (height === 0) === (childCount === 0), "the height is invalid");
  const children: Child[] = [];
  for (let index = 0; index < childCount; index++) {
    const low = index > 0 ? reader.withLength() : "";
    const count = reader.varint();
    const target = rawKey(reader.withLength());
    check(index === 0 || low > (children[index - 1]?.low ?? ""), "children are out of order");
    check(count > 0 && isPageKey(target), "a reference is invalid");
    children.push({ low, count, target });
  }
  const changeCount = reader.varint();
  const node = treeNode(height, children, Changes.decode(reader.text.slice(reader.at)));
  check(node.changes.length === changeCount, "changes are missing");
  check(height > 0 ? node.count > 0 : node.changes.onlyAdds, "a change has no element");
  return node;
}
