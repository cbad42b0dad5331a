/**
 * A replica in the caller's own process, with promises. Reads are linearizable. Writes are acknowledged when a majority
 * has them on disk.
 *
 * A condition that does not hold is a result, not an error. Errors are PlogErrors.
 */
import { type Key, userKey } from "../base/key.js";
import { PlogError } from "../base/plog-error.js";
import type { NodeStats, PLogView } from "../node/index.js";
import { NO_EXPIRY, type Operation, type Step } from "../values/operation.js";
import type { ShownKind as Kind } from "../values/content.js";
import type { Keyspace } from "../values/keyspace.js";
import type { MoveCommand } from "../services/orders/move-slots.js";
import type { Bytes } from "../kv/bytes.js";
import { NodeElection } from "./locks/election.js";
import type { NodeLock } from "./locks/lock.js";
import { type LockOptions, Locks, type LockWaitOptions } from "./locks/locks.js";
import { Logs } from "./logs/logs.js";
import { refuseSurplusArguments } from "../kv/no-options.js";
import type { ServingNode } from "./node/serving.js";
import type { Address } from "../config/index.js";
import {
  checkArray,
  checkOptions,
  deltaOf,
  type ExpiresAt,
  expiryOf,
  flagOf,
  invalid,
  keyOf,
  limitOf,
  MAX_KEY_BYTES,
  newExpiryOf,
  type NodeExpiry,
  nodeNameOf,
  nodeNamesOf,
  prefixOf,
  type SetOptions,
  setOptionsOf,
  signalOf,
  valueOf,
  versionOf,
} from "./node/arguments.js";
import { backUp, type NodeBackupOptions, type NodeBackupResult } from "./node/backup.js";
import { deleteAll, type KeyList, keyList, type KeysOptions } from "./node/keys.js";
import { awaitOrder, giveOrder, type MoveOptions } from "./node/members.js";
import { type NodeStatus, statusOfCluster } from "./node/status.js";
import { ExecutorCalls } from "./node/calls.js";
import { NodeHash } from "./node/structures/hash.js";
import { NodeList } from "./node/structures/list.js";
import { NodeSet } from "./node/structures/set.js";
import { NodeSortedSet } from "./node/structures/sorted-set.js";
import { transact, type TransactionCalls } from "./node/transact.js";
import type { NodeTransaction, NodeTransactionOptions } from "./node/transaction.js";
import {
  type KeysWatch,
  type Watch,
  WATCH_NAMES,
  type WatchHost,
  watchKey,
  type WatchOptions,
  watchPrefix,
} from "./node/watch.js";
import { NodeStream } from "./node/structures/stream.js";
import { READY_POLL_MS } from "./node/start-gate.js";
import { EXPIRY_NAMES } from "../kv/expiry.js";
import { isOptions, type OnlyKnown, refuseUnknownOptions } from "../config/known-options.js";
import { type NodeBatchOperation, type VersionsOptions, wantsVersions, writeBatch } from "./node/batch.js";
import type { Encoding } from "./node/encodings.js";
import { ManyKeys } from "./node/many-keys.js";
import { type NodeEntry, type NodeRange, type NodeRangeOptions, rangeOf } from "./node/range.js";
import { type Versioned, versionedIn } from "./node/versioned.js";
import { NodeView, type ViewOptions } from "./node/view.js";
import type { WaitOptions } from "./node/structures/common.js";
import { Lifetime } from "./node/lifetime.js";
import { SingleKeys } from "./node/single-keys.js";
import { prefixWatchesOf, watchHostOf } from "./node/watch-host.js";
import type { TargetNode } from "./node/node-target.js";
import {
  endRestore,
  type NodeRestoreOptions,
  type NodeRestorePlan,
  restore,
  RESTORE_NAMES,
  restoreSettingsOf,
} from "./node/restore.js";

export { type Bytes, MAX_KEY_BYTES, type SetOptions, type Versioned };

