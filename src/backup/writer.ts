/**
 * Writes the items (the saved keys) of a backup into data files of limited size, and keeps the table of buckets.
 *
 * Several workers can write at the same time, each into a file of its own. A worker proceeds in steps, and each step
 * covers a range of buckets. If a step fails, the worker can discard what the step has written.
 */
import { BucketTable, NO_FILE, UNKNOWN_DIGEST } from "./bucket-table.ts";
import {
  type CorrectionsFile,
  EARLIER,
  finishBackup,
  openBackup,
  type OpenedBackup,
  type OwnFacts,
} from "./directory.ts";
import { type SavedKey, visitSaved } from "./saved-keys.ts";
import type { DirectoryClaim } from "./directory-claim.ts";
import { DataFile, dataFileName, prepareDirectory } from "./files.ts";
import type { BackupFile, Manifest } from "./manifest.ts";

const FILE_BYTES = 256 << 20;

/** The result of one step, for each of its buckets. */
export interface BucketsRead {
  /** The digest of each bucket of the step. Null: the bucket was changing, so the next backup reads it again. */
  readonly digests: readonly (bigint | null)[];
  /** The buckets that were read; false = unchanged since the earlier backup. */
  readonly isRead: readonly boolean[];
}

export class BackupWriter {
  readonly directory: string;
  /** Null: a full backup. */
  readonly earlier: OpenedBackup | null;
  readonly #claim: DirectoryClaim;
  readonly #table: BucketTable;
  readonly #files: BackupFile[] = [];
  readonly #open = new Set<ItemFile>();
  #corrections: CorrectionsFile | null = null;
  #largest = 0;
  items = 0;
  bytes = 0;
  buckets = 0;

  private constructor(directory: string, claim: DirectoryClaim, groups: number, earlier: OpenedBackup | null) {
    this.directory = directory;
    this.#claim = claim;
    this.earlier = earlier;
    this.#table = new BucketTable(groups);
  }

  /**
   * `since`: the directory of an earlier backup, or null. That backup is used only if `isComparable` returns true for
   * it, which means that a bucket stands for the same keys in both backups. Throws a BackupError.
   */
  static async create(
    directory: string,
    groups: number,
    since: string | null,
    isComparable: (earlier: Manifest) => boolean,
  ): Promise<BackupWriter> {
    const earlier = since === null ? null : openBackup(since);
    const claim = await prepareDirectory(directory);
    const isUsed = earlier !== null && earlier.manifest.groups === groups && isComparable(earlier.manifest);
    return new BackupWriter(directory, claim, groups, isUsed ? earlier : null);
  }

  /** True if the bucket need not be read: the earlier backup has it with this digest, in a file that can be reused. */
  isKnown(group: number, bucket: number, digest: bigint): boolean {
    if (this.earlier === null) return false;
    const { table } = this.earlier;
    const at = table.at(group, bucket);
    return table.digests[at] === digest && !this.earlier.isMostlySuperseded(table.files[at] ?? 0);
  }

