/** Bytes that are needed again soon. The first megabytes stay in memory, and the rest goes to a file without a name. */
import { randomUUID } from "node:crypto";
import { appendFileSync, closeSync, openSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";

const MEMORY_BYTES = 4 << 20;

export type Spooled = Uint8Array | { readonly at: number; readonly length: number };

export class Spool {
  readonly #directory: string;
  #file: number | null = null;
  #memoryBytes = 0;
  #fileBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Keeps a copy. */
  put(bytes: Uint8Array): Spooled {
    const { length } = bytes;
    if (this.#memoryBytes + length <= MEMORY_BYTES) {
      this.#memoryBytes += length;
      return new Uint8Array(bytes);
    }
    appendFileSync(this.#open(), bytes);
    this.#fileBytes += length;
    return { at: this.#fileBytes - length, length };
  }

  get(spooled: Spooled): Uint8Array {
    if (spooled instanceof Uint8Array) return spooled;
    const bytes = new Uint8Array(spooled.length);
    if (readSync(this.#open(), bytes, 0, bytes.length, spooled.at) === bytes.length) return bytes;
    throw new Error(`a temporary file in ${this.#directory} was cut off`);
  }

  close(): void {
    if (this.#file !== null) closeSync(this.#file);
    this.#file = null;
  }

  #open(): number {
    if (this.#file !== null) return this.#file;
    const path = join(this.#directory, `${randomUUID()}.spool`);
    this.#file = openSync(path, "ax+", 0o600);
    rmSync(path);
    return this.#file;
  }
}
