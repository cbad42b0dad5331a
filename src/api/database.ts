/**
 * The calls on data, with promises. A node and a client have them alike. Reads are linearizable. Writes are acknowledged when a
 * majority has them on disk.
 *
 * A condition that does not hold is a result, not an error. Errors are PlogErrors.
 */
import { type Key, userKey } from "../base/key.ts";
import type { PlogError } from "../base/plog-error.ts";
import { isOptions, type OnlyKnown } from "../config/known-options.ts";
import type { Bytes } from "../callers/bytes.ts";
import { DELIMITERS } from "../services/keys/usage.ts";
import { shownName } from "./errors.ts";
import type { Ask, Backend } from "./calls/backend.ts";
import { type BatchOptions, type BatchResults, resultsOf, sendBatch, shownBy } from "./calls/batches.ts";
import { asCalls, tracedCall } from "./calls/caller.ts";
import { deleteAll, type DeletePrefixOptions, fenceIn } from "./calls/delete-prefix.ts";
import { KeyCalls } from "./calls/key-calls.ts";
import { Listings } from "./calls/listings.ts";
import { type ReadOptions, throwIfAborted, unlessAborted } from "./calls/signals.ts";
import { noteOutside, runTransaction } from "./calls/transactions.ts";
import { NodeElection } from "./locks/election.ts";
import type { NodeLock } from "./locks/lock.ts";
import { type LockOptions, Locks, type LockWaitOptions } from "./locks/locks.ts";
import { Logs } from "./logs/logs.ts";
import {
  checkArray,
  checkOptions,
  flagOf,
  invalid,
  keyOf,
  limitOf,
  prefixOf,
  signalOf,
  versionOf,
} from "./calls/arguments.ts";
import type { NodeBatchOperation } from "./calls/batch.ts";
import type { Encoding } from "./calls/encodings.ts";
import { type KeyList, keyList, type KeysOptions } from "./calls/keys.ts";
import { entryOf, type NodeEntry, type NodeRange, type NodeRangeOptions, rangeOf } from "./calls/range.ts";
import type { NodeStatus } from "./calls/status.ts";
import type { WaitOptions } from "./calls/structures/common.ts";
import type { NodeTransaction, NodeTransactionOptions } from "./calls/transaction.ts";
import type { Versioned } from "./calls/versioned.ts";
import { RunningDeletions } from "./calls/running-deletions.ts";
import { NodeView, type ViewOptions } from "./view.ts";
import { type KeysWatch, type Watch, WATCH_NAMES, watchKey, type WatchOptions, watchPrefix } from "./calls/watch.ts";

export interface UsageOptions {
  /** Only keys that begin with these bytes. Default: all keys. */
  readonly prefix?: Bytes | undefined;
  /** Each longer prefix ends with it. Default: "/" or ":", whichever comes first. */
  readonly delimiter?: Bytes | undefined;
}

export interface PrefixUsage {
  /** Text, or bytes if it is no UTF-8. The given prefix stands for the keys that have no delimiter behind it. */
  readonly prefix: Bytes;
  readonly keys: number;
  /** Of one copy: names and stored values. Large structures are estimated from a sample of their parts. */
  readonly bytes: number;
}

/** The data of a cluster, as a {@link PlogNode} or a client gives them. Code that takes this type runs on both. */
export class PlogDatabase extends KeyCalls<number | null> {
  /** A replicated log for each entity, and state machines on them. */
  readonly logs: Logs;
  readonly #backend: Backend;
  readonly #ask: Ask;
  readonly #deletions: RunningDeletions;
  readonly #listings: Listings;
  readonly #locks: Locks;
  readonly #end: () => Promise<void>;
  #closing: Promise<void> | null = null;

  /** `end` is the last step of `close`. @internal */
  constructor(backend: Backend, end: () => Promise<void>) {
    const listings = new Listings(backend);
    const deletions = new RunningDeletions(backend.ask);
    const ask: Ask = (name, ...values) => {
      noteOutside(name, values);
      return deletions.ask(name, ...values);
    };
    const shown = (key: Key, version?: number): void => listings.prefixWatches.note(key, version);
    super({ ask, call: tracedCall, shown }, (version) => version);
    this.#backend = backend;
    this.#ask = ask;
    this.#deletions = deletions;
    this.#listings = listings;
    this.#locks = new Locks(backend);
    this.#end = end;
    this.logs = new Logs({
      prefix: "",
      ask,
      clock: backend.clock,
      closed: backend.closed,
      maxValueBytes: () => backend.maxValueBytes(),
      hint: (prefix, onKey) => {
        const stops = [backend.want(prefix), backend.hint(onKey)];
        return () => {
          for (const stop of stops) stop();
        };
      },
      pages: (prefix) => listings.pages(prefix),
    });
  }

