/** The file of one stream of a verifying job: timed reads, writes and flushes, several at a time. */
import { closeSync, constants, fstatSync, openSync } from "node:fs";
import { constants as system } from "node:os";
import { failureOf } from "../measure/failures.ts";
import { ignoredErrors } from "../measure/ignored-errors.ts";
import type { PlainJob } from "../measure/jobs.ts";
import type { Operation } from "../measure/results.ts";
import { hasCode } from "../target.ts";
import { Callers, type Ended } from "./callers.ts";
import type { Content, Reading, Version } from "./sectors.ts";
import type { Block, Sequence } from "./sequence.ts";
import { flushFolderOf } from "./state.ts";

export type OnCall = (operation: Operation, block: Block, ended: Ended) => void;

/** What `each` does with the blocks. */
export interface Visit {
  /** Calls `read` or `write`. */
  readonly begin: (block: Block) => void;
  readonly isOver: () => boolean;
  /** The time until the next block is due. Once it is 0, that block begins. */
  readonly dueInMs?: () => number;
  /** The end of a call can add others, which must come before the next block. */
  readonly followsUp?: boolean;
}

const { EILSEQ, EINVAL, EIO, ENODATA } = system.errno;
const NO_BLOCK: Block = { serial: Infinity, pass: 0, offset: 0, bytes: 0 };
/** So many calls wait for the threads, so that a disk is never idle while Node's thread serves the others. */
const CALLS_AHEAD = 256;
/** A slow rate must not delay the end of a job. */
const LONGEST_WAIT_MS = 50;

export class JobIo {
  /** Direct I/O was refused. */
  usesCache = false;
  readonly #path: string;
  readonly #sequence: Sequence;
  readonly #onCall: OnCall;
  readonly #depth: number;
  readonly #callers: Callers;
  /** By their flags. */
  readonly #fds = new Map<number, number>();
  readonly #job: PlainJob;
  readonly #ignoredWriteErrors: readonly number[];

  constructor(path: string, job: PlainJob, content: Content, sequence: Sequence, onCall: OnCall) {
    this.#path = path;
    this.#job = job;
    this.#sequence = sequence;
    this.#onCall = onCall;
    this.#ignoredWriteErrors = ignoredErrors(job.options ?? {}, "write") ?? [];
    this.#depth = job.callers / job.shares.length;
    this.#callers = new Callers(content, Math.max(...sequence.geometry.sizes), this.#depth);
  }

  #open(flags: number): number {
    return this.#fds.getOrInsertComputed(flags, () => openSync(this.#path, flags, 0o600));
  }

  #writer(): number {
    const { direct, openFlags = 0 } = this.#job;
    return this.#open(constants.O_RDWR | constants.O_CREAT | (direct ? constants.O_DIRECT : 0) | openFlags);
  }

  /** Also a buffered job reads directly: the page cache would hide what the disk holds. */
  #reader(): number {
    try {
      if (!this.usesCache) return this.#open(constants.O_RDONLY | constants.O_DIRECT);
    } catch (error) {
      if (!hasCode(error, "EINVAL")) throw error;
      this.usesCache = true;
    }
    return this.#open(constants.O_RDONLY);
  }

  /** Makes the name of a new file durable. */
  async create(): Promise<void> {
    if (fstatSync(this.#writer()).isFile()) await flushFolderOf(this.#path);
  }

  /** Visits the serials from `from` to below `to`, until `isOver`. Returns the first one that it has not visited. */
  async each(from: number, to: number, { begin, isOver, dueInMs, followsUp = false }: Visit): Promise<number> {
    const callers = this.#callers;
    const most = this.#depth + (followsUp ? 0 : CALLS_AHEAD);
    let next = from;
    while (callers.errors.length === 0 && !isOver() && (next < to || callers.pending > 0)) {
      let ms = 0;
      while (next < to && callers.pending < most) {
        ms = dueInMs?.() ?? 0;
        if (ms > 0) break;
        begin(this.#sequence.at(next++));
      }
      await callers.wait(ms > 0 ? Math.min(ms, LONGEST_WAIT_MS) : Infinity);
    }
    if (!followsUp) next = Math.min(next, ...callers.withdraw().map(({ serial }) => serial));
    await this.settle();
    return next;
  }

  /** Waits for the end of all calls, and throws the first error. */
  async settle(): Promise<void> {
    const callers = this.#callers;
    while (callers.pending > 0) await callers.wait();
    if (callers.errors.length > 0) throw callers.errors[0];
  }

  write(block: Block, version: Version, onDone: () => void): void {
    const onEnd = (ended: Ended): void => {
      const { error } = ended;
      this.#onCall("write", block, ended);
      if (error !== 0 && !this.#ignoredWriteErrors.includes(error)) throw failureOf("write", this.#path, block, error);
      onDone();
    };
    this.#callers.add({ kind: "write", fd: this.#writer(), block, version, onEnd });
  }

  flush(what: "all" | "data", onDone: () => void): void {
    const onEnd = (ended: Ended): void => {
      this.#onCall("flush", NO_BLOCK, ended);
      if (ended.error !== 0) throw failureOf("flush", this.#path, NO_BLOCK, ended.error);
      onDone();
    };
    this.#callers.add({ kind: what === "all" ? "fsync" : "fdatasync", fd: this.#writer(), block: NO_BLOCK, onEnd });
  }

  read(block: Block, onDone: (reading: Reading) => void): void {
    const fd = this.#reader();
    const isDirect = !this.usesCache;
    const onEnd = (ended: Ended): void => {
      const { error, reading } = ended;
      if (error === EINVAL && isDirect) {
        this.usesCache = true;
        this.read(block, onDone);
        return;
      }
      this.#onCall("read", block, ended);
      if (error === EIO || error === ENODATA || error === EILSEQ) onDone("unreadable");
      else if (error !== 0) throw failureOf("read", this.#path, block, error);
      else onDone(Buffer.isBuffer(reading) && reading.length < block.bytes ? "beyond the end" : reading);
    };
    this.#callers.add({ kind: "read", fd, block, onEnd });
  }

  /** No call may outlast its descriptor. */
  async close(): Promise<void> {
    this.#callers.withdraw();
    await this.settle().catch(() => undefined);
    this.#callers.close();
    for (const fd of this.#fds.values()) closeSync(fd);
  }
}
