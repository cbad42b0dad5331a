/**
 * Overwrites as much of a device as a new store needs. Whether that is allowed is the caller's decision. While the work is
 * incomplete, a marker in the first block keeps stores away: the device could look empty, and still have other data.
 */
import { type FileHandle, open } from "node:fs/promises";
import { loadAddon } from "../../storage/native/addon.ts";
import type { FoundVolume } from "../../storage/native/disk-tools.ts";
import { CommandError, EXIT } from "../common/exit.ts";
import { bytesAt } from "./measure/places.ts";
import { Progress } from "./progress.ts";
import { usage } from "./target.ts";

/** Bytes, without `to`. */
export interface Range {
  readonly from: number;
  readonly to: number;
}

/** Connects the work with the user. */
export interface Erasing {
  readonly isStopped: () => boolean;
  readonly onProgress: (share: number) => void;
}

export const BLOCK_BYTES = 4096;
/** The extents of a volume with at least SMALL_BYTES. Smaller volumes have extents of any size (D1). */
const EXTENT_BYTES = 64 << 20;
const SMALL_BYTES = 64 * EXTENT_BYTES;
/** A store takes an extent for unused if it begins and ends with zeros. */
export const EDGE_BYTES = 128 << 10;
/** An HDD writes so much in about the time of a seek. */
const ZEROS = Buffer.alloc(1 << 20);
/** So that a stop does not wait for much unwritten data. */
const WRITES_PER_SYNC = 64;
const MARKER = Buffer.alloc(BLOCK_BYTES, "This disk is erased in part. Run plogdb erase.\n");

export function sizeOf(path: string): number {
  return bytesAt(path) ?? usage(`the size of ${path} is unknown; nothing was written`);
}

/** The places by which a store decides that a device of `size` is empty. */
export function samplesOf(size: number): Range[] {
  const bounds = loadAddon().contentSamples(size);
  return Array.from({ length: bounds.length / 2 }, (_, i) => ({
    from: bounds[2 * i] ?? 0,
    to: bounds[2 * i + 1] ?? 0,
  }));
}

/** The places that must be zero in the extents within `bytes`. */
export function edgesOf(bytes: number): Range[] {
  const edges = [{ from: 0, to: Math.min(bytes, SMALL_BYTES) }];
  for (let edge = SMALL_BYTES; edge <= bytes; edge += EXTENT_BYTES)
    edges.push({ from: edge - EDGE_BYTES, to: Math.min(bytes, edge + EDGE_BYTES) });
  return edges;
}

/** What a store with volumes of `bytes` finds. */
export function volumeOn(device: string, bytes: number): FoundVolume | undefined {
  return loadAddon().inspectVolumes([device], bytes, "").volumes[0];
}

/** In the order of their offsets, without the first block, and each within the length of ZEROS. */
function writesFor(ranges: readonly Range[]): Range[] {
  const writes: Range[] = [];
  let done = BLOCK_BYTES;
  for (const { from, to } of ranges.toSorted((a, b) => a.from - b.from)) {
    for (let at = Math.max(from, done); at < to; at = done) {
      const last = writes.at(-1);
      const joins = last?.to === at && at - last.from < ZEROS.length;
      const start = joins ? last.from : at;
      done = Math.min(to, start + ZEROS.length);
      writes[writes.length - Number(joins)] = { from: start, to: done };
    }
  }
  return writes;
}

async function writeDurably(file: FileHandle, path: string, ranges: readonly Range[], content = ZEROS): Promise<void> {
  try {
    for (const { from, to } of ranges)
      for (let at = from; at < to;) at += (await file.write(content, at - from, to - at, at)).bytesWritten;
    await file.datasync();
  } catch (error) {
    const where = `between the bytes ${ranges[0]?.from} and ${ranges.at(-1)?.to}`;
    throw new CommandError(EXIT.io, `${path} cannot be erased ${where}: ${error instanceof Error && error.message}`);
  }
}

export interface Erasure {
  readonly path: string;
  /** Of the device or file. */
  readonly size: number;
  /** Its superblocks go first, so that a volume that is erased in part never opens. */
  readonly volume: FoundVolume | undefined;
}

function firstBlockOf(size: number): Range[] {
  return [{ from: 0, to: Math.min(size, BLOCK_BYTES) }];
}

/** After this, no store accepts the device. */
export async function markAsUsed({ path, size, volume }: Erasure): Promise<void> {
  const superblocks = (volume?.format?.superblocks ?? []).map((from) => ({ from, to: from + BLOCK_BYTES }));
  const file = await open(path, "r+");
  try {
    await writeDurably(file, path, firstBlockOf(size), MARKER);
    await writeDurably(file, path, writesFor(superblocks.filter(({ to }) => to <= size)));
  } finally {
    await file.close();
  }
}

/** Zeros the ranges and the first block. Throws if it is stopped. */
export async function eraseRanges(erasure: Erasure, ranges: readonly Range[], erasing: Erasing): Promise<void> {
  const { path, size } = erasure;
  const writes = writesFor(ranges.map(({ from, to }) => ({ from, to: Math.min(to, size) })));
  await markAsUsed(erasure);
  const file = await open(path, "r+");
  try {
    for (let done = 0; done < writes.length; done += WRITES_PER_SYNC) {
      erasing.onProgress(done / writes.length);
      if (erasing.isStopped())
        throw new CommandError(
          EXIT.failed,
          `stopped: ${path} is erased in part, so no store accepts it; run plogdb erase before you use it for one`,
        );
      await writeDurably(file, path, writes.slice(done, done + WRITES_PER_SYNC));
    }
    await writeDurably(file, path, firstBlockOf(size));
    erasing.onProgress(1);
  } finally {
    await file.close();
  }
}

/**
 * Makes a device fit for a new volume of `bytes`, and zeros `more` too. If it holds a volume, that costs only what the
 * volume has used (D38).
 */
export async function clearForVolume(
  path: string,
  bytes: number,
  erasing: Erasing,
  more: readonly Range[] = [],
): Promise<void> {
  const size = sizeOf(path);
  const volume = volumeOn(path, bytes);
  const ranges = [...edgesOf(volume?.format?.reachBytes ?? bytes), ...samplesOf(size), ...more];
  await eraseRanges({ path, size, volume }, ranges, erasing);
  if (volume?.format === undefined) return;
  const left = volumeOn(path, bytes);
  if (left?.refusal !== null || left.format !== undefined)
    await eraseRanges({ path, size, volume: left }, edgesOf(bytes), erasing);
}

/** Shows the progress of the slowest part. Each call of `newPart` adds one. */
export async function withProgress<Result>(
  what: string,
  isStopped: () => boolean,
  work: (newPart: () => Erasing) => Promise<Result>,
): Promise<Result> {
  const progress = new Progress(1, "lines");
  const shares: number[] = [];
  const newPart = (): Erasing => {
    const part = shares.push(0) - 1;
    const onProgress = (share: number): void => {
      shares[part] = share;
      progress.show(what, Math.min(...shares));
    };
    return { isStopped, onProgress };
  };
  return work(newPart).finally(() => progress.end());
}
