/**
 * `plogdb/level`: the interface of abstract-level on a store of `plogdb/storage`. So sublevels, encodings, hooks and the
 * packages of the Level ecosystem work, and every write is durable when its promise resolves.
 *
 * @module plogdb/level
 */
import { existsSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { type AbstractDatabaseOptions, AbstractLevel, type AbstractOpenOptions } from "abstract-level";
import { refuseUnknownOptions } from "../config/known-options.ts";
import { VOLUME_FILE } from "../storage/native/open-native.ts";
import { asBuffer, type LevelRange, LevelIterator, LevelSnapshot, rangeOf, storedKey } from "./level/reads.ts";
import { STORE_NAMES } from "../kv/options.ts";
import { type KvStore, openStore, type Snapshot, StoreError, type StoreOptions } from "./storage.ts";
import { readText } from "../storage/places/read-text.ts";
import { queueMicrotask, setImmediate } from "../storage/real-timers.ts";
import { takeArgumentsAtOnce, withOwnBytes } from "./level/arguments.ts";
import { clearing, spare } from "./running-clears.ts";

/** The options of abstract-level and of `openStore`. The default `size` is 16 GiB; the file grows with its contents. */
export interface PlogLevelOptions<K, V> extends AbstractDatabaseOptions<K, V>, Partial<Omit<StoreOptions, "path">> {
  /** The name that classic-level has for `cache`. */
  readonly cacheSize?: number | undefined;
}

type Operation =
  | { readonly type: "put"; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: "del"; readonly key: Buffer };
type ReadOptions = Pick<LevelRange, "snapshot">;

const MANIFEST = {
  encodings: { buffer: true },
  permanence: true,
  createIfMissing: true,
  errorIfExists: true,
  has: true,
  implicitSnapshots: true,
  explicitSnapshots: true,
};
const LEVEL_NAMES = {
  keyEncoding: true,
  valueEncoding: true,
  createIfMissing: true,
  errorIfExists: true,
  cacheSize: true,
} as const;
/** Any other option may be meant as a bound, without which `clear` would delete too much. Those from `keys` on have no effect. */
const CLEAR_NAMES = Object.fromEntries(
  ["gt", "gte", "lt", "lte", "reverse", "limit", "keyEncoding", "snapshot"]
    .concat(["keys", "values", "valueEncoding", "signal", "sync", "fillCache", "highWaterMarkBytes"])
    .map((name) => [name, true]),
);
const CLEARED_AT_ONCE = 512;
const READ_AT_ONCE = 1024;

function hasLevelDb(directory: string): boolean {
  return readText(join(directory, "CURRENT"))?.startsWith("MANIFEST-") === true;
}

/** A Level database in the directory `location`. It opens by itself. */
export class PlogLevel<K = string, V = string> extends AbstractLevel<string | Buffer | Uint8Array, K, V> {
  readonly location: string;
  readonly #options: object;
  /** It stays the same if the process changes its directory. */
  readonly #path: string;
  #store: KvStore | null = null;
  #hasBegunToOpen = false;
  /** Calls that take several steps. Closing waits for them. */
  readonly #running = new Set<Promise<unknown>>();
  #batches = 0;

  /**
   * Opens the database in the directory `location`, or creates it.
   *
   * @example
   * ```js
   * import { PlogLevel } from "plogdb/level";
   *
   * const db = new PlogLevel("data", { size: "64MiB" });
   * const users = db.sublevel("users");
   * await users.put("7", "ann");
   * await users.get("7"); // => "ann"
   * await db.close();
   * ```
   */
  constructor(location: string, options: PlogLevelOptions<K, V> = {}) {
    if (typeof location !== "string" || location === "") throw new TypeError("`location` is the name of a directory");
    refuseUnknownOptions<object>("PlogLevel", options, { ...STORE_NAMES, ...LEVEL_NAMES });
    super(MANIFEST, Object.fromEntries(Object.entries(options).filter(([name]) => !(name in STORE_NAMES))));
    this.#options = options.cacheSize === undefined ? options : { cache: options.cacheSize, ...options };
    this.location = location;
    this.#path = resolve(location);
    // The base class opens the database in a microtask, which Jest's fake timers hold back.
    if (globalThis.queueMicrotask === queueMicrotask) return;
    setImmediate(() => {
      if (this.status === "opening" && !this.#hasBegunToOpen) this.open().catch(() => undefined); // calls report it
    });
  }

  /**
   * The store of the open database, for transactions, backups and statistics.
   *
   * @example
   * ```js
   * import { PlogLevel } from "plogdb/level";
   *
   * const db = new PlogLevel("data", { size: "64MiB" });
   * await db.open();
   * await db.store.backup("monday");
   * await db.close();
   * ```
   */
  get store(): KvStore {
    if (this.#store === null) throw new StoreError("closed", "the database is not open: await db.open()");
    return this.#store;
  }

  /** @internal */
  async _open(options: AbstractOpenOptions): Promise<void> {
    this.#hasBegunToOpen = true;
    const path = this.#path;
    const exists = existsSync(path) && (!statSync(path).isDirectory() || existsSync(join(path, VOLUME_FILE)));
    if (!exists && hasLevelDb(path)) {
      const remedy = "name another directory, and copy the entries there with an iterator of the former package";
      throw new StoreError(
        "foreign",
        `${path} contains a database of LevelDB or RocksDB, which plogdb cannot read; ${remedy}`,
      );
    }
    if (!exists && options.createIfMissing === false) throw new StoreError("bad-path", `${path} does not exist`);
    if (exists && options.errorIfExists === true) throw new StoreError("bad-path", `${path} exists already`);
    const own = Object.fromEntries(
      Object.entries({ ...this.#options, ...options }).filter(([name]) => name in STORE_NAMES),
    );
    const snapshotDirectory = exists && !statSync(path).isDirectory() ? tmpdir() : path;
    try {
      this.#store = await openStore({ size: "16GiB", maxTransaction: "1GiB", snapshotDirectory, ...own, path });
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== "locked") throw error;
      throw Object.assign(new Error(error.message, { cause: error }), { code: "LEVEL_LOCKED" });
    }
  }

  /** @internal */
  async _close(): Promise<void> {
    await Promise.allSettled(this.#running);
    await this.store.close();
    this.#store = null;
  }

  async #track<T>(call: Promise<T>): Promise<T> {
    this.#running.add(call);
    return call.finally(() => this.#running.delete(call));
  }

  #withSnapshot<T>({ snapshot }: ReadOptions, read: (snapshot: Snapshot) => Promise<T>): Promise<T> {
    if (snapshot) return this.#track(read(snapshot.inner));
    const own = this.store.snapshot();
    return this.#track(read(own).finally(() => own.close()));
  }

  /** @internal */
  async _get(key: Buffer, options: ReadOptions): Promise<Buffer | undefined> {
    const value = options.snapshot ? undefined : this.store.peek(storedKey(key));
    return value === undefined ? (await this._getMany([key], options))[0] : asBuffer(value);
  }

  /** @internal */
  _getMany(given: readonly Buffer[], options: ReadOptions): Promise<(Buffer | undefined)[]> {
    const keys = given.length > READ_AT_ONCE ? withOwnBytes(given) : given;
    return this.#withSnapshot(options, async (snapshot) => {
      const values: (Buffer | undefined)[] = [];
      while (values.length < keys.length) {
        const step = keys.slice(values.length, values.length + READ_AT_ONCE);
        values.push(...(await Promise.all(step.map(async (key) => asBuffer(await snapshot.get(storedKey(key)))))));
      }
      return values;
    });
  }

  /** @internal */
  _has(key: Buffer, options: ReadOptions): Promise<boolean> {
    return this.#withSnapshot(options, (snapshot) => snapshot.has(storedKey(key)));
  }

  /** @internal */
  _hasMany(keys: readonly Buffer[], options: ReadOptions): Promise<boolean[]> {
    return this.#withSnapshot(options, (snapshot) => Promise.all(keys.map((key) => snapshot.has(storedKey(key)))));
  }

  /**
   * Level has no error for too many unfinished writes. A transaction waits instead. Transactions without reads commit in
   * the order of their calls, but a plain write would overtake them.
   */
  #write(operation: Operation): Promise<void> {
    if (this.#batches > 0) return this._batch([operation]);
    this.#spare(operation);
    const [key, { pendingBytes }] = [storedKey(operation.key), this.store];
    const writing = operation.type === "put" ? this.store.put(key, operation.value) : this.store.delete(key);
    if (this.store.pendingBytes > pendingBytes) return writing;
    writing.catch(() => undefined); // refused: the transaction reports every reason but "busy"
    return this._batch([operation]);
  }

  /** @internal */
  _put(key: Buffer, value: Buffer): Promise<void> {
    return this.#write({ type: "put", key, value });
  }

  /** @internal */
  _del(key: Buffer): Promise<void> {
    return this.#write({ type: "del", key });
  }

  /** @internal */
  _batch(operations: readonly Operation[]): Promise<void> {
    for (const operation of operations) this.#spare(operation);
    const committing = this.store.transaction((tx) => {
      for (const operation of operations) {
        if (operation.type === "put") tx.put(storedKey(operation.key), operation.value);
        else tx.delete(storedKey(operation.key));
      }
    });
    this.#batches++;
    return committing.finally(() => this.#batches--);
  }

  #spare({ type, key }: Operation): void {
    if (type === "put") spare(this.store, storedKey(key));
  }

  /** @internal */
  _clear(options: LevelRange): Promise<void> {
    refuseUnknownOptions<object>("clear", options, CLEAR_NAMES);
    return this.#track(clearing(this.store, (isSpared) => this.#clear(withOwnBytes(options), isSpared)));
  }

  /**
   * A snapshot of the whole range would have to keep every deleted value. So each step lists its keys in a new one. With
   * a limit, one step lists all, because later writes must not change which keys are the first.
   */
  async #clear(options: LevelRange, isSpared: (key: Uint8Array) => boolean): Promise<void> {
    let range = rangeOf(options);
    const hasLimit = Number.isFinite(range.limit);
    for (;;) {
      const step = { ...range, ...(hasLimit ? {} : { limit: CLEARED_AT_ONCE }), values: false };
      const entries = await this.#withSnapshot(options, (snapshot) => snapshot.range(step).toArray());
      for (let at = 0; at < entries.length; at += CLEARED_AT_ONCE) {
        await this.store.drain();
        const old = entries.slice(at, at + CLEARED_AT_ONCE).filter(({ key }) => !isSpared(key));
        await Promise.all(old.map(({ key }) => this.store.delete(key)));
      }
      if (hasLimit || entries.length < CLEARED_AT_ONCE) return;
      range = { ...range, [options.reverse ? "lt" : "gt"]: entries.at(-1)?.key };
    }
  }

  /** @internal */
  _iterator(options: LevelRange): LevelIterator {
    return new LevelIterator(this, withOwnBytes(options), options.snapshot?.inner ?? this.store.snapshot());
  }

  /** @internal */
  _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(options, this.store.snapshot());
  }
}

takeArgumentsAtOnce(PlogLevel.prototype);
