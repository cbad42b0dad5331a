/** The calls on keys, which a node, a client and a transaction have alike. Each one makes a request of its caller. */
import { ownCopy } from "../../buffers/kept-buffers.ts";
import type { Bytes } from "../../callers/bytes.ts";
import type { ShownKind as Kind } from "../../values/content.ts";
import { checkArray, type ExpiresAt, keyOf, type NodeExpiry, type SetOptions } from "./arguments.ts";
import { type VersionsOptions, wantsVersions } from "./batch.ts";
import type { NodeHash } from "./structures/hash.ts";
import type { NodeList } from "./structures/list.ts";
import type { NodeSet } from "./structures/set.ts";
import type { NodeSortedSet } from "./structures/sorted-set.ts";
import type { NodeStream } from "./structures/stream.ts";
import { copyOfVersioned, type Versioned } from "./versioned.ts";
import { asCalls, type Caller } from "./caller.ts";
import type { ReadArgument, ReadOptions } from "./signals.ts";
import { structureOf } from "./structures/structures.ts";

/**
 * The calls on keys of a node, a client or a transaction. `Written` is the result of a `set`: the new version or null, and in a
 * transaction true or false.
 */
export class KeyCalls<Written = number | null | boolean> {
  readonly #caller: Caller;
  readonly #written: (version: number | null) => Written;

  /** @internal */
  constructor(caller: Caller, written: (version: number | null) => Written) {
    this.#caller = caller;
    this.#written = written;
  }

  /** @internal */
  static readonly callerOf = (calls: KeyCalls<unknown>): Caller => calls.#caller;

  /**
   * The newest value. Null: the key is absent. Rejects with WRONG_TYPE if the key holds no string.
   *
   * @example
   * ```js
   * await node.set("greeting", "hello");
   * String(await node.get("greeting")); // => "hello"
   * ```
   */
  get(key: Bytes, options?: ReadArgument): Promise<Buffer | null>;
  async get(key: Bytes): Promise<Buffer | null> {
    const inner = keyOf(key);
    const found = await this.#caller.ask("get", inner);
    if (found !== null) this.#caller.shown(inner, found.version);
    return found?.value ?? null;
  }

  /**
   * The newest value and its version, for `compareAndSet`. Null: the key is absent.
   *
   * @example
   * ```js
   * await node.set("greeting", "hello");
   * const { value, version } = await node.getWithVersion("greeting");
   * ```
   */
  getWithVersion(key: Bytes, options?: ReadArgument): Promise<Versioned | null>;
  async getWithVersion(key: Bytes): Promise<Versioned | null> {
    const inner = keyOf(key);
    const found = await this.#caller.ask("get", inner);
    if (found !== null) this.#caller.shown(inner, found.version);
    return found;
  }

  /**
   * Reads several keys at one moment, with versions and expiry times as `getWithVersion` returns them.
   *
   * @example
   * ```js
   * await node.set("a", "1");
   * await node.getMany(["a", "b"], { versions: true }); // => [await node.getWithVersion("a"), null]
   * ```
   */
  getMany(keys: readonly Bytes[], options: { readonly versions: true } & ReadOptions): Promise<(Versioned | null)[]>;
  /**
   * The values of several strings, as they were at one moment. Null stands for an absent key.
   *
   * @example
   * ```js
   * await node.set("a", "1");
   * await node.getMany(["a", "b"]); // => [Buffer.from("1"), null]
   * ```
   */
  getMany(keys: readonly Bytes[], options?: ReadOptions): Promise<(Buffer | null)[]>;
  async getMany(
    keys: readonly Bytes[],
    options?: VersionsOptions & ReadOptions,
  ): Promise<(Versioned | Buffer | null)[]> {
    checkArray("keys", keys);
    const inner = Array.from(keys, keyOf);
    const distinct = [...new Set(inner)];
    const found = await this.#caller.ask("getMany", distinct, wantsVersions("getMany", options));
    distinct.forEach((key, at) => {
      if (found[at] !== null) this.#caller.shown(key);
    });
    if (distinct.length === inner.length) return found;
    const byKey = new Map(distinct.map((key, at) => [key, found[at] ?? null]));
    return inner.map((key) => copyOf(byKey.get(key) ?? null));
  }

