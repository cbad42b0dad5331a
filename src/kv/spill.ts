/** Files without a name, for the replaced values of snapshots. The system frees them when they close or the process ends. */
import { randomUUID } from "node:crypto";
import { closeSync, openSync, readSync, unlinkSync, writevSync } from "node:fs";
import { join } from "node:path";
import { StoreError } from "../storage/errors.ts";

/** A file takes no further values beyond this size. It is freed as a whole, when none of its values is needed. */
const FILE_BYTES = 256 << 20;

interface SpillFile {
  /** Null once it is closed. */
  descriptor: number | null;
  bytes: number;
}

export class SpilledValue {
  readonly file: SpillFile;
  readonly #offset: number;
  readonly #length: number;

  constructor(file: SpillFile, length: number) {
    this.file = file;
    this.#offset = file.bytes;
    this.#length = length;
    file.bytes += length;
  }

  read(): Uint8Array {
    const [{ descriptor }, bytes] = [this.file, new Uint8Array(this.#length)];
    if (descriptor === null) throw new StoreError("closed", "the snapshot or transaction has ended");
    const failure = "a value of the snapshot could not be read from `snapshotDirectory`";
    try {
      if (bytes.length === 0 || readSync(descriptor, bytes, 0, bytes.length, this.#offset) === bytes.length)
        return bytes;
    } catch (error) {
      throw new StoreError("io", failure, error);
    }
    throw new StoreError("io", failure);
  }
}

export class Spill {
  readonly #directory: string;
  #files: SpillFile[] = [];

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Null: the directory did not take all of them. */
  write(values: readonly Uint8Array[]): SpilledValue[] | null {
    if (values.length === 0) return [];
    try {
      const last = this.#files.at(-1);
      const file = last !== undefined && last.bytes < FILE_BYTES ? last : this.#create();
      const bytes = values.reduce((sum, { length }) => sum + length, 0);
      if (writevSync(file.descriptor ?? -1, values, file.bytes) < bytes) return null;
      return values.map(({ length }) => new SpilledValue(file, length));
    } catch (error) {
      if (error instanceof Error && "syscall" in error) return null;
      throw error;
    }
  }

  keepOnly(needed: ReadonlySet<SpillFile>): void {
    for (const file of this.#files.filter((one) => !needed.has(one))) {
      closeSync(file.descriptor ?? -1);
      file.descriptor = null;
    }
    this.#files = this.#files.filter((file) => needed.has(file));
  }

  #create(): SpillFile {
    const path = join(this.#directory, `.plogdb-snapshot-${randomUUID()}`);
    const file = { descriptor: openSync(path, "wx+", 0o600), bytes: 0 };
    this.#files.push(file);
    unlinkSync(path);
    return file;
  }
}
