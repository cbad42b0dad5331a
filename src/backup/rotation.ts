/**
 * A folder of successive backups. Its list names those that were made for it, in their order. So neither a wrong clock nor a
 * folder with a similar name decides what is deleted.
 */
import { existsSync, lstatSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { makeDirectory } from "../storage/make-directory.ts";
import { BackupError } from "./backup-error.ts";
import { openBackup, verifyBackup } from "./directory.ts";
import { DirectoryClaim } from "./directory-claim.ts";
import { removeBackup, replaceWhole } from "./files.ts";
import { isWhole, MANIFEST, type Manifest, readManifest } from "./manifest.ts";

const LIST = "backups.json";

export const MOST_KEPT = 100_000;

const entryShape = z.object({
  /** When it began. */
  name: z.string().regex(/^\d[\dT.-]+Z$/),
  /** That of the manifest, once the backup is complete. */
  id: z.string().optional(),
  /** From the manifest too, so that no run reads them all. plogdb 0.9.0 has not noted them. */
  isGood: z.boolean().optional(),
  hasKeys: z.boolean().optional(),
});
const listShape = z.object({ cluster: z.string(), backups: z.array(entryShape) });
type Entry = z.infer<typeof entryShape>;
type List = z.infer<typeof listShape>;

function readList(folder: string): List | null {
  const path = join(folder, LIST);
  if (!existsSync(path)) return null;
  const text = readFileSync(path, "utf8");
  try {
    return listShape.parse(JSON.parse(text));
  } catch {
    throw new BackupError("data", `${path} is damaged: remove it. The present backups then stay until you delete them`);
  }
}

function present(folder: string, entries: readonly Entry[]): readonly Entry[] {
  const names = new Set(entries.length === 0 ? [] : readdirSync(folder));
  return entries.filter(({ name, id }) => id !== undefined && names.has(name));
}

/** The paths of the finished backups of a rotation, the oldest first. Empty for any other folder. */
export function backupsIn(folder: string): string[] {
  return present(folder, readList(folder)?.backups ?? []).map(({ name }) => join(folder, name));
}

function nameAt(ms: number): string {
  return new Date(ms).toISOString().replaceAll(":", "-");
}

/**
 * The backup `from` itself, or with `beforeMs` the last one of that folder that was finished by then. After an accident
 * the newest backup can be the wrong one, so there is no default. Throws a BackupError.
 */
export function chooseBackup(from: string, beforeMs: number | undefined): string {
  const all = backupsIn(from);
  if (beforeMs === undefined) {
    if (all.length === 0) return from;
    throw new BackupError(
      "usage",
      `${from} is a folder of backups: give a time, or name one, such as the newest, ${all.at(-1)}`,
    );
  }
  const latest = join(from, nameAt(beforeMs));
  const begun = all.length === 0 ? [from] : all.filter((path) => path <= latest);
  const chosen = begun.findLast((path) => Date.parse(readManifest(path).finishedAt) <= beforeMs);
  if (chosen !== undefined) return chosen;
  const first = all.length === 0 ? "" : `; the first one is ${all[0]}`;
  throw new BackupError("usage", `${from} has no backup from before ${new Date(beforeMs).toISOString()}${first}`);
}

/** For the option of the library. Throws a TypeError or a RangeError. */
export function keepOf(keep: unknown, since: unknown): number | undefined {
  if (keep === undefined) return undefined;
  if (since !== undefined) throw new TypeError("`keep` and `since` exclude each other");
  if (typeof keep === "number" && Number.isInteger(keep) && keep >= 1 && keep <= MOST_KEPT) return keep;
  throw new RangeError(`\`keep\` is a whole number from 1 to ${MOST_KEPT}`);
}

/** For the option of the library. Throws a TypeError. */
export function timeOf(before: unknown): number | undefined {
  if (before === undefined) return undefined;
  if (before instanceof Date && Number.isFinite(before.getTime())) return before.getTime();
  throw new TypeError("`before` is a valid Date");
}

interface RotateOptions {
  readonly keep: number;
  /** Shares no files with the last backup. */
  readonly full?: boolean;
  /** A backup that lacks something counts too. */
  readonly allowMissing: boolean;
  /** The last backup is damaged, so all keys are read. */
  readonly onUseless?: (why: string) => void;
}

export type Rotated = Pick<Rotation, "removed" | "spared">;

/** Lets `write` make the next backup of a folder, reads that back, and only then deletes the oldest. Throws a BackupError. */
export function rotate<T extends { readonly manifest: Manifest }>(
  folder: string,
  source: string,
  { keep, full = false, allowMissing, onUseless }: RotateOptions,
  write: (directory: string, since: string | undefined) => Promise<T>,
): Promise<T & Rotated> {
  return Rotation.use(folder, source, async (rotation) => {
    const add = (since?: string): Promise<T> =>
      rotation.add(async (directory) => {
        const written = await write(directory, since);
        await verifyBackup(openBackup(directory));
        return written;
      }, allowMissing);
    const since = full ? undefined : rotation.newest;
    const written = await add(since).catch((error: unknown) => {
      if (since === undefined || !(error instanceof BackupError) || error.code !== "data") throw error;
      onUseless?.(error.message);
      return add();
    });
    if (isWhole(written.manifest) || allowMissing) await rotation.keepLast(keep);
    return { ...written, removed: rotation.removed, spared: rotation.spared };
  });
}

function note(entry: Entry, manifest: Manifest, allowMissing: boolean): void {
  entry.id ??= manifest.id;
  entry.isGood = isWhole(manifest) || allowMissing;
  entry.hasKeys = manifest.keys > 0;
}

export class Rotation {
  /** Paths that were deleted, and those that were due but hold something else now. */
  readonly removed: string[] = [];
  readonly spared: string[] = [];
  readonly #folder: string;
  readonly #claim: DirectoryClaim;
  readonly #list: List;

  private constructor(folder: string, claim: DirectoryClaim, list: List) {
    this.#folder = folder;
    this.#claim = claim;
    this.#list = list;
  }

  /** Allows one run at a time. Throws a BackupError. */
  static async use<T>(folder: string, cluster: string, run: (rotation: Rotation) => Promise<T>): Promise<T> {
    if (existsSync(join(folder, MANIFEST)))
      throw new BackupError("usage", `${folder} is a backup itself: name a folder for several`);
    makeDirectory(folder);
    const claim = await DirectoryClaim.take(folder);
    try {
      const list = readList(folder) ?? { cluster, backups: [] };
      if (list.cluster !== cluster)
        throw new BackupError(
          "usage",
          `${folder} has the backups of ${list.cluster.startsWith("store ") ? "the" : "the cluster"} ${list.cluster}: name another folder`,
        );
      return await run(new Rotation(folder, claim, list));
    } finally {
      claim.release();
    }
  }

  get newest(): string | undefined {
    const entry = present(this.#folder, this.#list.backups).at(-1);
    return entry && this.#pathOf(entry);
  }

  /** `write` makes a backup in a new directory. What failed or interrupted runs have left is removed. */
  async add<T extends { readonly manifest: Manifest }>(
    write: (directory: string) => Promise<T>,
    allowMissing = false,
  ): Promise<T> {
    await this.#removeUnfinished();
    const entry: Entry = { name: nameAt(Date.now()) };
    const path = this.#pathOf(entry);
    if (existsSync(path)) throw new BackupError("usage", `${path} exists already: back up again`);
    this.#list.backups.push(entry);
    await this.#save();
    const result = await write(path).catch(async (error: unknown) => {
      await this.#remove([entry]);
      throw error;
    });
    note(entry, result.manifest, allowMissing);
    await this.#save();
    return result;
  }

  /** Backups of an emptied cluster do not displace the last one with keys. Those that lack keys or are gone do not count. */
  async keepLast(count: number): Promise<void> {
    const good = present(this.#folder, this.#list.backups).filter(({ isGood }) => isGood === true);
    const [oldest] = good.slice(-count);
    const withKeys = good.findLast((one) => one.hasKeys === true && this.#manifestOf(one) !== null);
    const older = oldest === undefined ? [] : this.#list.backups.slice(0, this.#list.backups.indexOf(oldest));
    await this.#remove(older.filter((one) => one !== withKeys));
  }

  async #removeUnfinished(): Promise<void> {
    for (const one of this.#list.backups) {
      const manifest = one.isGood === undefined ? this.#manifestOf(one) : null;
      if (manifest !== null) note(one, manifest, false);
    }
    await this.#remove(this.#list.backups.filter(({ id }) => id === undefined));
  }

  async #remove(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) {
      this.#claim.check();
      const path = this.#pathOf(entry);
      const found = lstatSync(path, { throwIfNoEntry: false });
      const isOwn =
        found?.isDirectory() === true && (entry.id === undefined || (this.#manifestOf(entry) ?? entry).id === entry.id);
      if (found !== undefined) (isOwn && (await removeBackup(path)) ? this.removed : this.spared).push(path);
    }
    const gone = new Set(entries);
    this.#list.backups = this.#list.backups.filter((one) => !gone.has(one));
    if (gone.size > 0) await this.#save();
  }

  #manifestOf(entry: Entry): Manifest | null {
    try {
      return readManifest(this.#pathOf(entry));
    } catch (error) {
      if (error instanceof BackupError) return null;
      throw error;
    }
  }

  #pathOf({ name }: Entry): string {
    return join(this.#folder, name);
  }

  async #save(): Promise<void> {
    this.#claim.check();
    await replaceWhole(this.#folder, LIST, `${JSON.stringify(this.#list, null, 1)}\n`);
  }
}
