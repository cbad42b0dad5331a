/**
 * A folder of successive backups. Its list names those that were made for it, in their order. So neither a wrong clock nor a
 * folder with a similar name decides what is deleted.
 */
import { existsSync, lstatSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { makeDirectory } from "../storage/make-directory.js";
import { BackupError } from "./backup-error.js";
import { DirectoryClaim } from "./directory-claim.js";
import { removeBackup, replaceWhole } from "./files.js";
import { MANIFEST, type Manifest, readManifest } from "./manifest.js";

const LIST = "backups.json";

/** `id` is that of the manifest, once the backup is complete. */
const entryShape = z.object({ name: z.string().regex(/^\d[\dT.-]+Z$/), id: z.string().optional() });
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

/** The paths of the finished backups of a rotation, the oldest first. Empty for any other folder. */
export function backupsIn(folder: string): string[] {
  const finished = readList(folder)?.backups.filter(({ id }) => id !== undefined) ?? [];
  return finished.map(({ name }) => join(folder, name)).filter((path) => existsSync(path));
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
        throw new BackupError("usage", `${folder} has the backups of the cluster ${list.cluster}: name another folder`);
      return await run(new Rotation(folder, claim, list));
    } finally {
      claim.release();
    }
  }

  /** `write` makes a backup in a new directory. What failed or interrupted runs have left is removed. */
  async add<T extends { readonly manifest: Manifest }>(write: (directory: string) => Promise<T>): Promise<T> {
    await this.#removeUnfinished();
    const entry: Entry = { name: new Date().toISOString().replaceAll(":", "-") };
    const path = this.#pathOf(entry);
    if (existsSync(path)) throw new BackupError("usage", `${path} exists already: back up again`);
    this.#list.backups.push(entry);
    await this.#save();
    const result = await write(path).catch(async (error: unknown) => {
      await this.#remove([entry]);
      throw error;
    });
    entry.id = result.manifest.id;
    await this.#save();
    return result;
  }

  /** Backups of an emptied cluster do not displace the last one with keys. Those that lack keys or a manifest do not count. */
  async keepLast(count: number): Promise<void> {
    const good = this.#list.backups.filter((one) => this.#manifestOf(one)?.unreadable === 0);
    const [oldest] = good.slice(-count);
    const withKeys = good.findLast((one) => this.#manifestOf(one)?.keys !== 0);
    const older = oldest === undefined ? [] : this.#list.backups.slice(0, this.#list.backups.indexOf(oldest));
    await this.#remove(older.filter((one) => one !== withKeys));
  }

  async #removeUnfinished(): Promise<void> {
    for (const one of this.#list.backups) one.id ??= this.#manifestOf(one)?.id;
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
      this.#list.backups = this.#list.backups.filter((one) => one !== entry);
      await this.#save();
    }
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
