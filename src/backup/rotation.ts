/**
 * Adds a backup to a folder of successive ones, and deletes the oldest. Clusters of one name can share a folder, as after a
 * disaster. Each builds on, counts and deletes only the backups that it has made itself.
 */
import { existsSync, lstatSync } from "node:fs";
import { join } from "node:path";
import { makeDirectory } from "../storage/make-directory.ts";
import { BackupError } from "./backup-error.ts";
import { type Entry, LIST, type List, manifestOf, ownerOf, present, readList } from "./backup-list.ts";
import { openBackup, verifyBackup } from "./directory.ts";
import { DirectoryClaim } from "./directory-claim.ts";
import { removeBackup, writeWhole } from "./files.ts";
import { isWhole, MANIFEST, type Manifest } from "./manifest.ts";
import { nameAt } from "./times.ts";

export const MOST_KEPT = 100_000;

/** The cluster or store that is backed up. */
export interface RotatedSource {
  readonly name: string;
  /** As `ownerOf` gives it for its backups. Undefined: none of them counts as its own. */
  readonly identity: string | undefined;
  nowMs(): number;
}

/** For the option of the library. Throws a TypeError or a RangeError. */
export function keepOf(keep: unknown, since: unknown): number | undefined {
  if (keep === undefined) return undefined;
  if (since !== undefined) throw new TypeError("`keep` and `since` exclude each other");
  if (typeof keep === "number" && Number.isInteger(keep) && keep >= 1 && keep <= MOST_KEPT) return keep;
  throw new RangeError(`\`keep\` is a whole number from 1 to ${MOST_KEPT}`);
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

export type Rotated = Pick<Rotation, "removed" | "spared" | "ofOthers">;

/** Lets `write` make the next backup of a folder, reads that back, and only then deletes the oldest. Throws a BackupError. */
export function rotate<T extends { readonly manifest: Manifest }>(
  folder: string,
  source: RotatedSource,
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
    return { ...written, removed: rotation.removed, spared: rotation.spared, ofOthers: rotation.ofOthers };
  });
}

function note(entry: Entry, manifest: Manifest, allowMissing: boolean): void {
  entry.id ??= manifest.id;
  entry.isGood ??= isWhole(manifest) || allowMissing;
  entry.hasKeys = manifest.keys > 0;
  entry.finishedAt = manifest.finishedAt;
  entry.owner = ownerOf(manifest);
}

export class Rotation {
  /** Paths that were deleted, and those that were due but hold something else now. */
  readonly removed: string[] = [];
  readonly spared: string[] = [];
  readonly #folder: string;
  readonly #source: RotatedSource;
  readonly #claim: DirectoryClaim;
  readonly #list: List;

  private constructor(folder: string, source: RotatedSource, claim: DirectoryClaim, list: List) {
    this.#folder = folder;
    this.#source = source;
    this.#claim = claim;
    this.#list = list;
  }

  /** Allows one run at a time. Throws a BackupError. */
  static async use<T>(folder: string, source: RotatedSource, run: (rotation: Rotation) => Promise<T>): Promise<T> {
    if (existsSync(join(folder, MANIFEST)))
      throw new BackupError("usage", `${folder} is a backup itself: name a folder for several`);
    makeDirectory(folder);
    const claim = await DirectoryClaim.take(folder);
    try {
      const list = readList(folder) ?? { cluster: source.name, backups: [] };
      if (list.cluster !== source.name)
        throw new BackupError(
          "usage",
          `${folder} has the backups of ${list.cluster.startsWith("store ") ? "the" : "the cluster"} ${list.cluster}: name another folder`,
        );
      for (const entry of list.backups) {
        const manifest = entry.finishedAt === undefined ? manifestOf(folder, entry) : null;
        if (manifest !== null) note(entry, manifest, false);
      }
      return await run(new Rotation(folder, source, claim, list));
    } finally {
      claim.release();
    }
  }

  get newest(): string | undefined {
    const entry = present(this.#folder, this.#own()).at(-1);
    return entry && this.#pathOf(entry);
  }

  /** The number of backups that another cluster has made, or an unknown one. */
  get ofOthers(): number {
    return present(this.#folder, this.#list.backups).length - present(this.#folder, this.#own()).length;
  }

  #own(): readonly Entry[] {
    return this.#list.backups.filter(({ owner }) => owner !== undefined && owner === this.#source.identity);
  }

  /** `write` makes a backup in a new directory. What failed or interrupted runs have left is removed. */
  async add<T extends { readonly manifest: Manifest }>(
    write: (directory: string) => Promise<T>,
    allowMissing = false,
  ): Promise<T> {
    await this.#remove(this.#list.backups.filter(({ id }) => id === undefined));
    const entry: Entry = { name: nameAt(this.#source.nowMs()) };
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
    const own = this.#own();
    const good = present(this.#folder, own).filter(({ isGood }) => isGood === true);
    const [oldest] = good.slice(-count);
    const withKeys = good.findLast((one) => one.hasKeys === true && manifestOf(this.#folder, one) !== null);
    const older = oldest === undefined ? [] : own.slice(0, own.indexOf(oldest));
    await this.#remove(older.filter((one) => one !== withKeys));
  }

  async #remove(entries: readonly Entry[]): Promise<void> {
    for (const entry of entries) {
      const path = this.#pathOf(entry);
      const found = lstatSync(path, { throwIfNoEntry: false });
      const isOwn =
        found?.isDirectory() === true &&
        (entry.id === undefined || (manifestOf(this.#folder, entry) ?? entry).id === entry.id);
      if (found !== undefined)
        (isOwn && (await removeBackup(this.#claim, entry.name)) ? this.removed : this.spared).push(path);
    }
    const gone = new Set(entries);
    this.#list.backups = this.#list.backups.filter((one) => !gone.has(one));
    if (gone.size > 0) await this.#save();
  }

  #pathOf({ name }: Entry): string {
    return join(this.#folder, name);
  }

  async #save(): Promise<void> {
    await writeWhole(this.#claim, LIST, `${JSON.stringify(this.#list, null, 1)}\n`);
  }
}
