/**
 * Writes and restores backups of a store in this process (docs/internals/backup-format.md). A backup has all keys with
 * their one or two records as they are at one moment.
 */
import { resolve } from "node:path";
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { BackupError } from "../backup/backup-error.ts";
import { openBackup, type OpenedBackup, verifyBackup } from "../backup/directory.ts";
import type { Manifest } from "../backup/manifest.ts";
import { chooseBackup } from "../backup/restore/choice.ts";
import { keepOf, rotate } from "../backup/rotation.ts";
import { beforeOf } from "../backup/times.ts";
import { SpooledMap } from "../backup/spooled-map.ts";
import { itemsOf } from "../backup/items.ts";
import { hashOfRecords, readStoreItem, type StoreItem, writeStoreItem } from "../backup/store-record.ts";
import { type BucketsRead, BackupWriter, type ItemFile } from "../backup/writer.ts";
import { ByteWriter } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import type { OptionNames } from "../config/known-options.ts";
import { type BulkValues, needsSeeks } from "../storage/bulk.ts";
import { DiskOrder } from "../storage/disk-order.ts";
import { StoreError, statusError } from "../storage/errors.ts";
import { resultAt } from "../storage/loaded-key.ts";
import { readRecords } from "../storage/read-records.ts";
import { DIGEST_BUCKETS, type LoadedKey, type SlotView, type Store } from "../storage/store.ts";
import { loadKey, readRecord, stateOf } from "./reads.ts";
import { markedBackup, markRestore, unmarkRestore } from "./restore-mark.ts";
import { StoreCorrections } from "./backup-corrections.ts";
import type { PresentView } from "./views.ts";
import type { CallBatch } from "./call-batch.ts";
import { deletionOf, isJournalKey, recordWriteOf, type StoredRecord } from "./values.ts";
import type { Writer } from "./writer.ts";
import { nextTurn } from "../storage/real-timers.ts";

export interface BackupOptions {
  /** Directory of an earlier backup of this store. Only what has changed is written, and unchanged files are shared. */
  readonly since?: string;
  /** The directory is a folder of so many backups. The new one builds on the last, and then the oldest are deleted. */
  readonly keep?: number;
  /** Resolves although keys are damaged. */
  readonly allowMissing?: boolean;
}

export interface BackupResult {
  /** Number of keys in the backup. */
  readonly keys: number;
  /** Number of keys that were read from the store. The remaining keys are in files of the earlier backup. */
  readonly keysRead: number;
  /** Keys that are missing, because their records are damaged on the disk. Only with `allowMissing`. */
  readonly unreadable: number;
}

export interface RestoreOptions {
  /** Overwrites keys that the store has. Without it, a store with keys is refused. */
  readonly replace?: boolean;
  /** The directory is a folder that `keep` has filled. Takes its last backup that was finished by this time, or that of this name. */
  readonly before?: Date | { readonly epochMilliseconds: number } | string;
  /** Accepts a backup that lacks damaged keys. */
  readonly allowMissing?: boolean;
}

export const BACKUP_NAMES: OptionNames<BackupOptions> = { since: true, keep: true, allowMissing: true };
export const RESTORE_NAMES: OptionNames<RestoreOptions> = { replace: true, before: true, allowMissing: true };

const BUCKETS_PER_STEP = 256;
const KEYS_PER_SCAN = 1024;
const BYTES_PER_READ = 64 << 20;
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

export function backupStore(present: PresentView, given: string, options: BackupOptions): Promise<BackupResult> {
  return withStoreErrors(async () => {
    present.check();
    const path = fixed(given);
    const [keep, allowMissing] = [keepOf(options.keep, options.since), options.allowMissing === true];
    const write = (to: string, since: string | undefined) => new StoreBackup(present).run(to, since ?? null);
    const identity = present.writer.store.facts.storageId;
    const source = { name: `store ${identity}`, identity, nowMs: () => Date.now() };
    const { manifest, keysRead, directory } = await (keep === undefined
      ? write(path, options.since && fixed(options.since))
      : rotate(path, source, { keep, allowMissing }, write));
    const { keys, unreadable } = manifest;
    if (unreadable === 0 || allowMissing) return { keys, keysRead, unreadable };
    const text = `${directory} lacks keys that are damaged (${unreadable}), and has all others`;
    throw new StoreError("corrupt", `${text}; \`allowMissing: true\` accepts that`);
  });
}

