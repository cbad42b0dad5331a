/** Shapes of replies that the data types share. */
import type { Scored } from "../../../values/structures/sorted-set.ts";
import type { ReplyWriter } from "../../resp/reply-writer.ts";

/** A byte string, a score, or nothing. */
export type Item = string | number | undefined;
export type Pair = readonly [name: string, value: string | number];

export function writeItem(out: ReplyWriter, item: Item): void {
  if (item === undefined) out.null();
  else if (typeof item === "string") out.latin1(item);
  else out.double(item);
}

export function writeItems(out: ReplyWriter, items: readonly Item[]): void {
  out.array(items.length);
  if (items.every((item) => typeof item === "string")) out.latin1Each(items);
  else for (const item of items) writeItem(out, item);
}

export function writeSet(out: ReplyWriter, members: readonly string[]): void {
  out.set(members.length);
  out.latin1Each(members);
}

export function writeIntegers(out: ReplyWriter, integers: readonly number[]): void {
  out.array(integers.length);
  for (const integer of integers) out.integer(integer);
}

/** Only the names, or names and values: in RESP3 as pairs, in RESP2 as one flat array. */
export function writePairs(out: ReplyWriter, pairs: readonly Pair[], withValues: boolean): void {
  out.array(withValues && !out.resp3 ? 2 * pairs.length : pairs.length);
  for (const [name, value] of pairs) {
    if (withValues && out.resp3) out.array(2);
    out.latin1(name);
    if (withValues) writeItem(out, value);
  }
}

export function compare<Value extends string | number>(a: Value, b: Value): number {
  return a < b ? -1 : a > b ? 1 : 0;
}

/** The order of a sorted set. */
export const byScore = (a: Scored, b: Scored): number => compare(a[1], b[1]) || compare(a[0], b[0]);
