/** `node.view`: the calls of a node or client, for the keys under one prefix and values of one type. */
import { PlogError } from "../base/plog-error.ts";
import type { OnlyKnown } from "../config/known-options.ts";
import type { Bytes } from "../callers/bytes.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";
import type { DeletePrefixOptions } from "./calls/delete-prefix.ts";
import { type BatchOptions, type BatchResults } from "./calls/batches.ts";
import type { KeyCalls } from "./calls/key-calls.ts";
import {
  ViewCalls,
  ViewNames,
  type ViewOperation,
  type ViewTransaction,
  type WholeOperation,
} from "./calls/view-calls.ts";
import type { NodeElection } from "./locks/election.ts";
import type { NodeLock } from "./locks/lock.ts";
import type { LockOptions, LockWaitOptions } from "./locks/locks.ts";
import { Logs } from "./logs/logs.ts";
import { checkOptions } from "./calls/arguments.ts";
import type { NodeBatchOperation } from "./calls/batch.ts";
import { type Encoding, encodingOf } from "./calls/encodings.ts";
import type { KeyList, KeysOptions } from "./calls/keys.ts";
import { type Listing, listingOf } from "../callers/listing.ts";
import type { NodeEntry, NodeRange, NodeRangeOptions, RangeSource } from "./calls/range.ts";
import type { NodeTransaction, NodeTransactionOptions } from "./calls/transaction.ts";
import type { Versioned } from "./calls/versioned.ts";
import { type KeyState, type KeysWatch, mapWatch, type Watch, WATCH_NAMES, type WatchOptions } from "./calls/watch.ts";

export interface ViewOptions<Form> {
  /** Stands before each key of the view. Default: none. */
  readonly prefix?: string | undefined;
  readonly encoding: Form;
}

/** What the watch of a view yields. */
export interface ViewState<Value> extends KeyState<string, Value> {
  /** The key has a value that the encoding cannot read. Reading `value` then throws this error, and so does a `key` that is no text. */
  readonly error?: PlogError;
}

interface Viewed extends KeyCalls<number | null> {
  deletePrefix(prefix: Bytes, options: DeletePrefixOptions): Promise<number | null>;
  readonly logs: Logs;
  batch(
    operations: readonly NodeBatchOperation[],
    options?: BatchOptions,
  ): Promise<boolean | readonly unknown[] | null>;
  transaction<Result>(
    body: (tx: NodeTransaction) => Promise<Result> | Result,
    options?: NodeTransactionOptions,
  ): Promise<Result>;
  lock(key: Bytes, options?: LockWaitOptions): Promise<NodeLock>;
  tryLock(key: Bytes, options?: LockOptions): Promise<NodeLock | null>;
  election(key: Bytes): NodeElection;
  waitForChange(key: Bytes, version: number, options?: Pick<WatchOptions, "signal">): Promise<Versioned | null>;
  keys(options?: KeysOptions): KeyList;
  watch(key: Bytes, options?: Pick<WatchOptions, "signal">): Watch;
  watch(options: WatchOptions): KeysWatch;
}

type PrefixOptions = WatchOptions & { readonly prefix?: string | undefined };

/** The calls of the node or client trace and name themselves. */
const DIRECT = { call: <Result>(_operation: string, _key: unknown, run: () => Promise<Result>) => run() };

/** Its calls do what those of {@link PlogDatabase} do. A watch throws when you take a `value` that the encoding cannot read. */
export class NodeView<Value> extends ViewCalls<Value, number | null> {
  /** The logs whose names have the prefix. They take and return bytes, without the encoding. */
  readonly logs: Logs;
  readonly #node: Viewed;
  readonly #source: RangeSource;
  readonly #names: ViewNames<Value>;

  /** @internal */
  constructor(node: Viewed, source: RangeSource, options: ViewOptions<"text" | "json" | Encoding<Value>>, outer = "") {
    checkOptions<ViewOptions<string>>("view", options as ViewOptions<string>, { prefix: true, encoding: true });
    const { prefix = "", encoding } = options;
    if (typeof prefix !== "string" || !prefix.isWellFormed()) throw new TypeError("`prefix` is well-formed text");
    const names = new ViewNames(outer + prefix, encodingOf(encoding));
    super(node, names, DIRECT);
    this.logs = Logs.under(node.logs, names.prefix);
    this.#node = node;
    this.#source = source;
    this.#names = names;
  }