  /**
   * Resolves as soon as calls can succeed, without a time limit. The first start of a cluster needs all its nodes, and a
   * later one a majority. Rejects with a PlogError if the node is closed or fails.
   *
   * @example
   * ```js
   * await node.ready;
   * ```
   */
  get ready(): Promise<void> {
    return this.#backend.ready();
  }

  /**
   * Resolves if it serves no more. A node: its disk has failed or lost state, or it was REMOVED from the cluster. A client: the
   * nodes no longer accept its login.
   *
   * @example
   * ```js
   * node.failed.then((error) => console.error(`the node has stopped: ${error.message}`));
   * ```
   */
  get failed(): Promise<PlogError> {
    return this.#backend.failed;
  }

  /**
   * Deletes the keys of all types that begin with these bytes, in batches, and returns their number. It can leave a key
   * that others write meanwhile, and keeps what its own caller writes after the call. After an error, some keys may be deleted: repeat the call. An empty prefix is INVALID.
   *
   * @example
   * ```js
   * await node.set("tenant/7/name", "ann");
   * await node.deletePrefix("tenant/7/"); // => 1
   * ```
   */
  deletePrefix(prefix: Bytes): Promise<number>;
  /**
   * The same while a lock is held. Null: its fence did not hold, so the remaining keys stay.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/tenant/7");
   * await node.deletePrefix("tenant/7/", { fence: lock.fence }); // => 0
   * ```
   */
  deletePrefix(prefix: Bytes, options: DeletePrefixOptions): Promise<number | null>;
  async deletePrefix(prefix: Bytes, options: DeletePrefixOptions = {}): Promise<number | null> {
    if (prefixOf(prefix) === "") throw invalid("deletePrefix needs a prefix, because an empty one means all keys");
    const fence = fenceIn(options);
    const pages = this.#listings.pages(prefixOf(prefix));
    return this.#deletions.run(userKey(prefixOf(prefix)), fence, (ask) => deleteAll(pages, ask, this.#backend, fence));
  }

  /**
   * The time of the cluster in ms since 1970. Count expiry times from it and not from Date.now(), because the clock of this
   * machine can be wrong. Throws a PlogError (NOQUORUM) while too few nodes are reachable to know the time.
   *
   * @example
   * ```js
   * await node.set("session", "ann", { expiresAtMs: node.now() + 60_000 });
   * ```
   */
  now(): number {
    return this.#backend.nowMs();
  }

