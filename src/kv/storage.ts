/**
 * A durable key-value store in your process, on volumes of its own. This is what `plogdb/storage` exports.
 *
 *     const store = await openStore({ path: "data", size: "1GiB" });
 *     await store.put("greeting", "hello");          // durable when the promise resolves
 *     await store.get("greeting");                   // Uint8Array, or null
 *     await store.batch([{ type: "put", key: "a", value: "1" }, { type: "delete", key: "b" }]);
 *     await store.close();
 *
 * All writes of one turn of the event loop form one batch, and all waiting batches share one flush.
 *
 * Protocols with a log use `putRecord`, `records` and `getRecord`: a key can have two records, with positions and
 * headers.
 *
 * Operating errors are StoreErrors with a code. Programming errors are TypeErrors and RangeErrors. `get` and
 * `getRecord` reject with a programming error, and all other methods throw it.
 */
import { type OnlyKnown, type OptionNames, refuseUnknownOptions } from "../config/known-options.ts";
import { openNativeStore } from "../storage/native/open-native.ts";
import {
  DEFAULT_MERGE,
  DIGEST_BUCKETS,
  type MergeOptions,
  NO_SCRUB,
  type ScrubOptions,
  type Store,
  type StoreFacts,
  type StoreSink,
  type StoreStats,
} from "../storage/store.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import { refuseSurplus, refuseSurplusArguments } from "../callers/no-options.ts";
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
import { sweepPeriodically } from "./expiry-sweep.ts";
import { type Entry, iterateEntries, iterateKeys, orderedEntries } from "./iterate.ts";
import { replayJournal } from "./journal.ts";
import {
  isOn,
  maxPendingBytes,
  transactionBounds,
  MERGE_NAMES,
  type MergeSettings,
  mergeOptions,
  nativeOptions,
  SCRUB_NAMES,
  type ScrubSettings,
  scrubOptions,
  type StoreOptions,
} from "./options.ts";
import { keysIn, queryOf, type Range, RangeIterator, type RangeOptions, type ValueOf } from "./range.ts";
import { loadKey, readRecord } from "./reads.ts";
import { openRestoreMark } from "./restore-mark.ts";
import { Snapshot } from "./snapshot.ts";
import { Transaction, Transactions } from "./transaction.ts";
import { Batches } from "./batches.ts";
import { CallBatch } from "./call-batch.ts";
import {
  type BatchOperation,
  type Bytes,
  deletionOf,
  headerOf,
  infoOf,
  keyBytes,
  keyOf,
  positionOf,
  putOf,
  type RecordInfo,
  type RecordWrite,
  recordWriteOf,
  type StoredRecord,
  valueOf,
  type Write,
} from "./values.ts";
import { MomentView, PresentView } from "./views.ts";
import { type Bounds, type Change, type Engine, Writer } from "./writer.ts";
import { MEDIUM, QUIET } from "../storage/native/disk-tools.ts";
import { emitWarnings, placeWarningsOf } from "../storage/places/place.ts";
import { type Listing, listingOf } from "../callers/listing.ts";
import { callersContext, copied } from "../callers/context.ts";

const READS_AT_ONCE = 64;

export { DIGEST_BUCKETS, type LostPlace, type StoreFacts, type StoreStats } from "../storage/store.ts";
export type { CacheStats, MergeStats, ScrubStats, SpaceLevel, SpaceStats } from "../storage/store.ts";
export { StoreError, type StoreErrorCode } from "../storage/errors.ts";
export type { BackupOptions, BackupResult, RestoreOptions } from "./backup.ts";
export type { ExpiryOptions } from "./expiry.ts";
export type { Entry } from "./iterate.ts";
export type { Listing } from "../callers/listing.ts";
export type { Range, RangeEntry, RangeOptions, ValueOf } from "./range.ts";
export type { Reader, Snapshot } from "./snapshot.ts";
export type { Transaction } from "./transaction.ts";
export type { Change } from "./writer.ts";
export type { DamagedRecord, MergeSettings, ScrubSettings, Size, StoreOptions } from "./options.ts";
export {
  type BatchOperation,
  type Bytes,
  MAX_HEADER_BYTES,
  MAX_KEY_BYTES,
  type RecordInfo,
  type RecordWrite,
  type StoredRecord,
} from "./values.ts";
// The engine as a node uses it: batches and callbacks. Its keys are strings with one character per byte, made by
// `rawKey`.
export { type Key, rawKey } from "../base/key.ts";
export {
  emptyLoadedKey,
  HEADER_BYTES,
  type LoadedKey,
  type NativeStoreOptions,
  type ReleasedStore as Store,
  type SlotView,
  StoreOpenError,
  type StoreSink,
  type StoreStatus,
} from "../storage/index.ts";
export { openNativeStore } from "./native.ts";

