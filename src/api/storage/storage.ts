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
 * `getRecord` reject with a programming error, and all other methods throw it. There are no transactions over several
 * batches, and no reads in key order.
 */
import type { Key } from "../../base/key.js";
import { type OptionNames, warnOfUnknownOptions } from "../../config/known-options.js";
import { openNativeStore } from "../../storage/native/open-native.js";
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
} from "../../storage/store.js";
import { StoreError, statusError } from "../../storage/errors.js";
import { warnOfSurplusOptions } from "../no-options.js";
import {
  BACKUP_NAMES,
  type BackupOptions,
  type BackupResult,
  backupStore,
  RESTORE_NAMES,
  type RestoreOptions,
  restoreStore,
} from "./backup.js";
import { type Entry, iterateEntries, iterateKeys } from "./iterate.js";
import {
  maxPendingBytes,
  MERGE_NAMES,
  type MergeSettings,
  mergeOptions,
  nativeOptions,
  SCRUB_NAMES,
  type ScrubSettings,
  scrubOptions,
  type StoreOptions,
} from "./options.js";
import { loadKey, readRecord } from "./reads.js";
import { StoreTurn } from "./turn.js";
import {
  type BatchOperation,
  type Bytes,
  floorOf,
  headerOf,
  infoOf,
  keyBytes,
  keyOf,
  keyTooLong,
  NO_HEADER,
  NO_VALUE,
  positionOf,
  type RecordInfo,
  type RecordWrite,
  type StoredRecord,
  valueOf,
} from "./values.js";

export { DIGEST_BUCKETS, type LostPlace, type StoreFacts, type StoreStats } from "../../storage/store.js";
export type { CacheStats, MergeStats, ScrubStats, SpaceLevel, SpaceStats } from "../../storage/store.js";
export { StoreError, type StoreErrorCode } from "../../storage/errors.js";
export type { BackupOptions, BackupResult, RestoreOptions } from "./backup.js";
export type { Entry } from "./iterate.js";
export type { DamagedRecord, MergeSettings, ScrubSettings, Size, StoreOptions } from "./options.js";
export {
  type BatchOperation,
  type Bytes,
  MAX_HEADER_BYTES,
  MAX_KEY_BYTES,
  type RecordInfo,
  type RecordWrite,
  type StoredRecord,
} from "./values.js";
// The engine as a node uses it: batches and callbacks. Its keys are strings with one character per byte, made by
// `rawKey`.
export { type Key, rawKey } from "../../base/key.js";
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
} from "../../storage/index.js";
export { openNativeStore } from "./native.js";

/** A record may be written as it was read, and a deletion may be made from an entry. */
const RECORD_NAMES: OptionNames<StoredRecord> = {
  position: true,
  floor: true,
  header: true,
  value: true,
  lsn: true,
  valueBytes: true,
};
const OPERATION_NAMES = { type: true, key: true, value: true, record: RECORD_NAMES } as const;
const MARK_NAMES = { position: true, header: true, decided: true } as const;

interface Bounds {
  readonly maxValueBytes: number;
  readonly maxBatchBytes: number;
}

interface Checked {
  readonly key: Key;
  readonly position: number;
  readonly floor: number;
  readonly header: Uint8Array;
  /** Null: a deletion. */
  readonly value: Uint8Array | null;
}

export class KvStore {
  /** Properties of the store and results of its recovery: paths, I/O mode, durability, losses. */
  readonly facts: StoreFacts;
  /** Longest value, in bytes. */
  readonly maxValueBytes: number;
  /** Most bytes of one `batch`: an eighth of an extent. Each operation counts with its key, its value and 128 bytes. */
  readonly maxBatchBytes: number;
  readonly #store: Store;
  readonly #turn: StoreTurn;
  #merge: MergeOptions;
  #scrub: ScrubOptions;
  #closing: Promise<void> | null = null;

