/** Lists keys by prefix, from a majority of each group. Between two pages, a listing holds nothing in any node. */
import { clientBytes, type Key } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import type { KnownMap } from "../../map/known-map.js";
import { nextTurn } from "../../services/common/timers.js";
import type { KeyPage } from "../../services/keys/cluster-keys.js";
import { patternOfPrefix } from "../../services/keys/key-prefix.js";
import { PageUnion } from "../../services/keys/page-union.js";
import type { Bytes } from "../../kv/bytes.js";
import type { Services } from "../../services/services.js";
import { problemError } from "../errors.js";
import { listingOf } from "../../kv/listing.js";

export interface KeysOptions {
  /** Only keys that begin with these bytes. Default: all keys. */
  readonly prefix?: Bytes | undefined;
  /** Most keys. Default: all. */
  readonly limit?: number | undefined;
}

/** The keys of a listing. It need not be finished or closed. */
export interface KeyList extends AsyncIterableIterator<Uint8Array> {
  /**
   * All remaining keys.
   *
   * @example
   * ```js
   * const some = await node.keys({ prefix: "user:", limit: 100 }).toArray();
   * ```
   */
  toArray(): Promise<Uint8Array[]>;
}

/** Reads the pages of one listing. The first cursor is 0n. Rejects with a PlogError. */
export type Pages = (cursor: bigint) => Promise<KeyPage>;

const KEYS_PER_PAGE = 1000;

export function nameOf(key: Key): Uint8Array {
  return Buffer.from(clientBytes(key), "latin1");
}

/** `checkOpen` throws if the node is closed. */
export function keyList(pages: Pages, limit: number, checkOpen: () => void): KeyList {
  return listingOf(keysOf(pages, limit, checkOpen));
}

async function* keysOf(pages: Pages, limit: number, checkOpen: () => void): AsyncGenerator<Uint8Array> {
  for (let [cursor, left] = [0n, limit]; left > 0; ) {
    const { keys, next } = await pages(cursor);
    for (const key of keys.slice(0, left)) {
      checkOpen();
      yield nameOf(key);
    }
    if (next === 0n) return;
    left -= keys.length;
    cursor = next;
  }
}

export function pagesOfCluster(prefix: string): (services: Services, cursor: bigint) => Promise<KeyPage> {
  const wanted = { database: 0, pattern: patternOfPrefix(prefix), count: KEYS_PER_PAGE, union: new PageUnion() };
  let first: KnownMap["bySlot"] | undefined;
  return async ({ clusterKeys, layout, config, clock }, cursor) => {
    await nextTurn(clock); // pages without a match need no I/O, and would keep the node from serving
    if (layout.ranges.length === 0 || !layout.nodeIds.includes(config.nodeId)) {
      throw new PlogError("LOADING", "this node has not been added to its cluster yet");
    }
    first ??= layout.bySlot;
    const page = await clusterKeys.page(cursor, wanted);
    if (typeof page === "string") throw problemError(page);
    const { bySlot } = layout;
    if (bySlot === first || first.every(({ number }, slot) => bySlot[slot]?.number === number)) return page;
    throw new PlogError("BUSY", "keys have moved to other nodes during the listing: begin it again");
  };
}
