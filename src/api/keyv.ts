/**
 * `plogdb/keyv`: a store of `plogdb/storage` as a storage adapter of Keyv 5 and 6.
 *
 * @module plogdb/keyv
 */
import type { KvStore } from "../kv/kv-store.ts";
import { refuseSurplus } from "../callers/no-options.ts";
import { clearing, spare } from "./running-clears.ts";

/** What Keyv calls. It sets `namespace`. */
export interface KeyvAdapter {
  namespace?: string | undefined;
  readonly get: (key: string) => Promise<string | undefined>;
  readonly set: (key: string, value: string, ttlMs?: number) => Promise<void>;
  readonly delete: (key: string) => Promise<boolean>;
  readonly clear: () => Promise<void>;
  readonly has: (key: string) => Promise<boolean>;
  readonly hasMany: (keys: readonly string[]) => Promise<boolean[]>;
  readonly setMany: (
    entries: readonly { key: string; value: string; ttl?: number | undefined }[],
  ) => Promise<boolean[]>;
  readonly deleteMany: (keys: readonly string[]) => Promise<boolean | boolean[]>;
  readonly iterator: () => AsyncGenerator<[key: string, value: string]>;
  readonly opts: { readonly dialect: string };
}

const CLEARED_AT_ONCE = 512;

/**
 * The adapter for one Keyv instance. The store also frees expired entries that nobody reads. Its owner closes it.
 * Keyv 6 finds the entries of Keyv 5.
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
  // oxlint-disable-next-line prefer-rest-params -- a rest parameter would let the compiler accept them
  refuseSurplus("keyvAdapter", arguments, 1);
  let isVersion6 = false;
  // The store lists their keys only when they have ended.
  const unfinished = new Set<Promise<void>>();
  // Keyv's own prefix can be switched off, and `clear` must find exactly the keys of this namespace. Version 6 has neither
  // that prefix nor the default namespace, so both are added for it.
  const stored = (key: string): string => {
    const namespace = adapter.namespace ?? (isVersion6 ? "keyv" : "");
    return `keyv:${JSON.stringify(namespace)}:${isVersion6 && namespace !== "" ? `${namespace}:` : ""}${key}`;
  };
  const adapter: KeyvAdapter = {
    // Keyv 6 sets the namespace only if an adapter has this property, and the methods for many keys.
    namespace: undefined,
    // Keyv 5 offers `iterator` only for the dialects on its own list.
    opts: { dialect: "sqlite" },
    has: (key) => Promise.try(() => store.has(stored(key))),
    hasMany: (keys) => Promise.all(keys.map((key) => adapter.has(key))),
    setMany: (entries) =>
      Promise.all(entries.map(({ key, value, ttl }) => adapter.set(key, value, ttl).then(() => true))),
    deleteMany: async (keys) => {
      const existed = await Promise.all(keys.map((key) => adapter.delete(key)));
      return isVersion6 ? existed : existed.every(Boolean);
    },
    iterator: async function* () {
      const prefix = stored("");
      for await (const { key, value } of store.range({ prefix }))
        yield [Buffer.from(key).toString().slice(prefix.length), Buffer.from(value).toString()];
    },
    get: async (key) => {
      const value = await store.get(stored(key));
      return value === null ? undefined : Buffer.from(value).toString();
    },
    set: (key, value, ttlMs) => {
      spare(store, stored(key));
      const put = store.put(stored(key), value, typeof ttlMs === "number" ? { ttlMs: Math.max(1, ttlMs) } : {});
      unfinished.add(put);
      return put.finally(() => unfinished.delete(put));
    },
    delete: async (key) => {
      const existed = store.has(stored(key));
      await store.delete(stored(key));
      return existed;
    },
    clear: () =>
      clearing(store, async (isSpared) => {
        const keys: Uint8Array[] = [];
        const deleteListed = (): Promise<unknown> =>
          Promise.all(
            keys
              .splice(0)
              .filter((key) => !isSpared(key))
              .map((key) => store.delete(key)),
          );
        const prefix = stored("");
        await Promise.allSettled(unfinished);
        for await (const key of store.keys({ prefix })) {
          if (keys.push(key) === CLEARED_AT_ONCE) await deleteListed();
        }
        await deleteListed();
      }),
  };
  // Only Keyv 6 asks for this, before its first call.
  return Object.defineProperty(adapter, "capabilities", { get: () => void (isVersion6 = true) });
}
