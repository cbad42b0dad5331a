/** The calls of the library on a sorted set. */
import type { Key } from "../../../base/key.js";
import { type Scored, SortedSet } from "../../../values/structures/sorted-set.js";
import type { Bytes } from "../../../kv/bytes.js";
import { refuseSurplusArguments } from "../../../kv/no-options.js";
import { bufferOf, type RunOnKey, spanOf, textOf, textsOf, type Use, useOf } from "./common.js";
import { checkOptions, limitOf } from "../arguments.js";

export interface ScoredMember {
  readonly member: Uint8Array;
  readonly score: number;
}

const scoredOf = ([member, score]: Scored): ScoredMember => ({ member: bufferOf(member), score });

export function checkScore(score: unknown): void {
  if (typeof score !== "number") throw new TypeError(`a score is a number, not ${typeof score}`);
  if (Number.isNaN(score)) throw new RangeError("a score cannot be NaN");
}

/** Members in the order of their scores, then of their bytes. The key exists while it has a member. */
export class NodeSortedSet {
  readonly #use: Use<SortedSet>;

  /** @internal */
  constructor(run: RunOnKey, key: Key) {
    this.#use = useOf(run, key, "zset", SortedSet);
  }

  /**
   * The number of members.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").size(); // => 0
   * ```
   */
  size(): Promise<number> {
    return this.#use("read", ({ size }) => size);
  }

  /**
   * Gives a member its score. True if the member is new.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").set("ann", 12); // => true
   * ```
   */
  async set(member: Bytes, score: number): Promise<boolean> {
    const name = textOf(member);
    checkScore(score);
    return this.#use("write", (sorted) => sorted.set(name, score));
  }

  /**
   * Adds to a score and returns the sum. An absent member counts as 0.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").increment("ann", 1.5); // => 1.5
   * ```
   */
  async increment(member: Bytes, by = 1): Promise<number> {
    const name = textOf(member);
    checkScore(by);
    return this.#use("write", (sorted) => {
      const sum = (sorted.score(name) ?? 0) + by;
      checkScore(sum);
      sorted.set(name, sum);
      return sum;
    });
  }

  /**
   * Removes one member or several, and returns how many existed.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").delete("ann"); // => 0
   * ```
   */
  async delete(members: Bytes | readonly Bytes[], ...more: readonly Bytes[]): Promise<number> {
    const names = textsOf(members, more);
    return this.#use("write", (sorted) => {
      sorted.needToChange(names);
      return names.filter((name) => sorted.delete(name)).length;
    });
  }

  /**
   * The score of a member, or null.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").score("ann"); // => null
   * ```
   */
  async score(member: Bytes): Promise<number | null> {
    const name = textOf(member);
    return this.#use("read", (sorted) => sorted.score(name) ?? null);
  }

  /**
   * The number of members before this one, or null.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").rank("ann"); // => null
   * ```
   */
  async rank(member: Bytes): Promise<number | null> {
    const name = textOf(member);
    return this.#use("read", (sorted) => sorted.rank(name) ?? null);
  }

  /**
   * The members from rank `start` to before `end`. Negative ranks count from the end, as in an array.
   *
   * @example
   * ```js
   * const best = (await node.sortedSet("scores").slice(-3)).reverse();
   * ```
   */
  async slice(start?: number, end?: number): Promise<ScoredMember[]> {
    const span = spanOf(start, end);
    return (await this.#use("read", (sorted) => sorted.range(...span(sorted.size)))).map(scoredOf);
  }

  /**
   * The members with scores from `min` to `max`, both included; with `limit`, only the first ones.
   *
   * @example
   * ```js
   * const due = await node.sortedSet("timers").between(-Infinity, node.now(), { limit: 10 });
   * ```
   */
  async between(
    min: number,
    max: number,
    options: { readonly limit?: number | undefined } = {},
  ): Promise<ScoredMember[]> {
    checkOptions("between", options, { limit: true });
    checkScore(min);
    checkScore(max);
    const limit = limitOf(options.limit);
    const found = await this.#use("read", (sorted) => {
      const from = sorted.rankOfScore(min, "before");
      return sorted.range(from, Math.min(from + limit, sorted.rankOfScore(max, "after")));
    });
    return found.map(scoredOf);
  }
}

refuseSurplusArguments(NodeSortedSet.prototype, {
  size: 0,
  set: 2,
  increment: 2,
  delete: Infinity,
  score: 1,
  rank: 1,
  slice: 2,
  between: 3,
});
