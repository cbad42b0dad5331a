/**
 * The manifest of a backup: what it contains, and the size and SHA-256 of every file. It is written last, so a directory
 * without one is an unfinished backup. Its own checksum covers everything else in it.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { BackupError } from "./backup-error.ts";
import { savedUsersShape } from "./saved-users.ts";

export const MANIFEST = "manifest.json";
export const TABLE = "buckets.gz";
/** Of the backup of a cluster. Increased with each change that an older release would misread. */
export const FORMAT = 4;
/** Only for the backup of a store with corrections, which the previous release would ignore. */
const NEWEST_FORMAT = 5;
const STORE_FORMAT = 1;
const MAX_GROUPS = 4096;

const whole = z.int().nonnegative();
const sha256 = z.string().regex(/^[0-9a-f]{64}$/);
/** Any other name is refused: the manifest may have been edited, and must not lead to files outside of the backup. */
const fileName = z.string().regex(/^\d{4,}-\d{6,}\.data$/);

const file = z.object({ name: fileName, group: whole, items: whole, bytes: whole, sha256 });

const manifest = z.object({
  format: whole.min(1).max(NEWEST_FORMAT),
  /** cluster: keys with versions and expiry times; store: the records of openStore. */
  kind: z.enum(["cluster", "store"]),
  id: z.string().regex(/^[0-9a-f]{32}$/),
  /** The backup whose unchanged files this one contains; null for a full one. */
  since: z.string().nullable(),
  cluster: z.string(),
  /** A random name of the saved cluster, which no other one has. Absent before 0.10.0. */
  lineage: z.string().optional(),
  /** In the backup of a cluster, from 0.12.0 on: the keys of each bucket are those that its digest stands for. */
  hasExactDigests: z.boolean().optional(),
  /** Digest of the placement, which assigns slots to groups. With another placement, a bucket contains other keys. */
  placement: whole,
  groups: whole.min(1).max(MAX_GROUPS),
  startedAt: z.iso.datetime(),
  finishedAt: z.iso.datetime(),
  /** Only in the backup of a store: the store's id, and the LSN up to which the backup contains every write. */
  storageId: z.string(),
  watermark: whole,
  keys: whole,
  /** Keys whose records were damaged at every node. */
  unreadable: whole,
  largestValue: whole,
  /** 1 for a full backup, one more for each incremental one. */
  generation: whole.min(1),
  table: z.object({ bytes: whole, sha256 }),
  files: z.array(file),
  /** Keys that take the place of those in `files`. Its `items` do not count absent keys. */
  corrections: file.optional(),
  /** The code of each library of functions, with one character per byte. */
  libraries: z.array(z.string()).readonly().optional(),
  /** Absent: they could not be read, or the release did not save them. */
  users: savedUsersShape.optional(),
  /** The cluster had users, which the login of the backup was not allowed to read. */
  lacksUsers: z.boolean().optional(),
  /** Clients of the saved cluster had to log in. Absent: unknown. */
  needsLogin: z.boolean().optional(),
});

export type BackupFile = z.infer<typeof file>;
export type Manifest = z.infer<typeof manifest>;

/** The backup has all that its source had. */
export function isWhole({ unreadable, lacksUsers }: Manifest): boolean {
  return unreadable === 0 && lacksUsers !== true;
}

export function sha256Of(bytes: Uint8Array): string {
  return createHash("sha256").update(bytes).digest("hex");
}

function formatOf({ kind, corrections }: Omit<Manifest, "format">): number {
  if (kind === "cluster") return FORMAT;
  return corrections === undefined ? STORE_FORMAT : NEWEST_FORMAT;
}

export function encodeManifest(content: Omit<Manifest, "format">): string {
  const backup: Manifest = { format: formatOf(content), ...content };
  return `${JSON.stringify({ sha256: sha256Of(Buffer.from(JSON.stringify(backup))), backup }, null, 1)}\n`;
}

/** Throws a BackupError if the directory holds no complete backup of a known format. */
export function readManifest(directory: string): Manifest {
  const path = join(directory, MANIFEST);
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (error) {
    if (!(error instanceof Error) || !("code" in error) || error.code !== "ENOENT") throw error;
    const why = existsSync(directory) ? `it has no ${MANIFEST}` : "it does not exist";
    throw new BackupError("data", `${directory} holds no complete backup: ${why}`);
  }
  const { sha256: sum, backup } = parse(text, path);
  const format = typeof backup === "object" && backup !== null && "format" in backup ? backup.format : null;
  if (typeof format === "number" && format > NEWEST_FORMAT) {
    throw new BackupError("data", `${path} has format ${format}: restore it with the release that wrote it`);
  }
  const checked = manifest.safeParse(backup);
  if (sum !== sha256Of(Buffer.from(JSON.stringify(backup))) || !checked.success) throw damaged(path);
  return checked.data;
}

function parse(text: string, path: string): { readonly sha256?: unknown; readonly backup?: unknown } {
  try {
    const value: unknown = JSON.parse(text);
    if (typeof value === "object" && value !== null) return value;
  } catch {
    // damaged
  }
  throw damaged(path);
}

export function damaged(path: string): BackupError {
  return new BackupError("data", `${path} is damaged: use another copy of the backup`);
}