  /**
   * Whether the key exists.
   *
   * @example
   * ```js
   * await node.has("nothing"); // => false
   * ```
   */
  has(key: Bytes, options?: ReadArgument): Promise<boolean>;
  async has(key: Bytes): Promise<boolean> {
    const inner = keyOf(key);
    const exists = await this.#caller.ask("has", inner);
    if (exists) this.#caller.shown(inner, 0);
    return exists;
  }

  /**
   * The type of a key's value. Null: the key is absent.
   *
   * @example
   * ```js
   * await node.type("nothing"); // => null
   * ```
   */
  type(key: Bytes, options?: ReadArgument): Promise<Kind | null>;
  async type(key: Bytes): Promise<Kind | null> {
    return this.#caller.ask("type", keyOf(key));
  }

  /**
   * The version of a key of any type. 0: the key is absent. In a transaction, all versions are those before it.
   *
   * @example
   * ```js
   * await node.list("jobs").push("a");
   * await node.version("jobs"); // => 1
   * ```
   */
  version(key: Bytes, options?: ReadArgument): Promise<number>;
  async version(key: Bytes): Promise<number> {
    const inner = keyOf(key);
    const version = await this.#caller.ask("version", inner);
    if (version > 0) this.#caller.shown(inner, 0);
    return version;
  }

  /**
   * The token with which the lock of this key is held. 0: it is free. A transaction commits only if that is still so.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/report");
   * await node.transaction(async (tx) => (await tx.token("lock/report")) === lock.token && tx.set("report", "done")); // => true
   * ```
   */
  token(key: Bytes, options?: ReadArgument): Promise<number>;
  async token(key: Bytes): Promise<number> {
    return this.#caller.ask("token", keyOf(key));
  }

  /**
   * When a key of any type expires, in ms since 1970. Undefined: never. Null: the key is absent.
   *
   * @example
   * ```js
   * await node.list("jobs").push("a");
   * await node.expire("jobs", { ttlMs: 60_000 });
   * const ttlMs = (await node.expiresAt("jobs")) - node.now();
   * ```
   */
  expiresAt(key: Bytes, options?: ReadArgument): Promise<number | undefined | null>;
  async expiresAt(key: Bytes): Promise<number | undefined | null> {
    return this.#caller.ask("expiresAt", keyOf(key));
  }

  /**
   * Returns the new version. A transaction returns true, without a round trip.
   *
   * @example
   * ```js
   * await node.set("session", "ann", { ttlMs: 300_000 }); // => 1
   * ```
   */
  set(key: Bytes, value: Bytes, options?: NodeExpiry & { readonly when?: undefined }): Promise<NonNullable<Written>>;
  /**
   * The same with a condition. Null, and in a transaction false: it did not hold.
   *
   * @example
   * ```js
   * await node.set("lock", "ann", { when: "absent", ttlMs: 300_000 }); // => 1
   * await node.set("lock", "bob", { when: "absent" }); // => null
   * ```
   */
  set(key: Bytes, value: Bytes, options?: SetOptions): Promise<Written>;
  async set(key: Bytes, value: Bytes, options?: SetOptions): Promise<Written> {
    const inner = keyOf(key);
    const version = await this.#caller.ask("set", inner, value, options);
    if (version !== null) this.#caller.shown(inner, version);
    return this.#written(version);
  }

  /**
   * Sets the value if the key still has this version; 0 = the key is absent. It returns what `set` does. Like
   * `set`, it removes the expiry time, unless it gets one or `expiresAtMs: "keep"`.
   *
   * @example
   * ```js
   * const version = await node.set("state", "new");
   * await node.compareAndSet("state", "paid", version); // => 2
   * await node.compareAndSet("state", "cancelled", version); // => null
   * ```
   */
  async compareAndSet(key: Bytes, value: Bytes, version: number, options?: NodeExpiry): Promise<Written> {
    const inner = keyOf(key);
    const next = await this.#caller.ask("compareAndSet", inner, value, version, options);
    if (next !== null) this.#caller.shown(inner, next);
    return this.#written(next);
  }

