/** The log file of a node of `cluster up`. The node and its workers append to it, and this process keeps it bounded. */
import {
  appendFileSync,
  closeSync,
  copyFileSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readSync,
  statSync,
} from "node:fs";

const MAX_LOG_BYTES = 16 * 2 ** 20;
const CHECK_MS = 1000;
const TAIL_BYTES = 64 * 1024;

export class NodeLog {
  /** For appending. */
  readonly descriptor: number;
  readonly #file: string;
  readonly #timer: NodeJS.Timeout;
  /** Where the lines of this start begin. */
  #start = 0;

  constructor(file: string) {
    this.#file = file;
    this.descriptor = openSync(file, "a+", 0o600);
    this.#rotate();
    this.#start = fstatSync(this.descriptor).size;
    this.#timer = setInterval(() => this.#rotate(), CHECK_MS).unref();
  }

  /** Returns the end of what was written since the start. */
  close(): string {
    clearInterval(this.#timer);
    const tail = this.#readFrom(Math.max(this.#start, fstatSync(this.descriptor).size - TAIL_BYTES));
    closeSync(this.descriptor);
    return tail.toString("utf8");
  }

  /** The writers keep their descriptor, so the file is copied and emptied, and not renamed. */
  #rotate(): void {
    if (fstatSync(this.descriptor).size <= MAX_LOG_BYTES) return;
    const older = `${this.#file}.1`;
    try {
      copyFileSync(this.#file, older);
      appendFileSync(older, this.#readFrom(statSync(older).size)); // what was written during the copy
    } catch {
      return; // without space for the copy, the log stays whole, and the next check tries again
    }
    ftruncateSync(this.descriptor);
    this.#start = 0;
  }

  #readFrom(position: number): Buffer {
    const bytes = Buffer.alloc(Math.max(0, fstatSync(this.descriptor).size - position));
    return bytes.subarray(0, readSync(this.descriptor, bytes, 0, bytes.length, position));
  }
}
