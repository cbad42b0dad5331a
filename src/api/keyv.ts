/**
 * `plogdb/keyv`: a store of `plogdb/storage` as a storage adapter of Keyv 5.
 *
 * @module plogdb/keyv
 */
import type { KvStore } from "./storage/storage.js";

/** What Keyv calls. It sets `namespace`, and begins each key with it. */
export interface KeyvAdapter {
  namespace?: string | undefined;
  readonly get: (key: string) => Promise<string | undefined>;
  readonly set: (key: string, value: string, ttlMs?: number) => Promise<void>;
  readonly delete: (key: string) => Promise<boolean>;
  readonly clear: () => Promise<void>;
}

const CLEARED_AT_ONCE = 512;

/**
 * The adapter for one Keyv instance. The store also frees expired entries that nobody reads. Its owner closes it.
 *
 * @example
 * ```js
 * import Keyv from "keyv";
 * import { keyvAdapter } from "plogdb/keyv";
 *
 * const cache = new Keyv({ store: keyvAdapter(store) });
 * await cache.set("user:7", { name: "ann" }, 300_000);
 * await cache.get("user:7"); // => { name: "ann" }
 * ```
 */
export function keyvAdapter(store: KvStore): KeyvAdapter {
  const adapter: KeyvAdapter = {
    get: async (key) => {
      const value = await store.get(key);
      return value === null ? undefined : Buffer.from(value).toString();
    },
    set: (key, value, ttlMs) => store.put(key, value, typeof ttlMs === "number" ? { ttlMs: Math.max(1, ttlMs) } : {}),
    delete: async (key) => {
      const existed = store.has(key);
      await store.delete(key);
      return existed;
    },
    clear: async () => {
      const keys: Uint8Array[] = [];
      for await (const key of store.keys({ prefix: adapter.namespace === undefined ? "" : `${adapter.namespace}:` })) {
        if (keys.push(key) === CLEARED_AT_ONCE) await Promise.all(keys.splice(0).map((one) => store.delete(one)));
      }
      await Promise.all(keys.map((one) => store.delete(one)));
    },
  };
  return adapter;
}
