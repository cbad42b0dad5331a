/** What a restore must know of a backup, so that no version of the saved cluster is given again (E10). */
import { z } from "zod";
import { DATABASES } from "../base/key.ts";

export const savedVersionsShape = z.object({
  /** Of all keys in the backup. */
  highest: z.int().nonnegative(),
  /** When the backup began, in ms since 1970. */
  startedMs: z.int(),
  /** Names the saved cluster. */
  lineage: z.string().optional(),
  /** Those with selected keys. */
  databases: z.array(z.int().nonnegative().lt(DATABASES)),
});
export type SavedVersions = z.infer<typeof savedVersionsShape>;
