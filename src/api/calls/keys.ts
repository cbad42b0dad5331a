/** Lists keys by prefix, from a majority of each group. Between two pages, a listing holds nothing in any node. */
import { ownBytesOf } from "../../buffers/kept-buffers.ts";
import { clientBytes, type Key } from "../../base/key.ts";
import { type KeyPage, RANKS } from "../../values/key-lists.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { listingOf } from "../../callers/listing.ts";
import type { ReadOptions } from "./signals.ts";

export interface KeysOptions extends ReadOptions {
  /** Only keys that begin with these bytes. Default: all keys. */
  readonly prefix?: Bytes | undefined;
  /** Most keys. Default: all. */
  readonly limit?: number | undefined;
}

/** The keys of a listing. It need not be finished or closed. */
export interface KeyList extends AsyncIterableIterator<Buffer> {
  /**
   * All remaining keys.
   *
   * @example
   * ```js
   * const some = await node.keys({ prefix: "user:", limit: 100 }).toArray();
   * ```
   */
  toArray(): Promise<Buffer[]>;
}

/** Reads the pages of one listing. The first cursor is 0. Rejects with a PlogError. */
export type Pages = (cursor: number) => Promise<KeyPage>;

export function nameOf(key: Key): Buffer {
  return ownBytesOf(clientBytes(key));
}

/** `checkOpen` throws if the node is closed. */
export function keyList(pages: Pages, limit: number, checkOpen: () => void): KeyList {
  return listingOf(keysOf(pages, limit, checkOpen));
}

async function* keysOf(pages: Pages, limit: number, checkOpen: () => void): AsyncGenerator<Buffer> {
  for (let [cursor, left] = [0, limit]; left > 0;) {
    const { keys, next } = await pages(cursor);
    for (const key of keys.slice(0, left)) {
      checkOpen();
      yield nameOf(key);
    }
    if (next === RANKS) return;
    left -= keys.length;
    cursor = next;
  }
}
