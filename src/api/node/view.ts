/** `node.view`: the calls on strings, for the keys under one prefix and values of one type. */
import { PlogError } from "../../base/plog-error.js";
import type { OnlyKnown } from "../../config/known-options.js";
import { callersContext, copied } from "../../kv/callers.js";
import type { Bytes } from "../../kv/bytes.js";
import { refuseSurplusArguments } from "../../kv/no-options.js";
import { checkArray, checkOptions, keyOf, type NodeExpiry, type SetOptions } from "./arguments.js";
import { type KeyOperation, type VersionsOptions, wantsVersions } from "./batch.js";
import { type Encoding, encodingOf, TEXT } from "./encodings.js";
import { type NodeEntry, type NodeRange, type NodeRangeOptions, rangeOf, type RangeSource } from "./range.js";
import type { NodeTransaction } from "./transaction.js";
import type { Versioned } from "./versioned.js";
import { type KeyState, type KeysWatch, mapWatch, type Watch, WATCH_NAMES, type WatchOptions } from "./watch.js";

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

/** The calls of a transaction on the keys of a view. */
export interface ViewTransaction<Value> {
  readonly get: (key: string) => Promise<Value | null>;
  readonly version: (key: string) => Promise<number>;
  readonly set: (key: string, value: Value, options?: SetOptions) => Promise<boolean>;
  readonly delete: (key: string) => Promise<boolean>;
}

interface Viewed {
  getWithVersion(key: Bytes): Promise<Versioned | null>;
  getMany(keys: readonly Bytes[]): Promise<(Uint8Array | null)[]>;
  getMany(keys: readonly Bytes[], options: { readonly versions: true }): Promise<(Versioned | null)[]>;
  deletePrefix(prefix: Bytes): Promise<number>;
  has(key: Bytes): Promise<boolean>;
  set(key: Bytes, value: Bytes, options?: SetOptions): Promise<number | null>;
  compareAndSet(key: Bytes, value: Bytes, version: number, options?: NodeExpiry): Promise<number | null>;
  delete(key: Bytes): Promise<boolean>;
  watch(key: Bytes, options?: Pick<WatchOptions, "signal">): Watch;
  watch(options: WatchOptions): KeysWatch;
}

type PrefixOptions = WatchOptions & { readonly prefix?: string | undefined };

/**
 * Its calls do what those of {@link PlogNode} do. Keys are text without the prefix. A call that meets a value which the
 * encoding cannot read rejects with WRONG_TYPE, and names the key. A watch throws when you take such a `value`.
 */
export class NodeView<Value> {
  readonly #node: Viewed;
  readonly #source: RangeSource;
  readonly #prefix: string;
  readonly #encoding: Encoding<Value>;

  /** @internal */
  constructor(node: Viewed, source: RangeSource, options: ViewOptions<"text" | "json" | Encoding<Value>>) {
    checkOptions<ViewOptions<string>>("view", options as ViewOptions<string>, { prefix: true, encoding: true });
    const { prefix = "", encoding } = options;
    if (typeof prefix !== "string" || !prefix.isWellFormed()) throw new TypeError("`prefix` is well-formed text");
    this.#node = node;
    this.#source = source;
    this.#prefix = prefix;
    this.#encoding = encodingOf(encoding);
  }