/** The process may change its directory during the call. An empty path stays, and is refused later. */
function fixed(path: string): string {
  return path && resolve(path);
}

interface Listed {
  readonly key: Key;
  readonly bucket: number;
  /** None if the key is damaged. */
  readonly slots: readonly SlotView[];
}

class StoreBackup {
  readonly #store: Store;
  readonly #turn: CallBatch;
  readonly #present: PresentView;
  /** Keys that were damaged when they were read last. */
  readonly #unreadable = new Set<Key>();
  readonly #results: LoadedKey[] = [];
  readonly #out = new ByteWriter();

  constructor(present: PresentView) {
    this.#present = present;
    this.#store = present.writer.store;
    this.#turn = present.writer.turn;
  }

  async run(directory: string, since: string | null) {
    const { storageId } = this.#store.facts;
    const watermark = this.#store.watermark();
    const startedAt = new Date().toISOString();
    const writer = await BackupWriter.create(directory, 1, since, (earlier) => {
      return earlier.kind === "store" && earlier.storageId === storageId && earlier.watermark <= watermark;
    });
    const corrections = new StoreCorrections(this.#present, directory);
    try {
      await corrections.begin();
      await this.#readAll(writer);
      await corrections.settle(async (key) => this.#itemOf(key, 0, (await this.#recordsOf(key)) ?? []));
      const finishedAt = new Date().toISOString();
      if (corrections.items.size > 0) await saveCorrections(writer, corrections.items);
      const facts = { kind: "store", cluster: "", placement: 0, storageId, watermark, startedAt, finishedAt } as const;
      const [id, unreadable] = [randomBytes(16).toString("hex"), this.#unreadable.size + corrections.torn];
      return { manifest: await writer.finish({ ...facts, id, unreadable }), keysRead: writer.items, directory };
    } finally {
      corrections.close();
      await writer.close();
    }
  }

  #itemOf(key: Key, bucket: number, records: readonly StoredRecord[]): Uint8Array {
    this.#out.reset();
    writeStoreItem(this.#out, { key, bucket, records });
    return this.#out.copy();
  }

  async #readAll(writer: BackupWriter): Promise<void> {
    // Each step is a pass over the disk.
    const buckets = needsSeeks(this.#store.stats()) ? DIGEST_BUCKETS : BUCKETS_PER_STEP;
    let file = await writer.newFile(0);
    for (let first = 0; first < DIGEST_BUCKETS; first += buckets) {
      writer.keep(file, first, await this.#step(writer, file, first, buckets));
      const isLast = first + buckets === DIGEST_BUCKETS;
      if ((await writer.finishFile(file, isLast)) && !isLast) file = await writer.newFile(0);
    }
  }

  /**
   * Writes the changed ones of these buckets. The store's own digest of a bucket stays the same when only the header of
   * a record changes, so the digests of a backup also contain a hash of each key with its header.
   */
  async #step(writer: BackupWriter, file: ItemFile, first: number, buckets: number): Promise<BucketsRead> {
    const values = await this.#turn.call(() => Promise.resolve(this.#store.digests(first, buckets)));
    const present = values.slice();
    if (writer.earlier !== null) {
      await this.#walk(first, buckets, (keys) => {
        for (const { key, bucket, slots } of keys)
          present[bucket - first] = (present[bucket - first] ?? 0n) + hashOfRecords(key, slots);
      });
    }
    const isRead = Array.from(present, (digest, at) => !writer.isKnown(0, first + at, digest));
    const digests = isRead.map((isNow, at): bigint | null => (isNow ? values : present)[at] ?? 0n);
    const save = async ({ key, bucket }: Listed, known: ReadonlyMap<number, Uint8Array>): Promise<void> => {
      const at = bucket - first;
      const records = await this.#recordsOf(key, known);
      // An unreadable key is missing from this backup. Without a digest, its bucket is read again by the next backup.
      if (this.#unreadable.has(key)) digests[at] = null;
      if (records === null) return;
      const digest = digests[at] ?? null;
      if (digest !== null) digests[at] = BigInt.asUintN(64, digest + hashOfRecords(key, records));
      file.add(bucket, this.#itemOf(key, bucket, records), largestOf(records));
      if (file.waitingBytes >= BYTES_PER_WRITE) await file.flush();
    };
    if (!isRead.includes(true)) return { digests, isRead };
    await this.#walk(first, buckets, async (all) => {
      const keys = all.filter(({ bucket }) => isRead[bucket - first]);
      const known = await this.#readTogether(keys);
      for (const listed of keys) await save(listed, known);
    });
    await file.flush();
    return { digests, isRead };
  }

  /** Passes the keys of these buckets to `each`, in the order of the disk. They are valid until it has ended. */
  async #walk(first: number, buckets: number, each: (keys: readonly Listed[]) => Promise<void> | void): Promise<void> {
    const store = this.#store;
    const cursor = store.beginIteration(store.placeOfBucket(first), store.placeOfBucket(first + buckets));
    for (const order = new DiskOrder(store, cursor); !order.done;) {
      await nextTurn();
      await this.#turn.call(async () => {
        const keys: Key[] = [];
        order.step(KEYS_PER_SCAN, (key) => {
          if (!isJournalKey(key)) keys.push(key);
        });
        if (keys.length > 0) store.load(keys, this.#results);
        const listed = keys.map((key, at) => {
          const { bucket, slots, slot, corrupt } = resultAt(this.#results, at);
          return { key, bucket, slots: slot.slice(0, corrupt ? 0 : slots) };
        });
        await each(listed);
      });
    }
  }

