/**
 * Opens and completes the directory of a backup: manifest, table of buckets, and data files. An incremental backup gets
 * the files of the earlier one that it still needs, so each directory is complete by itself.
 */
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { BackupError } from "./backup-error.ts";
import { BucketTable, UNKNOWN_DIGEST } from "./bucket-table.ts";
import type { DirectoryClaim } from "./directory-claim.ts";
import { adoptFile, dataFileName, verifyFile, writeDataFile, writeWhole } from "./files.ts";
import { itemsOf } from "./items.ts";
import {
  type BackupFile,
  damaged,
  encodeManifest,
  MANIFEST,
  type Manifest,
  readManifest,
  sha256Of,
  TABLE,
} from "./manifest.ts";

/**
 * Added to a file number in the new table of buckets, to show that the number refers to a file of the earlier backup.
 */
export const EARLIER = 0x8000_0000;
/**
 * A file of the earlier backup is reused only if at least this share of its items is still valid. Otherwise its buckets
 * are read again.
 */
const LEAST_VALID = 0.5;
/** Each backup of a series adds files. When a group would inherit more small ones than this, the smallest are merged until half are left. */
const SMALL_FILES = { most: 32, bytes: 64 << 20 } as const;
const BUCKET_AT = 4;

export interface OpenedBackup {
  readonly directory: string;
  readonly manifest: Manifest;
  readonly table: BucketTable;
  /** True if most items of the file are superseded by items in newer files. */
  isMostlySuperseded(file: number): boolean;
  /** Notes in the table of a new backup that a bucket is unchanged. */
  keepBucket(table: BucketTable, at: number): void;
}

/** Throws a BackupError if there is no complete backup, or if its manifest or table is damaged. */
export function openBackup(directory: string): OpenedBackup {
  const manifest = readManifest(directory);
  const path = join(directory, TABLE);
  const table = BucketTable.decode(readTable(path, manifest), manifest.groups);
  if (table === null || table.files.some((file) => file > manifest.files.length)) throw damaged(path);
  const valid = new Float64Array(manifest.files.length + 1);
  for (const [at, file] of table.files.entries()) valid[file] = (valid[file] ?? 0) + (table.items[at] ?? 0);
  return {
    directory,
    manifest,
    table,
    isMostlySuperseded: (file) => (valid[file] ?? 0) < (manifest.files[file - 1]?.items ?? 0) * LEAST_VALID,
    keepBucket: (next, at) => {
      const file = table.files[at] ?? 0;
      next.files[at] = file === 0 ? 0 : file + EARLIER;
      next.items[at] = table.items[at] ?? 0;
    },
  };
}

/** Reads all files, and compares them with the manifest. Throws a BackupError. */
export async function verifyBackup(
  { directory, manifest }: OpenedBackup,
  onBytes: (bytes: number) => void = () => undefined,
): Promise<void> {
  for (const file of manifest.files.concat(manifest.corrections ?? [])) await verifyFile(directory, file, onBytes);
}

function readTable(path: string, { table }: Manifest): Uint8Array {
  try {
    const bytes = readFileSync(path);
    if (bytes.length === table.bytes && sha256Of(bytes) === table.sha256) return bytes;
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "ENOENT") throw error;
  }
  throw damaged(path);
}

/** The fields of the manifest that the caller of `finishBackup` supplies. */
export type OwnFacts = Omit<
  Manifest,
  "format" | "since" | "keys" | "table" | "files" | "generation" | "groups" | "corrections"
>;

export interface CorrectionsFile {
  readonly file: BackupFile;
  /** True if this item of another file is a key, or the last part of one, that has a correction. */
  readonly replaces: (item: Uint8Array) => boolean;
}

/** A file of the earlier backup, with its number in the new table. */
interface Source extends BackupFile {
  readonly directory: string;
  readonly number: number;
}
type Sources = readonly [Source, ...Source[]];

/** The files that the new backup needs from the earlier one. Those of one list become one file. */
function inherited({ directory, manifest }: OpenedBackup, table: BucketTable): readonly Sources[] {
  const numbers = new Set(table.files);
  const all = manifest.files.map((file, at) => ({ ...file, directory, number: at + 1 + EARLIER }));
  const used = all.filter(({ number }) => numbers.has(number)).sort((a, b) => a.bytes - b.bytes);
  return [...Map.groupBy(used, ({ group }) => group).values()].flatMap((files) => {
    const small = files.filter(({ bytes }) => bytes < SMALL_FILES.bytes).length;
    const merged = small > SMALL_FILES.most ? small - SMALL_FILES.most / 2 : 0;
    return files.flatMap((file, at): Sources[] =>
      at === 0 ? [[file, ...files.slice(1, merged)]] : at < merged ? [] : [[file]],
    );
  });
}

