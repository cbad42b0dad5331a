/** The calls of a store on keys and values. It checks their arguments, and passes them to views, batches and transactions. */
import { type OnlyKnown, refuseUnknownOptions } from "../config/known-options.ts";
import type { MergeOptions, ScrubOptions, Store, StoreFacts, StoreStats } from "../storage/store.ts";
import { refuseSurplusArguments } from "../callers/no-options.ts";
import {
  BACKUP_NAMES,
  type BackupOptions,
  type BackupResult,
  backupStore,
  RESTORE_NAMES,
  type RestoreOptions,
  restoreStore,
} from "./backup.ts";
import { EXPIRY_NAMES, type ExpiryOptions, expiryFrom, expiryOption, headerWithExpiry } from "./expiry.ts";
import { type Entry, iterateEntries, iterateKeys, orderedEntries } from "./iterate.ts";
import {
  MERGE_NAMES,
  type MergeSettings,
  mergeOptions,
  SCRUB_NAMES,
  type ScrubSettings,
  scrubOptions,
} from "./options.ts";
import { keysIn, queryOf, type Range, RangeIterator, type RangeOptions, type ValueOf } from "./range.ts";
import { Snapshot } from "./snapshot.ts";
import { Transaction, Transactions } from "./transaction.ts";
import { Batches } from "./batches.ts";
import { type CallBatch } from "./call-batch.ts";
import {
  type BatchOperation,
  type Bytes,
  deletionOf,
  keyOf,
  putOf,
  recordWriteOf,
  valueOf,
  type Write,
} from "./values.ts";
import { MomentView, type PresentView } from "./views.ts";
import { type Change, type Writer } from "./writer.ts";
import { type Listing, listingOf } from "../callers/listing.ts";
import { callersContext, copied } from "../callers/context.ts";
import { RECORD_NAMES, RecordStore } from "./record-store.ts";

const READS_AT_ONCE = 64;

/** A deletion may be made from an entry. */
const OPERATION_NAMES = { type: true, key: true, value: true, record: RECORD_NAMES, ...EXPIRY_NAMES } as const;

/** What `update` does with a key: a new value, null to delete the key, or undefined to leave it as it is. */
export type Updated = Bytes | null | undefined;

/**
 * A durable key-value store in your process, from `openStore`. All writes of one turn of the event loop form one batch,
 * and all waiting batches share one fsync.
 */
export class KvStore extends RecordStore {
  /** Properties of the store and results of its recovery: paths, I/O mode, durability, losses. */
  readonly facts: StoreFacts;
  /** Longest value, in bytes. */
  readonly maxValueBytes: number;
  /** Most bytes of one `batch`: an eighth of an extent. Each operation counts with its key, its value and 128 bytes. */
  readonly maxBatchBytes: number;
  readonly #store: Store;
  readonly #turn: CallBatch;
  readonly #writer: Writer;
  readonly #batches: Batches;
  readonly #present: PresentView;
  readonly #transactions: Transactions;
  #merge: MergeOptions;
  #scrub: ScrubOptions;
  #closing: Promise<void> | null = null;

  /** Use openStore. @internal */
  constructor(present: PresentView, controls: { merge: MergeOptions; scrub: ScrubOptions }) {
    const batches = new Batches(present);
    super(present, batches);
    const { store, turn, bounds } = present.writer;
    this.#writer = present.writer;
    this.#batches = batches;
    this.#present = present;
    this.#transactions = new Transactions(present);
    this.facts = store.facts;
    this.maxValueBytes = bounds.maxValueBytes;
    this.maxBatchBytes = bounds.maxBatchBytes;
    this.#store = store;
    this.#turn = turn;
    this.#merge = controls.merge;
    this.#scrub = controls.scrub;
  }

  // ---- Reading

  /**
   * The value, if it is in memory. Null: the key is absent. Undefined: the value is only on disk, or a batch or
   * transaction is writing it; use `get`. Shows only durable writes. Throws StoreError "corrupt" and "closed".
   *
   * @example
   * ```js
   * const cached = store.peek("greeting");
   * const value = cached === undefined ? await store.get("greeting") : cached;
   * ```
   */
  peek(key: Bytes): Uint8Array | null | undefined {
    const inner = keyOf(key);
    this.#turn.check();
    return this.#present.peek(inner);
  }

