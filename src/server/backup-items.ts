/** Encodes a page of keys as the items of a backup. */
import { ByteWriter } from "../base/cursor.js";
import { clientBytes, databaseOf } from "../base/key.js";
import { writeKeyValue } from "../codec/key-value.js";
import type { ListedKey } from "../replica/group-keys.js";
import type { Entry } from "../paxos/entry.js";
import type { ReadOutcome } from "../values/operation.js";

/** `reads`: the results for the keys without an entry, in their order. */
export function itemsOf(
  keys: readonly ListedKey[],
  reads: readonly (ReadOutcome | null)[],
  wallMs: number,
): { count: number; bytes: Uint8Array } {
  const out = new ByteWriter(64 * 1024);
  let [count, read] = [0, 0];
  for (const { key, bucket, entry } of keys) {
    const found = entry === null ? foundBy(reads[read++]) : isLive(entry, wallMs) ? entry : null;
    if (found === null) continue;
    const { version, expiryMs, value } = found;
    writeKeyValue(out, { bucket, database: databaseOf(key), key: clientBytes(key), version, expiryMs, value });
    count++;
  }
  return { count, bytes: out.view() };
}

type Valued = Pick<Entry, "version" | "expiryMs" | "value">;

function foundBy(read: ReadOutcome | null | undefined): Valued | null {
  return read?.status === "ok" && read.found ? read : null;
}

function isLive({ tombstone, expiryMs }: Entry, wallMs: number): boolean {
  return !tombstone && (expiryMs === 0 || expiryMs > wallMs);
}