/** A record may be written as it was read, and a deletion may be made from an entry. */
const RECORD_NAMES: OptionNames<StoredRecord> = {
  position: true,
  floor: true,
  header: true,
  value: true,
  lsn: true,
  valueBytes: true,
};
const OPERATION_NAMES = { type: true, key: true, value: true, record: RECORD_NAMES, ...EXPIRY_NAMES } as const;
const MARK_NAMES = { position: true, header: true, decided: true } as const;

/** What `update` does with a key: a new value, null to delete the key, or undefined to leave it as it is. */
export type Updated = Bytes | null | undefined;

export class KvStore {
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
    const { store, turn, bounds } = present.writer;
    this.#writer = present.writer;
    this.#batches = new Batches(present);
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

  // ---- Two records per key, for protocols with a log

  /**
   * Stores one of the two records of a key. `get` and `peek` return the one with the higher position. Rejects like
   * `put`.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 1, value: "chosen" });
   * await store.putRecord("log", { position: 2, floor: 1, value: "proposed" });
   * store.records("log").length; // => 2
   * ```
   */
  putRecord(key: Bytes, record: RecordWrite): Promise<void> {
    refuseUnknownOptions("putRecord", record, RECORD_NAMES);
    return this.#batches.write([check({ type: "record", key, record })]);
  }

