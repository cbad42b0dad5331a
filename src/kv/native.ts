/** `openNativeStore` for programs, whose options no compiler may have checked. */
import { type OptionNames, refuseUnknownOptions } from "../config/known-options.ts";
import { type NativeStoreOptions, type OnOpened, openNativeStore as open, type StoreSink } from "../storage/index.ts";

const NATIVE_NAMES: OptionNames<NativeStoreOptions> = {
  volumes: true,
  sizeBytes: true,
  keepsSize: true,
  preallocate: true,
  nodeId: true,
  durability: true,
  cacheBytes: true,
  leastCacheBytes: true,
  maxValueBytes: true,
  readerThreads: true,
  merge: { bytesPerSecond: true, operationsPerSecond: true, paused: true, hours: true },
  scrub: { bytesPerSecond: true },
  digestOffset: true,
  acceptLoss: true,
};

/**
 * Opens or formats a store. `onOpened` is called once, after this call has returned, and reports every error. From then
 * on, `sink` receives the results until the store is closed.
 *
 * @example
 * ```js
 * import { promisify } from "node:util";
 * import { openNativeStore } from "plogdb/storage";
 *
 * const sink = { onDurable: console.log, onRead: console.log, onFailed: console.error, onDamaged: console.error };
 * const engine = await promisify(openNativeStore)({ volumes: ["data"], sizeBytes: 64 << 20, nodeId: "n1" }, sink);
 * await new Promise((resolve) => engine.close(() => resolve()));
 * ```
 */
export function openNativeStore(options: NativeStoreOptions, sink: StoreSink, onOpened: OnOpened): void {
  refuseUnknownOptions("openNativeStore", options, NATIVE_NAMES);
  open(options, sink, onOpened);
}