/** Shares a single file, and merges the valid items of several into one of this name. */
async function inherit(
  sources: Sources,
  table: BucketTable,
  to: DirectoryClaim,
  mergedName: string,
): Promise<BackupFile> {
  // Damage in such a file would spread to every later backup.
  for (const source of sources) await verifyFile(source.directory, source, () => undefined);
  const [{ directory, name, group, items, bytes, sha256 }] = sources;
  if (sources.length === 1) {
    await adoptFile(directory, to, name);
    return { name, group, items, bytes, sha256 };
  }
  async function* validItems(): AsyncGenerator<Uint8Array> {
    for (const source of sources) {
      const isValid = (item: Buffer): boolean =>
        table.files[table.at(group, item.readUInt16LE(BUCKET_AT))] === source.number;
      for await (const all of itemsOf(directory, source.name, (item) => item)) yield Buffer.concat(all.filter(isValid));
    }
  }
  const numbers = new Set(sources.map(({ number }) => number));
  const valid = table.items.reduce((sum, count, at) => (numbers.has(table.files[at] ?? 0) ? sum + count : sum), 0);
  return { group, items: valid, ...(await writeDataFile(to, mergedName, validItems())) };
}

/**
 * Returns the number of keys that corrections replace, and drops the digests of their buckets. A key that came and went while
 * its bucket was read leaves the digest as it was. The next backup would share that key, but not its correction.
 */
async function markReplaced(
  directory: string,
  table: BucketTable,
  files: readonly BackupFile[],
  { replaces }: CorrectionsFile,
): Promise<number> {
  let count = 0;
  for (const [at, { name, group }] of files.entries()) {
    for await (const items of itemsOf(directory, name, (item) => item)) {
      for (const item of items) {
        const bucket = table.at(group, item.readUInt16LE(BUCKET_AT));
        if (table.files[bucket] !== at + 1 || !replaces(item)) continue;
        table.digests[bucket] = UNKNOWN_DIGEST;
        count++;
      }
    }
  }
  return count;
}

/** Completes the backup. `files`: the newly written data files, in the order of their numbers in `table`. */
export async function finishBackup(
  claim: DirectoryClaim,
  table: BucketTable,
  files: readonly BackupFile[],
  earlier: OpenedBackup | null,
  facts: OwnFacts,
  corrections: CorrectionsFile | null,
): Promise<Manifest> {
  const { directory } = claim;
  const all: BackupFile[] = [];
  const numbers = new Map<number, number>();
  for (const [i, file] of files.entries()) {
    if (file.items === 0) await claim.remove(file.name);
    else numbers.set(i + 1, all.push(file));
  }
  const generation = (earlier?.manifest.generation ?? 0) + 1;
  let number = files.length + 1; // that of the corrections
  for (const sources of earlier === null ? [] : inherited(earlier, table)) {
    const file = await inherit(sources, table, claim, dataFileName(generation, ++number));
    all.push(file);
    for (const source of sources) numbers.set(source.number, all.length);
  }
  for (const [at, file] of table.files.entries()) if (file !== 0) table.files[at] = numbers.get(file) ?? 0;
  for (const { name, bytes } of all.concat(corrections?.file ?? [])) {
    if (statSync(join(directory, name), { throwIfNoEntry: false })?.size === bytes) continue;
    throw new BackupError("data", `${join(directory, name)} was removed or changed meanwhile: back up again`);
  }
  const replaced = corrections === null ? 0 : await markReplaced(directory, table, all, corrections);
  const encoded = table.encode();
  await writeWhole(claim, TABLE, encoded);
  const manifest = {
    ...facts,
    since: earlier?.manifest.id ?? null,
    generation,
    groups: table.groups,
    keys: table.countItems() - replaced + (corrections?.file.items ?? 0),
    table: { bytes: encoded.length, sha256: sha256Of(encoded) },
    files: all,
    corrections: corrections?.file,
  };
  await writeWhole(claim, MANIFEST, encodeManifest(manifest));
  return readManifest(directory);
}
