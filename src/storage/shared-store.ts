/**
 * Lets several callers share one store, each in its own namespace (namespace.ts) and through its own `Store`. So the
 * replicas of all groups on one machine share disks, flushes, merge and free space.
 *
 * Each caller has its own tokens, order and atomic batches. A `submit` of one caller also submits what the others have
 * put. Keys, digests and iterations cover the caller's namespace; facts, statistics, watermark and free space cover the
 * whole store.
 *
 * One caller can use NO_NAMESPACE, and then owns all keys without a namespace prefix. These keys share digest buckets
 * with the namespaces. So two nodes can hold the same keys in a namespace, and still have different digests for it.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/key.ts";
import { empty } from "../base/lists.ts";
import { TransientMap } from "../base/transient-map.ts";
import type { BulkAccess } from "./bulk.ts";
import {
  keyInNamespace,
  NAMESPACE_BUCKETS,
  NAMESPACES,
  namespaceOf,
  namespacePrefix,
  NO_NAMESPACE,
} from "./namespace.ts";
import {
  type Cursor,
  DIGEST_BUCKETS,
  type HiddenRecords,
  type KeyVisitor,
  type LoadedKey,
  type MergeOptions,
  type ScrubOptions,
  type Store,
  type StoreFacts,
  type StoreSink,
  type StoreStats,
  type StoreStatus,
} from "./store.ts";
import { hideLoaded } from "./loaded-key.ts";
import type { MemoryState } from "./memory-limit.ts";

/**
 * Each caller sees DIGEST_BUCKETS buckets, but its namespace has only NAMESPACE_BUCKETS in the store. This is the
 * number of a caller's buckets that map to one bucket of the store.
 */
const BUCKETS_PER_BUCKET = DIGEST_BUCKETS / NAMESPACE_BUCKETS;
const KEYS_PER_SCAN = 1024;

/** Calls `run` once, after the present call has returned. */
type Later = (run: () => void) => void;

/** A batch of one caller. It completes when all batches of the store that contain parts of it are complete. */
interface CallerBatch {
  readonly token: number;
  /** Tokens of the store, rising. */
  readonly batches: readonly number[];
  status: StoreStatus;
}

interface PendingRead {
  readonly owner: NamespacedStore;
  readonly tag: number;
}

interface NextRead {
  readonly tag: number;
  readonly key: Key;
  readonly position: number;
}

/** Pass this object to the store as its sink, then pass the store to `attach`. */
export class SharedStore implements StoreSink {
  readonly #later: Later;
  readonly #namespaces = new Map<number, NamespacedStore>();
  readonly #reads = new Map<number, PendingRead>();
  #lastRead = 0;
  #store: Store | null = null;
  /** Batches of the store that are submitted and not complete. */
  readonly #pending = new TransientMap<number, true>();

  constructor(later: Later) {
    this.#later = later;
  }

