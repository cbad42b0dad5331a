/**
 * Joins the pages that several members list from the same place. Members differ a little, so their pages end at
 * different places. The listing continues at the earliest end, and leaves out the keys that it has returned already.
 */
import type { Key } from "../../base/key.js";

export interface MemberPage {
  readonly keys: readonly Key[];
  readonly examined: number;
  /** Where the next page begins, as a decimal number. Null: the group has no further keys. */
  readonly next: string | null;
}

const END = 2n ** 64n;
const endOf = ({ next }: MemberPage): bigint => (next === null ? END : BigInt(next));

/** Belongs to one listing. */
export class PageUnion {
  /** Returned keys that can come again, each with a place before which it lies. */
  readonly #returned = new Map<Key, bigint>();

  join(pages: readonly MemberPage[]): MemberPage {
    const shortest = pages.reduce((one, other) => (endOf(other) < endOf(one) ? other : one));
    const keys: Key[] = [];
    for (const page of pages) {
      const end = endOf(page);
      for (const key of page.keys) {
        if (!this.#returned.has(key)) keys.push(key);
        this.#returned.set(key, end);
      }
    }
    const reached = endOf(shortest);
    for (const [key, end] of this.#returned) if (end <= reached) this.#returned.delete(key);
    return { ...shortest, keys };
  }
}