  /**
   * Replaces the header of a record in memory. This writes nothing, and a restart can undo it. `decided` declares the
   * key's record at the lower position obsolete: merge may then remove the obsolete record and make the new header
   * durable.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 1, value: "proposed" });
   * await store.markRecord("log", { position: 1, header: Uint8Array.of(1), decided: true });
   * ```
   */
  markRecord(key: Bytes, mark: { position: number; header: Uint8Array; decided: boolean }): Promise<void> {
    refuseUnknownOptions("markRecord", mark, MARK_NAMES);
    const inner = keyOf(key);
    const position = positionOf(mark.position);
    const floor = mark.decided ? position : Math.max(0, position - 1);
    return this.#writer.write([
      { kind: "mark", key: inner, position, floor, header: headerOf(mark.header), value: null },
    ]);
  }

  /**
   * The records of a key without their values: none, one or two, by rising position. Throws like `peek`.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 7, value: "entry" });
   * store.records("log").map(({ position }) => position); // => [7]
   * ```
   */
  records(key: Bytes): readonly RecordInfo[] {
    const inner = keyOf(key);
    if (inner.length > 0xffff) return [];
    this.#turn.check();
    const loaded = loadKey(this.#store, inner);
    return loaded.slot.slice(0, loaded.slots).map(infoOf);
  }

  /**
   * The record at a position, or the newest one, with its value. Null: there is none. Rejects like `get`.
   *
   * @example
   * ```js
   * await store.putRecord("log", { position: 7, value: "entry" });
   * (await store.getRecord("log")).position; // => 7
   * ```
   */
  async getRecord(key: Bytes, position: number | "newest" = "newest"): Promise<StoredRecord | null> {
    const inner = keyOf(key);
    const at = position === "newest" ? position : positionOf(position);
    if (inner.length > 0xffff) return null;
    return this.#turn.call(() => this.#present.whenWhole(inner, () => readRecord(this.#store, this.#turn, inner, at)));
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

  /**
   * The digests of `count` buckets from `first` on. The hash of a key determines its bucket. Two stores with the same
   * keys, positions and records have the same digests, whatever their history.
   *
   * @example
   * ```js
   * store.digests(0, 16).length; // => 16
   * ```
   */
  digests(first = 0, count = DIGEST_BUCKETS - first): BigUint64Array {
    this.#turn.check();
    positionOf(first);
    positionOf(count);
    if (first + count > DIGEST_BUCKETS) throw new RangeError(`there are ${DIGEST_BUCKETS} buckets`);
    return this.#store.digests(first, count);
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
   * Every write with an `lsn` up to this number is durable. Keep the number elsewhere and compare it after a restart. A
   * lower watermark after the restart shows that the store has lost writes, for example because an old copy was
   * restored.
   *
   * @example
   * ```js
   * await store.put("greeting", "hello");
   * store.watermark() >= store.records("greeting")[0].lsn; // => true
   * ```
   */
  watermark(): number {
    return this.#store.watermark();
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

refuseSurplusArguments(KvStore.prototype, {
  peek: 1,
  get: 1,
  getMany: 1,
  has: 1,
  expiresAt: 1,
  put: 3,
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
  putRecord: 2,
  markRecord: 2,
  records: 1,
  getRecord: 2,
  keys: 1,
  entries: 1,
  digests: 2,
  backup: 2,
  restore: 2,
  stats: 0,
  watermark: 0,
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
      throw new TypeError("an operation of a batch is a put, a delete or a record");
  }
}

/** The limits that depend on the extent size (D1, D6). */
function boundsOf(facts: StoreFacts, maxValueBytes: number, given: ReturnType<typeof transactionBounds>): Bounds {
  const extentBytes = Math.min(...facts.volumes.map((volume) => volume.extentBytes));
  return {
    maxValueBytes: Math.min(maxValueBytes, Math.floor(extentBytes / 4)),
    maxBatchBytes: Math.floor(extentBytes / 8),
    ...given,
    maxTransactionBytes: Math.max(given.maxTransactionBytes, Math.floor(extentBytes / 8)),
  };
}

const DEFAULT_MAX_VALUE_BYTES = 16 << 20;

/**
 * Opens a store, or creates it. Rejects with a StoreError and leaves nothing open: "locked", "foreign", "corrupt",
 * "corrupt-superblock", "no-space", "bad-size", "bad-path", "bad-options", "no-access", "io" or "no-addon". An open
 * store keeps the process alive only while an answer is outstanding.
 *
 * @example
 * ```js
 * import { openStore } from "plogdb/storage";
 *
 * const store = await openStore({ path: "data", size: "64MiB" });
 * await store.put("greeting", "hello");
 * await store.close();
 * ```
 */
export async function openStore(options: StoreOptions): Promise<KvStore> {
  // oxlint-disable-next-line prefer-rest-params -- a rest parameter would let the compiler accept them
  refuseSurplus("openStore", arguments, 1);
  const native = nativeOptions(options);
  const [pendingBytes, given, ordered, preload] = [
    maxPendingBytes(options),
    transactionBounds(options),
    isOn(options, "ordered"),
    isOn(options, "preload"),
  ];
  let turn: CallBatch | null = null;
  const inContext = callersContext();
  const sink: StoreSink = {
    onDurable: (token, status) => turn?.onDurable(token, status),
    onRead: (tag, status, value) => turn?.onRead(tag, status, value),
    onFailed: (message) => {
      turn?.onFailed(message);
      inContext(() => options.onFailed?.(statusError("failed", message)));
    },
    onDamaged: (key, position) => inContext(() => options.onDamaged?.({ key: keyBytes(key), position })),
  };
  const store = await new Promise<Engine>((resolve, reject) => {
    // `maxValue` limits the values of callers, and not the journal.
    openNativeStore({ ...native, maxValueBytes: DEFAULT_MAX_VALUE_BYTES }, sink, (error, opened) => {
      if (opened !== null) resolve(opened);
      else reject(new StoreError(error?.code ?? "io", error?.message ?? "the store did not open", error));
    });
  });
  if (native[MEDIUM] === undefined && native[QUIET] !== true)
    emitWarnings(placeWarningsOf(store.facts, native.volumes));
  const bounds = boundsOf(store.facts, native.maxValueBytes ?? DEFAULT_MAX_VALUE_BYTES, given);
  turn = new CallBatch(store, { atomicBytes: bounds.maxBatchBytes, maxPendingBytes: pendingBytes });
  const present = new PresentView(new Writer(store, turn, bounds, (writer) => sweepPeriodically(new WeakRef(writer))));
  const opened = new KvStore(present, { merge: native.merge ?? DEFAULT_MERGE, scrub: native.scrub ?? NO_SCRUB });
  try {
    await present.writer.gate.exclusive(() => replayJournal(present.writer, native.acceptLoss === true));
    await openRestoreMark(present.writer, native.acceptLoss === true);
    if (preload) store.bulk.loadCache();
    if (ordered) await present.order();
    return opened;
  } catch (error) {
    await opened.close();
    throw error;
  }
}
