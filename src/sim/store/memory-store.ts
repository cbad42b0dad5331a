/**
 * A Store in memory that behaves like the engine, for tests and the simulator. It has no timer and no thread: the
 * injected scheduler decides when a flush or read completes. Batches complete in the order of their tokens.
 */
import { assert } from "../../base/assert.ts";
import { copyOfBytes } from "../../base/small-bytes.ts";
import type { Key } from "../../base/key.ts";
import { resultAt } from "../../storage/loaded-key.ts";
import { MemoryArm } from "./memory-arm.ts";
import { MemoryBulk } from "./memory-bulk.ts";
import type { Batch, Change, HeaderUpdate, Read } from "./memory-batch.ts";
import { type MemoryDisk, type MemoryRecord, recordBytes } from "./memory-disk.ts";
import { bucketOf, countLive, KeyPlaces, MemoryCursor, memoryDigests, placeOfKey } from "./memory-scan.ts";
import { confirms, findStepBack } from "./memory-votes.ts";
import { StoreOpenError } from "../../storage/errors.ts";
import { checkDrop, checkDue, checkKey, checkHeaderUpdate, checkPut } from "../../storage/native/request-writer.ts";
import {
  type Cursor,
  DEFAULT_MERGE,
  EXPIRY_AT,
  EXPIRY_FORMAT,
  DIGEST_BUCKETS,
  HEADER_FORMAT_AT,
  type KeyVisitor,
  type LoadedKey,
  type MergeOptions,
  type Store,
  type StoreFacts,
  type StoreSink,
  type StoreStats,
  type StoreStatus,
} from "../../storage/store.ts";
import { type MemoryState, SHORT_KEY_BYTES, UNLIMITED_MEMORY } from "../../storage/memory-limit.ts";

/** Calls `run` once, later, never during the call itself. */
export type Schedule = (run: () => void) => void;

/** Faults to inject. */
export interface MemoryFaults {
  /** "failed" makes the store fail permanently (D8), "disk-full" refuses this batch (D12). */
  readonly batch?: (token: number) => "ok" | "failed" | "disk-full";
  readonly read?: (key: Key, position: number) => "ok" | "corrupt";
}

export interface MemoryStoreOptions {
  readonly disk: MemoryDisk;
  readonly nodeId: string;
  readonly schedule: Schedule;
  /** Takes the time of a read from another place of a mechanical disk. Default: the disk has no arm. */
  readonly seek?: Schedule;
  /** Values beyond this budget are read from the disk; default: no limit. */
  readonly cacheBytes?: number;
  readonly maxValueBytes?: number;
  readonly faults?: MemoryFaults;
  readonly merge?: MergeOptions;
  /** The headers are those of a replica, and no put may take a vote back (D40). */
  readonly guardsVotes?: boolean;
}

const DEFAULT_MAX_VALUE_BYTES = 16 << 20;
/** Share of the capacity that is reserved for deletions and small values (D12). */
const RESERVED_SHARE = 1 / 16;
const SMALL_VALUE_BYTES = 1024;
/** The disk is out of space while this share is still free, so that the batch that a node has begun fits (D12). */
const MARGIN_SHARE = 1 / 8;
/** This part of the margin is for the values that peers have proposed. */
const UNDER_WAY_SHARE = 1 / 32;
const LEAST_MARGIN_BYTES = 4096;
const CLASSES = 256;
const KEYS_PER_LOAD = 256;
const ONE_EXTENT = { deadBytes: 0, freeExtents: 0, keptExtents: 0, totalExtents: 1, extentsFreed: 0 };
/** Size of a deletion without its key. */
const DROP_BYTES = 128;

