/**
 * A hash in a tree (C12). Fields and values are byte strings. The encoding is stored, so it never changes:
 *
 *     sort key   the hash of the field (member-hash.ts), the field
 *     value      the serial number of the field, the value
 *     meta       the next serial number; empty for 0
 *
 * Serial numbers give the order of insertion. They are written in LEB128: seven bits in a byte, the lowest first.
 */
import { varint } from "./byte-string.ts";
import { areFewAnd, COMPACT_BYTES } from "./elements.ts";
import { HASH_BYTES, hashed, scanHashed, type ScanStep } from "./member-hash.ts";
import type { Element } from "./tree-range.ts";
import type { Tree } from "./tree.ts";

export type Field = readonly [field: string, value: string];

/** Up to this size, a hash is shown in the order of insertion, as in Redis. */
export const ORDERED_FIELDS = 512;

function serialBytes(stored: string): number {
  let bytes = 1;
  while (stored.charCodeAt(bytes - 1) >= 128) bytes++;
  return bytes;
}

function serialOf(stored: string): number {
  let serial = 0;
  for (let at = serialBytes(stored) - 1; at >= 0; at--) serial = serial * 128 + (stored.charCodeAt(at) & 127);
  return serial;
}

/** Serial numbers have gaps only where fields were deleted, so they can usually serve as indexes. */
function bySerial(elements: readonly Element[]): Element[] {
  const places = new Array<Element | undefined>(2 * elements.length);
  const others: { readonly serial: number; readonly element: Element }[] = [];
  for (const element of elements) {
    const serial = serialOf(element[1]);
    if (serial < places.length && places[serial] === undefined) places[serial] = element;
    else others.push({ serial, element });
  }
  const sorted = places.filter((element) => element !== undefined);
  for (const { element } of others.toSorted((a, b) => a.serial - b.serial)) sorted.push(element);
  return sorted;
}

export const fieldOf = ([key, stored]: Element): Field => [key.slice(HASH_BYTES), stored.slice(serialBytes(stored))];

export class Hash {
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  get size(): number {
    return this.#tree.size;
  }

  /** Names the missing pages of all these fields at once. Call it before a loop over them. */
  need(fields: readonly string[]): void {
    if (fields.length > 1 && this.size > 0) this.#tree.need(fields.map(hashed));
  }

  get(field: string): string | undefined {
    const stored = this.#tree.get(hashed(field));
    return stored?.slice(serialBytes(stored));
  }

  /** Returns true if the field is new. */
  set(field: string, value: string): boolean {
    const key = hashed(field);
    const stored = this.#tree.get(key);
    this.#store(key, stored, value);
    return stored === undefined;
  }

  /** Like `get` and `set`, with one lookup. Returns the new value. If `next` throws, nothing changes. */
  update(field: string, next: (old: string | undefined) => string): string {
    const key = hashed(field);
    const stored = this.#tree.get(key);
    const value = next(stored?.slice(serialBytes(stored)));
    this.#store(key, stored, value);
    return value;
  }

  #store(key: string, stored: string | undefined, value: string): void {
    if (stored === undefined) this.append(key, value);
    else this.#tree.replace(key, stored, stored.slice(0, serialBytes(stored)) + value);
  }

  /** Sets the field only if it is new, and returns true then. */
  add(field: string, value: string): boolean {
    const key = hashed(field);
    if (this.#tree.get(key) !== undefined) return false;
    this.append(key, value);
    return true;
  }

  delete(field: string): boolean {
    return this.#tree.delete(hashed(field)) !== undefined;
  }

  /** The fields from rank `from` to below `to`, in the order of their hashes. */
  range(from: number, to: number): Field[] {
    return this.#tree.range(from, to).map(fieldOf);
  }

  /** All fields; those of a small hash in the order of insertion. */
  entries(): Field[] {
    const all = this.#tree.range(0, this.size);
    return (all.length > ORDERED_FIELDS ? all : bySerial(all)).map(fieldOf);
  }

  /** About `count` fields, at least 1. */
  scan(cursor: number, count: number): ScanStep<Field> {
    const step = scanHashed(this.#tree, "", this.size, cursor, count);
    return { items: step.items.map(fieldOf), cursor: step.cursor };
  }

  /** True if Redis would keep these fields in its compact form. */
  isCompact(): boolean {
    return areFewAnd(this, ORDERED_FIELDS, (field) => field.every((text) => text.length <= COMPACT_BYTES));
  }

  /** Adds a field that is certainly new. `key` has its hash before it. */
  append(key: string, value: string): void {
    const tree = this.#tree;
    const serial = tree.meta === "" ? varint(0) : tree.meta;
    tree.add(key, serial + value);
    tree.meta = varint(serialOf(serial) + 1);
  }
}
