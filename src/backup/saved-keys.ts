/** The keys in the backup of a cluster. A structure comes as one key, whose parts are read when they are needed. */
import { join } from "node:path";
import { isStructure, type KeyValue, readKeyValue } from "../codec/key-value.ts";
import { isLockOfLibrary } from "../values/lock-value.ts";
import { NO_EXPIRY } from "../values/operation.ts";
import type { BucketTable } from "./bucket-table.ts";
import { itemsOf } from "./items.ts";
import { type BackupFile, damaged } from "./manifest.ts";
import { isLastPart, type Parts } from "./structure-parts.ts";

export interface SavedKey extends KeyValue {
  /** Its size in the file. */
  readonly bytes: number;
  /** Of a structure. */
  readonly parts: () => Parts;
}

/** A restore leaves locks out, because their values hold tokens that later holders may have passed (K5). */
export function isLock({ kind, expiryMs, value }: KeyValue): boolean {
  return kind === "string" && expiryMs !== NO_EXPIRY && isLockOfLibrary(value);
}

/** All keys of a data file, also outdated ones, in groups of about a megabyte. Throws a BackupError. */
export async function* savedKeys(directory: string, name: string): AsyncGenerator<readonly SavedKey[]> {
  let [begin, end] = [0, 0];
  for await (const items of itemsOf(directory, name, (bytes) => bytes)) {
    const keys: SavedKey[] = [];
    for (const bytes of items) {
      const item = readKeyValue(bytes);
      if (item === null) throw damaged(join(directory, name));
      const [from, isFirst] = [begin, begin === end];
      end += bytes.length;
      if (isStructure(item) && !isLastPart(item.value)) continue;
      const { bucket, database, key, kind, version, expiryMs, value } = item; // a spread is much slower
      const parts = (): Parts => (isFirst ? [value] : partsAt(directory, name, from));
      keys.push({ bucket, database, key, kind, version, expiryMs, value, bytes: end - begin, parts });
      begin = end;
    }
    yield keys;
  }
  if (begin !== end) throw damaged(join(directory, name));
}

async function* partsAt(directory: string, name: string, from: number): AsyncGenerator<Uint8Array> {
  for await (const items of itemsOf(directory, name, readKeyValue, from)) {
    for (const { value } of items) {
      yield value;
      if (isLastPart(value)) return;
    }
  }
  throw damaged(join(directory, name));
}

/** Visits the keys that the table takes from these files. It knows the first file by `firstNumber`. */
export async function visitSaved(
  directory: string,
  table: BucketTable,
  files: readonly BackupFile[],
  visit: (saved: SavedKey) => void,
  firstNumber = 1,
): Promise<void> {
  for (const [at, { name, group }] of files.entries()) {
    for await (const keys of savedKeys(directory, name)) {
      for (const saved of keys) if (table.files[table.at(group, saved.bucket)] === firstNumber + at) visit(saved);
    }
  }
}