  /**
   * The value, from memory or disk. Null: the key is absent. Rejects with "corrupt", "closed" and "busy".
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * Buffer.from(await store.get("greeting")).toString(); // => "hello"
   * ```
   */
  async get(key: Bytes): Promise<Uint8Array | null> {
    const found = this.peek(key);
    return found === undefined ? this.#present.get(keyOf(key)) : found;
  }

  /**
   * The values of several keys, as they were at one moment. Null stands for an absent key.
   *
   * @example
   * ```js
   * await store.put("a", "1");
   * (await store.getMany(["a", "b"])).map((value) => value && Buffer.from(value).toString()); // => ["1", null]
   * ```
   */
  async getMany(keys: readonly Bytes[]): Promise<(Uint8Array | null)[]> {
    const given: unknown = keys; // callers in JavaScript pass anything
    if (!Array.isArray(given)) throw new TypeError("`keys` is an array");
    const cached = Array.from(keys, (key) => this.peek(key));
    if (cached.every((value) => value !== undefined)) return cached;
    const [snapshot, names] = [this.snapshot(), keys.map(copied)];
    try {
      // One after the other in each lane, so that a long list does not exceed the limit of pending reads.
      const lanes = Array.from({ length: READS_AT_ONCE }, async (_, first) => {
        for (let at = first; at < names.length; at += READS_AT_ONCE)
          if (cached[at] === undefined) cached[at] = await snapshot.get(names[at] ?? "");
      });
      await Promise.all(lanes);
      return cached.map((value) => value ?? null);
    } finally {
      snapshot.close();
    }
  }

  /**
   * Returns whether the key exists, from memory. Throws like `peek`.
   *
   * @example
   * ```js
   * store.has("nothing"); // => false
   * ```
   */
  has(key: Bytes): boolean {
    return this.expiresAt(key) !== null;
  }

  /**
   * When the key expires, in milliseconds since 1970. Infinity: never. Null: the key is absent. Throws like `peek`.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * store.expiresAt("greeting"); // => Infinity
   * ```
   */
  expiresAt(key: Bytes): number | null {
    const inner = keyOf(key);
    this.#present.check();
    return this.#present.expiresAt(inner, Date.now());
  }

  // ---- Writing

  /**
   * Stores a value. The promise resolves when it is durable; until then, reads return the earlier value. Writes to one
   * key take effect in the order of the calls. The value expires if the options say so.
   *
   * Rejects with "disk-full", "failed", "too-large", "busy" and "closed". All writes of one turn of the event loop
   * share a batch, so they fail together. Values of 256 KiB and more get batches of their own, so that smaller writes
   * do not wait for them.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * await store.put("session:7", "ann", { ttlMs: 60_000 });
   * ```
   */
  put(key: Bytes, value: Bytes, options?: ExpiryOptions): Promise<void> {
    const write = putOf(keyOf(key), valueOf(value), headerWithExpiry(expiryOption("put", options)), options?.ttlMs);
    return this.#batches.write([write]);
  }

  /**
   * The same as `put`, under the name that a node has. Unlike a node, it takes no condition and returns no version.
   *
   * @example
   * ```js
   * await store.set("greeting", "hello");
   * ```
   */
  set(key: Bytes, value: Bytes, options?: ExpiryOptions): Promise<void> {
    expiryOption("set", options); // so that an error names this call
    return this.put(key, value, options);
  }

  /**
   * Deletes all records of a key. This works in a full store, and also for an absent key.
   *
   * @example
   * ```js
   * await store.delete("session:7");
   * ```
   */
  delete(key: Bytes): Promise<void> {
    return this.#batches.write([deletionOf(keyOf(key))]);
  }

  /**
   * Several writes that become durable together. After a crash, all of them are there or none, also with several
   * volumes. No read shows one of them before all are there. Operations on one key take effect in their order.
   *
   * Rejects like `put`, and with "too-large" above `maxBatchBytes`.
   *
   * @example
   * ```js
   * await store.batch([
   *   { type: "put", key: "done:1", value: "mail" },
   *   { type: "delete", key: "job:1" },
   * ]);
   * ```
   */
  batch(operations: readonly BatchOperation[]): Promise<void> {
    for (const operation of operations) {
      if (!hasUsualNames(operation)) refuseUnknownOptions("batch", operation, OPERATION_NAMES);
    }
    return this.#batches.write(operations.map(check), this.maxBatchBytes);
  }

