/**
 * A Store that passes all calls to another one and reports them to a StoreWatch. So checkers see a replica's writes,
 * whichever kind of store it uses. Mutants, which are deliberately broken variants, can change the writes.
 */
import { type Key, NODE_NAMESPACE } from "../../../src/base/key.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type {
  Cursor,
  KeyVisitor,
  LoadedKey,
  MergeOptions,
  ScrubOptions,
  Store,
  StoreFacts,
  StoreSink,
  StoreStats,
  StoreStatus,
} from "../../../src/storage/store.ts";
import type { Trace } from "../../../src/sim/trace.ts";

export interface StoreWatch {
  onPut(replica: ReplicaId, key: Key, position: number, header: Uint8Array, value: Uint8Array): void;
  onHeaderUpdate(replica: ReplicaId, key: Key, position: number, header: Uint8Array): void;
  /** All records of the key are deleted, unless one is above `through`. */
  onDrop(replica: ReplicaId, key: Key, through: number): void;
  /** All calls since the last `onSubmit` belong to the batch `token`. */
  onSubmit(replica: ReplicaId, token: number): void;
  /** Called when a batch completes, before the node gets the completion. */
  onDurable(replica: ReplicaId, token: number, status: StoreStatus): void;
  onDamaged(replica: ReplicaId, key: Key): void;
}

/** The places where a mutant changes a store. */
export interface StoreTamper {
  /** True: the batch is reported as durable at once, before it is. */
  reportsEarly?(replica: ReplicaId, token: number): boolean;
  /** False: the record is silently not written. */
  keeps?(replica: ReplicaId, key: Key, position: number, header: Uint8Array): boolean;
}

/** The observers of one replica's store. */
export interface Tap {
  readonly replica: ReplicaId;
  readonly watch: Partial<StoreWatch> | null;
  readonly tamper: StoreTamper | null;
  readonly trace: Trace;
}

export class TappedStore implements Store {
  readonly #store: Store;
  readonly #tap: Tap;
  readonly #early: (token: number) => void;
  /** Number of unfinished batches. */
  unfinished = 0;

  /** `early` reports a batch as durable to the node. */
  constructor(store: Store, tap: Tap, early: (token: number) => void) {
    this.#store = store;
    this.#tap = tap;
    this.#early = early;
  }

  get bulk(): Store["bulk"] {
    return this.#store.bulk;
  }

  get facts(): StoreFacts {
    return this.#store.facts;
  }

  load(keys: readonly Key[], results: LoadedKey[]): void {
    this.#store.load(keys, results);
  }

  newest(key: Key): Uint8Array | null | "on-disk" | "corrupt" {
    return this.#store.newest(key);
  }

  put(key: Key, position: number, floor: number, header: Uint8Array, value: Uint8Array): void {
    const { replica, watch, tamper, trace } = this.#tap;
    watch?.onPut?.(replica, key, position, header, value.slice());
    trace.noteBytes("persist", replica, header);
    if (trace.renderer !== null && !key.startsWith(NODE_NAMESPACE)) {
      const text = trace.renderer.record(position, header);
      trace.log(`n${replica + 1} disk: ${JSON.stringify(key.slice(1))} ${text}`);
    }
    if (tamper?.keeps?.(replica, key, position, header) ?? true) this.#store.put(key, position, floor, header, value);
  }

  updateHeader(key: Key, position: number, floor: number, header: Uint8Array): void {
    this.#tap.watch?.onHeaderUpdate?.(this.#tap.replica, key, position, header);
    this.#store.updateHeader(key, position, floor, header);
  }

  drop(key: Key, through?: number): void {
    this.#tap.watch?.onDrop?.(this.#tap.replica, key, through ?? Infinity);
    if (!key.startsWith(NODE_NAMESPACE))
      this.#tap.trace.log(`n${this.#tap.replica + 1} drops ${JSON.stringify(key.slice(1))}`);
    this.#store.drop(key, through);
  }

  submit(): number {
    const token = this.#store.submit();
    if (token === 0) return 0;
    const { replica, watch, tamper } = this.#tap;
    this.unfinished++;
    watch?.onSubmit?.(replica, token);
    if (tamper?.reportsEarly?.(replica, token) === true) this.#early(token);
    return token;
  }

  read(tag: number, key: Key, position: number): void {
    this.#store.read(tag, key, position);
  }

  watermark(): number {
    return this.#store.watermark();
  }

  stats(): StoreStats {
    return this.#store.stats();
  }

  get memory(): Store["memory"] {
    return this.#store.memory;
  }

  limitMemory(state: Store["memory"]): void {
    this.#store.limitMemory(state);
  }

  headroomBytes(): number {
    return this.#store.headroomBytes();
  }

  isLowOnSpace(): boolean {
    return this.#store.isLowOnSpace();
  }

  isOutOfSpace(): boolean {
    return this.#store.isOutOfSpace();
  }

  beginIteration(from?: bigint, until?: bigint): Cursor {
    return this.#store.beginIteration(from, until);
  }

  placeOfBucket(bucket: number): bigint {
    return this.#store.placeOfBucket(bucket);
  }

  placeOfKey(key: Key): bigint {
    return this.#store.placeOfKey(key);
  }

  iterate(cursor: Cursor, limit: number, visit: KeyVisitor): void {
    this.#store.iterate(cursor, limit, visit);
  }

  iterateDue(cursor: Cursor, limit: number, second: number, visit: KeyVisitor): void {
    this.#store.iterateDue(cursor, limit, second, visit);
  }

  forEachKey(visit: KeyVisitor): void {
    this.#store.forEachKey(visit);
  }

  digests(first: number, count: number): BigUint64Array {
    return this.#store.digests(first, count);
  }

  countLive(namespace: string, onlyExpiring?: boolean): Uint32Array {
    return this.#store.countLive(namespace, onlyExpiring);
  }

  setMerge(options: MergeOptions): void {
    this.#store.setMerge(options);
  }

  setScrub(options: ScrubOptions): void {
    this.#store.setScrub(options);
  }

  close(done: () => void): void {
    this.#store.close(done);
  }
}

/**
 * Reports the store's callbacks to the watch and passes them to the node. `ended` is called for each completed batch.
 */
export function tappedSink(sink: StoreSink, tap: Tap, ended: () => void): StoreSink {
  const { replica, watch, tamper, trace } = tap;
  return {
    onDurable: (token, status) => {
      ended();
      trace.note("durable", replica, token, status === "ok" ? 0 : 1);
      watch?.onDurable?.(replica, token, status);
      if (tamper?.reportsEarly?.(replica, token) !== true) sink.onDurable(token, status);
    },
    onRead: (tag, status, value) => sink.onRead(tag, status, value),
    onFailed: (message) => {
      trace.note("store-failed", replica, 0);
      trace.log(`the store of n${replica + 1} has failed: ${message}`);
      sink.onFailed(message);
    },
    onDamaged: (key, position) => {
      trace.note("damaged", replica, position);
      watch?.onDamaged?.(replica, key);
      sink.onDamaged(key, position);
    },
  };
}
