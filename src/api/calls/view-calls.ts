/** The calls on keys under one prefix, with values of one type. A view has them on its node or client, and in a transaction. */
import { PlogError } from "../../base/plog-error.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { callersContext, copied } from "../../callers/context.ts";
import { takenArguments } from "../../callers/no-options.ts";
import type { OnlyKnown } from "../../config/known-options.ts";
import type { ShownKind as Kind } from "../../values/content.ts";
import { checkArray, type ExpiresAt, keyOf, type NodeExpiry, type SetOptions } from "./arguments.ts";
import {
  commandOfOperation,
  type Fence,
  type KeyOperation,
  type NodeBatchOperation,
  type PartOperation,
  type VersionsOptions,
  wantsVersions,
} from "./batch.ts";
import { TransactionLogs } from "./logs/transaction-logs.ts";
import { NodeTransaction } from "./transaction.ts";
import { type Encoding, TEXT } from "./encodings.ts";
import { type NodeEntry, type NodeRange, type NodeRangeOptions, rangeOf, type RangeSource } from "./range.ts";
import type { NodeHash } from "./structures/hash.ts";
import type { NodeList } from "./structures/list.ts";
import type { NodeSet } from "./structures/set.ts";
import type { NodeSortedSet } from "./structures/sorted-set.ts";
import type { NodeStream } from "./structures/stream.ts";
import type { Versioned } from "./versioned.ts";
import { asCalls, type Caller, withArguments } from "./caller.ts";
import type { ReadArgument, ReadOptions } from "./signals.ts";
import { KEY_CALLS, KeyCalls } from "./key-calls.ts";
import { sourceIn } from "./transaction-range.ts";

const WHOLE: unique symbol = Symbol("an operation with its whole key");

/** What `operation` of a view returns. Every batch takes it as it is, also that of another view. */
export type WholeOperation = NodeBatchOperation & { readonly [WHOLE]: true };

/** An operation of a batch, on a key of a view. The `fence` of a lock has its whole key as bytes, and is passed on as it is. */
export type ViewOperation<Value> = KeyOperation<string, Value> | PartOperation<string> | Fence | WholeOperation;

/** The transaction behind that of a view. */
const transactions = new WeakMap<object, NodeTransaction>();

/** Converts between the keys and values of a view and those of the cluster. @internal */
export class ViewNames<Value> {
  readonly prefix: string;
  readonly #encoding: Encoding<Value>;

  constructor(prefix: string, encoding: Encoding<Value>) {
    this.prefix = prefix;
    this.#encoding = encoding;
  }

  encode(value: Value): Bytes {
    return this.#encoding.encode(value);
  }

  whole(key: string): string {
    if (typeof key === "string") return this.prefix + key;
    throw new TypeError(`a key of a view is text, not ${typeof key}`);
  }

  operation(operation: ViewOperation<Value>): WholeOperation {
    commandOfOperation(operation as NodeBatchOperation); // it checks only the names of the fields
    if (WHOLE in operation) return operation;
    if (operation.type === "fence" && typeof operation.key !== "string") return { ...operation, [WHOLE]: true };
    const key = this.whole(operation.key as string); // bytes were handled above
    return operation.type === "put"
      ? { ...operation, key, value: copied(this.encode(operation.value)), [WHOLE]: true }
      : { ...operation, key, [WHOLE]: true };
  }

  operations(operations: readonly ViewOperation<Value>[]): WholeOperation[] {
    checkArray("operations", operations);
    return Array.from(operations, (operation) => this.operation(operation));
  }

  nameOf(bytes: Buffer): string {
    try {
      return TEXT.decode(bytes).slice(this.prefix.length);
    } catch (error) {
      const name = Buffer.from(bytes).toString("hex", 0, 100);
      throw new PlogError(
        "WRONG_TYPE",
        `the key with the bytes ${name} lies in a view, and is no text`,
        undefined,
        error,
      );
    }
  }

  decode(key: string, bytes: Buffer): Value {
    try {
      return this.#encoding.decode(bytes);
    } catch (error) {
      const name = JSON.stringify(this.whole(key).slice(0, 200));
      throw new PlogError("WRONG_TYPE", `the encoding of the view cannot read the value of ${name}`, undefined, error);
    }
  }

  range(source: RangeSource, options: NodeRangeOptions): NodeRange<unknown> {
    const inContext = callersContext();
    const show = (bytes: Buffer, found: Versioned | undefined): unknown => {
      const key = this.nameOf(bytes);
      return { key, ...found, value: found && inContext(() => this.decode(key, found.value)) };
    };
    return rangeOf(source, options, show, keyOf(this.prefix));
  }
}

