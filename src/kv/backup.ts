/**
 * Writes and restores backups of a store in this process (docs/internals/backup-format.md). Each key is saved with its
 * one or two records as they are at one moment.
 */
import { randomBytes } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";
import { BackupError } from "../backup/backup-error.js";
import { openBackup } from "../backup/directory.js";
import type { Manifest } from "../backup/manifest.js";
import { verifyFile } from "../backup/files.js";
import { itemsOf } from "../backup/items.js";
import { hashOfRecords, readStoreItem, type StoreItem, writeStoreItem } from "../backup/store-record.js";
import { type BucketsRead, BackupWriter, type ItemFile } from "../backup/writer.js";
import { ByteWriter } from "../base/cursor.js";
import type { Key } from "../base/key.js";
import type { OptionNames } from "../config/known-options.js";
import { StoreError } from "../storage/errors.js";
import { emptyLoadedKey } from "../storage/loaded-key.js";
import { DIGEST_BUCKETS, type LoadedKey, type Store } from "../storage/store.js";
import { loadKey, readRecord } from "./reads.js";
import type { CallBatch } from "./call-batch.js";
import { JOURNAL_KEY, keyBytes, type RecordWrite, type StoredRecord } from "./values.js";

export interface BackupOptions {
  /** Directory of an earlier backup of this store. Only what has changed is written, and unchanged files are shared. */
  readonly since?: string;
}

export interface BackupResult {
  /** Number of keys in the backup. */
  readonly keys: number;
  /** Number of keys that were read from the store. The remaining keys are in files of the earlier backup. */
  readonly keysRead: number;
  /** Keys that are missing, because their records are damaged on the disk. */
  readonly unreadable: number;
}

export interface RestoreOptions {
  /** Overwrites keys that the store has. Without it, a store with keys is refused. */
  readonly replace?: boolean;
}

export const BACKUP_NAMES: OptionNames<BackupOptions> = { since: true };
export const RESTORE_NAMES: OptionNames<RestoreOptions> = { replace: true };

const BUCKETS_PER_STEP = 256;
const KEYS_PER_SCAN = 512;
const BYTES_PER_WRITE = 1 << 20;
/** Most attempts to read all records of a key. An attempt fails if the key is rewritten meanwhile. */
const MAX_ROUNDS = 100;

/** Converts a BackupError to a StoreError, which is the error type of this API. */
async function withStoreErrors<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof BackupError)) throw error;
    throw new StoreError(error.code === "data" ? "bad-backup" : "bad-path", error.message, error);
  }
}

export function backupStore(
  store: Store,
  turn: CallBatch,
  directory: string,
  { since }: BackupOptions,
): Promise<BackupResult> {
  return withStoreErrors(() => new StoreBackup(store, turn).run(directory, since ?? null));
}

class StoreBackup {
  readonly #store: Store;
  readonly #turn: CallBatch;
  #unreadable = 0;
  readonly #out = new ByteWriter();

  constructor(store: Store, turn: CallBatch) {
    this.#store = store;
    this.#turn = turn;
  }

  async run(directory: string, since: string | null): Promise<BackupResult> {
    const { storageId } = this.#store.facts;
    const watermark = this.#store.watermark();
    const startedAt = new Date().toISOString();
    const writer = await BackupWriter.create(directory, 1, since, (earlier) => {
      return earlier.kind === "store" && earlier.storageId === storageId && earlier.watermark <= watermark;
    });
    try {
      await this.#readAll(writer);
      const facts = { kind: "store", cluster: "", placement: 0, storageId, watermark, startedAt } as const;
      const [id, finishedAt, unreadable] = [
        randomBytes(16).toString("hex"),
        new Date().toISOString(),
        this.#unreadable,
      ];
      const { keys } = await writer.finish({ ...facts, id, finishedAt, unreadable });
      return { keys, keysRead: writer.items, unreadable };
    } finally {
      await writer.close();
    }
  }

  async #readAll(writer: BackupWriter): Promise<void> {
    let file = await writer.newFile(0);
    for (let first = 0; first < DIGEST_BUCKETS; first += BUCKETS_PER_STEP) {
      writer.keep(file, first, await this.#turn.call(() => this.#step(writer, file, first)));
      const isLast = first + BUCKETS_PER_STEP === DIGEST_BUCKETS;
      if ((await writer.finishFile(file, isLast)) && !isLast) file = await writer.newFile(0);
    }
  }

  /**
   * Writes the changed buckets among the BUCKETS_PER_STEP buckets from `first` on. The store's own digest of a bucket
   * stays the same when only the header of a record changes, so the digests of a backup also contain a hash of each key
   * with its header.
   */
  async #step(writer: BackupWriter, file: ItemFile, first: number): Promise<BucketsRead> {
    const values = this.#store.digests(first, BUCKETS_PER_STEP);
    const present = values.slice();
    const keys = await this.#keysOf(first, present);
    const isRead = Array.from(present, (digest, at) => !writer.isKnown(0, first + at, digest));
    const digests = isRead.map((isNow, at): bigint | null => (isNow ? values : present)[at] ?? 0n);
    const out = this.#out;
    for (const { key, bucket } of keys) {
      const at = bucket - first;
      if (isRead[at] !== true) continue;
      const unreadable = this.#unreadable;
      const records = await this.#recordsOf(key);
      // An unreadable key is missing from this backup. Without a digest, its bucket is read again by the next backup.
      if (this.#unreadable > unreadable) digests[at] = null;
      if (records === null) continue;
      const digest = digests[at] ?? null;
      if (digest !== null) digests[at] = BigInt.asUintN(64, digest + hashOfRecords(key, records));
      out.reset();
      writeStoreItem(out, { key, bucket, records });
      file.add(bucket, out.copy(), Math.max(...records.map(({ value }) => value.length)));
      if (file.waitingBytes >= BYTES_PER_WRITE) await file.flush();
    }
    await file.flush();
    return { digests, isRead };
  }

