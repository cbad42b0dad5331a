/**
 * A string in a tree (C40), cut into chunks of equal size. The encoding is stored, so it never changes:
 *
 *     sort key   the offset of a chunk in four bytes, big-endian
 *     value      its bytes, without zeros at the end. A chunk of zeros is left out
 *     meta       the length of the string, and the size of its chunks, in four bytes each
 */
import { uint32, uint32At } from "./big-endian.ts";
import { toByteString, writeByteString } from "./byte-string.ts";
import { decodeRoot, EMPTY_LEAF, encodeRoot } from "./page.ts";
import type { Element } from "./tree-range.ts";
import type { Tree } from "./tree.ts";

/** As in Redis. */
export const MAX_STRING_BYTES = 512 * 2 ** 20;
export const STRING_TOO_LONG = "string exceeds maximum allowed size (512 MiB)";
/** So small that many changed chunks wait in a buffer, and share the write of a page (C14). */
export const CHUNK_BYTES = 128;
const JOINED_BYTES = 16 << 10;

/** A string of which only parts are needed. */
export interface ByteRanges {
  readonly length: number;
  /** From `from` to below `to`, as far as the string reaches. The caller must not change the bytes. */
  read(from: number, to: number): Uint8Array;
}

export function rangesOf(bytes: Uint8Array): ByteRanges {
  return { length: bytes.length, read: (from, to) => bytes.subarray(from, to) };
}

export function lengthOfRoot(root: Uint8Array): number {
  return uint32At(decodeRoot(root).meta, 0);
}

/** A root for `lengthOfRoot` alone, of a tree whose changes are not sealed yet. */
export function rootWithLength({ meta }: Tree): Uint8Array {
  return encodeRoot(meta, EMPTY_LEAF, []);
}

export class PagedString implements ByteRanges {
  readonly #tree: Tree;
  readonly #chunkBytes: number;

  /** `pageBytes` matters only for a new string. */
  constructor(tree: Tree, pageBytes = Infinity) {
    this.#tree = tree;
    this.#chunkBytes = tree.meta === "" ? Math.min(CHUNK_BYTES, Math.ceil(pageBytes / 8)) : uint32At(tree.meta, 4);
  }

  /** Fills an empty tree with a string that is read as a whole. Each chunk gets a page, and so costs one seek. */
  static writeWhole(tree: Tree, bytes: Uint8Array, maxChunkBytes: number): void {
    tree.meta = uint32(0) + uint32(Math.min(bytes.length, maxChunkBytes));
    new PagedString(tree).write(0, bytes);
  }

  /** A small change would write a large page. */
  get hasLargeChunks(): boolean {
    return this.#chunkBytes > CHUNK_BYTES;
  }

  get length(): number {
    return this.#tree.meta === "" ? 0 : uint32At(this.#tree.meta, 0);
  }

  read(from: number, end: number): Uint8Array {
    const tree = this.#tree;
    const [first, to] = [from - (from % this.#chunkBytes), Math.min(end, this.length)];
    const bytes = new Uint8Array(Math.max(0, to - from));
    if (to <= from) return bytes;
    if (to - first <= this.#chunkBytes) writeByteString(bytes, first - from, tree.get(uint32(first)) ?? "");
    else {
      tree.need([uint32(first), uint32(to)]);
      writeChunks(bytes, from, tree.range(tree.rank(uint32(first)), tree.rank(uint32(to))));
    }
    return bytes;
  }

  /** Zeros fill a gap before `offset`. It reads no page for the chunks behind the old end. */
  write(offset: number, bytes: Uint8Array): void {
    const [tree, size, { length }] = [this.#tree, this.#chunkBytes, this];
    const [first, end] = [offset - (offset % size), offset + bytes.length];
    const touched: string[] = [];
    for (let at = first; at < Math.min(end, length); at += size) touched.push(uint32(at));
    tree.need(touched);
    for (let at = first; at < end; at += size) {
      const key = uint32(at);
      const old = (at < length ? tree.get(key) : undefined) ?? "";
      const kept = Math.max(0, offset - at);
      const part = toByteString(bytes.subarray(at + kept - offset, at + size - offset));
      const chunk = withoutLastZeros(old.slice(0, kept).padEnd(kept, "\0") + part + old.slice(kept + part.length));
      if (chunk === old) continue;
      if (old === "") tree.add(key, chunk);
      else if (chunk === "") tree.delete(key);
      else tree.replace(key, old, chunk);
    }
    tree.meta = uint32(Math.max(length, end)) + uint32(size);
  }
}

/** `bytes` begin at the offset `from`. Chunks that follow each other without a gap are copied together. */
function writeChunks(bytes: Uint8Array, from: number, chunks: readonly Element[]): void {
  let [joined, joinedAt] = ["", 0];
  for (const [key, chunk] of chunks) {
    const at = uint32At(key, 0) - from;
    if (at !== joinedAt + joined.length || joined.length > JOINED_BYTES) {
      writeByteString(bytes, joinedAt, joined);
      [joined, joinedAt] = ["", at];
    }
    joined += chunk;
  }
  writeByteString(bytes, joinedAt, joined);
}

function withoutLastZeros(text: string): string {
  let end = text.length;
  while (end > 0 && text.charCodeAt(end - 1) === 0) end--;
  return text.slice(0, end);
}
