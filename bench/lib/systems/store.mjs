// plogdb as programs use it: `openStore`, with promises. It can be the build of another checkout.
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import "../../../src/api/storage.ts"; // so that the time to open does not include loading the code

export const settings = "openStore, durability flush";
export const version = () => "plogdb/storage";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

function fail(error) {
  throw error;
}

export async function open(dir, { sizeBytes, cacheBytes, ordered = false, preallocate = false, checkout = ROOT }) {
  const { openStore } = await import(pathToFileURL(join(checkout, "dist/api/storage.js")).href);
  const store = await openStore({ path: dir, size: sizeBytes, cache: cacheBytes, preallocate });
  const { indexBytes, keys } = store.stats();
  const begun = performance.now();
  if (ordered) await store.range().next();
  const order = { orderMs: performance.now() - begun, orderPerKey: (store.stats().indexBytes - indexBytes) / keys };
  return {
    order: ordered ? order : {},
    put(key, value, done) {
      store.put(key, value).then(done, fail);
    },
    batch(pairs, done) {
      store.batch(pairs.map(([key, value]) => ({ type: "put", key, value }))).then(done, fail);
    },
    async fill(batches) {
      for (const pairs of batches) await Promise.all(pairs.map(([key, value]) => store.put(key, value)));
    },
    async first(prefix) {
      for await (const { key } of store.range({ prefix, limit: 1, values: false })) return key;
      return undefined;
    },
    range: (gte, limit) => store.range({ gte, limit }).toArray(),
    get: (key) => store.peek(key),
    getMany: (list) => list.map((key) => store.peek(key))[0],
    read(key, done) {
      store.get(key).then(done, fail);
    },
    stats() {
      const { space, merge, ...stats } = store.stats();
      return { ...stats, ...space, mergedBytes: merge.bytesCopied, mergedExtents: merge.extents };
    },
    facts: () => store.facts,
    pauseMerge: (paused) => store.setMerge({ paused }),
    close: () => store.close(),
  };
}
