/** The file of one stream of a verifying job: timed reads, writes and flushes, several at a time. */
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { alignedBuffer } from "../crash/block-file.js";
import { BLOCK_BYTES } from "../crash/blocks.js";
import type { PlainJob } from "../measure/jobs.js";
import type { Operation } from "../measure/results.js";
import { hasCode } from "../target.js";
import type { Block, Sequence } from "./sequence.js";
import { flushFolderOf } from "./state.js";

export type Timed = <T>(operation: Operation, bytes: number, call: () => Promise<T>) => Promise<T>;

export class JobIo {
  /** Direct I/O was refused. */
  usesCache = false;
  readonly #path: string;
  readonly #sequence: Sequence;
  readonly #timed: Timed;
  /** One for each caller. */
  readonly #buffers: Buffer[];
  readonly #files = new Map<number, Promise<FileHandle>>();
  readonly #job: PlainJob;

  constructor(path: string, job: PlainJob, sequence: Sequence, timed: Timed) {
    this.#path = path;
    this.#job = job;
    this.#sequence = sequence;
    this.#timed = timed;
    const length = job.callers / job.shares.length;
    const bytes = Math.ceil(Math.max(...sequence.geometry.sizes) / BLOCK_BYTES) * BLOCK_BYTES;
    const memory = alignedBuffer(length * bytes);
    this.#buffers = Array.from({ length }, (_, i) => memory.subarray(i * bytes, (i + 1) * bytes));
  }

  #open(flags: number): Promise<FileHandle> {
    const file = this.#files.get(flags) ?? open(this.#path, flags, 0o600);
    this.#files.set(flags, file);
    return file;
  }

  #writer(): Promise<FileHandle> {
    const { direct, openFlags = 0 } = this.#job;
    return this.#open(constants.O_RDWR | constants.O_CREAT | (direct ? constants.O_DIRECT : 0) | openFlags);
  }

  /** Makes the name of a new file durable. */
  async create(): Promise<void> {
    if ((await (await this.#writer()).stat()).isFile()) await flushFolderOf(this.#path);
  }

  /** Visits the serials from `from` to below `to`, until `isOver`. Returns the first one that it has not visited. */
  async each(
    from: number,
    to: number,
    isOver: () => boolean,
    visit: (block: Block, buffer: Buffer) => Promise<void>,
  ): Promise<number> {
    const errors: unknown[] = [];
    let next = from;
    const call = async (buffer: Buffer): Promise<void> => {
      while (next < to && errors.length === 0 && !isOver()) await visit(this.#sequence.at(next++), buffer);
    };
    await Promise.all(this.#buffers.map((buffer) => call(buffer).catch((error: unknown) => errors.push(error))));
    if (errors.length > 0) throw errors[0];
    return next;
  }

  async write({ offset, bytes }: Block, buffer: Buffer): Promise<void> {
    const file = await this.#writer();
    await this.#timed("write", bytes, async () => {
      for (let at = 0; at < bytes; ) at += (await file.write(buffer, at, bytes - at, offset + at)).bytesWritten;
    });
  }

  async flush(what: "all" | "data"): Promise<void> {
    const file = await this.#writer();
    await this.#timed("flush", 0, () => (what === "all" ? file.sync() : file.datasync()));
  }

  /** Also a buffered job reads directly: the page cache would hide what the disk holds. */
  async read(block: Block, buffer: Buffer): Promise<Buffer | "unreadable" | "beyond the end"> {
    const isDirect = !this.usesCache;
    try {
      const file = await this.#open(constants.O_RDONLY | (isDirect ? constants.O_DIRECT : 0));
      const { bytesRead } = await this.#timed("read", block.bytes, () =>
        file.read(buffer, 0, block.bytes, block.offset),
      );
      return bytesRead < block.bytes ? "beyond the end" : buffer.subarray(0, block.bytes);
    } catch (error) {
      if (hasCode(error, "EIO", "ENODATA", "EILSEQ")) return "unreadable";
      if (!isDirect || !hasCode(error, "EINVAL")) throw error;
      this.usesCache = true;
      return this.read(block, buffer);
    }
  }

  async close(): Promise<void> {
    for (const file of await Promise.allSettled(this.#files.values()))
      if (file.status === "fulfilled") await file.value.close();
  }
}