  /**
   * Returns the keys of the BUCKETS_PER_STEP buckets from `first` on. Adds each key's hash to its bucket in `digests`.
   */
  async #keysOf(
    first: number,
    digests: BigUint64Array,
  ): Promise<readonly { readonly key: Key; readonly bucket: number }[]> {
    const store = this.#store;
    const cursor = store.beginIteration(store.placeOfBucket(first), store.placeOfBucket(first + BUCKETS_PER_STEP));
    const all: { readonly key: Key; readonly bucket: number }[] = [];
    const results: LoadedKey[] = [emptyLoadedKey()];
    while (!cursor.done) {
      const keys: Key[] = [];
      store.iterate(cursor, KEYS_PER_SCAN, (key) => {
        if (key !== JOURNAL_KEY) keys.push(key);
      });
      if (keys.length > 0) store.load(keys, results);
      for (const [at, key] of keys.entries()) {
        const { bucket, slots, slot, corrupt } = results[at] ?? emptyLoadedKey();
        all.push({ key, bucket });
        const digest = digests[bucket - first] ?? 0n;
        if (!corrupt) digests[bucket - first] = digest + hashOfRecords(key, slot.slice(0, slots));
      }
      await nextTurn();
    }
    return all;
  }

  /** All records of a key at one moment. Null: it was deleted, or is damaged. */
  async #recordsOf(key: Key): Promise<readonly StoredRecord[] | null> {
    try {
      for (let round = 0; round < MAX_ROUNDS; round++) {
        const { slots, slot } = loadKey(this.#store, key);
        const lsns = slot.slice(0, slots).map(({ lsn }) => lsn);
        const positions = slot.slice(0, slots).map(({ position }) => position);
        const records: StoredRecord[] = [];
        for (const position of positions) {
          const record = await readRecord(this.#store, this.#turn, key, position);
          if (record !== null) records.push(record);
        }
        if (records.length === lsns.length && records.every(({ lsn }, at) => lsn === lsns[at])) {
          return records.length === 0 ? null : records;
        }
      }
      throw new StoreError("busy", "a key is written faster than it can be read");
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== "corrupt") throw error;
      this.#unreadable++;
      return null;
    }
  }
}

/** The store that gets the keys. */
export interface RestoreTarget {
  readonly maxValueBytes: number;
  stats(): { readonly keys: number };
  has(key: Uint8Array): boolean;
  delete(key: Uint8Array): Promise<void>;
  putRecord(key: Uint8Array, record: RecordWrite): Promise<void>;
  drain(): Promise<void>;
}

export function restoreStore(target: RestoreTarget, directory: string, options: RestoreOptions): Promise<number> {
  return withStoreErrors(async () => {
    const { manifest, table } = openBackup(directory);
    const refused = refusalOf(target, manifest, directory, options);
    if (refused !== null) throw refused;
    for (const file of manifest.files) await verifyFile(directory, file, () => undefined);
    if (manifest.unreadable > 0) {
      const text = `restore: ${directory} lacks keys that were damaged when it was made: ${manifest.unreadable}`;
      process.emitWarning(text, { type: "PlogdbWarning", code: "PLOGDB_INCOMPLETE_BACKUP" });
    }
    const failures: unknown[] = [];
    const writing = new Set<Promise<unknown>>();
    let count = 0;
    for (const [at, { name }] of manifest.files.entries()) {
      for await (const items of itemsOf(directory, name, readStoreItem)) {
        for (const item of items) {
          if (table.files[item.bucket] !== at + 1) continue;
          await target.drain();
          for (const failure of failures) throw failure;
          const writes = putItem(target, item).catch((error: unknown) => failures.push(error));
          writing.add(writes);
          void writes.then(() => writing.delete(writes));
          count++;
        }
      }
    }
    await Promise.all(writing);
    for (const failure of failures) throw failure;
    return count;
  });
}

function refusalOf(
  target: RestoreTarget,
  { kind, largestValue }: Manifest,
  directory: string,
  { replace }: RestoreOptions,
): Error | null {
  if (kind !== "store") {
    return new BackupError("usage", `${directory} is a backup of a cluster: restore it with plogdb restore`);
  }
  if (replace !== true && target.stats().keys > 0) {
    return new StoreError("bad-options", "the store has keys: `replace: true` overwrites those of the backup");
  }
  if (largestValue <= target.maxValueBytes) return null;
  const sizes = `${largestValue} bytes, and the store takes ${target.maxValueBytes}`;
  return new StoreError("too-large", `the backup has a value of ${sizes}: open a larger store`);
}

/** Resolves when the key is durable. */
async function putItem(target: RestoreTarget, { key, records }: StoreItem): Promise<void> {
  const name = keyBytes(key);
  // An existing key is deleted first, because the store ignores a write at a position below the key's present records.
  const writes = target.has(name) ? [target.delete(name)] : [];
  for (const record of records) writes.push(target.putRecord(name, record));
  await Promise.all(writes);
}