  // ---- Snapshots and transactions

  /**
   * A view of the store at one moment. It has all writes that have ended, and none that are called later. Close it soon:
   * it keeps the values that are replaced meanwhile in memory, up to `maxSnapshotMemory`.
   *
   * @example
   * ```js
   * const snapshot = store.snapshot();
   * await store.put("greeting", "hello");
   * await snapshot.get("greeting"); // => null
   * snapshot.close();
   * ```
   */
  snapshot(): Snapshot {
    this.#present.check();
    return new Snapshot(new MomentView(this.#present, "at-rest"));
  }

  /**
   * Runs `body` as a serializable transaction, and resolves with its result when its writes are durable. After a crash,
   * all of them are there or none, also with several volumes. If `body` throws, nothing is written.
   *
   * `body` runs again if another write has changed what it read, so it should have no other effects. Rejects like `put`,
   * and with "conflict" after eight attempts.
   *
   * @example
   * ```js
   * await store.put("job:1", "mail");
   * await store.transaction(async (tx) => {
   *   for await (const { key, value } of tx.range({ prefix: "job:", limit: 1 })) {
   *     tx.delete(key);
   *     tx.put("running", value);
   *   }
   * });
   * store.has("running"); // => true
   * ```
   */
  transaction<T>(body: (tx: Transaction) => T | Promise<T>): Promise<T> {
    requireFunction("body", body);
    return this.#transactions.run((attempt) => body(new Transaction(attempt)));
  }

  /**
   * A transaction on one key. `change` gets the value, or null if the key is absent. Resolves with the key's new value.
   * The key keeps its expiry, unless the options give one.
   *
   * @example
   * ```js
   * await store.update("visits", (old) => String(old === null ? 1 : Number(Buffer.from(old).toString()) + 1));
   * ```
   */
  update(
    key: Bytes,
    change: (value: Uint8Array | null) => Updated | Promise<Updated>,
    options?: ExpiryOptions,
  ): Promise<Uint8Array | null> {
    const [inner, expiresAtMs] = [keyOf(key), expiryOption("update", options)];
    const ttlMs = options?.ttlMs;
    requireFunction("change", change);
    return this.#transactions.run(async (attempt) => {
      const changed = await copied(change(await attempt.get(inner)));
      if (changed === null) attempt.write(deletionOf(inner));
      else if (changed !== undefined) {
        const value = copied(valueOf(changed));
        const header = headerWithExpiry(expiresAtMs ?? (await attempt.expiresAt(inner)) ?? undefined);
        attempt.write(putOf(inner, value, header, ttlMs));
      }
      return attempt.get(inner);
    });
  }

  // ---- Changes

  /**
   * Calls `listener` for each key of each later write, when the write is durable.
   *
   * @example
   * ```js
   * const changed = [];
   * store.on("change", ({ key }) => changed.push(Buffer.from(key).toString()));
   * await store.put("greeting", "hello");
   * ```
   */
  on(event: "change", listener: (change: Change) => void): this {
    this.#listenersOf(event, listener).set(listener, callersContext());
    return this;
  }

  /**
   * Removes a listener.
   *
   * @example
   * ```js
   * store.on("change", console.log);
   * store.off("change", console.log);
   * ```
   */
  off(event: "change", listener: (change: Change) => void): this {
    this.#listenersOf(event, listener).delete(listener);
    return this;
  }