  async newFile(group: number): Promise<ItemFile> {
    const number = this.#files.length + 1;
    const generation = (this.earlier?.manifest.generation ?? 0) + 1;
    const name = dataFileName(generation, number);
    this.#files.push({ name, group, items: 0, bytes: 0, sha256: "" });
    const file = new ItemFile(await DataFile.create(this.#claim, name), number, group);
    this.#open.add(file);
    return file;
  }

  /** Includes the steps that are under way. */
  soFar(what: keyof ItemFile["step"]): number {
    return [...this.#open].reduce((sum, { step }) => sum + step[what], this[what]);
  }

  /** Completes a step: the buckets from `first` on are in `file` now. Returns the bytes that the step has added. */
  keep(file: ItemFile, first: number, { digests, isRead }: BucketsRead): number {
    const table = this.#table;
    for (const [i, digest] of digests.entries()) {
      const at = table.at(file.group, first + i);
      table.digests[at] = digest ?? UNKNOWN_DIGEST;
      if (isRead[i] === true) {
        const items = file.items.get(first + i) ?? 0;
        table.items[at] = items;
        table.files[at] = items === 0 ? NO_FILE : file.number;
      } else this.earlier?.keepBucket(table, at);
    }
    this.buckets += digests.length;
    const { items, bytes } = file.keep();
    this.items += items;
    this.bytes += bytes;
    return bytes;
  }

  /** Closes the file if it is large enough, or if it is the last file of its worker. Returns true if it was closed. */
  async finishFile(file: ItemFile, isLast: boolean): Promise<boolean> {
    if (!isLast && file.data.bytes < FILE_BYTES) return false;
    const { data, total, largest, group } = file;
    this.#largest = Math.max(this.#largest, largest);
    const { name, bytes } = data;
    this.#files[file.number - 1] = { name, group, items: total, bytes, sha256: await data.finish() };
    this.#open.delete(file);
    return true;
  }

  /** Visits the keys of all buckets, when their files are finished. */
  async visitKeys(visit: (saved: SavedKey) => void): Promise<void> {
    const { directory, earlier } = this;
    await visitSaved(directory, this.#table, this.#files, visit);
    if (earlier !== null) await visitSaved(earlier.directory, this.#table, earlier.manifest.files, visit, 1 + EARLIER);
  }

  /** Closes the newest file as that of the corrections, which belongs to no bucket. */
  async finishCorrections(written: ItemFile, replaces: CorrectionsFile["replaces"]): Promise<void> {
    this.bytes += written.keep().bytes;
    await this.finishFile(written, true);
    const file = this.#files.pop();
    if (file?.name !== written.data.name) throw new Error("the corrections are written last");
    this.#corrections = { file, replaces };
  }

  /** Removes unfinished files, which remain if the backup has failed, and releases the directory. */
  async close(): Promise<void> {
    try {
      for (const { data } of this.#open) await data.discard();
    } finally {
      this.#open.clear();
      this.#claim.release();
    }
  }

  /** Makes the backup complete. */
  async finish(facts: Omit<OwnFacts, "largestValue">): Promise<Manifest> {
    this.#claim.check();
    const largestValue = Math.max(this.#largest, this.earlier?.manifest.largestValue ?? 0);
    return await finishBackup(
      this.#claim,
      this.#table,
      this.#files,
      this.earlier,
      { ...facts, largestValue },
      this.#corrections,
    );
  }
}

/** A data file that is being written, and the items of the present step. */
export class ItemFile {
  readonly data: DataFile;
  /** The number of this file in the table of buckets. */
  readonly number: number;
  readonly group: number;
  /** Number of items that the present step has added, by bucket. */
  readonly items = new Map<number, number>();
  /** Items of finished steps. */
  total = 0;
  /** Size of the largest value. */
  largest = 0;
  /** Size of the items that `flush` will write. */
  waitingBytes = 0;
  #waiting: Uint8Array[] = [];
  /** What the present step has added. */
  step = { items: 0, bytes: 0, buckets: 0 };

  constructor(data: DataFile, number: number, group: number) {
    this.data = data;
    this.number = number;
    this.group = group;
  }

  /** The item is written with the next `flush`. */
  add(bucket: number, item: Uint8Array, valueBytes: number): void {
    this.items.set(bucket, (this.items.get(bucket) ?? 0) + 1);
    this.largest = Math.max(this.largest, valueBytes);
    this.step.items++;
    this.addUncounted(item);
  }

  /** For an absent key, and for the parts of a structure before the last. */
  addUncounted(item: Uint8Array): void {
    this.#waiting.push(item);
    this.waitingBytes += item.length;
  }

  /** Writes the waiting items to the file. Returns their size in bytes. */
  async flush(): Promise<number> {
    const bytes = Buffer.concat(this.#waiting);
    this.#waiting = [];
    this.waitingBytes = 0;
    this.step.bytes += bytes.length;
    if (bytes.length > 0) await this.data.append(bytes);
    return bytes.length;
  }

  /** Ends a step, and returns what it has added. */
  keep(): { readonly items: number; readonly bytes: number } {
    const { step } = this;
    this.#beginStep();
    this.data.keep();
    this.total += step.items;
    return step;
  }

  #beginStep(): void {
    this.items.clear();
    this.step = { items: 0, bytes: 0, buckets: 0 };
  }

  /** Discards what the present step has written. */
  async rewind(): Promise<void> {
    this.#waiting = [];
    this.waitingBytes = 0;
    this.#beginStep();
    await this.data.rewind();
  }
}
