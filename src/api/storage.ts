/**
 * `plogdb/storage`: the storage engine alone, as a durable key-value store on one machine. See docs/use/storage.md.
 *
 *     const store = await openStore({ path: "data", size: "1GiB" });
 *     await store.put("greeting", "hello");          // durable when the promise resolves
 *     await store.get("greeting");                   // Uint8Array, or null
 *     await store.batch([{ type: "put", key: "a", value: "1" }, { type: "delete", key: "b" }]);
 *     await store.close();
 *
 * Protocols with a log use `putRecord`, `records` and `getRecord`: a key can have two records, with positions and
 * headers.
 *
 * Operating errors are StoreErrors with a code. Programming errors are TypeErrors and RangeErrors. `get` and
 * `getRecord` reject with a programming error, and all other methods throw it.
 *
 * @module plogdb/storage
 */
export { KvStore, type Updated } from "../kv/kv-store.ts";
export { openStore } from "../kv/open-store.ts";
export type { RecordStore } from "../kv/record-store.ts";
export { DIGEST_BUCKETS, type LostPlace, type StoreFacts, type StoreStats } from "../storage/store.ts";
export type { CacheStats, MergeStats, ScrubStats, SpaceLevel, SpaceStats } from "../storage/store.ts";
export { StoreError, type StoreErrorCode } from "../storage/errors.ts";
export type { BackupOptions, BackupResult, RestoreOptions } from "../kv/backup.ts";
export type { ExpiryOptions } from "../kv/expiry.ts";
export type { Entry } from "../kv/iterate.ts";
export type { Listing } from "../callers/listing.ts";
export type { Range, RangeEntry, RangeOptions, ValueOf } from "../kv/range.ts";
export type { Reader, Snapshot } from "../kv/snapshot.ts";
export type { Transaction } from "../kv/transaction.ts";
export type { Change } from "../kv/writer.ts";
export type { DamagedRecord, MergeSettings, ScrubSettings, Size, StoreOptions } from "../kv/options.ts";
export {
  type BatchOperation,
  type Bytes,
  MAX_HEADER_BYTES,
  MAX_KEY_BYTES,
  type RecordInfo,
  type RecordWrite,
  type StoredRecord,
} from "../kv/values.ts";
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
export { openNativeStore } from "../kv/native.ts";