  #listenersOf(event: string, listener: unknown): Writer["listeners"] {
    if (event !== "change") throw new RangeError('the only `event` is "change"');
    requireFunction("listener", listener);
    return this.#writer.listeners;
  }

  // ---- Many writes

  /**
   * Resolves when all unfinished writes are durable, and rejects with the first error among them. Writes that failed
   * before the call are reported by their own promises only.
   *
   * @example
   * ```js
   * for (const key of ["a", "b"]) store.put(key, "1").catch(console.error);
   * await store.flush();
   * store.has("b"); // => true
   * ```
   */
  flush(): Promise<void> {
    return this.#turn.flush();
  }

  /**
   * Bytes of unfinished writes. When they reach `maxPending`, further writes are rejected with "busy", not queued.
   *
   * @example
   * ```js
   * await store.flush();
   * store.pendingBytes; // => 0
   * ```
   */
  get pendingBytes(): number {
    return this.#turn.pendingBytes;
  }

  /**
   * For writers that do not await each write. Resolves when at most 32 MiB and half of `maxPending` are unfinished, and when a
   * write that was rejected with "busy" would be accepted.
   *
   * @example
   * ```js
   * for (let i = 0; i < 1000; i++) {
   *   await store.drain();
   *   store.put(`key:${i}`, "value").catch(console.error);
   * }
   * await store.flush();
   * ```
   */
  drain(): Promise<void> {
    return this.#turn.drain();
  }

  // ---- Iteration

  /**
   * Keys and values in byte order. A key that exists during the whole iteration appears exactly once, any other key at
   * most once; for the state at one moment, use a snapshot. Memory is bounded, and other work continues. The first range
   * of a store puts all keys in order, unless the option `ordered` has done that. Rejects with "corrupt" at a damaged
   * record, and with "closed".
   *
   * @example
   * ```js
   * await Promise.all([store.put("job:2", "print"), store.put("job:1", "mail")]);
   * const jobs = [];
   * for await (const { value } of store.range({ prefix: "job:" })) jobs.push(Buffer.from(value).toString());
   * jobs; // => ["mail", "print"]
   * ```
   */
  range<const Options extends RangeOptions>(options?: OnlyKnown<Options, RangeOptions>): Range<ValueOf<Options>> {
    return new RangeIterator(this.#present, queryOf("range", options));
  }

  /**
   * With options, the keys of that `range`. Without, all keys in no useful order, which needs no ordered index.
   *
   * @example
   * ```js
   * await store.put("session:7", "ann");
   * for await (const key of store.keys({ prefix: "session:" })) await store.delete(key);
   * ```
   */
  keys(options?: RangeOptions): Listing<Uint8Array> {
    return listingOf(
      options === undefined ? iterateKeys(this.#present) : keysIn(this.#present, queryOf("keys", options)),
    );
  }

  /**
   * Like `keys`, with the newest record of each key. A damaged record has a null value.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * for await (const { key, value } of store.entries({ gte: "g", lt: "h" })) console.log(key, value);
   * ```
   */
  entries<const Options extends RangeOptions>(
    options?: OnlyKnown<Options, RangeOptions>,
  ): Listing<Entry<ValueOf<Options>>>;
  entries(options?: RangeOptions): Listing<Entry<Uint8Array | undefined>> {
    if (options === undefined) return listingOf(iterateEntries(this.#present));
    const query = queryOf("entries", options);
    return listingOf(
      orderedEntries(this.#present, new RangeIterator(this.#present, { ...query, values: false }), query),
    );
  }

  /**
   * The same as `entries()`.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * for await (const { key, value } of store) console.log(key, value);
   * ```
   */
  [Symbol.asyncIterator](): AsyncGenerator<Entry> {
    return this.entries();
  }

  // ---- Backups

  /**
   * Writes all keys into a new directory, while the store stays in use. The backup is the state of the store at one moment
   * of the call. With `since`, only what has changed since that backup is read.
   *
   * Rejects with "bad-path" for a directory in use, "bad-backup" for a damaged earlier backup, "corrupt" if the backup lacks
   * damaged keys, and "closed".
   *
   * @example
   * ```js
   * await store.backup("monday");
   * await store.backup("tuesday", { since: "monday" });
   * ```
   */
  backup(directory: string, options: BackupOptions = {}): Promise<BackupResult> {
    refuseUnknownOptions("backup", options, BACKUP_NAMES);
    return backupStore(this.#present, directory, options);
  }

  /**
   * Writes the keys of a backup into this store, which must be empty unless `replace` is true. Resolves with the number
   * of keys when all are durable. A damaged backup is rejected with "bad-backup" before anything changes. Until the
   * restore has ended, other calls on keys are rejected with "restoring". After a crash or an error, repeat the call.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * await store.backup("monday");
   * await store.restore("monday", { replace: true }); // => 1
   * ```
   */
  restore(directory: string, options: RestoreOptions = {}): Promise<number> {
    refuseUnknownOptions("restore", options, RESTORE_NAMES);
    return restoreStore(this.#writer, directory, options);
  }

  // ---- Statistics and settings

  /**
   * Counters of keys, space, merge, scrub and cache.
   *
   * @example
   * ```js
   * store.stats().space.level; // => "plenty"
   * ```
   */
  stats(): StoreStats {
    return this.#store.stats();
  }

  /**
   * Changes the given settings at once and keeps the others. Throws StoreError "bad-options".
   *
   * @example
   * ```js
   * store.setMerge({ rate: "20MiB" });
   * ```
   */
  setMerge(settings: MergeSettings): void {
    refuseUnknownOptions("setMerge", settings, MERGE_NAMES);
    this.#merge = mergeOptions(settings, this.#merge);
    this.#store.setMerge(this.#merge);
  }

  /**
   * Pauses merge, except in a store that is nearly out of space.
   *
   * @example
   * ```js
   * store.pauseMerge();
   * ```
   */
  pauseMerge(): void {
    this.setMerge({ paused: true });
  }

  /**
   * Ends a pause of merge.
   *
   * @example
   * ```js
   * store.resumeMerge();
   * ```
   */
  resumeMerge(): void {
    this.setMerge({ paused: false });
  }

  /**
   * Changes the rate of scrub; 0 stops it. `onDamaged` and `stats().scrub` report the results. Throws StoreError
   * "bad-options".
   *
   * @example
   * ```js
   * store.setScrub({ rate: "4MiB" });
   * ```
   */
  setScrub(settings: ScrubSettings): void {
    refuseUnknownOptions("setScrub", settings, SCRUB_NAMES);
    this.#scrub = scrubOptions(settings, this.#scrub);
    this.#store.setScrub(this.#scrub);
  }

  /**
   * Completes all earlier calls and transactions, then releases the volumes. Later calls are rejected with "closed".
   *
   * @example
   * ```js
   * await store.close();
   * ```
   */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#turn.close(() => {
        this.#writer.history.clear();
        this.#store.close(resolve);
      });
    });
    return this.#closing;
  }

  /**
   * `await using` closes at the end of the block.
   *
   * @example
   * ```js
   * await store[Symbol.asyncDispose](); // what `await using` calls
   * ```
   */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

refuseSurplusArguments<Omit<KvStore, keyof RecordStore>>(KvStore.prototype, {
  peek: 1,
  get: 1,
  getMany: 1,
  has: 1,
  expiresAt: 1,
  put: 3,
  set: 3,
  snapshot: 0,
  transaction: 1,
  update: 3,
  on: 2,
  off: 2,
  range: 1,
  delete: 1,
  batch: 1,
  flush: 0,
  drain: 0,
  keys: 1,
  entries: 1,
  backup: 2,
  restore: 2,
  stats: 0,
  setMerge: 1,
  pauseMerge: 0,
  resumeMerge: 0,
  setScrub: 1,
  close: 0,
});

function requireFunction(name: string, given: unknown): void {
  if (typeof given !== "function") throw new TypeError(`\`${name}\` is a function, not ${typeof given}`);
}

/** A quick test for puts and deletions: the general check would add a third to their cost in JavaScript. */
function hasUsualNames(operation: BatchOperation): boolean {
  for (const name in operation) if (name !== "type" && name !== "key" && name !== "value") return false;
  return true;
}

function check(operation: BatchOperation): Write {
  const key = keyOf(operation.key);
  switch (operation.type) {
    case "put":
      return putOf(key, valueOf(operation.value), headerWithExpiry(expiryFrom(operation)), operation.ttlMs);
    case "delete":
      if (!hasUsualNames(operation)) throw new TypeError("a deletion of a batch has only a `type` and a `key`");
      return deletionOf(key);
    case "record": {
      const { record } = operation;
      if ("ttlMs" in operation || "expiresAtMs" in operation) throw new TypeError("a record of a batch has no expiry");
      return recordWriteOf(key, record);
    }
    default:
      throw new TypeError("an operation of a batch is a put, a delete or a record; only a node has logs and counters");
  }
}
