/** The calls of the library on a sorted set. */
import { ownBytesOf } from "../../../buffers/kept-buffers.ts";
import type { ReadArgument, ReadOptions } from "../signals.ts";
import type { Key } from "../../../base/key.ts";
import { type Scored, SortedSet } from "../../../values/structures/sorted-set.ts";
import type { Bytes } from "../../../callers/bytes.ts";
import {
  type RunOnKey,
  spanOf,
  textOf,
  textsOf,
  reads,
  writes,
  type StructureCalls,
  type Use,
  useOf,
} from "./common.ts";
import { checkOptions, flagOf, limitOf } from "../arguments.ts";

export interface ScoredMember {
  readonly member: Buffer;
  readonly score: number;
}

export interface ScoreBounds {
  /** Leaves out the members that have exactly this score. */
  readonly excludeMin?: boolean | undefined;
  readonly excludeMax?: boolean | undefined;
}

export interface BetweenOptions extends ScoreBounds {
  readonly limit?: number | undefined;
  /** Begins with the highest score. */
  readonly reverse?: boolean | undefined;
  /** The last member of the previous page. The next one begins behind it, also if it is gone, or others have its score. */
  readonly after?: { readonly member: Bytes; readonly score: number } | undefined;
}

const BOUND_NAMES = { excludeMin: true, excludeMax: true } as const;

/** The ranks of the members within the bounds. */
function ranksOf(min: number, max: number, bounds: ScoreBounds): (sorted: SortedSet) => [from: number, to: number] {
  checkScore(min);
  checkScore(max);
  const low = flagOf("excludeMin", bounds.excludeMin) ? "after" : "before";
  const high = flagOf("excludeMax", bounds.excludeMax) ? "before" : "after";
  return (sorted) => [sorted.rankOfScore(min, low), sorted.rankOfScore(max, high)];
}

const scoredOf = ([member, score]: Scored): ScoredMember => ({ member: ownBytesOf(member), score });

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
  size(options?: ReadOptions): Promise<number>;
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
  score(member: Bytes, options?: ReadArgument): Promise<number | null>;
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
  rank(member: Bytes, options?: ReadArgument): Promise<number | null>;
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
  slice(start?: number, end?: number, options?: ReadOptions): Promise<ScoredMember[]>;
  async slice(start?: number, end?: number): Promise<ScoredMember[]> {
    const span = spanOf(start, end);
    return (await this.#use("read", (sorted) => sorted.range(...span(sorted.size)))).map(scoredOf);
  }

  /**
   * The members with scores from `min` to `max`; with `limit`, only the first ones.
   *
   * @example
   * ```js
   * const due = await node.sortedSet("timers").between(-Infinity, node.now(), { limit: 10 });
   * const feed = node.sortedSet("feed");
   * const newest = await feed.between(-Infinity, Infinity, { reverse: true, limit: 20 });
   * const older = await feed.between(-Infinity, Infinity, { reverse: true, limit: 20, after: newest.at(-1) });
   * ```
   */
  between(min: number, max: number, options?: BetweenOptions & ReadOptions): Promise<ScoredMember[]>;
  async between(min: number, max: number, options: BetweenOptions = {}): Promise<ScoredMember[]> {
    checkOptions("between", options, {
      ...BOUND_NAMES,
      limit: true,
      reverse: true,
      after: { member: true, score: true },
    });
    const [ranks, limit, reverse] = [
      ranksOf(min, max, options),
      limitOf(options.limit),
      flagOf("reverse", options.reverse),
    ];
    const after: Scored | undefined = options.after && [textOf(options.after.member), options.after.score];
    if (after) checkScore(after[1]);
    const found = await this.#use("read", (sorted) => {
      let [from, to] = ranks(sorted);
      if (after && reverse) to = Math.min(to, sorted.rankOfScored(after, "before"));
      else if (after) from = Math.max(from, sorted.rankOfScored(after, "after"));
      return reverse
        ? sorted.range(Math.max(from, to - limit), to).reverse()
        : sorted.range(from, Math.min(from + limit, to));
    });
    return found.map(scoredOf);
  }

  /**
   * Removes the members with scores from `min` to `max`, and returns their number.
   *
   * @example
   * ```js
   * await node.sortedSet("feed").deleteBetween(-Infinity, node.now() - 86_400_000); // => 0
   * ```
   */
  async deleteBetween(min: number, max: number, options: ScoreBounds = {}): Promise<number> {
    checkOptions("deleteBetween", options, BOUND_NAMES);
    const ranks = ranksOf(min, max, options);
    return this.#use("write", (sorted) => sorted.deleteRange(...ranks(sorted)).length);
  }

  /**
   * Keeps only the members that `slice` would return, and returns the number of the others.
   *
   * @example
   * ```js
   * await node.sortedSet("feed").trim(-1000); // => 0
   * ```
   */
  async trim(start: number, end?: number): Promise<number> {
    const span = spanOf(start, end);
    return this.#use("write", (sorted) => sorted.trim(...span(sorted.size)));
  }
}

/** @internal */
export const SORTED_SET_CALLS: StructureCalls<NodeSortedSet> = {
  size: reads(0, "zcard"),
  set: writes(2, "zadd"),
  increment: writes(2, "zincrby"),
  delete: writes(Infinity, "zrem"),
  score: reads(1, "zscore"),
  rank: reads(1, "zrank"),
  slice: reads(2, "zrange"),
  between: reads(3, "zrange"),
  deleteBetween: writes(3, "zremrangebyscore"),
  trim: writes(2, "zremrangebyrank"),
};
