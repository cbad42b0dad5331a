/**
 * Collects all calls of one turn of the event loop into one call to the engine, and limits the amount of unfinished
 * work.
 *
 * A batch succeeds or fails as a whole. So all its writes share one promise, which makes a single write cheap.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/key.ts";
import { LARGE_VALUE_BYTES, type Store, type StoreStatus } from "../storage/store.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import { setImmediate } from "../storage/real-timers.ts";
import { BatchKeys, countDown, countUp, Isolation } from "./isolation.ts";
import type { Write } from "./values.ts";

/** What a record needs besides its key and value: header and overhead. */
const RECORD_BYTES = 128;
/** Unfinished reads from the disk may take `maxPendingBytes` too, at this size each. Further ones are rejected with "busy". */
const READ_BYTES = 1024;
const LEAST_MAX_READS = 65_536;
/** More unfinished writes than this make the disk no faster, so `drain` waits. */
const DRAINED_BYTES = 32 << 20;
/** Deletions and small values may use reserved space if their batch contains no larger value (D12). */
const SMALL_VALUE_BYTES = 1024;

const DROP = 0;
const SMALL = 1;
const LARGE = 2;
/** Values of LARGE_VALUE_BYTES or more. Smaller writes can become durable before them (D14). */
const OVERTAKEN = 3;
/**
 * Writes to a key that has an unfinished OVERTAKEN write. They get a batch of their own, because a deletion must not
 * fail for lack of space for the large value.
 */
const FOLLOWING = 4;
type SpaceClass = typeof DROP | typeof SMALL | typeof LARGE | typeof OVERTAKEN | typeof FOLLOWING;

interface Batch {
  onSuccess?: (() => void)[];
  token: number;
  bytes: number;
  spaceClass: SpaceClass;
  readonly promise: Promise<void>;
  readonly settle: (error: StoreError | null) => void;
  /** The keys that the batch writes. Filled only if its class is OVERTAKEN or FOLLOWING. */
  readonly overtaken: Key[];
  readonly keys: BatchKeys;
}

interface Read {
  readonly resolve: (value: Uint8Array | null) => void;
  readonly reject: (error: StoreError) => void;
}

export interface TurnBounds {
  /** Upper limit of a batch, so that it is atomic: an eighth of an extent (D6). */
  readonly atomicBytes: number;
  readonly maxPendingBytes: number;
}

function restoringError(): StoreError {
  return new StoreError("restoring", "a restore has not ended; await `restore()`, or repeat it if it was interrupted");
}

export class CallBatch {
  /** Unless it is "none", the calls of the program are rejected, so that none sees a part of a restore. */
  restore: "none" | "running" | "interrupted" = "none";
  readonly isolation: Isolation;
  readonly #store: Store;
  readonly #bounds: TurnBounds;
  readonly #maxReads: number;
  readonly #batches: Batch[] = [];
  readonly #reads = new Map<number, Read>();
  /** Number of unfinished writes per key, in batches of the classes OVERTAKEN and FOLLOWING. */
  readonly #overtaken = new Map<Key, number>();
  readonly #draining: (() => void)[] = [];
  /** The promises of writes that wait at the gate. */
  readonly #held = new Set<Promise<void>>();
  readonly #settling: (() => void)[] = [];
  #current: Batch | null = null;
  #scheduled = false;
  #pendingBytes = 0;
  #full: boolean;
  #lastTag = 0;
  #failure = "";
  #closed = false;
  /** Number of unfinished calls that take several steps. */
  #calls = 0;
  #onIdle: (() => void) | null = null;
  /** The largest write that was rejected since the last `drain` resolved; 0 = none. */
  #refusedBytes = 0;
  #readsWereRefused = false;

