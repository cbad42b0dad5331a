/**
 * The list in a folder of successive backups. It names those that were made for the folder, in their order. So neither a
 * wrong clock nor a folder with a similar name decides what is deleted.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { BackupError } from "./backup-error.ts";
import { type Manifest, readManifest } from "./manifest.ts";

export const LIST = "backups.json";

const entryShape = z.object({
  /** When it began. */
  name: z.string().regex(/^\d[\dT.-]+Z$/),
  /** That of the manifest, once the backup is complete. */
  id: z.string().optional(),
  /** From the manifest too, so that no run reads them all. The lists of earlier releases lack some of them. */
  isGood: z.boolean().optional(),
  hasKeys: z.boolean().optional(),
  finishedAt: z.iso.datetime().optional(),
  owner: z.string().optional(),
});
const listShape = z.object({ cluster: z.string(), backups: z.array(entryShape) });
export type Entry = z.infer<typeof entryShape>;
export type List = z.infer<typeof listShape>;

export function readList(folder: string): List | null {
  const path = join(folder, LIST);
  if (!existsSync(path)) return null;
  const text = readFileSync(path, "utf8");
  try {
    return listShape.parse(JSON.parse(text));
  } catch {
    throw new BackupError("data", `${path} is damaged: remove it. The present backups then stay until you delete them`);
  }
}

/** The finished backups that are still in the folder. */
export function present(folder: string, entries: readonly Entry[]): readonly Entry[] {
  const names = new Set(entries.length === 0 ? [] : readdirSync(folder));
  return entries.filter(({ name, id }) => id !== undefined && names.has(name));
}

/** The paths of the finished backups of a rotation, the oldest first. Empty for any other folder. */
export function backupsIn(folder: string): string[] {
  return present(folder, readList(folder)?.backups ?? []).map(({ name }) => join(folder, name));
}

/** The identity of the saved cluster or store. Undefined: the backup does not tell. */
export function ownerOf({ kind, storageId, lineage }: Manifest): string | undefined {
  return kind === "store" ? storageId : lineage;
}

/** Null: it is missing or damaged. */
export function manifestOf(folder: string, { name }: Entry): Manifest | null {
  try {
    return readManifest(join(folder, name));
  } catch (error) {
    if (error instanceof BackupError) return null;
    throw error;
  }
}