  /**
   * Runs `body`, and applies all its writes or none. It takes effect at one moment, at which everything that it has read
   * is current. If another writer comes in between, `body` runs again, so it must have no other effects.
   *
   * A run can see values that never existed together. The result or error of such a run is dropped. Any other error of
   * `body` rejects the call, and nothing is written. So does the error of a call in it that `body` does not catch.
   *
   * @example
   * ```js
   * await node.set("ann", "100");
   * await node.transaction(async (tx) => {
   *   if ((await tx.increment("ann", -30)) < 0n) throw new Error("not enough money");
   *   await tx.increment("bob", 30);
   * });
   * ```
   */
  async transaction<Result>(
    body: (tx: NodeTransaction) => Promise<Result> | Result,
    options: NodeTransactionOptions = {},
  ): Promise<Result> {
    checkOptions("transaction", options, { timeoutMs: true, signal: true });
    const { timeoutMs } = options;
    if (typeof body !== "function") throw new TypeError("a transaction is a function: async (tx) => ...");
    if (timeoutMs !== undefined && (typeof timeoutMs !== "number" || !(timeoutMs >= 0)))
      throw new RangeError("`timeoutMs` is a number from 0");
    const { result, strings } = await runTransaction(this.#backend, body, timeoutMs, signalOf(options.signal));
    for (const key of strings) this.#listings.prefixWatches.note(key);
    return result;
  }

  /**
   * Applies a batch, and returns for each operation the version of its key afterwards; 0 = absent. Null: a check did not
   * hold. Later batches cannot share its commit.
   *
   * @example
   * ```js
   * await node.batch([{ type: "put", key: "doc/7", value: "{}" }], { versions: true }); // => [1]
   * ```
   */
  batch(
    operations: readonly NodeBatchOperation[],
    options: BatchOptions & { readonly versions: true },
  ): Promise<number[] | null>;
  /**
   * Applies a batch, and returns for each operation the index of its entry, the sum of its counter, or null. A batch whose
   * `requestId` is known writes nothing, and returns only its first indexes. Null: a condition did not hold.
   *
   * @example
   * ```js
   * const message = [
   *   { type: "logs.append", key: "room/7", value: "hello", requestId: "ann-1" },
   *   { type: "hash.increment", key: "unread/bob", field: "room/7" },
   * ];
   * await node.batch(message, { results: true }); // => [1, 1n]
   * await node.batch(message, { results: true }); // => [1, null]
   * ```
   */
  batch<const Operations extends readonly NodeBatchOperation[]>(
    operations: Operations,
    options: BatchOptions & { readonly results: true },
  ): Promise<BatchResults<Operations> | null>;
  /**
   * Applies all operations at one moment, in their order. False: a check or fence did not hold, and nothing was written. With
   * `orThrow`, it rejects with CHECK_FAILED instead. Batches that write the same keys do not conflict, but share their commits.
   *
   * @example
   * ```js
   * const operations = [
   *   { type: "check", key: "doc/7", version: 0 },
   *   { type: "put", key: "doc/7", value: "{}" },
   *   { type: "sortedSet.set", key: "newest", member: "7", score: node.now() },
   * ];
   * await node.batch(operations); // => true
   * await node.batch(operations); // => false
   * await node.batch(operations, { orThrow: true }).catch(({ code, key }) => [code, key]); // => ["CHECK_FAILED", "doc/7"]
   * ```
   */
  batch(operations: readonly NodeBatchOperation[], options?: Pick<BatchOptions, "orThrow">): Promise<boolean>;
  async batch(
    operations: readonly NodeBatchOperation[],
    options?: BatchOptions,
  ): Promise<boolean | readonly unknown[] | null> {
    const shown = shownBy(options);
    checkArray("operations", operations);
    const types = shown === "results" ? operations.map((operation) => operation?.type) : [];
    const written = await sendBatch(this.#ask, this.#backend, operations, shown, options);
    for (const key of written?.strings ?? []) this.#listings.prefixWatches.note(key);
    if (shown === "nothing") return written !== null;
    return written && (shown === "versions" ? written.versions : resultsOf(types, written));
  }

  /**
   * Takes the lock of a key, behind the callers that wait for it already. The lock renews itself until you release it. The call outlasts
   * failures of the cluster. `signal` ends the wait, and rejects it with the signal's reason. BUSY: the cluster's writes
   * are too slow for this `ttlMs`.
   *
   * @example
   * ```js
   * const lock = await node.lock("lock/report", { signal: AbortSignal.timeout(30_000) });
   * await node.batch([lock.fence, { type: "put", key: "report", value: "done" }]); // => true
   * await lock.release();
   * ```
   */
  async lock(key: Bytes, options: LockWaitOptions = {}): Promise<NodeLock> {
    return this.#locks.wait("lock", keyOf(key), "", options);
  }

  /**
   * Like `lock`, but it returns null if the lock is held, or others wait for it.
   *
   * @example
   * ```js
   * await node.tryLock("lock/report");
   * await node.tryLock("lock/report"); // => null
   * ```
   */
  async tryLock(key: Bytes, options: LockOptions = {}): Promise<NodeLock | null> {
    return this.#locks.tryOnce(keyOf(key), options);
  }

  /**
   * The election of a key. Its leader holds the lock of this key.
   *
   * @example
   * ```js
   * await node.election("leader/reports").campaign("n1");
   * ```
   */
  election(key: Bytes): NodeElection {
    return new NodeElection(this.#locks, this.#listings, keyOf(key));
  }

  /**
   * Resolves when the version of the key differs from `version` (0 = absent). Returns the newest value, or null if the
   * key is absent.
   *
   * To follow a key, repeat the call with the returned version. Changes between two calls are not reported one by one.
   * An aborted `{ signal }` rejects it with the signal's reason. A signal without braces makes that the cause of INVALID.
   *
   * @example
   * ```js
   * const created = node.waitForChange("result", 0);
   * await node.set("result", "42");
   * (await created).version; // => 1
   * ```
   */
  async waitForChange(
    key: Bytes,
    version: number,
    options?: AbortSignal | Pick<WaitOptions, "signal">,
  ): Promise<Versioned | null> {
    const [inner, seen] = [keyOf(key), versionOf(version)];
    if (!options || !isOptions(options) || "aborted" in options)
      return this.#listings.waitForChange(inner, seen, signalOf(options));
    checkOptions("waitForChange", options, { signal: true });
    const signal = signalOf(options.signal);
    return this.#listings.waitForChange(inner, seen, signal).catch((error: unknown) => {
      throw signal?.aborted === true ? signal.reason : error;
    });
  }

  /**
   * Lists the keys of the whole cluster, in no particular order. The list is no snapshot: each key existed at some
   * moment of the listing. A key comes exactly once if it was written before the call, and nothing tries to delete it.
   * It examines only the keys that have the prefix.
   *
   * @example
   * ```js
   * await node.set("user:1", "ann");
   * for await (const key of node.keys({ prefix: "user:" })) await node.delete(key);
   * await node.has("user:1"); // => false
   * ```
   */
  keys(options: KeysOptions = {}): KeyList {
    checkOptions("keys", options, { prefix: true, limit: true, signal: true });
    const signal = signalOf(options.signal);
    const pages = this.#listings.pages(prefixOf(options.prefix));
    const checkOpen = (): void => {
      this.#backend.closed.throwIfAborted();
      throwIfAborted(signal);
    };
    return keyList((cursor) => unlessAborted(signal, () => pages(cursor)), limitOf(options.limit), checkOpen);
  }

  /**
   * The strings of the whole cluster in the byte order of their keys, with values and versions. It promises what `keys`
   * promises, and each value comes from a strong read. With `values: false` it lists keys of all types.
   *
   * @example
   * ```js
   * for (const id of [1, 2, 3]) await node.set(`user:${id}`, "ann");
   * const page = node.range({ prefix: "user:", limit: 2 });
   * (await page.toArray()).map(({ key }) => String(key)); // => ["user:1", "user:2"]
   * (await node.range({ prefix: "user:", cursor: page.cursor }).toArray()).length; // => 1
   * ```
   */
  range<const Options extends NodeRangeOptions = { readonly values: true }>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options>>;
  range(options: NodeRangeOptions = {}): NodeRange<unknown> {
    return rangeOf(this.#listings, options, entryOf);
  }

  /**
   * The keys under a prefix, with text as their values.
   *
   * @example
   * ```js
   * const names = node.view({ prefix: "name/", encoding: "text" });
   * await names.set("7", "ann");
   * await names.get("7"); // => "ann"
   * ```
   */
  view(options: ViewOptions<"text">): NodeView<string>;
  /**
   * The same with values of any type. "json" does not check that type, but an encoding of your own can.
   *
   * @example
   * ```js
   * const users = node.view({ prefix: "user/", encoding: "json" });
   * await users.set("7", { name: "ann" });
   * await users.get("7"); // => { name: "ann" }
   * ```
   */
  view<Value = unknown>(options: ViewOptions<"json" | Encoding<Value>>): NodeView<Value>;
  view<Value>(options: ViewOptions<"text" | "json" | Encoding<Value>>): NodeView<Value> {
    return new NodeView(this, this.#listings, options);
  }

  /**
   * Follows one key: yields its present state, then each newer one. It can skip states, but never misses the latest.
   * It outlasts an outage: it yields nothing meanwhile, and then the latest state.
   *
   * @example
   * ```js
   * await node.set("job:7", "done");
   * for await (const { value } of node.watch("job:7")) {
   *   if (value !== null && Buffer.from(value).toString() === "done") break;
   * }
   * ```
   */
  watch(key: Bytes, options?: Pick<WatchOptions, "signal">): Watch;
  /**
   * Yields the state of each string of the cluster that changes once `ready` has resolved. It can miss earlier changes,
   * skip states, or yield one twice. The states of a key never go back in time. Different keys have no order.
   *
   * After a fault it catches up by itself, also with deletions. If it cannot, it rejects, and you begin a new one: with
   * NOQUORUM if the node is cut off, and with BUSY past its limits. With `initial` it begins with the present values.
   *
   * @example
   * ```js
   * const changes = node.watch({ prefix: "price:" });
   * await node.set("price:tea", "3");
   * for await (const { key, value } of changes) {
   *   console.log(Buffer.from(key).toString(), value === null ? "is gone" : "has changed");
   *   break;
   * }
   * ```
   */
  watch(options: WatchOptions): KeysWatch;
  watch(target: Bytes | WatchOptions, keyOptions: Pick<WatchOptions, "signal"> = {}): Watch {
    checkOptions("watch", keyOptions, { signal: true });
    this.#backend.closed.throwIfAborted();
    // isOptions tells the two forms apart, and keyOf refuses all that is no key.
    if (!isOptions(target))
      return watchKey(this.#listings, keyOf(target as Bytes), signalOf(keyOptions.signal), "waits");
    const options = { ...keyOptions, ...(target as WatchOptions) };
    checkOptions("watch", options, WATCH_NAMES);
    const [prefix, initial] = [userKey(prefixOf(options.prefix)), flagOf("initial", options.initial)];
    return watchPrefix(this.#listings, prefix, initial, signalOf(options.signal));
  }

  /**
   * The keys and bytes of each prefix, the largest first. One node of each group counts what it has, so the latest writes may be
   * missing. It takes a time that grows with all keys of the cluster.
   *
   * @example
   * ```js
   * await node.set("tenant/7/name", "ann");
   * (await node.usage({ prefix: "tenant/" })).map(({ prefix, keys }) => [prefix, keys]); // => [["tenant/7/", 1]]
   * ```
   */
  usage(options?: UsageOptions & ReadOptions): Promise<PrefixUsage[]>;
  async usage(options: UsageOptions = {}): Promise<PrefixUsage[]> {
    checkOptions("usage", options, { prefix: true, delimiter: true });
    const delimiters = options.delimiter === undefined ? DELIMITERS : [prefixOf(options.delimiter)];
    if (delimiters[0] === "") throw new RangeError("`delimiter` is not empty");
    const rows = await this.#ask("usage", userKey(prefixOf(options.prefix)), delimiters);
    return rows.map(([prefix, keys, bytes]) => ({ prefix: shownName(prefix), keys, bytes }));
  }

  /**
   * The state of a node and of its cluster; a client asks one of its nodes. It needs no majority. Facts about members can be half a second old.
   *
   * @example
   * ```js
   * const { ready, problems } = await node.status();
   * for (const { text, remedy } of problems) console.warn(text, remedy);
   * ```
   */
  status(options?: ReadOptions): Promise<NodeStatus>;
  async status(): Promise<NodeStatus> {
    return this.#ask("status");
  }

  /**
   * Completes all earlier reads and writes, then releases its locks, and ends. A node also completes the calls of its clients
   * and of other nodes. Running transactions get `requestMs` to end. Watches end. Listings, backups and waits that are under way
   * reject with FAILED. It may be called again.
   *
   * @example
   * ```js
   * const written = node.set("greeting", "bye");
   * await node.close();
   * await written; // => 1
   * ```
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#deletions
      .afterWrites(() => this.#backend.close(this.#locks.releaseAll))
      .then(this.#end));
  }

  /**
   * `await using` closes at the end of the block.
   *
   * @example
   * ```js
   * await node[Symbol.asyncDispose](); // what `await using` calls
   * ```
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

asCalls<PlogDatabase, KeyCalls>(PlogDatabase.prototype, KeyCalls.callerOf, {
  deletePrefix: 2,
  now: 0,
  transaction: 2,
  batch: 2,
  lock: 2,
  tryLock: 2,
  election: 1,
  waitForChange: 3,
  keys: 1,
  range: 1,
  view: 1,
  watch: 2,
  usage: 1,
  status: 0,
  close: 0,
});