  constructor(store: Store, bounds: TurnBounds) {
    this.isolation = new Isolation(store);
    this.#store = store;
    this.#bounds = bounds;
    this.#maxReads = Math.max(LEAST_MAX_READS, Math.floor(bounds.maxPendingBytes / READ_BYTES));
    this.#full = store.isOutOfSpace();
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** If true, new calls are rejected, while earlier ones continue. */
  get closed(): boolean {
    return this.#closed;
  }

  /** Throws if new calls are rejected. */
  check(): void {
    if (this.#closed) throw statusError("closed");
    this.checkRestoring();
  }

  /** For a step of an earlier call. */
  checkRestoring(): void {
    if (this.restore !== "none") throw restoringError();
  }

  /** True if the store is closed, and all earlier calls have ended. */
  get hasEnded(): boolean {
    return this.#closed && this.#calls === 0;
  }

  /** True if all admitted writes have ended. */
  get isSettled(): boolean {
    return this.#current === null && this.#batches.length === 0;
  }

  /** Resolves when `isSettled` is true. The caller ensures that no further writes are admitted. */
  settled(): Promise<void> {
    return this.isSettled ? Promise.resolve() : new Promise((resolve) => this.#settling.push(resolve));
  }

  /** Counts writes as unfinished before they are admitted. `release` takes the promise of their batch. */
  hold(bytes: number): { readonly done: Promise<void>; readonly release: (batch: Promise<void>) => void } {
    let follow: (batch: Promise<void>) => void = () => undefined;
    const done = new Promise<void>((resolve) => {
      follow = resolve;
    });
    this.#pendingBytes += bytes;
    this.#held.add(done);
    const release = (batch: Promise<void>): void => {
      this.#pendingBytes -= bytes;
      this.#held.delete(done);
      follow(batch);
      this.#resolveDrained();
    };
    return { done, release };
  }

  /** The bytes that a write counts towards the limits. */
  static costOf(key: Key, valueBytes: number): number {
    return RECORD_BYTES + key.length + valueBytes;
  }

  /**
   * The class of a write. `valueBytes` is null if the write has no value. A write to a key with an unfinished OVERTAKEN
   * write gets the class FOLLOWING, so that it cannot overtake the unfinished write.
   */
  classOf(key: Key, valueBytes: number | null): SpaceClass {
    if (this.#overtaken.size > 0 && this.#overtaken.has(key)) return FOLLOWING;
    if (valueBytes === null) return DROP;
    if (valueBytes >= LARGE_VALUE_BYTES) return OVERTAKEN;
    return valueBytes > SMALL_VALUE_BYTES ? LARGE : SMALL;
  }

  static readonly leastClass: SpaceClass = DROP;

  /** The error if writes of `bytes` cannot be accepted now, else null. */
  refusal(bytes: number): StoreError | null {
    if (this.#closed) return statusError("closed");
    if (this.restore !== "none") return restoringError();
    if (this.#fits(bytes)) return null;
    this.#refusedBytes = Math.max(this.#refusedBytes, bytes);
    return new StoreError("busy", `${this.#pendingBytes} bytes of writes are unfinished; wait for drain()`);
  }

  /** A write above the limit is accepted if nothing else is unfinished. */
  #fits(bytes: number): boolean {
    return this.#pendingBytes === 0 || this.#pendingBytes + bytes <= this.#bounds.maxPendingBytes;
  }

  /**
   * Reserves `bytes` in the current batch, for writes that belong together. The caller then puts them into the store at
   * once and calls `note` for each. The promise is that of the whole batch.
   */
  admit(bytes: number, spaceClass: SpaceClass): Promise<void> {
    let batch = this.#current;
    if (batch !== null && this.#needsNewBatch(batch, bytes, spaceClass)) {
      this.#submit();
      batch = null;
    }
    if (batch === null) {
      batch = newBatch(spaceClass);
      this.#current = batch;
      this.#schedule();
    }
    batch.bytes += bytes;
    batch.spaceClass = larger(batch.spaceClass, spaceClass);
    this.#pendingBytes += bytes;
    return batch.promise;
  }

  /** Registers a write in the current batch. */
  note(write: Write): void {
    const batch = this.#current;
    assert(batch !== null, "a write is admitted before it is noted");
    batch.keys.note(write);
    if (batch.spaceClass < OVERTAKEN) return;
    batch.overtaken.push(write.key);
    countUp(this.#overtaken, write.key);
  }

  /** Until the current batch ends, readers see none of its writes to these keys. */
  isolate(keys: readonly Key[]): void {
    assert(this.#current !== null, "a write is admitted before it is isolated");
    this.isolation.add(this.#current.keys, keys);
  }

  /** Calls `run` if the current batch becomes durable. Unlike `then`, this neither handles nor repeats a rejection. */
  afterSuccess(run: () => void): void {
    if (this.#current !== null) (this.#current.onSuccess ??= []).push(run);
  }

  /**
   * Large values get batches of their own. In a full store, a batch contains one class only, so that a deletion does
   * not fail together with a value.
   */
  #needsNewBatch(batch: Batch, bytes: number, spaceClass: SpaceClass): boolean {
    if (batch.bytes + bytes > this.#bounds.atomicBytes) return true;
    // FOLLOWING covers both deletions and values, so in a full store such writes do not share a batch.
    if (batch.spaceClass === spaceClass) return this.#full && spaceClass === FOLLOWING;
    return this.#full || batch.spaceClass >= OVERTAKEN || spaceClass >= OVERTAKEN;
  }

  /** Runs a call that takes several steps. `close` waits for it. */
  call<T>(run: () => Promise<T>): Promise<T> {
    if (this.#closed) return Promise.reject(statusError("closed"));
    return this.restore === "none" ? this.keepOpen(run) : Promise.reject(restoringError());
  }

  /** Like `call`, for a step of an earlier call. */
  async keepOpen<T>(run: () => Promise<T>): Promise<T> {
    if (this.hasEnded) throw statusError("closed");
    this.#calls++;
    try {
      return await run();
    } finally {
      this.#calls--;
      if (this.#calls === 0) this.#onIdle?.();
    }
  }

  /** Reads a value from the disk. Null: the record no longer exists. */
  read(key: Key, position: number): Promise<Uint8Array | null> {
    if (this.#reads.size >= this.#maxReads) {
      this.#readsWereRefused = true;
      return Promise.reject(new StoreError("busy", `${this.#maxReads} reads are unfinished; wait for drain()`));
    }
    return this.readWithoutLimit(key, position);
  }

  /** For callers that limit their reads themselves. */
  readWithoutLimit(key: Key, position: number): Promise<Uint8Array | null> {
    const tag = ++this.#lastTag;
    this.#store.read(tag, key, position);
    this.#schedule();
    return new Promise((resolve, reject) => this.#reads.set(tag, { resolve, reject }));
  }

  #schedule(): void {
    if (this.#scheduled) return;
    this.#scheduled = true;
    setImmediate(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    this.#scheduled = false;
    this.#submit();
  };

  #submit(): void {
    const batch = this.#current;
    this.#current = null;
    const token = this.#store.submit();
    if (batch === null) return;
    assert(token > 0, "an admitted batch is not empty");
    batch.token = token;
    this.#batches.push(batch);
    this.#full = this.#store.isOutOfSpace();
  }

  /** Resolves when all unfinished writes are durable; rejects with the first error among them. */
  async flush(): Promise<void> {
    const current = this.#current === null ? [] : [this.#current.promise];
    await Promise.all([...this.#batches.map((batch) => batch.promise), ...current, ...this.#held]);
  }

  /**
   * Resolves when few writes are unfinished, and the calls that were rejected with "busy" would be
   * accepted. A caller can then repeat those calls at once. If the promise resolved earlier, the caller would retry in
   * a loop that never lets the event loop deliver results.
   */
  drain(): Promise<void> {
    return new Promise((resolve) => {
      this.#draining.push(resolve);
      this.#resolveDrained();
    });
  }

  #resolveDrained(): void {
    if (
      this.#pendingBytes > Math.min(DRAINED_BYTES, this.#bounds.maxPendingBytes / 2) ||
      !this.#fits(this.#refusedBytes)
    )
      return;
    if (this.#readsWereRefused && this.#reads.size > this.#maxReads / 2) return;
    this.#refusedBytes = 0;
    this.#readsWereRefused = false;
    for (const resolve of this.#draining.splice(0)) resolve();
  }

  onDurable(token: number, status: StoreStatus): void {
    const at = this.#batches.findIndex((batch) => batch.token === token);
    const batch = this.#batches[at];
    assert(batch !== undefined, "every result belongs to a submitted batch");
    this.#batches.splice(at, 1);
    this.#pendingBytes -= batch.bytes;
    for (const key of batch.overtaken) countDown(this.#overtaken, key);
    this.isolation.end(batch.keys, token, status === "ok");
    if (status === "ok") for (const run of batch.onSuccess ?? []) run();
    batch.settle(status === "ok" ? null : statusError(status, this.#failure));
    if (status !== "ok") this.#full = true; // if the store is not really full, this only splits batches
    if (this.#settling.length > 0 && this.isSettled) for (const resolve of this.#settling.splice(0)) resolve();
    this.#resolveDrained();
  }

  onRead(tag: number, status: StoreStatus, value: Uint8Array | null): void {
    const read = this.#reads.get(tag);
    assert(read !== undefined, "every result belongs to a read");
    this.#reads.delete(tag);
    if (this.#readsWereRefused) this.#resolveDrained();
    if (status === "ok") read.resolve(value);
    else read.reject(statusError(status, this.#failure));
  }

  onFailed(message: string): void {
    this.#failure = message;
  }

  /**
   * Rejects further calls. `done` is called, possibly at once, when all earlier calls have been passed to the engine.
   */
  close(done: () => void): void {
    this.#closed = true;
    this.#onIdle = () => {
      this.#submit();
      done();
    };
    if (this.#calls === 0) this.#onIdle();
  }
}

function larger(a: SpaceClass, b: SpaceClass): SpaceClass {
  return a > b ? a : b;
}

function newBatch(spaceClass: SpaceClass): Batch {
  let settle: Batch["settle"] = () => undefined;
  const promise = new Promise<void>((resolve, reject) => {
    settle = (error) => {
      if (error === null) resolve();
      else reject(error);
    };
  });
  return { token: 0, bytes: 0, spaceClass, promise, settle, overtaken: [], keys: new BatchKeys() };
}
