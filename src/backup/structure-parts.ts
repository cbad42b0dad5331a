/**
 * A structure of any kind as a series of parts, which hold the elements of its tree in ascending order. Part of the format
 * of backups (docs/internals/backup-format.md): a change needs a new format number.
 */
import { createHash } from "node:crypto";
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import { MAX_META_BYTES, type Tree } from "../values/structures/tree.ts";

/** A part ends with the element that reaches this size. */
const PART_BYTES = 256 << 10;
const ELEMENTS_AT_ONCE = 64;

export interface Part {
  readonly isLast: boolean;
  readonly meta: string;
  readonly elements: readonly (readonly [key: string, value: string])[];
}

export type Parts = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** All pages of the tree must be at hand. `onValue` gets the size of each element's value. */
export function* partsOf(tree: Tree, onValue?: (bytes: number) => void): Generator<Uint8Array> {
  const out = new ByteWriter();
  const begin = (): void => {
    out.reset();
    out.u8(0);
    out.latin1(tree.meta);
  };
  begin();
  for (let rank = 0; rank < tree.size; rank += ELEMENTS_AT_ONCE) {
    for (const [key, value] of tree.range(rank, rank + ELEMENTS_AT_ONCE)) {
      if (out.length >= PART_BYTES) {
        yield out.copy();
        begin();
      }
      out.latin1(key);
      out.latin1(value);
      onValue?.(value.length);
    }
  }
  yield out.view().with(0, 1);
}

export function isLastPart(part: Uint8Array): boolean {
  return part[0] === 1;
}

/** Null: the bytes are no part. */
export function readPart(bytes: Uint8Array): Part | null {
  const reader = new ByteReader(bytes);
  const [flag, meta] = [reader.u8(), reader.latin1()];
  const elements: [string, string][] = [];
  while (reader.remaining > 0 && !reader.failed) elements.push([reader.latin1(), reader.latin1()]);
  return reader.failed || flag > 1 || meta.length > MAX_META_BYTES ? null : { isLast: flag === 1, meta, elements };
}

/** Equal for equal trees, wherever their parts end. */
export async function digestOfParts(parts: Parts): Promise<string> {
  const hash = createHash("sha256");
  let meta = "";
  for await (const part of parts) {
    const reader = new ByteReader(part.subarray(1));
    meta = reader.latin1();
    hash.update(reader.bytes(reader.remaining));
  }
  return hash.digest("hex") + meta;
}
