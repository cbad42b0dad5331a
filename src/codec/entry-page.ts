/** A page of entries: the form in which repairs and moves copy many keys (P37, M3). Each entry keeps its bytes. */
import type { ByteReader } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import { decodeEntry, type Entry, GENESIS } from "../paxos/entry.ts";
import { readOwnBytes } from "./fields.ts";
import { type Format, list } from "./format.ts";

export interface KeyEntry {
  readonly key: Key;
  readonly entry: Entry;
}

/** `readKey` fails the reader for a key that has no place in the page. */
export function entryPage(readKey: (reader: ByteReader) => Key, most?: number): Format<readonly KeyEntry[]> {
  const keyEntry: Format<KeyEntry> = {
    write: (out, { key, entry }) => {
      out.latin1(key);
      out.shared(entry.bytes);
    },
    read: (reader) => {
      const key = readKey(reader);
      const entry = decodeEntry(readOwnBytes(reader));
      if (entry === null) reader.failed = true;
      return { key, entry: entry ?? GENESIS };
    },
  };
  return list(keyEntry, most);
}

export function bytesOfPage(page: readonly KeyEntry[]): number {
  let bytes = 0;
  for (const { entry } of page) bytes += entry.bytes.length;
  return bytes;
}
