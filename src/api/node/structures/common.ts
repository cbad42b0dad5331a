/** What the calls on the four types share. They run alike on a node and in a transaction. */
import type { Key } from "../../../base/key.js";
import type { Keyspace } from "../../../values/keyspace.js";
import type { ScanStep } from "../../../values/structures/member-hash.js";
import { type Bytes, bytesOf } from "../../../kv/bytes.js";

type Access = "read" | "write";
/** `step` can run several times, and uses only this key. */
export type RunOnKey = <Result>(key: Key, access: Access, step: (keyspace: Keyspace) => Result) => Promise<Result>;
export type Use<Structure> = <Result>(access: Access, use: (structure: Structure) => Result) => Promise<Result>;

const SCAN_COUNT = 50;

/** The result has one character per byte. */
export function textOf(given: Bytes): string {
  const { buffer, byteOffset, length } = bytesOf(given, "value");
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}

export function textsOf(given: Bytes | readonly Bytes[]): readonly string[] {
  return [given].flat().map(textOf);
}

export function bufferOf(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, "latin1"));
}

/** Counts the names for which `change` returns true. */
export function countEach(
  of: { need(names: readonly string[]): void },
  names: readonly string[],
  change: (name: string) => boolean,
): number {
  of.need(names);
  return names.filter(change).length;
}

/** The indexes of `Array.prototype.slice`, for a given size. */
export function spanOf(start = 0, end = Infinity): (size: number) => [from: number, to: number] {
  if (Math.trunc(start) !== start || Math.trunc(end) !== end) throw new RangeError("an index is a whole number");
  return (size) => {
    const within = (index: number): number => (index < 0 ? Math.max(0, size + index) : Math.min(size, index));
    return [within(start), Math.max(within(start), within(end))];
  };
}

export async function* scanned<Item>(
  use: Use<{ scan(cursor: number, count: number): ScanStep<Item> }>,
): AsyncGenerator<Item> {
  let cursor = 0;
  do {
    const step = await use("read", (structure) => structure.scan(cursor, SCAN_COUNT));
    yield* step.items;
    cursor = step.cursor;
  } while (cursor !== 0);
}
