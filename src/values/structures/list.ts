/**
 * A list of byte strings in a tree (C12). The encoding is stored, so it never changes:
 *
 *     sort key   the position: an integer in 7 bytes, and a fraction of up to 25 bytes without trailing zeros
 *     value      the element
 *     meta       the lowest integer that a push has taken, and the one above the highest; empty if both are 2^52
 *
 * All numbers are big-endian. A push takes the next integer from meta, so it reads no page. An insertion takes the
 * middle between its neighbours.
 */
import { uint, uintAt } from "./big-endian.ts";
import { chunksOf } from "./elements.ts";
import type { Element } from "./tree-range.ts";
import type { Tree } from "./tree.ts";

export type End = "left" | "right";

const INTEGER_BYTES = 7;
const POSITION_BYTES = 32;
const FIRST_META = uint(2 ** 52, INTEGER_BYTES).repeat(2);

/** The position in units of the smallest fraction. */
function positionOf(element: Element | undefined): bigint {
  let position = 0n;
  for (const byte of (element?.[0] ?? "").padEnd(POSITION_BYTES, "\0"))
    position = (position << 8n) | BigInt(byte.charCodeAt(0));
  return position;
}

function sortKeyOf(position: bigint): string {
  let key = "";
  for (let at = POSITION_BYTES, rest = position; at > 0; at--, rest >>= 8n) {
    const byte = Number(rest & 255n);
    if (byte !== 0 || key !== "" || at <= INTEGER_BYTES) key = String.fromCharCode(byte) + key;
  }
  return key;
}

const valueOf = (element: Element): string => element[1];

export class List {
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  get size(): number {
    return this.#tree.size;
  }

  push(end: End, element: string): void {
    const tree = this.#tree;
    const meta = tree.meta === "" ? FIRST_META : tree.meta;
    const above = meta.slice(INTEGER_BYTES);
    if (end === "left") {
      const lowest = uint(uintAt(meta, 0, INTEGER_BYTES) - 1, INTEGER_BYTES);
      tree.add(lowest, element);
      tree.meta = lowest + above;
    } else {
      tree.add(above, element);
      tree.meta = meta.slice(0, INTEGER_BYTES) + uint(uintAt(above, 0, INTEGER_BYTES) + 1, INTEGER_BYTES);
    }
  }

  /** Removes up to `count` elements, and returns them with the outermost one first. */
  pop(end: End, count: number): string[] {
    const from = end === "left" ? 0 : Math.max(0, this.size - count);
    const popped = this.#tree.range(from, from + count);
    if (popped.length > 1) this.#tree.deleteRange(from, from + popped.length);
    else for (const element of popped) this.#tree.remove(element);
    return (end === "left" ? popped : popped.toReversed()).map(valueOf);
  }

  /** The elements from index `from` to below `to`. */
  range(from: number, to: number): string[] {
    return this.#tree.range(from, to).map(valueOf);
  }

  /** Returns false if the list has no such index. */
  set(index: number, element: string): boolean {
    const [old] = this.#tree.range(index, index + 1);
    if (old !== undefined) this.#tree.replace(old[0], old[1], element);
    return old !== undefined;
  }

  /** Keeps only the elements from index `from` to below `to`. */
  trim(from: number, to: number): void {
    if (to < this.size) this.#tree.deleteRange(to, this.size);
    if (from > 0) this.#tree.deleteRange(0, from);
  }

  /** The indexes of the first `count` occurrences, at least 1, among the `within` elements that are nearest to `end`. */
  find(element: string, end: End, count: number, within = this.size): number[] {
    const indexes: number[] = [];
    let distance = 0;
    for (const chunk of chunksOf(this.#tree, end === "left" ? "forward" : "backward", within)) {
      for (const candidate of chunk) {
        if (candidate[1] === element) indexes.push(end === "left" ? distance : this.size - 1 - distance);
        if (indexes.length >= count) return indexes;
        distance++;
      }
    }
    return indexes;
  }

  /**
   * Removes the `count` occurrences, at least 1, that are nearest to `end`. Returns how many there were. `isTooLong` learns
   * how many elements were examined and found so far. If it returns true, nothing is removed and the result is null.
   */
  remove(
    element: string,
    end: End,
    count: number,
    isTooLong?: (examined: number, found: number) => boolean,
  ): number | null {
    const keys: string[] = [];
    let examined = 0;
    for (const chunk of chunksOf(this.#tree, end === "left" ? "forward" : "backward")) {
      for (const candidate of chunk) if (candidate[1] === element && keys.length < count) keys.push(candidate[0]);
      if (isTooLong?.((examined += chunk.length), keys.length) === true) return null;
      if (keys.length >= count) break;
    }
    for (const key of keys) this.#tree.delete(key);
    return keys.length;
  }

  /**
   * Inserts the element so that it has this index. If no position is free there, some neighbours get new positions at
   * equal distances. The more neighbours move, the wider these distances must be, so that large moves are rare (list
   * labelling; Itai, Konheim and Rodeh, 1981).
   */
  insert(index: number, element: string): void {
    const { size } = this;
    for (let reach = 0, leastGap = 1n; ; reach = 2 * reach + 1, leastGap <<= 6n) {
      const [from, to] = [Math.max(0, index - reach), Math.min(size, index + reach)];
      const around = this.#tree.range(Math.max(0, from - 1), to + 1);
      const low = positionOf(around[0]);
      const gap = (positionOf(around.at(-1)) - low) / BigInt(to - from + 2);
      if (from > 0 && to < size && gap < leastGap) continue;
      const moved = this.range(from, to).toSpliced(index - from, 0, element);
      if (from < to) this.#tree.deleteRange(from, to);
      if (from === 0) for (const one of moved.reverse()) this.push("left", one);
      else if (to === size) for (const one of moved) this.push("right", one);
      else for (const [at, one] of moved.entries()) this.#tree.add(sortKeyOf(low + gap * BigInt(at + 1)), one);
      return;
    }
  }
}