  /**
   * Deletes the keys of the view that begin with this text, and returns their number. "" means all keys of the view.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.deletePrefix(""); // => 0
   * ```
   */
  deletePrefix(prefix: string): Promise<number>;
  /**
   * The same while a lock is held. Null: its fence did not hold, so the remaining keys stay.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.deletePrefix("7/", { fence: (await users.lock("7/lock")).fence }); // => 0
   * ```
   */
  deletePrefix(prefix: string, options: DeletePrefixOptions): Promise<number | null>;
  async deletePrefix(prefix: string, options: DeletePrefixOptions = {}): Promise<number | null> {
    checkOptions("deletePrefix", options, { fence: true });
    const { fence } = options;
    // As in a batch, a key that is text lies in the view.
    const whole = typeof fence?.key === "string" ? { fence: { ...fence, key: this.#names.whole(fence.key) } } : options;
    return this.#node.deletePrefix(this.#names.whole(prefix), whole);
  }

  /**
   * Entries in the order of their keys. If a loop ends at a value that cannot be read, the cursor lies behind it.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * for await (const { key, value } of users.range({ gte: "7", limit: 20 })) console.log(key, value.name);
   * ```
   */
  range<const Options extends NodeRangeOptions = { readonly values: true }>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options, string, Value>>;
  range(options: NodeRangeOptions = {}): NodeRange<unknown> {
    return this.#names.range(this.#source, options);
  }

  /**
   * Follows one key.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * for await (const { value } of users.watch("7")) if (value === null) break;
   * ```
   */
  watch(key: string, options?: Pick<WatchOptions, "signal">): Watch<ViewState<Value>>;
  /**
   * Follows all keys of the view, or those with a further prefix.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.set("7", { name: "ann" });
   * for await (const { value } of users.watch({ initial: true })) if (value?.name === "ann") break;
   * ```
   */
  watch(options?: PrefixOptions): KeysWatch<ViewState<Value>>;
  watch(target: string | PrefixOptions = {}, options?: Pick<WatchOptions, "signal">): Watch<ViewState<Value>> {
    if (typeof target !== "string") checkOptions("watch", target, WATCH_NAMES);
    const inner =
      typeof target === "string"
        ? this.#node.watch(this.#names.whole(target), options)
        : this.#node.watch({ ...options, ...target, prefix: this.#names.whole(target.prefix ?? "") });
    return mapWatch(inner, (state) => this.#stateOf(state));
  }

  /** A watch can continue after a value that it cannot decode. Otherwise each new one would end at the same key. */
  #stateOf(state: KeyState): ViewState<Value> {
    let key: string | undefined;
    try {
      key = this.#names.nameOf(state.key);
      return { ...state, key, value: state.value && this.#names.decode(key, state.value) };
    } catch (error) {
      if (!(error instanceof PlogError)) throw error;
      const fail = (): never => {
        throw error;
      };
      return {
        ...state,
        error,
        get key(): string {
          return key ?? fail();
        },
        get value(): never {
          return fail();
        },
      };
    }
  }

  /**
   * Adds the prefix to an operation and encodes its value, for the batch of a node, of a transaction, or of another view.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await node.batch([users.operation({ type: "put", key: "7", value: { name: "ann" } })]);
   * ```
   */
  operation(operation: ViewOperation<Value>): WholeOperation {
    return this.#names.operation(operation);
  }

  /**
   * Applies a batch, and returns the versions of its keys afterwards.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.batch([{ type: "put", key: "7", value: {} }], { versions: true }); // => [1]
   * ```
   */
  batch(
    operations: readonly ViewOperation<Value>[],
    options: BatchOptions & { readonly versions: true },
  ): Promise<number[] | null>;
  /**
   * Applies a batch, and returns its indexes and sums.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.batch([{ type: "increment", key: "count" }], { results: true }); // => [1n]
   * ```
   */
  batch<const Operations extends readonly ViewOperation<Value>[]>(
    operations: Operations,
    options: BatchOptions & { readonly results: true },
  ): Promise<BatchResults<Operations> | null>;
  /**
   * Applies operations on keys of the view at one moment.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.batch([{ type: "put", key: "7", value: {} }, { type: "increment", key: "count" }]); // => true
   * ```
   */
  batch(operations: readonly ViewOperation<Value>[], options?: Pick<BatchOptions, "orThrow">): Promise<boolean>;
  async batch(
    operations: readonly ViewOperation<Value>[],
    options?: BatchOptions,
  ): Promise<boolean | readonly unknown[] | null> {
    return this.#node.batch(this.#names.operations(operations), options);
  }

  /**
   * A transaction on keys of the view.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.transaction(async (tx) => tx.set("7", { ...(await tx.get("7")), age: 30 })); // => true
   * ```
   */
  async transaction<Result>(
    body: (tx: ViewTransaction<Value>) => Promise<Result> | Result,
    options?: NodeTransactionOptions,
  ): Promise<Result> {
    if (typeof body !== "function") throw new TypeError("a transaction is a function: async (tx) => ...");
    return this.#node.transaction((tx) => body(this.in(tx)), options);
  }

  /**
   * Takes the lock of a key.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await (await users.lock("7/lock")).release(); // => true
   * ```
   */
  async lock(key: string, options?: LockWaitOptions): Promise<NodeLock> {
    return this.#node.lock(this.#names.whole(key), options);
  }

  /**
   * Takes the lock of a key, or returns null.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await (await users.tryLock("7/lock")).release(); // => true
   * ```
   */
  async tryLock(key: string, options?: LockOptions): Promise<NodeLock | null> {
    return this.#node.tryLock(this.#names.whole(key), options);
  }

  /**
   * The election of a key.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.election("leader").leader(); // => null
   * ```
   */
  election(key: string): NodeElection {
    return this.#node.election(this.#names.whole(key));
  }

  /**
   * Resolves when the version of the key differs from `version`.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.waitForChange("7", 1); // => null
   * ```
   */
  async waitForChange(
    key: string,
    version: number,
    options?: Pick<WatchOptions, "signal">,
  ): Promise<Versioned<Value> | null> {
    const found = await this.#node.waitForChange(this.#names.whole(key), version, options);
    return found && { ...found, value: this.#names.decode(key, found.value) };
  }

  /**
   * The keys of all types, in no particular order.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.keys({ prefix: "7/" }).toArray(); // => []
   * ```
   */
  keys(options: KeysOptions & { readonly prefix?: string | undefined } = {}): Listing<string> {
    checkOptions<KeysOptions>("keys", options, { prefix: true, limit: true, signal: true });
    const [names, keys] = [
      this.#names,
      this.#node.keys({ ...options, prefix: this.#names.whole(options.prefix ?? "") }),
    ];
    async function* generate(): AsyncGenerator<string> {
      for await (const key of keys) yield names.nameOf(key);
    }
    return listingOf(generate());
  }

  /**
   * A view of the keys with a further prefix, with text as their values.
   *
   * @example
   * ```js
   * const tenant = node.view({ prefix: "tenant/7/", encoding: "json" });
   * await tenant.view({ prefix: "name/", encoding: "text" }).set("1", "ann");
   * await node.has("tenant/7/name/1"); // => true
   * ```
   */
  view(options: ViewOptions<"text">): NodeView<string>;
  /**
   * The same with values of any type.
   *
   * @example
   * ```js
   * const tenant = node.view({ prefix: "tenant/7/", encoding: "text" });
   * await tenant.view({ prefix: "user/", encoding: "json" }).get("1"); // => null
   * ```
   */
  view<Inner = unknown>(options: ViewOptions<"json" | Encoding<Inner>>): NodeView<Inner>;
  view<Inner>(options: ViewOptions<"text" | "json" | Encoding<Inner>>): NodeView<Inner> {
    return new NodeView(this.#node, this.#source, options, this.#names.prefix);
  }

  /**
   * The view within a transaction, which may be that of another view.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await node.transaction(async (tx) => users.in(tx).set("7", { ...(await users.in(tx).get("7")), age: 30 }));
   * ```
   */
  in(tx: NodeTransaction | ViewTransaction<unknown>): ViewTransaction<Value> {
    return ViewCalls.within(tx, this.#names);
  }
}

refuseSurplusArguments<Omit<NodeView<unknown>, keyof ViewCalls<unknown, unknown>>>(NodeView.prototype, {
  deletePrefix: 2,
  range: 1,
  watch: 2,
  operation: 1,
  batch: 2,
  transaction: 2,
  lock: 2,
  tryLock: 2,
  election: 1,
  waitForChange: 3,
  keys: 1,
  view: 1,
  in: 1,
});
