/**
 * Reads the items (the saved keys) of a data file with bounded memory. The file was verified before, so a malformed
 * item is a bug.
 */
import { join } from "node:path";
import { itemBytes } from "../codec/key-value.ts";
import { chunksOf } from "./files.ts";
import { damaged } from "./manifest.ts";

/**
 * Yields the items in groups of about a megabyte. All items of a group share one buffer. `parse` returns null for bytes
 * that are no item. `from` is the offset of the first item. Throws a BackupError.
 */
export async function* itemsOf<Item>(
  directory: string,
  name: string,
  parse: (bytes: Buffer) => Item | null,
  from = 0,
): AsyncGenerator<readonly Item[]> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunksOf(directory, name, from)) {
    const bytes = Buffer.concat([rest, chunk]); // a copy: the chunk is reused
    const items: Item[] = [];
    let at = 0;
    for (let size = itemBytes(bytes, at); size !== null && at + size <= bytes.length;) {
      const item = parse(bytes.subarray(at, at + size));
      if (item === null) throw damaged(join(directory, name));
      items.push(item);
      at += size;
      size = itemBytes(bytes, at);
    }
    rest = bytes.subarray(at);
    yield items;
  }
  if (rest.length > 0) throw damaged(join(directory, name));
}
