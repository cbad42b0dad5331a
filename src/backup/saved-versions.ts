/** What a restore must know of a backup, so that no version of the saved cluster is given again (E10). */
import { z } from "zod";
import { DATABASES } from "../base/key.js";
import type { Manifest } from "./manifest.js";
import { savedKeys } from "./saved-keys.js";

export const savedVersionsShape = z.object({
  /** Of all keys in the backup. */
  highest: z.int().nonnegative(),
  /** When the backup began, in ms since 1970. */
  startedMs: z.int(),
  /** Those with keys. */
  databases: z.array(z.int().nonnegative().lt(DATABASES)),
});
export type SavedVersions = z.infer<typeof savedVersionsShape>;

/** Reads all files. `onStep` may throw to end that. */
export async function readVersions(directory: string, manifest: Manifest, onStep: () => void): Promise<SavedVersions> {
  const databases = new Set<number>();
  let highest = 0;
  for (const { name } of manifest.files.concat(manifest.corrections ?? [])) {
    for await (const keys of savedKeys(directory, name)) {
      onStep();
      for (const { database, version } of keys) {
        databases.add(database);
        highest = Math.max(highest, version);
      }
    }
  }
  return { highest, startedMs: Date.parse(manifest.startedAt), databases: [...databases] };
}