/** The calls of a transaction on the keys of a view. */
export interface ViewTransaction<Value> extends ViewCalls<Value, boolean> {
  /** Appends to the logs of the view with the commit. */
  readonly logs: TransactionLogs;
  /**
   * Applies operations at the commit. See {@link NodeTransaction.batch}.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.transaction((tx) => tx.batch([{ type: "increment", key: "count" }]));
   * ```
   */
  batch(operations: readonly ViewOperation<Value>[]): Promise<void>;
  /**
   * Entries in the order of their keys. See {@link NodeTransaction.range}.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.transaction((tx) => tx.range({ gte: "7", limit: 20 }).toArray()); // => []
   * ```
   */
  range<const Options extends NodeRangeOptions = { readonly values: true }>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options, string, Value>>;
}

/**
 * Its calls do what those of {@link KeyCalls} do. Keys are text without the prefix. A call that meets a value which the encoding
 * cannot read rejects with WRONG_TYPE, and names the key.
 */
export class ViewCalls<Value, Written> {
  readonly #keys: KeyCalls<Written>;
  readonly #names: ViewNames<Value>;
  readonly #caller: Pick<Caller, "call">;

  /** @internal */
  constructor(keys: KeyCalls<Written>, names: ViewNames<Value>, caller: Pick<Caller, "call">) {
    this.#keys = keys;
    this.#names = names;
    this.#caller = caller;
  }

  /** Its calls count for the transaction, also if they fail before they reach it. Its methods need no `this`. @internal */
  static within<Value>(
    given: NodeTransaction | ViewTransaction<unknown>,
    names: ViewNames<Value>,
  ): ViewTransaction<Value> {
    const tx = given instanceof NodeTransaction ? given : transactions.get(given);
    if (tx === undefined) throw new TypeError("`in` takes the argument of a transaction's function");
    const caller = KeyCalls.callerOf(tx);
    const call = caller.track?.bind(caller) ?? caller.call.bind(caller);
    const view = new ViewCalls(tx, names, { call });
    transactions.set(view, tx);
    for (const name of Object.keys(KEY_CALLS))
      Reflect.set(view, name, (Reflect.get(view, name) as () => unknown).bind(view)); // these are its methods
    const range = (...values: unknown[]): NodeRange<unknown> => {
      const [options = {}] = takenArguments("range", values, 1);
      return names.range(sourceIn(KeyCalls.callerOf(tx)), options as NodeRangeOptions); // it checks them
    };
    const batch = (...values: [readonly ViewOperation<Value>[]]): Promise<void> =>
      call("batch", undefined, () =>
        withArguments("batch", values, 1, () => Promise.try(() => tx.batch(names.operations(values[0])))),
      );
    const logs = new TransactionLogs(caller, names.prefix);
    return Object.assign(view, { logs, batch, range: range as ViewTransaction<Value>["range"] }); // the options decide on the entries
  }

  /** @internal */
  static readonly callerOf = (view: ViewCalls<unknown, unknown>): Pick<Caller, "call"> => view.#caller;

  /**
   * The newest value, or null.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.get("7"); // => null
   * ```
   */
  get(key: string, options?: ReadArgument): Promise<Value | null>;
  async get(key: string): Promise<Value | null> {
    return (await this.getWithVersion(key))?.value ?? null;
  }