/** Opens a store on `options.disk`. Throws StoreOpenError if the disk is in use or belongs to another node. */
export function openMemoryStore(options: MemoryStoreOptions, sink: StoreSink): MemoryStore {
  const { disk, nodeId } = options;
  if (nodeId === "") throw new StoreOpenError("bad-options", "memory", "a store needs the id of its node");
  if (disk.locked) throw new StoreOpenError("locked", "memory", "the disk in memory is in use: close its store first");
  if (!disk.fresh && disk.nodeId !== nodeId) {
    const text = `the disk in memory belongs to node ${disk.nodeId}, not to ${nodeId}`;
    throw new StoreOpenError("foreign", "memory", text);
  }
  return new MemoryStore(options, sink);
}

/** A cursor position after all keys. */
const END = 2n ** 64n - 1n;

export class MemoryStore implements Store {
  readonly facts: StoreFacts;
  memory = UNLIMITED_MEMORY;
  readonly bulk: MemoryBulk;
  readonly #arm: MemoryArm | null;
  #loadProgress = 1;
  readonly #disk: MemoryDisk;
  readonly #places: KeyPlaces;
  readonly #schedule: Schedule;
  readonly #sink: StoreSink;
  readonly #cacheBudget: number;
  readonly #maxValueBytes: number;
  readonly #faults: MemoryFaults;
  readonly #guardsVotes: boolean;
  readonly #pending: Batch[] = [];
  readonly #closing: (() => void)[] = [];
  /** Damaged records that were reported (D19). */
  readonly #reported = new Set<MemoryRecord>();
  #merge: MergeOptions;
  #cacheHits = 0;
  #mergedRecords = 0;
  #scrubPasses = 0;
  #scrubRecords = 0;
  /** Cached records, oldest first. */
  readonly #cache = new Set<MemoryRecord>();
  #cacheBytes = 0;
  #nextChanges: Change[] = [];
  readonly #nextReads: Read[] = [];
  #token = 0;
  #reads = 0;
  #state: StoreStats["state"] = "open";
  #flushes = 0;
  #recordsWritten = 0;
  #bytesWritten = 0;
  #diskReads = 0;

  /** Use openMemoryStore, which checks lock and identity first. */
  constructor(options: MemoryStoreOptions, sink: StoreSink) {
    const disk = options.disk;
    assert(!disk.locked, "a disk has one open store (D9)");
    this.#disk = disk;
    this.#places = new KeyPlaces(this.#disk);
    this.#sink = sink;
    this.#schedule = options.schedule;
    this.#cacheBudget = options.cacheBytes ?? Number.POSITIVE_INFINITY;
    this.#maxValueBytes = options.maxValueBytes ?? DEFAULT_MAX_VALUE_BYTES;
    this.#faults = options.faults ?? {};
    this.#guardsVotes = options.guardsVotes ?? false;
    this.#merge = options.merge ?? DEFAULT_MERGE;
    this.#arm = options.seek === undefined ? null : new MemoryArm(options.seek);
    this.bulk = new MemoryBulk({
      disk,
      read: ({ key, position }, done) => this.#read(key, position, "bulk", (_status, value) => done(value)),
      loadCache: () => this.#load([...disk.keys.keys()], 0),
    });
    const fresh = disk.fresh;
    disk.locked = true;
    disk.nodeId = options.nodeId;
    disk.forgetMemory();
    this.facts = {
      storageId: disk.storageId,
      fresh,
      volumes: [
        {
          path: "memory",
          bytes: disk.capacityBytes,
          extentBytes: disk.capacityBytes,
          ioMode: "memory",
          blockBytes: 4096,
        },
      ],
      durability: "none",
      largeValueBytes: Number.POSITIVE_INFINITY,
      recoveredWatermark: disk.lastLsn,
      recoveredKeys: disk.keys.size,
      recoveryMs: 0,
      unknownLosses: disk.lostPlaces.length,
      lostPlaces: disk.lostPlaces,
      corruptKeys: 0,
      droppedRuns: 0,
      timesCopied: disk.timesCopied,
    };
  }

