/** The calls of the library on a list. */
import { ownBytesOf } from "../../../buffers/kept-buffers.ts";
import type { ReadOptions } from "../signals.ts";
import type { Key } from "../../../base/key.ts";
import { type End, List } from "../../../values/structures/list.ts";
import type { Bytes } from "../../../callers/bytes.ts";
import {
  type RunOnKey,
  spanOf,
  textsOf,
  reads,
  writes,
  type StructureCalls,
  waiting,
  type Use,
  useOf,
  WAIT_NAMES,
  waitingOf,
  type WaitOptions,
} from "./common.ts";
import { refuseUnknownOptions } from "../../../config/known-options.ts";

/** A sequence of elements under one key. The key exists while it has an element. */
export class NodeList {
  readonly #use: Use<List>;

  /** @internal */
  constructor(run: RunOnKey, key: Key) {
    this.#use = useOf(run, key, "list", List);
  }

  /**
   * The number of elements.
   *
   * @example
   * ```js
   * await node.list("jobs").size(); // => 0
   * ```
   */
  size(options?: ReadOptions): Promise<number>;
  size(): Promise<number> {
    return this.#use("read", ({ size }) => size);
  }

  /**
   * Appends one element or several, and returns the new size.
   *
   * @example
   * ```js
   * await node.list("jobs").push(["a", "b"]); // => 2
   * ```
   */
  async push(elements: Bytes | readonly Bytes[], ...more: readonly Bytes[]): Promise<number> {
    return this.#push("right", textsOf(elements, more));
  }

  /**
   * Puts elements at the beginning, in their order, and returns the new size.
   *
   * @example
   * ```js
   * await node.list("jobs").unshift("urgent"); // => 1
   * ```
   */
  async unshift(elements: Bytes | readonly Bytes[], ...more: readonly Bytes[]): Promise<number> {
    return this.#push("left", textsOf(elements, more).toReversed());
  }

  /**
   * Removes and returns the last element. Null: the list is empty. It can wait like `shift`.
   *
   * @example
   * ```js
   * await node.list("jobs").pop(); // => null
   * ```
   */
  pop(options?: WaitOptions): Promise<Buffer | null> {
    return this.#pop("right", options ?? {});
  }

  /**
   * Removes and returns the first element. Null: the list is empty. With options, it waits for an element. Each
   * element goes to one caller, at any node.
   *
   * @example
   * ```js
   * const job = node.list("jobs").shift({ timeoutMs: 60_000 });
   * await node.list("jobs").push("a", "b");
   * Buffer.from(await job).toString(); // => "a"
   * ```
   */
  shift(options?: WaitOptions): Promise<Buffer | null> {
    return this.#pop("left", options ?? {});
  }

  /**
   * The elements from `start` to before `end`. Negative indexes count from the end, as in an array.
   *
   * @example
   * ```js
   * const newest = await node.list("jobs").slice(-10);
   * ```
   */
  slice(start?: number, end?: number, options?: ReadOptions): Promise<Buffer[]>;
  async slice(start?: number, end?: number): Promise<Buffer[]> {
    const span = spanOf(start, end);
    return (await this.#use("read", (list) => list.range(...span(list.size)))).map(ownBytesOf);
  }

  /**
   * Keeps only the elements that `slice` would return.
   *
   * @example
   * ```js
   * await node.list("jobs").trim(-1000);
   * ```
   */
  async trim(start: number, end?: number): Promise<void> {
    const span = spanOf(start, end);
    await this.#use("write", (list) => list.trim(...span(list.size)));
  }

  #push(end: End, elements: readonly string[]): Promise<number> {
    return this.#use("write", (list) => {
      for (const element of elements) list.push(end, element);
      return list.size;
    });
  }

  async #pop(end: End, options: WaitOptions): Promise<Buffer | null> {
    refuseUnknownOptions(end === "left" ? "shift" : "pop", options, WAIT_NAMES);
    const [element] = await this.#use("write", (list) => list.pop(end, 1), waitingOf(options));
    return element === undefined ? null : ownBytesOf(element);
  }
}

/** @internal */
export const LIST_CALLS: StructureCalls<NodeList> = {
  size: reads(0, "llen"),
  push: writes(Infinity, "rpush"),
  unshift: writes(Infinity, "lpush"),
  pop: waiting(writes(1, "rpop")),
  shift: waiting(writes(1, "lpop")),
  slice: reads(2, "lrange"),
  trim: writes(2, "ltrim"),
};
