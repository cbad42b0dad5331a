/** A set of byte strings in a tree (C12). It is stored as a hash whose values are empty (hash.ts). */
import { isInt64 } from "../int64.ts";
import { areFewAnd, COMPACT_BYTES } from "./elements.ts";
import { type Field, Hash } from "./hash.ts";
import type { ScanStep } from "./member-hash.ts";
import type { Tree } from "./tree.ts";

/** Up to this size, a set of integers is shown in ascending order, as in Redis. */
const SORTED_INTEGERS = 512;
const COMPACT_MEMBERS = 128;

const memberOf = ([member]: Field): string => member;

/** Sorts a few integers, and leaves any other members in their order. */
export function inShownOrder(members: readonly string[]): readonly string[] {
  if (members.length > SORTED_INTEGERS || !members.every(isInt64)) return members;
  return members.toSorted((a, b) => Number(a) - Number(b) || Number(BigInt(a) - BigInt(b)));
}

export class MemberSet {
  readonly #hash: Hash;

  constructor(tree: Tree) {
    this.#hash = new Hash(tree);
  }

  get size(): number {
    return this.#hash.size;
  }

  /** Names the missing pages of all these members at once. Call it before a loop over them. */
  need(members: readonly string[]): void {
    this.#hash.need(members);
  }

  has(member: string): boolean {
    return this.#hash.get(member) !== undefined;
  }

  /** Returns true if the member is new. */
  add(member: string): boolean {
    return this.#hash.add(member, "");
  }

  delete(member: string): boolean {
    return this.#hash.delete(member);
  }

  /** The members from rank `from` to below `to`, in the order of their hashes. */
  range(from: number, to: number): string[] {
    return this.#hash.range(from, to).map(memberOf);
  }

  /** All members. A small set has the order of insertion, or ascending order if it contains only integers. */
  members(): readonly string[] {
    return inShownOrder(this.#hash.entries().map(memberOf));
  }

  /** About `count` members, at least 1. */
  scan(cursor: number, count: number): ScanStep<string> {
    const step = this.#hash.scan(cursor, count);
    return { items: step.items.map(memberOf), cursor: step.cursor };
  }

  isFewIntegers(): boolean {
    return areFewAnd(this, SORTED_INTEGERS, isInt64);
  }

  /** True if Redis would keep these members in one of its compact forms. */
  isCompact(): boolean {
    return this.isFewIntegers() || areFewAnd(this, COMPACT_MEMBERS, (member) => member.length <= COMPACT_BYTES);
  }
}
