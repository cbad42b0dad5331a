/**
 * How a stream is stored in its tree. This format is permanent. Numbers are big-endian, and an id has 16 bytes. [x] is
 * the length of x, then x. A length is one byte below 255, or 255 and four bytes. Times are ms since 1970 in 6 bytes.
 *
 * | sort key                  | value                                                                        |
 * |---------------------------|------------------------------------------------------------------------------|
 * | meta                      | length (6), last id, entries ever added (8), highest deleted id              |
 * | 0 id                      | an entry: [field] [value] ...                                                |
 * | 1 group                   | last delivered id, then the number of entries read (8) if it is known        |
 * | 2 [group] 0 consumer      | time of its last request, then that of its last delivery if there was one    |
 * | 2 [group] 1 id            | a pending entry: time of its delivery, number of deliveries (8), consumer    |
 * | 2 [group] 2 [consumer] id | nothing: an index of the pending entries by consumer                         |
 */
import { uint32, uint32At } from "./big-endian.ts";
import { idBytes, type StreamId } from "./stream-id.ts";
import type { Tree } from "./tree.ts";

export const ENTRIES = "\x00";
export const GROUPS = "\x01";
export const OF_GROUPS = "\x02";

/** Within a group. */
export const CONSUMERS = "\x00";
export const PENDING = "\x01";
export const BY_CONSUMER = "\x02";
export const GROUP_END = "\x03";

const LONG = 255;

export function withLength(bytes: string): string {
  const { length } = bytes;
  return length < LONG ? String.fromCharCode(length) + bytes : `\xff${uint32(length)}${bytes}`;
}

export function splitByLengths(bytes: string): string[] {
  const parts: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const isLong = bytes.charCodeAt(at) === LONG;
    const from = at + (isLong ? 5 : 1);
    at = from + (isLong ? uint32At(bytes, at + 1) : bytes.charCodeAt(at));
    parts.push(bytes.slice(from, at));
  }
  return parts;
}

/** A half-open range of ranks. */
export type Span = readonly [from: number, to: number];

/** The elements from the sort key `first` on and below `end`. */
export function spanOf(tree: Tree, first: string, end: string): Span {
  tree.need([first, end]);
  const from = tree.rank(first);
  return [from, Math.max(from, tree.rank(end))];
}

/** The elements whose sort key is `prefix` and an id from `first` to `last`. */
export function spanOfIds(tree: Tree, prefix: string, first: StreamId, last: StreamId): Span {
  return first > last ? [0, 0] : spanOf(tree, prefix + idBytes(first), `${prefix}${idBytes(last)}\x00`);
}
