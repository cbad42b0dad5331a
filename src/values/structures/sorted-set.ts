/**
 * A sorted set in a tree (C12). Members are byte strings, and each has two elements. The encoding is stored, so it never
 * changes:
 *
 *     byte 0, the hash of the member (member-hash.ts), the member   ->  the score
 *     byte 1, the score, the member                                 ->  nothing
 *
 * A score is a big-endian IEEE 754 double with the sign bit inverted, or with all bits inverted if it is negative. So
 * the bytes sort as the numbers do. -0 is stored as 0.
 */
import { assert } from "../../base/assert.ts";
import { uint32 } from "./big-endian.ts";
import { areFewAnd, COMPACT_BYTES } from "./elements.ts";
import { HASH_BYTES, hashed, scanHashed, type ScanStep } from "./member-hash.ts";
import type { Element } from "./tree-range.ts";
import type { Tree } from "./tree.ts";

export type Scored = readonly [member: string, score: number];
/** Which side of equal scores or members a rank is on. */
export type Side = "before" | "after";

const BY_MEMBER = "\x00";
const BY_SCORE = "\x01";
const SCORE_BYTES = 8;
const COMPACT_MEMBERS = 128;

const bits = new DataView(new ArrayBuffer(SCORE_BYTES));

/** "after": the next byte string, which is above this score and not above any higher one. */
export function scoreText(score: number, side: Side = "before"): string {
  bits.setFloat64(0, score === 0 ? 0 : score);
  const inverted = score < 0 ? -1 : 0;
  const low = ((bits.getInt32(4) ^ inverted) >>> 0) + (side === "after" ? 1 : 0);
  const high = (bits.getInt32(0) ^ (inverted | 0x8000_0000)) + (low > 0xffff_ffff ? 1 : 0);
  return uint32(high) + uint32(low);
}

function scoreIn(text: string, from: number): number {
  const inverted = text.charCodeAt(from) < 128 ? 255 : 0;
  bits.setUint8(0, text.charCodeAt(from) ^ (inverted | 128));
  for (let at = 1; at < SCORE_BYTES; at++) bits.setUint8(at, text.charCodeAt(from + at) ^ inverted);
  return bits.getFloat64(0);
}

const memberKey = (member: string): string => BY_MEMBER + hashed(member);
/** Of an element in the order of the scores. */
export const scoredOf = ([key]: Element): Scored => [key.slice(1 + SCORE_BYTES), scoreIn(key, 1)];

/** A member with its hash before it, and its score. Sets and sorted sets have these in the same order. */
export type Hashed = readonly [hashed: string, score: number];

export const hashedOf = ([key, score]: Element): Hashed => [key.slice(1), scoreIn(score, 0)];
export const memberElement = ([member, score]: Hashed): Element => [BY_MEMBER + member, scoreText(score)];

/** The other element of the same member. */
export function twinOf([key, value]: Element): Element {
  if (key.startsWith(BY_MEMBER)) return [BY_SCORE + value + key.slice(1 + HASH_BYTES), ""];
  return [memberKey(key.slice(1 + SCORE_BYTES)), key.slice(1, 1 + SCORE_BYTES)];
}

export class SortedSet {
  readonly #tree: Tree;

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  get size(): number {
    // A void run can stop between the two elements of a member.
    return Math.floor(this.#tree.size / 2);
  }

  /** Names the missing pages of the scores of all these members at once. Call it before a loop that reads them. */
  need(members: readonly string[]): void {
    if (members.length > 1 && this.size > 0) this.#tree.need(members.map(memberKey));
  }

  /** The same before a loop that sets or deletes them. */
  needToChange(members: readonly string[]): void {
    if (members.length < 2 || this.size === 0) return;
    const keys = members.map(memberKey);
    this.#tree.need(keys);
    const byScore = keys.flatMap((key) => {
      const score = this.#tree.get(key);
      return score === undefined ? [] : BY_SCORE + score + key.slice(1 + HASH_BYTES);
    });
    this.#tree.need(byScore);
  }

  score(member: string): number | undefined {
    const stored = this.#tree.get(memberKey(member));
    return stored === undefined ? undefined : scoreIn(stored, 0);
  }

  /** Returns true if the member is new. */
  set(member: string, score: number): boolean {
    assert(!Number.isNaN(score), "a score is a number");
    const tree = this.#tree;
    const key = memberKey(member);
    const stored = scoreText(score);
    const old = tree.get(key);
    if (old === stored) return false;
    if (old === undefined) tree.add(key, stored);
    else {
      tree.delete(BY_SCORE + old + member);
      tree.replace(key, old, stored);
    }
    tree.add(BY_SCORE + stored + member, "");
    return old === undefined;
  }

  delete(member: string): boolean {
    const key = memberKey(member);
    const old = this.#tree.get(key);
    if (old === undefined) return false;
    this.#tree.delete(BY_SCORE + old + member);
    this.#tree.delete(key);
    return true;
  }

  /** The number of members before this one, by score and then by name. */
  rank(member: string): number | undefined {
    const stored = this.#tree.get(memberKey(member));
    return stored === undefined ? undefined : this.#tree.rank(BY_SCORE + stored + member) - this.size;
  }

  /** The number of members with a lower score; "after": also those with this score. */
  rankOfScore(score: number, side: Side): number {
    return this.#tree.rank(BY_SCORE + scoreText(score, side)) - this.size;
  }

  /** The same for a member with this score, which need not exist. */
  rankOfScored([member, score]: Scored, side: Side): number {
    return this.#tree.rank(BY_SCORE + scoreText(score) + member + (side === "after" ? "\0" : "")) - this.size;
  }

  /** The same for a name. It has a meaning only if the names ascend with the ranks, as they do with equal scores. */
  rankOfName(name: string, side: Side): number {
    const bound = side === "after" ? `${name}\0` : name;
    const [first] = this.range(0, 1);
    if (first === undefined) return 0;
    let [low, high] = [0, this.size];
    if (this.rankOfScore(first[1], "after") === high)
      return this.#tree.rank(BY_SCORE + scoreText(first[1]) + bound) - high;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.range(middle, middle + 1).some(([member]) => member < bound)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The members from rank `from` to below `to`. */
  range(from: number, to: number): Scored[] {
    return this.#tree.range(this.size + Math.max(0, from), this.size + to).map(scoredOf);
  }

  /** Removes the members from rank `from` to below `to`, and returns them. */
  deleteRange(from: number, to: number): Scored[] {
    const first = this.size + Math.max(0, from);
    const removed = this.#tree.range(first, this.size + to);
    if (removed.length > 0) this.#tree.deleteRange(first, first + removed.length);
    for (const element of removed) this.#tree.remove(twinOf(element));
    return removed.map(scoredOf);
  }

  /** Keeps only the members from rank `from` to below `to`. Returns the number of the others. */
  trim(from: number, to: number): number {
    return this.deleteRange(to, this.size).length + this.deleteRange(0, from).length;
  }

  /** About `count` members, at least 1. */
  scan(cursor: number, count: number): ScanStep<Scored> {
    const step = scanHashed(this.#tree, BY_MEMBER, this.size, cursor, count);
    return {
      items: step.items.map(([key, score]) => [key.slice(1 + HASH_BYTES), scoreIn(score, 0)]),
      cursor: step.cursor,
    };
  }

  /** True if Redis would keep these members in its compact form. */
  isCompact(): boolean {
    return areFewAnd(this, COMPACT_MEMBERS, ([member]) => member.length <= COMPACT_BYTES);
  }
}
