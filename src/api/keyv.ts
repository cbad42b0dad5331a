/**
 * `plogdb/keyv`: a store of `plogdb/storage` as a storage adapter of Keyv 5.
 *
 * @module plogdb/keyv
 */
import type { KvStore } from "../kv/storage.js";

/** What Keyv calls. It sets `namespace`. */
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
  // Keyv's own prefix can be switched off, and `clear` must find exactly the keys of this namespace.
  const stored = (key: string): string => `keyv:${JSON.stringify(adapter.namespace ?? "")}:${key}`;
  const adapter: KeyvAdapter = {
    get: async (key) => {
      const value = await store.get(stored(key));
      return value === null ? undefined : Buffer.from(value).toString();
    },
    set: (key, value, ttlMs) =>
      store.put(stored(key), value, typeof ttlMs === "number" ? { ttlMs: Math.max(1, ttlMs) } : {}),
    delete: async (key) => {
      const existed = store.has(stored(key));
      await store.delete(stored(key));
      return existed;
    },
    clear: async () => {
      const keys: Uint8Array[] = [];
      for await (const key of store.keys({ prefix: stored("") })) {
        if (keys.push(key) === CLEARED_AT_ONCE) await Promise.all(keys.splice(0).map((one) => store.delete(one)));
      }
      await Promise.all(keys.map((one) => store.delete(one)));
    },
  };
  return adapter;
}