  /**
   * The newest value, or null.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.get("7"); // => null
   * ```
   */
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
  async getWithVersion(key: string): Promise<Versioned<Value> | null> {
    const found = await this.#node.getWithVersion(this.#whole(key));
    return found && { ...found, value: this.#decode(key, found.value) };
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
  getMany(keys: readonly string[], options: { readonly versions: true }): Promise<(Versioned<Value> | null)[]>;
  /**
   * The values of several keys at one moment.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.getMany(["7", "8"]); // => [null, null]
   * ```
   */
  getMany(keys: readonly string[]): Promise<(Value | null)[]>;
  async getMany(keys: readonly string[], options?: VersionsOptions): Promise<(Versioned<Value> | Value | null)[]> {
    checkArray("keys", keys);
    const names = [...keys];
    const wholes = names.map((key) => this.#whole(key));
    const decode = (at: number, bytes: Uint8Array): Value => this.#decode(names[at] ?? "", bytes);
    if (!wantsVersions("getMany", options))
      return (await this.#node.getMany(wholes)).map((bytes, at) => bytes && decode(at, bytes));
    const found = await this.#node.getMany(wholes, { versions: true });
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
  async has(key: string): Promise<boolean> {
    return this.#node.has(this.#whole(key));
  }

  /**
   * Returns the new version. Null: the condition did not hold.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.set("7", { name: "ann" }, { when: "absent" }); // => 1
   * ```
   */
  async set(key: string, value: Value, options?: SetOptions): Promise<number | null> {
    return this.#node.set(this.#whole(key), this.#encoding.encode(value), options);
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
  async compareAndSet(key: string, value: Value, version: number, options?: NodeExpiry): Promise<number | null> {
    return this.#node.compareAndSet(this.#whole(key), this.#encoding.encode(value), version, options);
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
    return this.#node.delete(this.#whole(key));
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
  async deletePrefix(prefix: string): Promise<number> {
    return this.#node.deletePrefix(this.#whole(prefix));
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
  range<const Options extends NodeRangeOptions>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options, string, Value>>;
  range(options: NodeRangeOptions = {}): NodeRange<unknown> {
    const inContext = callersContext();
    const show = (bytes: Uint8Array, found: Versioned | undefined): unknown => {
      const key = this.#nameOf(bytes);
      return { key, ...found, value: found && inContext(() => this.#decode(key, found.value)) };
    };
    return rangeOf(this.#source, options, show, keyOf(this.#prefix));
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
        ? this.#node.watch(this.#whole(target), options)
        : this.#node.watch({ ...options, ...target, prefix: this.#whole(target.prefix ?? "") });
    return mapWatch(inner, (state) => this.#stateOf(state));
  }

  /** A watch can continue after a value that it cannot decode. Otherwise each new one would end at the same key. */
  #stateOf(state: KeyState): ViewState<Value> {
    let key: string | undefined;
    try {
      key = this.#nameOf(state.key);
      return { ...state, key, value: state.value && this.#decode(key, state.value) };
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
   * Adds the prefix to an operation and encodes its value, for {@link PlogNode.batch}.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await node.batch([users.operation({ type: "put", key: "7", value: { name: "ann" } })]);
   * ```
   */
  operation(operation: KeyOperation<string, Value>): KeyOperation {
    const key = this.#whole(operation.key);
    if (operation.type === "put") return { ...operation, key, value: copied(this.#encoding.encode(operation.value)) };
    if (["check", "delete"].includes(operation.type)) return { ...operation, key };
    throw new TypeError("the `type` of a view's operation is check, put or delete");
  }

  /**
   * The view within a transaction.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await node.transaction(async (tx) => users.in(tx).set("7", { ...(await users.in(tx).get("7")), age: 30 }));
   * ```
   */
  in(tx: NodeTransaction): ViewTransaction<Value> {
    return {
      get: async (key) => tx.get(this.#whole(key)).then((bytes) => bytes && this.#decode(key, bytes)),
      version: async (key) => tx.version(this.#whole(key)),
      // These throw at once, so that the transaction fails also if its function does not await them.
      set: (key, value, options) => tx.set(this.#whole(key), this.#encoding.encode(value), options),
      delete: (key) => tx.delete(this.#whole(key)),
    };
  }

  #whole(key: string): string {
    if (typeof key === "string") return this.#prefix + key;
    throw new TypeError(`a key of a view is text, not ${typeof key}`);
  }

  #nameOf(bytes: Uint8Array): string {
    try {
      return TEXT.decode(bytes).slice(this.#prefix.length);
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

  #decode(key: string, bytes: Uint8Array): Value {
    try {
      return this.#encoding.decode(bytes);
    } catch (error) {
      const name = JSON.stringify(this.#whole(key).slice(0, 200));
      throw new PlogError("WRONG_TYPE", `the encoding of the view cannot read the value of ${name}`, undefined, error);
    }
  }
}

refuseSurplusArguments(NodeView.prototype, {
  get: 1,
  getWithVersion: 1,
  getMany: 2,
  deletePrefix: 1,
  has: 1,
  set: 3,
  compareAndSet: 4,
  delete: 1,
  range: 1,
  watch: 2,
  operation: 1,
  in: 1,
});