  /**
   * True if the key existed.
   *
   * @example
   * ```js
   * await node.set("session", "ann");
   * await node.delete("session"); // => true
   * ```
   */
  async delete(key: Bytes): Promise<boolean> {
    return this.#caller.ask("delete", keyOf(key));
  }

  /**
   * Adds to a decimal 64-bit integer and returns the sum. An absent key counts as 0.
   *
   * @example
   * ```js
   * await node.increment("visits", 5); // => 5n
   * ```
   */
  async increment(key: Bytes, by: bigint | number = 1n): Promise<bigint> {
    const inner = keyOf(key);
    const { sum, version } = await this.#caller.ask("increment", inner, by);
    this.#caller.shown(inner, version);
    return sum;
  }

  /**
   * Appends to the value and returns the new length. It can grow to 512 MiB.
   *
   * @example
   * ```js
   * await node.append("log", "one;"); // => 4
   * ```
   */
  async append(key: Bytes, value: Bytes): Promise<number> {
    const inner = keyOf(key);
    const { length, version } = await this.#caller.ask("append", inner, value);
    this.#caller.shown(inner, version);
    return length;
  }

  /**
   * Sets the expiry time; null removes it. False: nothing changed. A plain number counts ms since 1970. One that looks
   * like a duration or like seconds is rejected with INVALID. In a transaction, a duration counts from the commit.
   *
   * @example
   * ```js
   * await node.set("session", "ann");
   * await node.expire("session", { ttlMs: 60_000 }); // => true
   * ```
   */
  async expire(key: Bytes, when: ExpiresAt): Promise<boolean> {
    return this.#caller.ask("expire", keyOf(key), when);
  }

  /**
   * The hash of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.hash("user:1").set("name", "ann");
   * ```
   */
  hash(key: Bytes): NodeHash {
    return structureOf("hash", this.#caller, keyOf(key));
  }

  /**
   * The list of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.list("jobs").push("resize 7");
   * ```
   */
  list(key: Bytes): NodeList {
    return structureOf("list", this.#caller, keyOf(key));
  }

  /**
   * The set of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.memberSet("tags").add("red");
   * ```
   */
  memberSet(key: Bytes): NodeSet {
    return structureOf("memberSet", this.#caller, keyOf(key));
  }

  /**
   * The sorted set of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.sortedSet("scores").set("ann", 12);
   * ```
   */
  sortedSet(key: Bytes): NodeSortedSet {
    return structureOf("sortedSet", this.#caller, keyOf(key));
  }

  /**
   * The stream of a key. Its calls reject with WRONG_TYPE if the key has another type.
   *
   * @example
   * ```js
   * await node.stream("events").add({ kind: "paid" });
   * ```
   */
  stream(key: Bytes): NodeStream {
    return structureOf("stream", this.#caller, keyOf(key));
  }
}

function copyOf(found: Versioned | Buffer | null): Versioned | Buffer | null {
  return Buffer.isBuffer(found) ? ownCopy(found) : found && copyOfVersioned(found);
}

export const KEY_CALLS = {
  get: 1,
  getWithVersion: 1,
  getMany: 2,
  has: 1,
  type: 1,
  version: 1,
  token: 1,
  expiresAt: 1,
  set: 3,
  compareAndSet: 4,
  delete: 1,
  increment: 2,
  append: 2,
  expire: 2,
  hash: 1,
  list: 1,
  memberSet: 1,
  sortedSet: 1,
  stream: 1,
} as const;

asCalls<KeyCalls>(KeyCalls.prototype as KeyCalls, KeyCalls.callerOf, KEY_CALLS);
