/** Prepares files and devices for jobs. A block that was never written is slower to write and faster to read. */
import { randomFillSync } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { dirname } from "node:path";
import { Random } from "../../../base/random.ts";
import { makeDirectory } from "../../../storage/make-directory.ts";
import { loadAddon } from "../../../storage/native/addon.ts";
import type { Control, Options, Region } from "./jobs.ts";
import type { JobFile } from "./places.ts";
import { CHUNK_BYTES, contentOf } from "./plain-options.ts";

const SAMPLES = 100;
const SAMPLE_BYTES = 4096;
const FILL_BYTES = 1 << 20;
/** So that a stop does not wait for much unwritten data. */
const FLUSH_EVERY_BYTES = 64 * FILL_BYTES;

/** Adds the place of a failed call to its error. */
function locate(from: number, to: number): (error: unknown) => never {
  return (error) => {
    if (error instanceof Error) error.message += `, between the bytes ${from} and ${to}`;
    throw error;
  };
}

async function writeRange(
  file: FileHandle,
  from: number,
  to: number,
  options?: Options,
  control?: Control,
): Promise<void> {
  const { noiseBytes, filler } = contentOf(options);
  const fixed = Buffer.alloc(Math.min(FILL_BYTES, to), Buffer.from(filler));
  const block = Buffer.from(fixed);
  let at = from;
  while (at < to && control?.isStopped() !== true) {
    if (noiseBytes > 0) randomFillSync(block);
    for (let i = noiseBytes; noiseBytes % CHUNK_BYTES > 0 && i < block.length; i += CHUNK_BYTES)
      fixed.copy(block, i, i, i - noiseBytes + CHUNK_BYTES);
    const end = Math.min(at + block.length, to);
    at += (await file.write(block, 0, end - at, at).catch(locate(at, end))).bytesWritten;
    if ((at - from) % FLUSH_EVERY_BYTES === 0) await file.datasync().catch(locate(at - FLUSH_EVERY_BYTES, at));
    control?.onProgress(at / to);
  }
  await file.sync().catch(locate(at - ((at - from) % FLUSH_EVERY_BYTES), at));
  loadAddon().dropCache(file.fd);
}

/** Writes random data to the first `bytes` of a file or device. */
export async function fill(path: string, bytes: number): Promise<void> {
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  await writeRange(file, 0, bytes).finally(() => file.close());
}

/** Extends the file at `path`, and keeps what it contains. */
export async function layOut(path: string, { layout, uses }: JobFile, control: Control): Promise<void> {
  if (layout === null) return;
  const { how, bytes, job } = layout;
  makeDirectory(dirname(path));
  const file = await open(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    const facts = await file.stat();
    if (facts.size >= bytes || how === "grown") return;
    if (how === "sparse") {
      await file.truncate(bytes);
      return;
    }
    const allocates = facts.isFile() && !/^(0|none|truncate)$/.test(job.options?.fallocate ?? "");
    const isAllocated = allocates && loadAddon().allocate(file.fd, bytes);
    // Where the file system cannot allocate, a later reader must still find the whole file.
    if (
      how === "written" ||
      (!isAllocated && uses.some((use) => use.job.readShare > 0 && use.job.verifying === undefined))
    )
      await writeRange(file, facts.size, bytes, job.options, control);
  } finally {
    await file.close();
  }
}

/** Estimates the share of the regions that reads as zeros, as holes and discarded blocks do. */
export async function emptyShareOf(regions: readonly Region[]): Promise<number> {
  const [sample, random, sampled] = [Buffer.alloc(SAMPLE_BYTES), new Random(1), regions.slice(0, SAMPLES)];
  let empty = 0;
  for (const [first, { path, offset, bytes }] of sampled.entries()) {
    const file = await open(path, "r");
    try {
      for (let i = first; i < SAMPLES; i += sampled.length) {
        const within = Math.floor(((i + random.next32() / 2 ** 32) * bytes) / SAMPLES / SAMPLE_BYTES) * SAMPLE_BYTES;
        await file.read(sample.fill(0), 0, SAMPLE_BYTES, offset + within);
        if (sample.every((byte) => byte === 0)) empty++;
      }
    } finally {
      await file.close();
    }
  }
  return empty / SAMPLES;
}