  /**
   * The newest value and its version, or null.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.getWithVersion("7"); // => null
   * ```
   */
  getWithVersion(key: string, options?: ReadArgument): Promise<Versioned<Value> | null>;
  async getWithVersion(key: string): Promise<Versioned<Value> | null> {
    const found = await this.#keys.getWithVersion(this.#names.whole(key));
    return found && { ...found, value: this.#names.decode(key, found.value) };
  }

  /**
   * Reads several keys at one moment, with versions and expiry times.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.getMany(["7"], { versions: true }); // => [null]
   * ```
   */
  getMany(
    keys: readonly string[],
    options: { readonly versions: true } & ReadOptions,
  ): Promise<(Versioned<Value> | null)[]>;
  /**
   * The values of several keys at one moment.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.getMany(["7", "8"]); // => [null, null]
   * ```
   */
  getMany(keys: readonly string[], options?: ReadOptions): Promise<(Value | null)[]>;
  async getMany(
    keys: readonly string[],
    options?: VersionsOptions & ReadOptions,
  ): Promise<(Versioned<Value> | Value | null)[]> {
    checkArray("keys", keys);
    const names = [...keys];
    const wholes = names.map((key) => this.#names.whole(key));
    const decode = (at: number, bytes: Buffer): Value => this.#names.decode(names[at] ?? "", bytes);
    if (!wantsVersions("getMany", options))
      return (await this.#keys.getMany(wholes)).map((bytes, at) => bytes && decode(at, bytes));
    const found = await this.#keys.getMany(wholes, { versions: true });
    return found.map((one, at) => one && { ...one, value: decode(at, one.value) });
  }

  /**
   * Whether the key exists.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.has("7"); // => false
   * ```
   */
  has(key: string, options?: ReadArgument): Promise<boolean>;
  async has(key: string): Promise<boolean> {
    return this.#keys.has(this.#names.whole(key));
  }

  /**
   * Returns the new version.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.set("7", { name: "ann" }); // => 1
   * ```
   */
  set(key: string, value: Value, options?: NodeExpiry & { readonly when?: undefined }): Promise<NonNullable<Written>>;
  /**
   * The same with a condition. Null: it did not hold.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.set("7", { name: "ann" }, { when: "absent" }); // => 1
   * ```
   */
  set(key: string, value: Value, options?: SetOptions): Promise<Written>;
  async set(key: string, value: Value, options?: SetOptions): Promise<Written> {
    return this.#keys.set(this.#names.whole(key), this.#names.encode(value), options);
  }

  /**
   * Sets the value if the key still has this version. Returns the new version, or null.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.compareAndSet("7", { name: "ann" }, 0); // => 1
   * ```
   */
  async compareAndSet(key: string, value: Value, version: number, options?: NodeExpiry): Promise<Written> {
    return this.#keys.compareAndSet(this.#names.whole(key), this.#names.encode(value), version, options);
  }

  /**
   * True if the key existed.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.delete("7"); // => false
   * ```
   */
  async delete(key: string): Promise<boolean> {
    return this.#keys.delete(this.#names.whole(key));
  }

  /**
   * The type of a key's value, or null.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.type("7"); // => null
   * ```
   */
  type(key: string, options?: ReadArgument): Promise<Kind | null>;
  async type(key: string): Promise<Kind | null> {
    return this.#keys.type(this.#names.whole(key));
  }

  /**
   * The version of a key; 0 = absent.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.version("7"); // => 0
   * ```
   */
  version(key: string, options?: ReadArgument): Promise<number>;
  async version(key: string): Promise<number> {
    return this.#keys.version(this.#names.whole(key));
  }

  /**
   * The token of the lock of a key; 0 = free.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.token("7/lock"); // => 0
   * ```
   */
  token(key: string, options?: ReadArgument): Promise<number>;
  async token(key: string): Promise<number> {
    return this.#keys.token(this.#names.whole(key));
  }

  /**
   * When a key expires. Undefined: never. Null: it is absent.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.expiresAt("7"); // => null
   * ```
   */
  expiresAt(key: string, options?: ReadArgument): Promise<number | undefined | null>;
  async expiresAt(key: string): Promise<number | undefined | null> {
    return this.#keys.expiresAt(this.#names.whole(key));
  }

  /**
   * Sets the expiry time; null removes it.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.expire("7", { ttlMs: 60_000 }); // => false
   * ```
   */
  async expire(key: string, when: ExpiresAt): Promise<boolean> {
    return this.#keys.expire(this.#names.whole(key), when);
  }

  /**
   * Adds to a counter, which is stored as decimal text in any encoding.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.increment("7/visits"); // => 1n
   * ```
   */
  async increment(key: string, by?: bigint | number): Promise<bigint> {
    return this.#keys.increment(this.#names.whole(key), by);
  }

  /**
   * Appends bytes as they are, without the encoding, and returns the new length.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.append("7/log", "1"); // => 1
   * ```
   */
  async append(key: string, value: Bytes): Promise<number> {
    return this.#keys.append(this.#names.whole(key), value);
  }

  /**
   * The hash of a key. It takes and returns bytes, without the encoding.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.hash("7/hash").size(); // => 0
   * ```
   */
  hash(key: string): NodeHash {
    return this.#keys.hash(this.#names.whole(key));
  }

  /**
   * The list of a key. It takes and returns bytes, without the encoding.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.list("7/list").size(); // => 0
   * ```
   */
  list(key: string): NodeList {
    return this.#keys.list(this.#names.whole(key));
  }

  /**
   * The set of a key. It takes and returns bytes, without the encoding.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.memberSet("7/memberSet").size(); // => 0
   * ```
   */
  memberSet(key: string): NodeSet {
    return this.#keys.memberSet(this.#names.whole(key));
  }

  /**
   * The sorted set of a key. It takes and returns bytes, without the encoding.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.sortedSet("7/sortedSet").size(); // => 0
   * ```
   */
  sortedSet(key: string): NodeSortedSet {
    return this.#keys.sortedSet(this.#names.whole(key));
  }

  /**
   * The stream of a key. It takes and returns bytes, without the encoding.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.stream("7/stream").size(); // => 0
   * ```
   */
  stream(key: string): NodeStream {
    return this.#keys.stream(this.#names.whole(key));
  }
}

asCalls<ViewCalls<unknown, unknown>>(ViewCalls.prototype, ViewCalls.callerOf, KEY_CALLS);
