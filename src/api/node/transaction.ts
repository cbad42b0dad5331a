/** What the function of a transaction can do. transact.ts runs and commits it. */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import type { ShownKind as Kind } from "../../values/content.js";
import { tokenAt } from "../../values/lock-value.js";
import type { Step } from "../../values/operation.js";
import type { StepAnswer } from "../../values/steps.js";
import type { Bytes } from "../../kv/bytes.js";
import { failureError } from "../errors.js";
import { refuseSurplusArguments } from "../../kv/no-options.js";
import { deltaOf, type ExpiresAt, keyOf, newExpiryOf, type SetOptions, setOptionsOf, valueOf } from "./arguments.js";
import type { RunOnKey } from "./structures/common.js";
import { NodeHash } from "./structures/hash.js";
import { NodeList } from "./structures/list.js";
import { NodeSet } from "./structures/set.js";
import { NodeSortedSet } from "./structures/sorted-set.js";
import { NodeStream } from "./structures/stream.js";

export interface NodeTransactionOptions {
  /** After this time no further run begins, and the transaction rejects with BUSY. Default: 10,000. */
  readonly timeoutMs?: number | undefined;
}

/** The argument of {@link PlogNode.transaction}. Its calls see its earlier writes, and nobody else does before the commit. */
export class NodeTransaction {
  readonly #run: RunOnKey;
  readonly #maxValueBytes: () => number;
  readonly #versionOf: (key: Key) => Promise<number>;

  /** @internal */
  constructor(run: RunOnKey, maxValueBytes: () => number, versionOf: (key: Key) => Promise<number>) {
    this.#versionOf = versionOf;
    this.#run = run;
    this.#maxValueBytes = maxValueBytes;
  }

  /**
   * The value of a string. Null: the key is absent.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.get("greeting")); // => null
   * ```
   */
  async get(key: Bytes): Promise<Uint8Array | null> {
    const inner = keyOf(key);
    const value = await this.#run(inner, "read", (keyspace) => keyspace.string(inner));
    return value === null ? null : new Uint8Array(value);
  }

  /**
   * The version that the key has before this transaction, as `getWithVersion` returns it. 0: the key is absent.
   *
   * @example
   * ```js
   * const version = await node.set("lock", "ann");
   * await node.transaction(async (tx) => (await tx.version("lock")) === version && tx.delete("lock")); // => true
   * ```
   */
  async version(key: Bytes): Promise<number> {
    return this.#versionOf(keyOf(key));
  }

  /**
   * The token with which the lock of this key is held. 0: it is free. The transaction commits only if that is still so.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/report");
   * await node.transaction(async (tx) => (await tx.token("lock/report")) === lock.token && tx.set("report", "done")); // => true
   * ```
   */
  async token(key: Bytes): Promise<number> {
    const inner = keyOf(key);
    return this.#run(inner, "read", (keyspace) => tokenAt(keyspace, inner));
  }

  /**
   * Whether the key exists.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.has("greeting")); // => false
   * ```
   */
  async has(key: Bytes): Promise<boolean> {
    return (await this.type(key)) !== null;
  }

  /**
   * False: the condition did not hold.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.set("lock", "ann", { when: "absent" })); // => true
   * ```
   */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<boolean> {
    const bytes = valueOf(value, this.#maxValueBytes());
    const { condition, expiry } = setOptionsOf(options);
    const { refusal } = await this.#apply(key, (nowMs) => ({
      kind: "set",
      value: bytes,
      condition,
      expiryMs: expiry(nowMs),
      returnOld: false,
    }));
    return refusal === null;
  }

  /**
   * True if the key existed.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.delete("lock")); // => false
   * ```
   */
  async delete(key: Bytes): Promise<boolean> {
    const inner = keyOf(key);
    return this.#run(inner, "write", (keyspace) => keyspace.delete(inner));
  }

  /**
   * Adds to a decimal 64-bit integer and returns the sum. An absent key counts as 0.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.increment("visits", 5)); // => 5n
   * ```
   */
  async increment(key: Bytes, by: bigint | number = 1n): Promise<bigint> {
    const delta = String(deltaOf(by));
    const { result } = await this.#apply(key, () => ({ kind: "add", delta }));
    return BigInt(typeof result === "string" ? result : 0);
  }

  /**
   * Sets the expiry time; null removes it. A duration counts from the commit. False: nothing changed.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.expire("cart", { ttlMs: 60_000 })); // => false
   * ```
   */
  async expire(key: Bytes, when: ExpiresAt): Promise<boolean> {
    const [inner, expiry] = [keyOf(key), newExpiryOf(when)];
    return this.#run(inner, "write", (keyspace, nowMs) => {
      const before = keyspace.expiryOf(inner);
      keyspace.setExpiry(inner, expiry(nowMs));
      return keyspace.expiryOf(inner) !== before;
    });
  }

  /**
   * The type of a key's value. Null: the key is absent.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.type("nothing")); // => null
   * ```
   */
  async type(key: Bytes): Promise<Kind | null> {
    const inner = keyOf(key);
    return this.#run(inner, "read", (keyspace) => keyspace.kindOf(inner));
  }

  /**
   * The hash of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.hash("user:1").set("name", "ann"));
   * ```
   */
  hash(key: Bytes): NodeHash {
    return new NodeHash(this.#run, keyOf(key));
  }

  /**
   * The list of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.list("jobs").push("resize 7"));
   * ```
   */
  list(key: Bytes): NodeList {
    return new NodeList(this.#run, keyOf(key));
  }

  /**
   * The set of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.memberSet("tags").add("red"));
   * ```
   */
  memberSet(key: Bytes): NodeSet {
    return new NodeSet(this.#run, keyOf(key));
  }

  /**
   * The sorted set of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.sortedSet("scores").set("ann", 12));
   * ```
   */
  sortedSet(key: Bytes): NodeSortedSet {
    return new NodeSortedSet(this.#run, keyOf(key));
  }

  /**
   * The stream of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.transaction((tx) => tx.stream("events").add({ kind: "paid" }));
   * ```
   */
  stream(key: Bytes): NodeStream {
    return new NodeStream(this.#run, keyOf(key));
  }

  #apply(
    key: Bytes,
    step: (nowMs: () => number) => Exclude<Step, { kind: "read" }>,
  ): Promise<Extract<StepAnswer, { kind: "write" }>> {
    const inner = keyOf(key);
    return this.#run(inner, "write", (keyspace, nowMs) => {
      const answer = keyspace.apply(inner, step(nowMs));
      assert(answer.kind === "write", "a write has the answer of a write");
      const error = answer.refusal === null ? null : failureError(answer.refusal);
      if (error !== null) throw error;
      return answer;
    });
  }
}

refuseSurplusArguments(NodeTransaction.prototype, {
  get: 1,
  has: 1,
  set: 3,
  delete: 1,
  increment: 2,
  expire: 2,
  type: 1,
  hash: 1,
  list: 1,
  memberSet: 1,
  sortedSet: 1,
  stream: 1,
  version: 1,
  token: 1,
});