  /** The last namespace has only the node's own records. */
  get groups(): number {
    return Math.max(1, this.#namespaces.size - Number(this.#namespaces.has(NAMESPACES - 1)));
  }

  attach(store: Store): void {
    this.#store = store;
  }

  /**
   * The store of one caller. A namespace can be opened again after it was closed. Closing the last open one closes the
   * store.
   */
  open(namespace: number, sink: StoreSink): Store {
    assert(this.#store !== null, "attach() comes before open()");
    assert(
      namespace >= NO_NAMESPACE && namespace < NAMESPACES && !this.#namespaces.has(namespace),
      "the number of a namespace is below 16, and one caller at a time uses it",
    );
    const made = new NamespacedStore(namespace, this.#store, this, sink, this.#later);
    this.#namespaces.set(namespace, made);
    return made;
  }

  /** Submits the puts and reads of all callers. */
  submit(store: Store): void {
    const batch = store.submit();
    if (batch === 0) return;
    this.#pending.set(batch, true);
    for (const namespaced of this.#namespaces.values()) namespaced.onSubmitted(batch);
  }

  areComplete(batches: readonly number[]): boolean {
    for (const batch of batches) if (this.#pending.has(batch)) return false;
    return true;
  }

  /** Maps a caller's read to a tag that is unique in the store. */
  tagOf(owner: NamespacedStore, tag: number): number {
    this.#reads.set(++this.#lastRead, { owner, tag });
    return this.#lastRead;
  }

  /** Closes a namespace. */
  release(namespace: number, done: () => void): void {
    this.#namespaces.delete(namespace);
    if (this.#namespaces.size > 0) done();
    else this.#store?.close(done);
  }

  onDurable(batch: number, status: StoreStatus): void {
    this.#pending.delete(batch);
    for (const namespaced of [...this.#namespaces.values()]) namespaced.onCompleted(batch, status);
  }

  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): void {
    const pending = this.#reads.get(tag);
    this.#reads.delete(tag);
    pending?.owner.onRead(pending.tag, status, value);
  }

  onFailed(message: string): void {
    for (const namespaced of [...this.#namespaces.values()]) namespaced.onFailed(message);
  }

  onDamaged(key: Key, position: number): void {
    this.#namespaces.get(namespaceOf(key))?.onDamaged(keyInNamespace(key), position);
  }
}

class NamespacedStore implements Store {
  readonly facts: StoreFacts;
  readonly bulk: BulkAccess;
  readonly #number: number;
  readonly #prefix: string;
  readonly #hasPrefix: boolean;
  readonly #store: Store;
  readonly #shared: SharedStore;
  readonly #sink: StoreSink;
  readonly #later: Later;
  /** Where the keys of the namespace begin and end in an iteration over the store. */
  readonly #begin: bigint;
  readonly #end: bigint;
  readonly #keys: Key[] = [];
  readonly #closing: (() => void)[] = [];
  #phase: "open" | "closing" | "closed" = "open";
  /** Something was put, updated or dropped since the last batch of the store. */
  #isChanged = false;
  /**
   * The store's batches that contain changes of this caller, since this caller's last `submit`. `#status` is the last
   * error among these batches.
   */
  #batches: number[] = [];
  #status: StoreStatus = "ok";
  #incomplete: CallerBatch[] = [];
  #token = 0;
  /** Number of unanswered reads. */
  #reads = 0;
  #nextReads: NextRead[] = [];
  #hidden: HiddenRecords | null = null;

  constructor(number: number, store: Store, shared: SharedStore, sink: StoreSink, later: Later) {
    this.#number = number;
    this.#hasPrefix = number !== NO_NAMESPACE;
    this.#prefix = this.#hasPrefix ? namespacePrefix(number) : "";
    this.#store = store;
    this.#shared = shared;
    this.#sink = sink;
    this.#later = later;
    this.#begin = this.placeOfBucket(0);
    this.#end = this.placeOfBucket(DIGEST_BUCKETS);
    this.bulk = this.#bulkOf(store.bulk);
    const isEmpty = this.#isEmpty.bind(this);
    let recoveredKeys = -1;
    this.facts = {
      ...store.facts,
      /**
       * 0 if the namespace has no key. Computed at the first use, because the search may have to skip all keys outside
       * the namespace.
       */
      get recoveredKeys(): number {
        if (recoveredKeys < 0) recoveredKeys = isEmpty() ? 0 : Math.max(1, store.facts.recoveredKeys);
        return recoveredKeys;
      },
    };
  }

  #bulkOf(bulk: BulkAccess): BulkAccess {
    return {
      loadCache: bulk.loadCache.bind(bulk),
      listPlaces: (cursor, limit, selection) =>
        bulk.listPlaces(cursor, limit, { ...selection, inNamespace: this.#hasPrefix }),
      handleOf: (key) => bulk.handleOf(this.#inStore(key)),
      listUndecided: bulk.listUndecided.bind(bulk),
      markChosen: bulk.markChosen.bind(bulk),
      sumParts: (buckets, bits, leastLoss) => {
        const inStore = (bucket: number): number =>
          this.#number * NAMESPACE_BUCKETS + Math.floor(bucket / BUCKETS_PER_BUCKET);
        return bulk.sumParts(this.#hasPrefix ? buckets.map(inStore) : buckets, bits, leastLoss, this.#hasPrefix);
      },
      listNames: (prefix, from, limit, slots) => bulk.listNames(this.#prefix + prefix, from, limit, slots),
      rangeNames: (low, high, ...rest) => bulk.rangeNames(this.#prefix + low, this.#prefix + high, ...rest),
      tallyNames: (database) => bulk.tallyNames(this.#prefix + database),
      visitHandles: (handles, visit) => bulk.visitHandles(handles, this.#visitorOf(visit)),
      read: (records, done) => {
        const stored = records.map(({ key, position }) => ({ key: this.#inStore(key), position }));
        bulk.read(stored, done);
      },
    };
  }

  #isEmpty(): boolean {
    const cursor = this.beginIteration();
    while (!cursor.done) if (this.bulk.listPlaces(cursor, KEYS_PER_SCAN, {}).length > 0) return false;
    return true;
  }

  #inStore(key: Key): Key {
    return (this.#prefix + key) as Key; // only this function makes keys of the store
  }

  load(keys: readonly Key[], results: LoadedKey[], newestValues?: number): void {
    assert(this.#phase !== "closed", "load after close");
    if (this.#hasPrefix) this.#loadPrefixed(keys, results, newestValues);
    else this.#store.load(keys, results, newestValues);
    if (this.#hidden !== null) hideLoaded(this.#hidden, keys, results);
  }

  hide(records: HiddenRecords | null): void {
    this.#hidden = records;
  }

  #loadPrefixed(keys: readonly Key[], results: LoadedKey[], newestValues?: number): void {
    empty(this.#keys);
    for (const key of keys) this.#keys.push(this.#inStore(key));
    this.#store.load(this.#keys, results, newestValues);
    for (let i = 0; i < keys.length; i++) {
      const found = results[i];
      if (found !== undefined) found.bucket = (found.bucket % NAMESPACE_BUCKETS) * BUCKETS_PER_BUCKET;
    }
  }

  newest(key: Key): Uint8Array | null | "on-disk" | "corrupt" {
    return this.#store.newest(this.#inStore(key));
  }

  put(key: Key, position: number, floor: number, header: Uint8Array, value: Uint8Array): void {
    if (this.#phase === "open") this.#store.put(this.#inStore(key), position, floor, header, value);
    this.#isChanged = true;
  }

  updateHeader(key: Key, position: number, floor: number, header: Uint8Array): void {
    if (this.#phase === "open") this.#store.updateHeader(this.#inStore(key), position, floor, header);
    this.#isChanged = true;
  }

  drop(key: Key, through?: number): void {
    if (this.#phase === "open") this.#store.drop(this.#inStore(key), through);
    this.#isChanged = true;
  }

  read(tag: number, key: Key, position: number): void {
    this.#nextReads.push({ tag, key: this.#inStore(key), position });
  }

  submit(): number {
    if (this.#phase !== "open") return this.#submitClosed();
    this.#reads += this.#nextReads.length;
    for (const { tag, key, position } of this.#nextReads) {
      this.#store.read(this.#shared.tagOf(this, tag), key, position);
    }
    empty(this.#nextReads);
    this.#shared.submit(this.#store);
    const batches = this.#batches;
    if (batches.length === 0) return 0;
    const submitted: CallerBatch = { token: ++this.#token, batches, status: this.#status };
    this.#batches = [];
    this.#status = "ok";
    this.#incomplete.push(submitted);
    // Another caller's `submit` may have included these changes, in batches that are complete by now.
    if (this.#shared.areComplete(batches)) this.#later(this.#reportCompleted);
    return submitted.token;
  }

  #submitClosed(): number {
    const token = this.#isChanged ? ++this.#token : 0;
    const reads = this.#nextReads.splice(0);
    this.#isChanged = false;
    this.#later(() => {
      if (token > 0) this.#sink.onDurable(token, "closed");
      for (const { tag } of reads) this.#sink.onRead(tag, "closed", null);
    });
    return token;
  }

  /** Called when the store has a new batch. */
  onSubmitted(batch: number): void {
    if (!this.#isChanged) return;
    this.#isChanged = false;
    this.#batches.push(batch);
  }

  /** Called when a batch of the store is complete. */
  onCompleted(batch: number, status: StoreStatus): void {
    if (status !== "ok") {
      if (this.#batches.includes(batch)) this.#status = status;
      for (const submitted of this.#incomplete) if (submitted.batches.includes(batch)) submitted.status = status;
    }
    if (this.#incomplete.length > 0) this.#reportCompleted();
  }

  readonly #reportCompleted = (): void => {
    const completed: CallerBatch[] = [];
    const incomplete: CallerBatch[] = [];
    for (const submitted of this.#incomplete) {
      (this.#shared.areComplete(submitted.batches) ? completed : incomplete).push(submitted);
    }
    this.#incomplete = incomplete;
    for (const { token, status } of completed) this.#sink.onDurable(token, status);
    this.#releaseWhenDone();
  };

  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): void {
    this.#reads--;
    this.#sink.onRead(tag, status, value);
    this.#releaseWhenDone();
  }

  onFailed(message: string): void {
    this.#sink.onFailed(message);
  }

  onDamaged(key: Key, position: number): void {
    this.#sink.onDamaged(key, position);
  }

  watermark(): number {
    return this.#store.watermark();
  }

  stats(): StoreStats {
    const stats = this.#store.stats();
    return this.#phase === "closed" ? { ...stats, state: "closed" } : stats;
  }

  isOutOfSpace(): boolean {
    return this.#store.isOutOfSpace();
  }

  get memory(): MemoryState {
    return this.#store.memory;
  }

  limitMemory(state: MemoryState): void {
    this.#store.limitMemory(state);
  }

  get sharers(): number {
    return this.#shared.groups;
  }

  headroomBytes(): number {
    return this.#store.headroomBytes();
  }

  isLowOnSpace(): boolean {
    return this.#store.isLowOnSpace();
  }

  beginIteration(from = 0n, until?: bigint): Cursor {
    return this.#store.beginIteration(from < this.#begin ? this.#begin : from, until ?? this.#end);
  }

  /**
   * Several buckets of the caller map to one bucket of the store. The first of them contains all keys of the store's
   * bucket, and the others are empty.
   */
  placeOfBucket(bucket: number): bigint {
    if (!this.#hasPrefix) return this.#store.placeOfBucket(bucket);
    return this.#store.placeOfBucket(this.#number * NAMESPACE_BUCKETS + Math.ceil(bucket / BUCKETS_PER_BUCKET));
  }

  placeOfKey(key: Key): bigint {
    return this.#store.placeOfKey(this.#inStore(key));
  }

  iterate(cursor: Cursor, limit: number, visit: KeyVisitor): void {
    this.#store.iterate(cursor, limit, this.#visitorOf(visit));
  }

  iterateDue(cursor: Cursor, limit: number, second: number, visit: KeyVisitor): void {
    this.#store.iterateDue(cursor, limit, second, this.#visitorOf(visit));
  }

  #visitorOf(visit: KeyVisitor): KeyVisitor {
    return (key, position, header) => {
      // A key without a namespace prefix can have any hash, so it can appear among the keys of any namespace.
      if (namespaceOf(key) !== this.#number) return;
      const own = keyInNamespace(key);
      // The header of a damaged key says nothing about its newest record.
      if (this.#hidden?.isHidden(own, position, header) !== true || this.#isCorrupt(key)) visit(own, position, header);
    };
  }

  #isCorrupt(stored: Key): boolean {
    return this.#store.newest(stored) === "corrupt";
  }

  forEachKey(visit: KeyVisitor): void {
    const cursor = this.beginIteration();
    while (!cursor.done) this.iterate(cursor, KEYS_PER_SCAN, visit);
  }

  digests(first: number, count: number): BigUint64Array {
    assert(first >= 0 && count >= 0 && first + count <= DIGEST_BUCKETS, "there are 65,536 buckets (D20)");
    if (!this.#hasPrefix) return this.#store.digests(first, count);
    const from = Math.ceil(first / BUCKETS_PER_BUCKET);
    const end = Math.ceil((first + count) / BUCKETS_PER_BUCKET);
    const own = this.#store.digests(this.#number * NAMESPACE_BUCKETS + from, end - from);
    const result = new BigUint64Array(count);
    for (let i = 0; i < own.length; i++) result[(from + i) * BUCKETS_PER_BUCKET - first] = own[i] as bigint;
    return result;
  }

  /**
   * Counts the live keys of the whole store by hash slot. The counts of the caller's slots are right, because each slot
   * belongs to one group. While a slot moves between two groups of this node, its keys can be counted twice.
   */
  countLive(namespace: string, onlyExpiring?: boolean): Uint32Array {
    return this.#store.countLive(namespace, onlyExpiring);
  }

  setMerge(options: MergeOptions): void {
    this.#store.setMerge(options);
  }

  setScrub(options: ScrubOptions): void {
    this.#store.setScrub(options);
  }

  /**
   * Submitted batches complete first. Changes that this caller has not submitted are dropped, unless the `submit` of
   * another caller writes them.
   */
  close(done: () => void): void {
    if (this.#phase === "closed") {
      this.#later(done);
      return;
    }
    this.#closing.push(done);
    if (this.#phase === "closing") return;
    this.#phase = "closing";
    this.#isChanged = false;
    const reads = this.#nextReads.splice(0);
    this.#later(() => {
      for (const { tag } of reads) this.#sink.onRead(tag, "closed", null);
      this.#releaseWhenDone();
    });
  }

  #releaseWhenDone(): void {
    if (this.#phase !== "closing" || this.#incomplete.length > 0 || this.#reads > 0) return;
    this.#phase = "closed";
    this.#shared.release(this.#number, () => {
      for (const done of this.#closing.splice(0)) done();
    });
  }
}