  /** Use openStore. */
  constructor(store: Store, turn: StoreTurn, bounds: Bounds, controls: { merge: MergeOptions; scrub: ScrubOptions }) {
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
   * The value, if it is in memory. Null: the key is absent. Undefined: the value is only on disk, use `get`. Shows only
   * durable writes. Throws StoreError "corrupt" and "closed".
   */
  peek(key: Bytes): Uint8Array | null | undefined {
    const inner = keyOf(key);
    if (this.#turn.closed) throw statusError("closed");
    const found = inner.length > 0xffff ? null : this.#store.newest(inner);
    if (found === "on-disk") return undefined;
    if (found === "corrupt") throw statusError("corrupt");
    return found;
  }

  /** The value, from memory or disk. Null: the key is absent. Rejects with "corrupt", "closed" and "busy". */
  async get(key: Bytes): Promise<Uint8Array | null> {
    const found = this.peek(key);
    if (found !== undefined) return found;
    const inner = keyOf(key);
    const record = await this.#turn.call(() => readRecord(this.#store, this.#turn, inner, "newest"));
    return record?.value ?? null;
  }

  /** Returns whether the key exists, from memory. Throws like `peek`. */
  has(key: Bytes): boolean {
    return this.records(key).length > 0;
  }

  // ---- Writing

  /**
   * Stores a value. The promise resolves when it is durable; until then, reads return the earlier value. Writes to one
   * key take effect in the order of the calls.
   *
   * Rejects with "disk-full", "failed", "too-large", "busy" and "closed". All writes of one turn of the event loop
   * share a batch, so they fail together. Values of 256 KiB and more get batches of their own, so that smaller writes
   * do not wait for them.
   */
  put(key: Bytes, value: Bytes): Promise<void> {
    const inner = keyOf(key);
    const bytes = valueOf(value);
    const refused = this.#refusal(inner, bytes.length);
    if (refused !== null) return Promise.reject(refused);
    const done = this.#admit(inner, bytes.length);
    this.#store.put(inner, 0, 0, NO_HEADER, bytes);
    return done;
  }

  /** Adds a single write to the batch. `valueBytes` is null if the write has no value. */
  #admit(key: Key, valueBytes: number | null): Promise<void> {
    const done = this.#turn.admit(StoreTurn.costOf(key, valueBytes ?? 0), this.#turn.classOf(key, valueBytes));
    this.#turn.note(key);
    return done;
  }

  /** Deletes all records of a key. This works in a full store, and also for an absent key. */
  delete(key: Bytes): Promise<void> {
    const inner = keyOf(key);
    const refused = this.#refusal(inner, 0);
    if (refused !== null) return Promise.reject(refused);
    const done = this.#admit(inner, null);
    this.#store.drop(inner);
    return done;
  }

  /**
   * Several writes that become durable together. After a crash, either all operations on one volume are there or none.
   * With one volume, this covers the whole batch. Operations on one key take effect in their order.
   *
   * While the batch becomes durable, a reader can see a part of it. With several volumes, the batch can fail on one
   * volume and succeed on the others. Rejects like `put`, and with "too-large" above `maxBatchBytes`.
   */
  batch(operations: readonly BatchOperation[]): Promise<void> {
    for (const operation of operations) warnOfUnknownOptions("batch", operation, OPERATION_NAMES);
    const checked = operations.map(check);
    let bytes = 0;
    let spaceClass = StoreTurn.leastClass;
    for (const { key, value } of checked) {
      const valueBytes = value?.length ?? 0;
      const refused = this.#tooLarge(key, valueBytes);
      if (refused !== null) return Promise.reject(refused);
      bytes += StoreTurn.costOf(key, valueBytes);
      const own = this.#turn.classOf(key, value === null ? null : valueBytes);
      if (own > spaceClass) spaceClass = own;
    }
    if (bytes > this.maxBatchBytes) {
      const text = `a batch has at most ${this.maxBatchBytes} bytes, not ${bytes}`;
      return Promise.reject(new StoreError("too-large", text));
    }
    const refused = this.#turn.refusal(bytes);
    if (refused !== null) return Promise.reject(refused);
    if (checked.length === 0) return Promise.resolve();
    const done = this.#turn.admit(bytes, spaceClass);
    for (const { key, position, floor, header, value } of checked) {
      this.#turn.note(key);
      if (value === null) this.#store.drop(key);
      else this.#store.put(key, position, floor, header, value);
    }
    return done;
  }

  /**
   * Resolves when all unfinished writes are durable, and rejects with the first error among them. Writes that failed
   * before the call are reported by their own promises only.
   */
  flush(): Promise<void> {
    return this.#turn.flush();
  }

  /** Bytes of unfinished writes. When they reach `maxPending`, further writes are rejected with "busy", not queued. */
  get pendingBytes(): number {
    return this.#turn.pendingBytes;
  }

  /**
   * For writers that do not await each write. Resolves when at most half of `maxPending` is unfinished, and when a
   * write that was rejected with "busy" would be accepted.
   */
  drain(): Promise<void> {
    return this.#turn.drain();
  }

  // ---- Two records per key, for protocols with a log

  /**
   * Stores one of the two records of a key. `get` and `peek` return the one with the higher position. Rejects like
   * `put`.
   */
  putRecord(key: Bytes, record: RecordWrite): Promise<void> {
    warnOfUnknownOptions("putRecord", record, RECORD_NAMES);
    const write = check({ type: "record", key, record });
    const value = write.value ?? NO_VALUE;
    const refused = this.#refusal(write.key, value.length);
    if (refused !== null) return Promise.reject(refused);
    const done = this.#admit(write.key, value.length);
    this.#store.put(write.key, write.position, write.floor, write.header, value);
    return done;
  }

  /**
   * Replaces the header of a record in memory. This writes nothing, and a restart can undo it. `decided` declares the
   * key's record at the lower position obsolete: merge may then remove the obsolete record and make the new header
   * durable.
   */
  markRecord(key: Bytes, mark: { position: number; header: Uint8Array; decided: boolean }): Promise<void> {
    warnOfUnknownOptions("markRecord", mark, MARK_NAMES);
    const inner = keyOf(key);
    const position = positionOf(mark.position);
    const refused = this.#refusal(inner, 0);
    if (refused !== null) return Promise.reject(refused);
    const header = headerOf(mark.header);
    const floor = mark.decided ? position : Math.max(0, position - 1);
    const done = this.#admit(inner, null);
    this.#store.updateHeader(inner, position, floor, header);
    return done;
  }

  /** The records of a key without their values: none, one or two, by rising position. Throws like `peek`. */
  records(key: Bytes): readonly RecordInfo[] {
    const inner = keyOf(key);
    if (inner.length > 0xffff) return [];
    if (this.#turn.closed) throw statusError("closed");
    const loaded = loadKey(this.#store, inner);
    return loaded.slot.slice(0, loaded.slots).map(infoOf);
  }

  /** The record at a position, or the newest one, with its value. Null: there is none. Rejects like `get`. */
  async getRecord(key: Bytes, position: number | "newest" = "newest"): Promise<StoredRecord | null> {
    const inner = keyOf(key);
    const at = position === "newest" ? position : positionOf(position);
    return inner.length > 0xffff ? null : this.#turn.call(() => readRecord(this.#store, this.#turn, inner, at));
  }

  // ---- Iteration

  /**
   * All keys, in the order of their hashes. A key that exists during the whole iteration appears exactly once, any
   * other key at most once. Memory is bounded, and other work continues.
   */
  keys(): AsyncGenerator<Uint8Array> {
    return iterateKeys(this.#store, this.#turn);
  }

  /** Like `keys`, with the newest record of each key. A damaged record has a null value. */
  entries(): AsyncGenerator<Entry> {
    return iterateEntries(this.#store, this.#turn);
  }

  [Symbol.asyncIterator](): AsyncGenerator<Entry> {
    return this.entries();
  }

  /**
   * The digests of `count` buckets from `first` on. The hash of a key determines its bucket. Two stores with the same
   * keys, positions and records have the same digests, whatever their history.
   */
  digests(first = 0, count = DIGEST_BUCKETS - first): BigUint64Array {
    if (this.#turn.closed) throw statusError("closed");
    positionOf(first);
    positionOf(count);
    if (first + count > DIGEST_BUCKETS) throw new RangeError(`there are ${DIGEST_BUCKETS} buckets`);
    return this.#store.digests(first, count);
  }

  // ---- Backups

  /**
   * Writes all keys into a new directory, while the store stays in use. The backup contains every write that was durable
   * before the call, and each key with its records as they are at one moment. With `since`, only what has changed since
   * that backup is read.
   *
   *     await store.backup("/backups/tuesday", { since: "/backups/monday" });
   *
   * Rejects with "bad-path" for a directory in use, "bad-backup" for a damaged earlier backup, and "closed".
   */
  backup(directory: string, options: BackupOptions = {}): Promise<BackupResult> {
    warnOfUnknownOptions("backup", options, BACKUP_NAMES);
    return backupStore(this.#store, this.#turn, directory, options);
  }

  /**
   * Writes the keys of a backup into this store, which must be empty unless `replace` is true. Resolves with the number
   * of keys when all are durable. A damaged backup is rejected with "bad-backup" before anything changes. After any
   * other error, repeat the call with `replace`.
   */
  restore(directory: string, options: RestoreOptions = {}): Promise<number> {
    warnOfUnknownOptions("restore", options, RESTORE_NAMES);
    return restoreStore(this, directory, options);
  }

  // ---- Statistics and settings

  stats(): StoreStats {
    return this.#store.stats();
  }

  /**
   * Every write with an `lsn` up to this number is durable. Keep the number elsewhere and compare it after a restart. A
   * lower watermark after the restart shows that the store has lost writes, for example because an old copy was
   * restored.
   */
  watermark(): number {
    return this.#store.watermark();
  }

  /** Changes the given settings at once and keeps the others. Throws StoreError "bad-options". */
  setMerge(settings: MergeSettings): void {
    warnOfUnknownOptions("setMerge", settings, MERGE_NAMES);
    this.#merge = mergeOptions(settings, this.#merge);
    this.#store.setMerge(this.#merge);
  }

  /** Pauses merge, except in a store that is nearly out of space. */
  pauseMerge(): void {
    this.setMerge({ paused: true });
  }

  resumeMerge(): void {
    this.setMerge({ paused: false });
  }

  /**
   * Changes the rate of scrub; 0 stops it. `onDamaged` and `stats().scrub` report the results. Throws StoreError
   * "bad-options".
   */
  setScrub(settings: ScrubSettings): void {
    warnOfUnknownOptions("setScrub", settings, SCRUB_NAMES);
    this.#scrub = scrubOptions(settings, this.#scrub);
    this.#store.setScrub(this.#scrub);
  }

  /** Completes all earlier calls, then releases the volumes. Later calls are rejected with "closed". */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => this.#turn.close(() => this.#store.close(resolve)));
    return this.#closing;
  }

  /** `await using` closes at the end of the block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #refusal(key: Key, valueBytes: number): StoreError | null {
    return this.#tooLarge(key, valueBytes) ?? this.#turn.refusal(StoreTurn.costOf(key, valueBytes));
  }

  #tooLarge(key: Key, valueBytes: number): StoreError | null {
    if (valueBytes <= this.maxValueBytes) return keyTooLong(key);
    return new StoreError("too-large", `a value has at most ${this.maxValueBytes} bytes, not ${valueBytes}`);
  }
}

warnOfSurplusOptions(KvStore.prototype, {
  peek: 1,
  get: 1,
  has: 1,
  put: 2,
  delete: 1,
  batch: 1,
  flush: 0,
  drain: 0,
  putRecord: 2,
  markRecord: 2,
  records: 1,
  getRecord: 2,
  keys: 0,
  entries: 0,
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

function check(operation: BatchOperation): Checked {
  const key = keyOf(operation.key);
  switch (operation.type) {
    case "put":
      return { key, position: 0, floor: 0, header: NO_HEADER, value: valueOf(operation.value) };
    case "delete":
      return { key, position: 0, floor: 0, header: NO_HEADER, value: null };
    case "record": {
      const { record } = operation;
      const position = positionOf(record.position);
      return { key, position, floor: floorOf(record), header: headerOf(record.header), value: valueOf(record.value) };
    }
    default:
      throw new TypeError("an operation of a batch is a put, a delete or a record");
  }
}

/** The limits that depend on the extent size (D1, D6). */
function boundsOf(facts: StoreFacts, maxValueBytes: number): Bounds {
  const extentBytes = Math.min(...facts.volumes.map((volume) => volume.extentBytes));
  return {
    maxValueBytes: Math.min(maxValueBytes, Math.floor(extentBytes / 4)),
    maxBatchBytes: Math.floor(extentBytes / 8),
  };
}

const DEFAULT_MAX_VALUE_BYTES = 16 << 20;

/**
 * Opens a store, or creates it. Rejects with a StoreError and leaves nothing open: "locked", "foreign",
 * "corrupt-superblock", "no-space", "bad-size", "bad-path", "bad-options", "no-access", "io" or "no-addon". An open
 * store keeps the process alive only while an answer is outstanding.
 */
export async function openStore(options: StoreOptions): Promise<KvStore> {
  const native = nativeOptions(options);
  const pendingBytes = maxPendingBytes(options);
  let turn: StoreTurn | null = null;
  const sink: StoreSink = {
    onDurable: (token, status) => turn?.onDurable(token, status),
    onRead: (tag, status, value) => turn?.onRead(tag, status, value),
    onFailed: (message) => {
      turn?.onFailed(message);
      options.onFailed?.(statusError("failed", message));
    },
    onDamaged: (key, position) => options.onDamaged?.({ key: keyBytes(key), position }),
  };
  const store = await new Promise<Store>((resolve, reject) => {
    openNativeStore(native, sink, (error, opened) => {
      if (opened !== null) resolve(opened);
      else reject(new StoreError(error?.code ?? "io", error?.message ?? "the store did not open", error));
    });
  });
  const bounds = boundsOf(store.facts, native.maxValueBytes ?? DEFAULT_MAX_VALUE_BYTES);
  turn = new StoreTurn(store, { atomicBytes: bounds.maxBatchBytes, maxPendingBytes: pendingBytes });
  return new KvStore(store, turn, bounds, { merge: native.merge ?? DEFAULT_MERGE, scrub: native.scrub ?? NO_SCRUB });
}