  load(keys: readonly Key[], results: LoadedKey[]): void {
    assert(this.#state !== "closed", "load after close");
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i];
      assert(key !== undefined, "load: a hole in the list of keys");
      this.#loadOne(key, resultAt(results, i));
    }
  }

  #loadOne(key: Key, into: LoadedKey): void {
    const records = this.#disk.keys.get(key) ?? [];
    into.slots = 0;
    into.corrupt = false;
    into.bucket = bucketOf(key);
    for (const record of records) {
      if (record.corrupt) {
        into.corrupt = true;
        continue;
      }
      const slot = into.slots === 0 ? into.slot[0] : into.slot[1];
      slot.position = record.position;
      slot.floor = record.floor;
      slot.lsn = record.lsn;
      slot.header.set(record.current);
      slot.valueBytes = record.value.length;
      slot.value = record.cached ? copyOfBytes(record.value) : null;
      into.slots = into.slots === 0 ? 1 : 2;
    }
  }

  newest(key: Key): Uint8Array | null | "on-disk" | "corrupt" {
    assert(this.#state !== "closed", "newest after close");
    const records = this.#disk.keys.get(key) ?? [];
    if (records.some((record) => record.corrupt)) return "corrupt";
    const newest = records[records.length - 1];
    if (newest === undefined) return null;
    if (!newest.cached) return "on-disk";
    this.#cacheHits++;
    return newest.value.slice();
  }

  put(key: Key, position: number, floor: number, header: Uint8Array, value: Uint8Array): void {
    checkPut(key, position, floor, header);
    this.#nextChanges.push({ kind: "put", key, position, floor, header: header.slice(), value: value.slice() });
  }

  updateHeader(key: Key, position: number, floor: number, header: Uint8Array): void {
    checkHeaderUpdate(key, position, floor, header);
    this.#nextChanges.push({ kind: "header", key, position, floor, header: header.slice() });
  }

  drop(key: Key, through?: number): void {
    checkDrop(key, through);
    this.#nextChanges.push({ kind: "drop", key, through: through ?? Infinity });
  }

  submit(): number {
    this.#handOverReads();
    const changes = this.#nextChanges;
    if (changes.length === 0) return 0;
    this.#nextChanges = [];
    this.#token++;
    this.#pending.push({ token: this.#token, changes, status: this.#admit(changes) });
    this.#schedule(this.#completeOldest);
    return this.#token;
  }

  #handOverReads(): void {
    for (const { tag, key, position } of this.#nextReads.splice(0)) {
      this.#read(key, position, "urgent", (status, value) => this.#sink.onRead(tag, status, value));
    }
  }

  /** A batch that does not fit is refused before anything is written (D12). */
  #admit(changes: readonly Change[]): StoreStatus {
    if (this.#closing.length > 0 || this.#state === "closed") return "closed";
    if (this.#state === "failed") return "failed";
    let bytes = 0;
    let small = true;
    for (const change of changes) {
      if (change.kind !== "put") continue; // a deletion frees space
      if (change.value.length > this.#maxValueBytes) return "too-large";
      if (change.value.length > SMALL_VALUE_BYTES) small = false;
      bytes += recordBytes(change.key, change.value.length);
    }
    if (bytes === 0) return "ok";
    const limit = small ? this.#disk.capacityBytes : this.#normalCapacity();
    return this.#disk.usedBytes + this.#pendingBytes() + bytes > limit ? "disk-full" : "ok";
  }

  #normalCapacity(): number {
    return Math.floor(this.#disk.capacityBytes * (1 - RESERVED_SHARE));
  }

  #pendingBytes(): number {
    let bytes = 0;
    for (const batch of this.#pending) {
      if (batch.status !== "ok") continue;
      for (const change of batch.changes) {
        if (change.kind === "put") bytes += recordBytes(change.key, change.value.length);
      }
    }
    return bytes;
  }

  readonly #completeOldest = (): void => {
    const batch = this.#pending.shift();
    if (batch === undefined) return; // a crash dropped it
    let status = batch.status;
    if (status === "ok" && this.#state === "failed") status = "failed";
    if (status === "ok") status = this.#faults.batch?.(batch.token) ?? "ok";
    const refusal = status === "ok" ? this.#refusalOf(batch) : null;
    if (refusal !== null) status = "failed";
    if (status === "ok") this.#apply(batch.changes);
    if (status === "failed" && this.#state === "open") {
      this.#state = "failed";
      this.#sink.onFailed(refusal ?? "a write failed by injection");
    }
    this.#sink.onDurable(batch.token, status);
    this.#finishClose();
  };

  #refusalOf({ changes }: Batch): string | null {
    return this.#guardsVotes ? findStepBack(this.#disk, changes) : null;
  }

  #apply(changes: readonly Change[]): void {
    const before = this.#recordsWritten;
    const dead: MemoryRecord[] = [];
    for (const change of changes) {
      if (change.kind === "header") this.#applyHeaderUpdate(change);
      else if (change.kind === "drop") {
        if ((this.#disk.topOf(change.key)?.position ?? 0) > change.through) continue;
        this.#disk.drop(change.key, dead);
        this.#recordsWritten++;
        this.#bytesWritten += DROP_BYTES + change.key.length;
      } else {
        const { key, position, floor, header, value } = change;
        const record = this.#disk.write(key, position, floor, header, value, dead);
        if (record !== null) this.#remember(record);
        this.#recordsWritten++;
        this.#bytesWritten += recordBytes(key, value.length);
      }
    }
    for (const record of dead) this.#forget(record);
    if (this.#recordsWritten > before) this.#flushes++;
  }

  #applyHeaderUpdate(update: HeaderUpdate): void {
    const record = this.#disk.find(update.key, update.position);
    if (record === null || record.corrupt) return;
    if (this.#guardsVotes && !confirms(update.header, record.current)) return;
    record.current = update.header;
    if (update.floor === update.position) record.updatedFloor = update.floor;
  }

  #remember(record: MemoryRecord): void {
    record.cached = true;
    this.#cache.add(record);
    this.#cacheBytes += record.value.length;
    for (const oldest of this.#cache) {
      if (this.#cacheBytes <= this.#cacheBudget) break;
      this.#forget(oldest);
    }
  }

  #forget(record: MemoryRecord): void {
    if (this.#cache.delete(record)) this.#cacheBytes -= record.value.length;
    record.cached = false;
  }

  read(tag: number, key: Key, position: number): void {
    checkKey(key);
    this.#nextReads.push({ tag, key, position });
  }

  #read(
    key: Key,
    position: number,
    how: "urgent" | "bulk",
    done: (status: StoreStatus, value: Uint8Array | null) => void,
  ): void {
    const isLate = this.#closing.length > 0 || this.#state === "closed";
    const answer = (): void => {
      if (this.#reads === 0) return; // a crash dropped it
      this.#reads--;
      const record = isLate ? null : this.#disk.find(key, position);
      if (record === null) done(isLate ? "closed" : "ok", null);
      else {
        this.#diskReads++;
        const status = record.corrupt ? "corrupt" : (this.#faults.read?.(key, position) ?? "ok");
        if (status === "corrupt") this.#reportDamaged(key, record);
        else if (how === "urgent" && !record.cached) this.#remember(record);
        done(status, status === "ok" ? record.value.slice() : null);
      }
      this.#finishClose();
    };
    this.#reads++;
    const stored = this.#disk.find(key, position);
    if (this.#arm !== null && stored?.cached === false && !isLate) this.#arm.read(stored.lsn, answer);
    else this.#schedule(answer);
  }

  /** Loads the values of the keys from `from` on, with one access for several keys (D29). */
  #load(keys: readonly Key[], from: number): void {
    this.#loadProgress = from < keys.length ? from / keys.length : 1;
    if (from >= keys.length) return;
    const step = (): void => {
      if (this.#state === "closed") return;
      const records = keys.slice(from, from + KEYS_PER_LOAD).flatMap((key) => this.#disk.keys.get(key) ?? []);
      let fits = true;
      for (const record of records.filter(({ cached, corrupt }) => !cached && !corrupt)) {
        fits &&= this.#cacheBytes + record.value.length <= this.#cacheBudget;
        if (fits) this.#remember(record);
      }
      this.#load(keys, fits ? from + KEYS_PER_LOAD : keys.length);
    };
    if (this.#arm === null) this.#schedule(step);
    else this.#arm.read(from, step);
  }

  #reportDamaged(key: Key, record: MemoryRecord): void {
    if (this.#reported.has(record)) return;
    this.#reported.add(record);
    this.#sink.onDamaged(key, record.position);
  }

  /** Merges all keys, as the engine may do at any time. Has no effect while merge is paused. */
  mergeAll(): void {
    if (this.#state !== "open" || this.#merge.paused) return;
    const dead: MemoryRecord[] = [];
    for (const key of this.#disk.keys.keys()) this.#disk.merge(key, dead);
    for (const record of dead) this.#forget(record);
    this.#mergedRecords += dead.length;
  }

  /** Runs one pass of scrub over all records (D19). */
  scrubAll(): void {
    if (this.#state === "closed") return;
    for (const [key, records] of this.#disk.keys) {
      for (const record of records) {
        this.#scrubRecords++;
        if (record.corrupt) this.#reportDamaged(key, record);
      }
    }
    this.#scrubPasses++;
  }

  setMerge(options: MergeOptions): void {
    this.#merge = options;
  }

  setScrub(): void {
    // This store does not scrub in the background. Call `scrubAll`.
  }

  watermark(): number {
    return this.#disk.lastLsn;
  }

  stats(): StoreStats {
    const keysByClass = new Array<number>(CLASSES).fill(0);
    let [corruptKeys, uncachedKeys, keyBytes, highestPosition] = [0, 0, 0, 0];
    for (const [key, records] of this.#disk.keys) {
      keyBytes += Math.max(key.length, SHORT_KEY_BYTES);
      if (records[0]?.corrupt === true || records[1]?.corrupt === true) corruptKeys++; // at most two (D5)
      const newest = records[records.length - 1];
      if (newest?.cached === false) uncachedKeys++;
      highestPosition = Math.max(highestPosition, newest?.position ?? 0);
      const of = newest?.current[0] ?? 0;
      keysByClass[of] = (keysByClass[of] ?? 0) + 1;
    }
    const { usedBytes, capacityBytes } = this.#disk;
    return {
      keys: this.#disk.keys.size,
      keysByClass,
      highestPosition,
      corruptKeys,
      indexBytes: 0,
      keyBytes,
      idleBytes: 0,
      bytesUsed: usedBytes,
      bytesTotal: capacityBytes,
      flushes: this.#flushes,
      runs: this.#flushes,
      markRuns: 0,
      recordsWritten: this.#recordsWritten,
      bytesWritten: this.#bytesWritten,
      summaryBytes: 0,
      diskReads: this.#arm?.seeks ?? this.#diskReads,
      flushUs: 0,
      rotates: this.#arm !== null,
      state: this.#state,
      space: {
        liveBytes: usedBytes,
        ...ONE_EXTENT,
        usableBytes: this.#normalCapacity(),
        allocatedBytes: usedBytes,
        limitBytes: capacityBytes,
        level: this.isOutOfSpace() ? "full" : "plenty",
        stalledBatches: 0,
        stalls: 0,
        secondsToFull: Number.POSITIVE_INFINITY,
        zeroFilledBytes: 0,
      },
      merge: { bytesRead: 0, bytesCopied: 0, recordsCopied: this.#mergedRecords, extents: 0, bytesPerSecond: 0 },
      scrub: { passes: this.#scrubPasses, bytes: 0, records: this.#scrubRecords, damagedRecords: this.#reported.size },
      cache: {
        bytes: this.#cacheBytes,
        hits: this.#cacheHits,
        misses: this.#diskReads,
        limitBytes: Math.min(this.#cacheBudget, capacityBytes),
        uncachedKeys,
        loadProgress: this.#loadProgress,
        loadSecondsLeft: 0,
      },
    };
  }

  limitMemory(state: MemoryState): void {
    this.memory = state;
  }

  isLowOnSpace(): boolean {
    return this.isOutOfSpace();
  }

  isOutOfSpace(): boolean {
    return this.headroomBytes() < this.#disk.capacityBytes * UNDER_WAY_SHARE;
  }

  headroomBytes(): number {
    const { capacityBytes, usedBytes } = this.#disk;
    const margin = Math.max(LEAST_MARGIN_BYTES, capacityBytes * MARGIN_SHARE) - capacityBytes * UNDER_WAY_SHARE;
    return Math.max(0, this.#normalCapacity() - usedBytes - this.#pendingBytes() - margin);
  }

  beginIteration(from = 0n, until = END): Cursor {
    return new MemoryCursor(this.#places, from, until);
  }

  placeOfBucket(bucket: number): bigint {
    return BigInt(bucket) << 48n;
  }

  readonly placeOfKey = placeOfKey;

  iterate(cursor: Cursor, limit: number, visit: KeyVisitor): void {
    assert(this.#state !== "closed", "iterate after close");
    assert(cursor instanceof MemoryCursor, "a cursor of another store");
    assert(Number.isSafeInteger(limit) && limit >= 1, "at least one key a call");
    for (const key of cursor.take(limit)) {
      const records = this.#disk.keys.get(key);
      const newest = records?.[records.length - 1];
      if (newest !== undefined) visit(key, newest.position, newest.current.slice());
    }
  }

  iterateDue(cursor: Cursor, limit: number, second: number, visit: KeyVisitor): void {
    checkDue(limit, second);
    this.iterate(cursor, limit, (key, position, header) => {
      const expiry = Buffer.from(header).readUInt32LE(EXPIRY_AT);
      const isDue = header[HEADER_FORMAT_AT] === EXPIRY_FORMAT && expiry > 0 && expiry <= second;
      if (isDue && this.#disk.find(key, position)?.corrupt === false) visit(key, position, header);
    });
  }

  forEachKey(visit: KeyVisitor): void {
    this.iterate(this.beginIteration(), Number.MAX_SAFE_INTEGER, visit);
  }

  digests(first: number, count: number): BigUint64Array {
    assert(first >= 0 && count >= 0 && first + count <= DIGEST_BUCKETS, "there are 65,536 buckets (D20)");
    return memoryDigests(this.#disk, first, count);
  }

  readonly countLive = (namespace: string, onlyExpiring = false): Uint32Array =>
    countLive(this.#disk, namespace, onlyExpiring);

  close(done: () => void): void {
    this.#closing.push(done);
    this.#nextChanges = [];
    this.#handOverReads();
    this.#schedule(() => this.#finishClose());
  }

  #finishClose(): void {
    if (this.#closing.length === 0 || this.#pending.length > 0 || this.#reads > 0) return;
    if (this.#state !== "closed") this.#disk.locked = false;
    this.#state = "closed";
    for (const done of this.#closing.splice(0)) done();
  }

  /**
   * The process dies. The store makes no further calls, and the disk can be opened again. Unfinished batches are lost,
   * except for the first `unreported` ones, which had reached the disk.
   */
  crash(unreported = 0): void {
    assert(this.#state !== "closed", "crash after close");
    for (const batch of this.#pending.splice(0).slice(0, unreported)) {
      if (batch.status !== "ok" || this.#state !== "open") continue;
      if (this.#refusalOf(batch) !== null) break;
      this.#apply(batch.changes);
    }
    this.#nextChanges = [];
    this.#nextReads.length = 0;
    this.#reads = 0;
    this.#arm?.clear();
    this.#closing.length = 0;
    this.#state = "closed";
    this.#disk.locked = false;
  }
}