  /** The values that are not cached, by LSN. A record that is replaced meanwhile has another LSN afterwards. */
  async #readTogether(keys: readonly Listed[]): Promise<ReadonlyMap<number, Uint8Array>> {
    const names = keys.flatMap(({ key, slots }) =>
      slots.flatMap(({ position, lsn, value }) => (value === null ? { key, position, lsn } : [])),
    );
    const values = await new Promise<BulkValues>((resolve) => readRecords(this.#store, names, BYTES_PER_READ, resolve));
    return new Map(names.flatMap(({ lsn }, at) => (values[at] ? [[lsn, values[at]] as const] : [])));
  }

  /** All records of a key at one moment. Null: it was deleted, or is damaged. */
  async #recordsOf(key: Key, known?: ReadonlyMap<number, Uint8Array>): Promise<readonly StoredRecord[] | null> {
    this.#unreadable.delete(key);
    try {
      for (let round = 0; round < MAX_ROUNDS; round++) {
        const { slots, slot } = loadKey(this.#store, key);
        const lsns = slot.slice(0, slots).map(({ lsn }) => lsn);
        const positions = slot.slice(0, slots).map(({ position }) => position);
        const records: StoredRecord[] = [];
        for (const position of positions) {
          const record = await readRecord(this.#store, this.#turn, key, position, known);
          if (record !== null) records.push(record);
        }
        if (records.length === lsns.length && records.every(({ lsn }, at) => lsn === lsns[at])) {
          return records.length === 0 ? null : records;
        }
      }
      throw new StoreError("busy", "a key is written faster than it can be read");
    } catch (error) {
      if (!(error instanceof StoreError) || error.code !== "corrupt") throw error;
      this.#unreadable.add(key);
      return null;
    }
  }
}

function largestOf(records: StoreItem["records"]): number {
  return Math.max(0, ...records.map(({ value }) => value.length));
}

async function saveCorrections(writer: BackupWriter, items: SpooledMap): Promise<void> {
  const file = await writer.newFile(0);
  for (const bytes of items.values()) {
    const records = readStoreItem(bytes)?.records ?? [];
    if (records.length === 0) file.addUncounted(bytes);
    else file.add(0, bytes, largestOf(records));
    if (file.waitingBytes >= BYTES_PER_WRITE) await file.flush();
  }
  await file.flush();
  await writer.finishCorrections(file, (bytes) => {
    const item = readStoreItem(bytes);
    return item !== null && items.has(item.key);
  });
}

export function restoreStore(target: Writer, path: string, options: RestoreOptions): Promise<number> {
  return withStoreErrors(async () => {
    const { gate, turn } = target;
    const backup = openBackup(chooseBackup(fixed(path), beforeOf(options.before)));
    let after = turn.restore;
    if (after !== "interrupted" || turn.closed) turn.check();
    turn.restore = "running";
    try {
      await gate.exclusive(() => turn.settled()); // earlier writes count as keys of the store
      const refused = refusalOf(target, backup.manifest, backup.directory, options);
      if (refused !== null) throw refused;
      await verifyBackup(backup);
      await markRestore(target, backup.manifest.id);
      after = "interrupted";
      const count = await putAll(target, backup);
      await unmarkRestore(target);
      after = "none";
      return count;
    } finally {
      turn.restore = after;
    }
  });
}

/** Returns the number of keys. When it ends, none of its writes is under way. */
async function putAll(target: Writer, backup: OpenedBackup): Promise<number> {
  const failures: unknown[] = [];
  const writing = new Set<Promise<unknown>>();
  let count = 0;
  try {
    for await (const items of validItems(backup)) {
      for (const item of items) {
        await target.turn.drain();
        for (const failure of failures) throw failure;
        const writes = putItem(target, item).catch((error: unknown) => failures.push(error));
        writing.add(writes);
        void writes.then(() => writing.delete(writes));
        count++;
      }
    }
  } finally {
    await Promise.all(writing);
  }
  for (const failure of failures) throw failure;
  return count;
}

/** Without the keys that a later file or a correction has replaced. */
async function* validItems({ directory, manifest, table }: OpenedBackup): AsyncGenerator<readonly StoreItem[]> {
  const [corrected, { corrections }] = [new SpooledMap(tmpdir()), manifest];
  try {
    for await (const items of corrections === undefined ? [] : itemsOf(directory, corrections.name, readStoreItem)) {
      for (const { key } of items) corrected.add(key);
      yield items.filter(({ records }) => records.length > 0);
    }
    for (const [at, { name }] of manifest.files.entries()) {
      for await (const items of itemsOf(directory, name, readStoreItem))
        yield items.filter(({ bucket, key }) => table.files[bucket] === at + 1 && !corrected.has(key));
    }
  } finally {
    corrected.close();
  }
}

function refusalOf(
  { store, bounds }: Writer,
  { id, kind, largestValue, unreadable }: Manifest,
  directory: string,
  { replace, allowMissing }: RestoreOptions,
): Error | null {
  if (kind !== "store") {
    return new BackupError("usage", `${directory} is a backup of a cluster: restore it with plogdb restore`);
  }
  const interrupted = markedBackup(store, id);
  if (interrupted === "other") {
    const ways = "repeat that one, or open the store once with `acceptLoss: true` to keep its part";
    return new StoreError("restoring", `the restore of another backup was interrupted: ${ways}`);
  }
  if (replace !== true && interrupted !== "same" && store.stats().keys > 0) {
    return new StoreError("bad-options", "the store has keys: `replace: true` overwrites those of the backup");
  }
  if (unreadable > 0 && allowMissing !== true) {
    const text = `${directory} lacks keys that were damaged when it was made (${unreadable})`;
    return new StoreError("bad-backup", `${text}; \`allowMissing: true\` restores the rest`);
  }
  if (largestValue <= bounds.maxValueBytes) return null;
  const sizes = `${largestValue} bytes, and the store takes ${bounds.maxValueBytes}`;
  return new StoreError("too-large", `the backup has a value of ${sizes}: open a larger store`);
}

/** Resolves when the key is durable. */
async function putItem(target: Writer, { key, records }: StoreItem): Promise<void> {
  if (target.turn.closed) throw statusError("closed");
  // The store ignores a write at a position below the key's present records, also if these have expired or are damaged.
  const writes = stateOf(target.store, key) === null ? [] : [deletionOf(key)];
  for (const record of records) writes.push(recordWriteOf(key, record));
  await Promise.all(writes.map((write) => target.pass([write])));
}
