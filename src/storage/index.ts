/**
 * Storage: durable records, written in batches. `store.ts` is the interface, `native/` connects the engine. The API
 * with promises is in `src/api`.
 */
export { emptyLoadedKey } from "./loaded-key.ts";
export { NativeStore } from "./native/native-store.ts";
export { type NativeStoreOptions, type OnOpened, openNativeStore } from "./native/open-native.ts";
export { type StoreOpenCode, StoreOpenError } from "./errors.ts";
export {
  ALL_HOURS,
  type CacheStats,
  type Cursor,
  DEFAULT_MERGE,
  DIGEST_BUCKETS,
  HEADER_BYTES,
  type KeyVisitor,
  LARGE_VALUE_BYTES,
  type LoadedKey,
  type MergeOptions,
  type MergeStats,
  NO_SCRUB,
  type ReleasedStore,
  type ScrubOptions,
  type ScrubStats,
  type SlotView,
  type SpaceLevel,
  type SpaceStats,
  type Store,
  type StoreFacts,
  type StoreSink,
  type StoreStats,
  type StoreStatus,
} from "./store.ts";
