/** Converts between the bytes of a long string and the tree in which a cluster stores it (C40). */
import { partsOf } from "../structure-parts.ts";
import { PagedString } from "../../values/structures/paged-string.ts";
import { Tree } from "../../values/structures/tree.ts";

/** A multiple of the size of a chunk. */
const PIECE_BYTES = 1 << 20;

export function* partsOfString(value: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < value.length; at += PIECE_BYTES) {
    const piece = Tree.open(null, { get: () => undefined });
    new PagedString(piece).write(at, value.subarray(at, at + PIECE_BYTES));
    // The first byte marks the last part.
    for (const part of partsOf(piece)) yield at + PIECE_BYTES < value.length ? part.fill(0, 0, 1) : part;
  }
}

/** All pages of the tree must be at hand. */
export function stringOfTree(tree: Tree): Buffer {
  const text = new PagedString(tree);
  const value = Buffer.alloc(text.length);
  for (let at = 0; at < value.length; at += PIECE_BYTES) value.set(text.read(at, at + PIECE_BYTES), at);
  return value;
}
