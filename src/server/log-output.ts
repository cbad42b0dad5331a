/**
 * The destination of a node's log. A log that cannot be written must not end the node. So lines wait in bounded memory
 * while the file system is full or the reader of a pipe is behind, and further ones are dropped and counted.
 */
import { writeSync } from "node:fs";
import { type Logger, type LoggerOptions, pino } from "pino";
import { packedBytesOf } from "../buffers/kept-buffers.ts";

const MAX_WAITING_BYTES = 1 << 20;
const RETRY_MS = 200;

const outputs = new WeakMap<Logger, LogOutput>();

export function openLog(options: LoggerOptions, descriptor: number): Logger {
  const output = new LogOutput(descriptor, (lines) =>
    log.warn({ lines }, "lines of the log could not be written and are lost"),
  );
  const log: Logger = pino(options, output);
  outputs.set(log, output);
  return log;
}

/** Why a log of `openLog` cannot be written now. Null: it can, or it is the logger of a program. */
export function failureOf(log: Logger): string | null {
  return outputs.get(log)?.failure ?? null;
}

class LogOutput {
  failure: string | null = null;
  readonly #descriptor: number;
  readonly #onDropped: (lines: number) => void;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(descriptor: number, onDropped: (lines: number) => void) {
    this.#descriptor = descriptor;
    this.#onDropped = onDropped;
  }

  write(line: string): void {
    if (this.#waitingBytes >= MAX_WAITING_BYTES) {
      this.#dropped++;
      return;
    }
    const bytes = packedBytesOf(line, "utf8");
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#flush();
  }

  #flush(): void {
    try {
      for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
        const written = writeSync(this.#descriptor, first);
        this.#waitingBytes -= written;
        if (written === first.length) this.#waiting.shift();
        else this.#waiting[0] = first.subarray(written);
      }
    } catch (error) {
      this.failure = error instanceof Error ? error.message : String(error);
      this.#timer ??= setTimeout(() => {
        this.#timer = null;
        this.#flush();
      }, RETRY_MS).unref();
      return;
    }
    this.failure = null;
    const dropped = this.#dropped;
    this.#dropped = 0;
    if (dropped > 0) this.#onDropped(dropped);
  }
}