const SETTLED_POLL_MS = 100;

/** A node of a cluster in this process. `openNode` opens one. */
export class PlogNode {
  /** A replicated log for each entity, and state machines on them. */
  readonly logs: Logs;
  /** The address in use of the HTTP port, if the node has one. */
  readonly http: Address | null;
  readonly #replica: ServingNode;
  readonly #life: Lifetime;
  readonly #calls: ExecutorCalls;
  /** Those of running transactions, which go on for a while after `close`. */
  readonly #transactionCalls: TransactionCalls;
  readonly #single: SingleKeys;
  readonly #many: ManyKeys;
  readonly #watches: WatchHost;
  readonly #locks: Locks;

  /** @internal */
  constructor(replica: ServingNode) {
    this.#replica = replica;
    this.http = replica.http;
    const life = (this.#life = new Lifetime(replica));
    const { reach, clock, feed, maxValueBytes } = replica;
    const host = { reach, clock, maxValueBytes, nowMs: () => this.now(), shown: prefixWatchesOf(replica, life) };
    this.#calls = new ExecutorCalls({ ...host, ...life.entranceOf("calls") });
    this.#transactionCalls = {
      first: new ExecutorCalls({ ...host, ...life.entranceOf("transactions") }, this.#calls.turns),
      reserved: new ExecutorCalls({ ...host, ...life.entranceOf("reservations") }, this.#calls.turns),
    };
    this.#single = new SingleKeys(replica, life, this.#calls);
    this.#many = new ManyKeys(replica, this.#calls, life.gate);
    this.#watches = watchHostOf(life, this.#single, this.#many, host.shown);
    this.#locks = new Locks(replica, life, this.#calls, this.#single);
    this.logs = new Logs({
      submit: this.#calls.submit,
      clock,
      closed: life.closed,
      maxValueBytes,
      changes: () => feed,
      pages: (prefix) => this.#many.pages(prefix),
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
    return this.#life.until(() => this.#replica.isReady(), READY_POLL_MS);
  }

  /**
   * Like `ready`, but the node has also caught up and loaded its cache. Await it before you restart the next node.
   *
   * @example
   * ```js
   * await node.settled;
   * ```
   */
  get settled(): Promise<void> {
    return this.#life.until(() => this.#replica.isReady() && this.#replica.isSettled(), SETTLED_POLL_MS);
  }

  /**
   * Resolves if the node stops because of an error: its disk failed, or has lost state.
   *
   * @example
   * ```js
   * node.failed.then((error) => console.error(`the node has stopped: ${error.message}`));
   * ```
   */
  get failed(): Promise<PlogError> {
    return this.#life.failed;
  }

  /**
   * The newest value. Null: the key is absent. Rejects with WRONG_TYPE if the key holds no string.
   *
   * @example
   * ```js
   * await node.set("greeting", "hello");
   * Buffer.from(await node.get("greeting")).toString(); // => "hello"
   * ```
   */
  async get(key: Bytes): Promise<Uint8Array | null> {
    return (await this.getWithVersion(key))?.value ?? null;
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
  async getWithVersion(key: Bytes): Promise<Versioned | null> {
    return this.#single.get(keyOf(key));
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
  getMany(keys: readonly Bytes[], options: { readonly versions: true }): Promise<(Versioned | null)[]>;
  /**
   * The values of several strings, as they were at one moment. Null stands for an absent key.
   *
   * @example
   * ```js
   * await node.set("a", "1");
   * await node.getMany(["a", "b"]); // => [Uint8Array.of(49), null]
   * ```
   */
  getMany(keys: readonly Bytes[]): Promise<(Uint8Array | null)[]>;
  async getMany(keys: readonly Bytes[], options?: VersionsOptions): Promise<(Versioned | Uint8Array | null)[]> {
    checkArray("keys", keys);
    const inner = Array.from(keys, keyOf);
    const read = wantsVersions("getMany", options) ? versionedIn : (all: Keyspace, key: Key) => all.string(key);
    const found = await this.#calls.run({
      keys: inner,
      access: "read",
      run: (all) => inner.map((key) => read(all, key)),
    });
    for (const [at, key] of inner.entries()) if (found[at] !== null) this.#calls.host.shown.note(key);
    return found.map((one) => (one instanceof Uint8Array ? new Uint8Array(one) : one));
  }

  /**
   * Whether the key exists.
   *
   * @example
   * ```js
   * await node.has("nothing"); // => false
   * ```
   */
  async has(key: Bytes): Promise<boolean> {
    return this.#single.has(keyOf(key));
  }

  /**
   * Returns the new version. Null: the condition did not hold.
   *
   * @example
   * ```js
   * await node.set("lock", "ann", { when: "absent", ttlMs: 300_000 }); // => 1
   * await node.set("lock", "bob", { when: "absent" }); // => null
   * ```
   */
  async set(key: Bytes, value: Bytes, options: SetOptions = {}): Promise<number | null> {
    const { condition, expiry } = setOptionsOf(options);
    return this.#single.set(key, value, condition, expiry);
  }

  /**
   * Sets the value if the key still has this version; 0 = the key is absent. Returns the new version, or null. Like
   * `set`, it removes the expiry time, unless it gets one or `expiresAtMs: "keep"`.
   *
   * @example
   * ```js
   * const version = await node.set("state", "new");
   * await node.compareAndSet("state", "paid", version); // => 2
   * await node.compareAndSet("state", "cancelled", version); // => null
   * ```
   */
  async compareAndSet(key: Bytes, value: Bytes, version: number, options?: NodeExpiry): Promise<number | null> {
    refuseUnknownOptions<NodeExpiry>("compareAndSet", options ?? {}, EXPIRY_NAMES);
    return this.#single.set(key, value, { kind: "version", version: versionOf(version) }, expiryOf(options ?? {}));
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
    return (await this.#single.write(key, { kind: "delete" })).status === "ok";
  }

  /**
   * Deletes the keys of all types that begin with these bytes, one by one, and returns their number. It can leave a key
   * that is written meanwhile. After an error, some keys may be deleted: repeat the call. An empty prefix is INVALID.
   *
   * @example
   * ```js
   * await node.set("tenant/7/name", "ann");
   * await node.deletePrefix("tenant/7/"); // => 1
   * ```
   */
  async deletePrefix(prefix: Bytes): Promise<number> {
    if (prefixOf(prefix) === "") throw invalid("deletePrefix needs a prefix, because an empty one means all keys");
    return deleteAll(this.#many.pages(prefixOf(prefix)), (key) => this.delete(key));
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
    const { result } = await this.#single.write(key, { kind: "add", delta: String(deltaOf(by)) });
    return BigInt(typeof result === "string" ? result : 0);
  }

  /**
   * Appends to the value and returns the new length. It can grow to 512 MiB. Beyond `storage.maxValue`, or after a
   * Redis client has changed a part of a long value, await the call before the next write of the key.
   *
   * @example
   * ```js
   * await node.append("log", "one;"); // => 4
   * ```
   */
  async append(key: Bytes, value: Bytes): Promise<number> {
    const maxBytes = this.#replica.maxValueBytes();
    const { result } = await this.#single.write(key, {
      kind: "append",
      value: valueOf(value, this.#replica.maxValueBytes()),
      maxBytes,
    });
    return Number(result);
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
    const { wallMs, refusal } = this.#replica.service.now();
    if (refusal !== null) throw new PlogError("NOQUORUM", refusal, "not-applied");
    return wallMs;
  }

  /**
   * Sets the expiry time; null removes it. False: nothing changed. A plain number counts ms since 1970. One that looks
   * like a duration or like seconds is rejected with INVALID.
   *
   * @example
   * ```js
   * await node.set("session", "ann");
   * await node.expire("session", { ttlMs: 60_000 }); // => true
   * ```
   */
  async expire(key: Bytes, when: ExpiresAt): Promise<boolean> {
    const expiry = newExpiryOf(when);
    const operation = (): Operation & Step => {
      const expiryMs = expiry(this.#calls.host.nowMs);
      return expiryMs === NO_EXPIRY ? { kind: "persist" } : { kind: "expire", expiryMs, ttlMs: expiry.ttlMs };
    };
    return (await this.#single.write(key, operation)).status === "ok";
  }

  /**
   * The type of a key's value. Null: the key is absent.
   *
   * @example
   * ```js
   * await node.type("nothing"); // => null
   * ```
   */
  async type(key: Bytes): Promise<Kind | null> {
    const inner = keyOf(key);
    return this.#calls.onKey(inner, "read", (keyspace) => keyspace.kindOf(inner));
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
    return new NodeHash(this.#calls.onKey, keyOf(key));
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
    return new NodeList(this.#calls.onKey, keyOf(key));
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
    return new NodeSet(this.#calls.onKey, keyOf(key));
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
    return new NodeSortedSet(this.#calls.onKey, keyOf(key));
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
    return new NodeStream(this.#calls.onKey, keyOf(key));
  }

  /**
   * Runs `body`, and applies all its writes or none. It takes effect at one moment, at which everything that it has read
   * is current. If another writer comes in between, `body` runs again, so it must have no other effects.
   *
   * A run can see values that never existed together. The result or error of such a run is dropped. Any other error of
   * `body` rejects the call, and nothing is written.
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
    checkOptions("transaction", options, { timeoutMs: true });
    const { timeoutMs } = options;
    if (typeof body !== "function") throw new TypeError("a transaction is a function: async (tx) => ...");
    if (timeoutMs !== undefined && (typeof timeoutMs !== "number" || !(timeoutMs >= 0)))
      throw new RangeError("`timeoutMs` is a number from 0");
    return this.#life.runTransaction(() => transact(this.#transactionCalls, body, timeoutMs));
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
  batch(operations: readonly NodeBatchOperation[], options: { readonly versions: true }): Promise<number[] | null>;
  /**
   * Applies all operations at one moment, in their order. False: a check or fence did not hold, and nothing was written. Unlike
   * transactions, batches that write the same keys do not conflict: they meet at one node, and share their commits.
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
   * ```
   */
  batch(operations: readonly NodeBatchOperation[]): Promise<boolean>;
  async batch(
    operations: readonly NodeBatchOperation[],
    options?: VersionsOptions,
  ): Promise<boolean | number[] | null> {
    const versions = wantsVersions("batch", options);
    const result = await writeBatch(this.#calls, operations, { versions });
    return versions ? result : result !== null;
  }

  /**
   * Waits until the lock of a key is free, and takes it. The lock renews itself until you release it. The call outlasts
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
   * Like `lock`, but it returns null if the lock is held. After UNKNOWN, the lock may be taken until its time has passed.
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
    return new NodeElection(this.#locks, this.#watches, keyOf(key));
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
      return this.#single.waitForChange(inner, seen, signalOf(options));
    checkOptions("waitForChange", options, { signal: true });
    const signal = signalOf(options.signal);
    return this.#single.waitForChange(inner, seen, signal).catch((error: unknown) => {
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
    checkOptions("keys", options, { prefix: true, limit: true });
    const checkOpen = (): void => this.#life.closed.throwIfAborted();
    return keyList(this.#many.pages(prefixOf(options.prefix)), limitOf(options.limit), checkOpen);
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
  range<const Options extends NodeRangeOptions>(
    options?: OnlyKnown<Options, NodeRangeOptions>,
  ): NodeRange<NodeEntry<Options>>;
  range(options: NodeRangeOptions = {}): NodeRange<unknown> {
    return rangeOf(this.#many, options, (key, found) => ({ key, value: undefined, ...found }));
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
    return new NodeView(this, this.#many, options);
  }

  /**
   * Follows one key: yields its present state, then each newer one. It can skip states, but never misses the latest.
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
    this.#life.closed.throwIfAborted();
    // isOptions tells the two forms apart, and keyOf refuses all that is no key.
    if (!isOptions(target)) return watchKey(this.#watches, keyOf(target as Bytes), signalOf(keyOptions.signal));
    const options = { ...keyOptions, ...(target as WatchOptions) };
    checkOptions("watch", options, WATCH_NAMES);
    const [prefix, initial] = [userKey(prefixOf(options.prefix)), flagOf("initial", options.initial)];
    return watchPrefix(this.#watches, prefix, initial, signalOf(options.signal));
  }

  /**
   * The state of this node and of its cluster. It needs no majority. Facts about members can be half a second old.
   *
   * @example
   * ```js
   * const { ready, problems } = await node.status();
   * for (const { text, remedy } of problems) console.warn(text, remedy);
   * ```
   */
  status(): Promise<NodeStatus> {
    return this.#life.runLong("status", undefined, statusOfCluster);
  }

  /**
   * Writes all keys of the cluster into a new or empty directory, for `restore`. Clients continue meanwhile. The
   * backup is the state of the cluster at one moment of the call.
   * It needs a majority of each group. Moves of keys wait for it; it rejects with BUSY if they cannot be held.
   *
   * @example
   * ```js
   * await node.backup("monday");
   * await node.set("greeting", "hello");
   * await node.backup("tuesday", { since: "monday" }); // => { keys: 1, keysRead: 1, unreadable: 0 }
   * ```
   */
  async backup(directory: string, options: NodeBackupOptions = {}): Promise<NodeBackupResult> {
    checkOptions("backup", options, { since: true, keep: true, rate: true, allowMissing: true, signal: true });
    return this.#life.runLong("backup", signalOf(options.signal), (services, signal) =>
      backUp(services, directory, options, signal),
    );
  }

  /**
   * Writes the keys of a backup into the cluster, compares them, and resolves with their number. A restore of all keys needs an
   * empty cluster, `replace` or `keepNewer`. A damaged backup is rejected with DAMAGED before anything changes. Other calls on
   * the restored keys are rejected with LOADING until a restore of them has ended, so repeat the call after an interruption.
   * All later versions and tokens lie above those that the saved cluster has given, or the call rejects with REFUSED.
   *
   * @example
   * ```js
   * await node.set("greeting", "hello");
   * await node.backup("monday");
   * await node.delete("greeting");
   * await node.restore("monday"); // => 1
   * ```
   */
  restore(directory: string, options?: NodeRestoreOptions & { readonly dryRun?: false }): Promise<number>;
  restore(directory: string, options: NodeRestoreOptions & { readonly dryRun: true }): Promise<NodeRestorePlan>;
  restore(directory: string, options?: NodeRestoreOptions): Promise<number | NodeRestorePlan>;
  async restore(directory: string, options: NodeRestoreOptions = {}): Promise<number | NodeRestorePlan> {
    checkOptions("restore", options, RESTORE_NAMES);
    const settings = restoreSettingsOf(directory, options);
    return this.#asTarget("restore", signalOf(options.signal), (node) => restore(node, settings));
  }

  /**
   * Gives up an interrupted restore: calls and clients may use its keys again, although only some of them are restored.
   *
   * @example
   * ```js
   * await node.endRestore();
   * ```
   */
  async endRestore(): Promise<void> {
    return this.#asTarget("endRestore", undefined, endRestore);
  }

  #asTarget<T>(call: string, given: AbortSignal | undefined, run: (node: TargetNode) => Promise<T>): Promise<T> {
    const { restoreHold: hold, maxValueBytes } = this.#replica;
    return this.#life.runLong(call, given, (services, signal) =>
      run({ services, signal, hold, maxValueBytes: maxValueBytes() }),
    );
  }

  /**
   * Gives a share of the keys to nodes that were opened with `join`. Call it at a node that holds keys. Rejects with
   * REFUSED if the cluster cannot do it. It may be repeated.
   *
   * @example
   * ```js
   * await node.addNodes(["n7"]);
   * console.log((await node.status()).moves?.text);
   * ```
   */
  async addNodes(nodes: readonly string[], options: MoveOptions = {}): Promise<void> {
    await this.#order("addNodes", { kind: "add", nodes: nodeNamesOf(nodes) }, options);
  }

  /**
   * Moves all keys away from these nodes. Keep them running until that is done. Rejects with REFUSED if the keys would
   * be less safe.
   *
   * @example
   * ```js
   * await node.removeNodes(["n6"]);
   * ```
   */
  async removeNodes(nodes: readonly string[], options: MoveOptions = {}): Promise<void> {
    await this.#order("removeNodes", { kind: "remove", nodes: nodeNamesOf(nodes) }, options);
  }

  /**
   * Lets `by`, which was opened with `join`, take the place of `node`, which may be dead. Otherwise like `addNodes`.
   *
   * @example
   * ```js
   * await node.replaceNode("n6", "n7");
   * ```
   */
  async replaceNode(node: string, by: string, options: MoveOptions = {}): Promise<void> {
    const command = { kind: "replace", node: nodeNameOf("node", node), by: nodeNameOf("by", by) } as const;
    await this.#order("replaceNode", command, options);
  }

  #order(call: string, command: MoveCommand, options: MoveOptions): Promise<void> {
    checkOptions(call, options, { wait: true, signal: true });
    const waits = flagOf("wait", options.wait);
    return this.#life.runLong(call, signalOf(options.signal), async (services, signal) => {
      const version = await giveOrder(services, command);
      if (waits) await awaitOrder(services, command, version, signal);
    });
  }

  /**
   * The state of the key at every replica, for diagnosis.
   *
   * @example
   * ```js
   * for (const { nodeId, chosenIndex } of await node.inspect("greeting")) console.log(nodeId, chosenIndex);
   * ```
   */
  inspect(key: Bytes): Promise<readonly PLogView[]> {
    const inner = keyOf(key);
    const views = new Promise<readonly PLogView[]>((resolve) => this.#replica.service.inspect(inner, resolve));
    return this.#life.count(views);
  }

  /**
   * Properties and statistics of this node.
   *
   * @example
   * ```js
   * node.stats().state; // => "serving"
   * ```
   */
  stats(): NodeStats {
    return this.#replica.service.stats();
  }

  /**
   * Completes all earlier reads and writes, also those that other nodes have passed on, then stops the node. Running
   * transactions get `requestMs` to end. Watches end. Listings, backups and waits that are under way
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
    return this.#life.close();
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

refuseSurplusArguments(PlogNode.prototype, {
  get: 1,
  getWithVersion: 1,
  getMany: 2,
  range: 1,
  view: 1,
  batch: 2,
  deletePrefix: 1,
  lock: 2,
  tryLock: 2,
  election: 1,
  has: 1,
  set: 3,
  compareAndSet: 4,
  delete: 1,
  increment: 2,
  append: 2,
  now: 0,
  expire: 2,
  transaction: 2,
  type: 1,
  hash: 1,
  list: 1,
  memberSet: 1,
  sortedSet: 1,
  stream: 1,
  waitForChange: 3,
  keys: 1,
  watch: 2,
  status: 0,
  backup: 2,
  restore: 2,
  endRestore: 0,
  addNodes: 2,
  removeNodes: 2,
  replaceNode: 3,
  inspect: 1,
  stats: 0,
  close: 0,
});
