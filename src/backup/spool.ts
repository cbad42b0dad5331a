/** Bytes that are needed again soon. The latest megabytes stay in memory, and the rest goes to a file without a name. */
import { randomUUID } from "node:crypto";
import { appendFileSync, closeSync, openSync, readSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ByteWriter } from "../base/cursor.ts";

const MEMORY_BYTES = 4 << 20;

/** The bytes of one `put`, or a part of them. */
export interface Spooled {
  readonly at: number;
  readonly length: number;
}

export class Spool {
  readonly #directory: string;
  /** What follows the content of the file. */
  readonly #tail = new ByteWriter();
  #file: number | null = null;
  #fileBytes = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Keeps a copy. */
  put(bytes: Uint8Array): Spooled {
    const at = this.#fileBytes + this.#tail.length;
    if (this.#tail.length + bytes.length <= MEMORY_BYTES) this.#tail.bytes(bytes);
    else {
      appendFileSync(this.#open(), this.#tail.view());
      appendFileSync(this.#open(), bytes);
      this.#tail.reset();
      this.#fileBytes = at + bytes.length;
    }
    return { at, length: bytes.length };
  }

  /** Returns a copy. */
  get({ at, length }: Spooled): Buffer {
    const bytes = Buffer.allocUnsafe(length);
    const inTail = at - this.#fileBytes;
    if (inTail >= 0) bytes.set(this.#tail.view().subarray(inTail, inTail + length));
    else if (readSync(this.#open(), bytes, 0, length, at) !== length)
      throw new Error(`a temporary file in ${this.#directory} was cut off`);
    return bytes;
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
