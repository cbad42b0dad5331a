/** Encodes a page of keys as the items of a backup. */
import { releasesWith, TRANSACTIONS_LEVEL } from "../../base/levels.js";
import { ByteWriter } from "../../base/cursor.js";
import { clientBytes, databaseOf, type Key } from "../../base/key.js";
import { type KeyValue, writeKeyValue } from "../../codec/key-value.js";
import type { ListedKey } from "../../replica/group-keys.js";
import type { Entry } from "../../paxos/entry.js";
import type { Content } from "../../values/content.js";
import type { ReadOutcome } from "../../values/operation.js";

export const OLDER_BACKUP = `ERR the cluster has keys that are no strings: use ${releasesWith(TRANSACTIONS_LEVEL)}`;

const ABSENT = { kind: "absent", expiryMs: 0, value: new Uint8Array(0) } as const;

export function itemOf(key: Key, bucket: number, version: number, content: Content | null): KeyValue {
  const { kind, expiryMs, value } = content ?? ABSENT;
  return { bucket, database: databaseOf(key), key: clientBytes(key), kind, version, expiryMs, value };
}

/** `reads`: the results for the keys without an entry, in their order. */
export function itemsOf(
  keys: readonly ListedKey[],
  reads: readonly (ReadOutcome | null)[],
  wallMs: number,
): { count: number; bytes: Uint8Array; hasStructures: boolean } {
  const out = new ByteWriter(64 * 1024);
  let [count, read, hasStructures] = [0, 0, false];
  for (const { key, bucket, entry } of keys) {
    const found = entry === null ? foundBy(reads[read++]) : isLive(entry, wallMs) ? entry : null;
    if (found === null) continue;
    writeKeyValue(out, itemOf(key, bucket, found.version, found));
    hasStructures ||= found.kind !== "string";
    count++;
  }
  return { count, bytes: out.view(), hasStructures };
}

type Valued = Content & Pick<Entry, "version">;

function foundBy(read: ReadOutcome | null | undefined): Valued | null {
  return read?.status === "ok" && read.found ? read : null;
}

function isLive({ tombstone, expiryMs }: Entry, wallMs: number): boolean {
  return !tombstone && (expiryMs === 0 || expiryMs > wallMs);
}
