/** Overwrites as much of a device as a new store needs. Whether that is allowed is the caller's decision. */
import { closeSync, fsyncSync, openSync, writeSync } from "node:fs";
import { loadAddon } from "../../storage/native/addon.js";
import type { FoundVolume } from "../../storage/native/disk-tools.js";
import { CommandError, EXIT } from "../common/exit.js";

const BLOCK_BYTES = 4096;
/** The extents of a volume with at least SMALL_BYTES. Smaller volumes have extents of any size (D1). */
const EXTENT_BYTES = 64 << 20;
export const SMALL_BYTES = 64 * EXTENT_BYTES;
/** A store takes an extent for unused if it begins and ends with zeros. */
const EDGE_BYTES = 128 << 10;
const ZEROS = Buffer.alloc(1 << 20);

function writeZeros(fd: number, from: number, until: number): void {
  for (let at = from; at < until; ) at += writeSync(fd, ZEROS, 0, Math.min(ZEROS.length, until - at), at);
}

function volumeOn(device: string, bytes: number): FoundVolume | undefined {
  return loadAddon().inspectVolumes([device], bytes, "").volumes[0];
}

/** Erases the extents within `bytes`, and all labels and samples by which a store would find other data. */
export function eraseExtents(fd: number, path: string, bytes: number): void {
  writeZeros(fd, 0, Math.min(bytes, SMALL_BYTES));
  for (let edge = SMALL_BYTES; edge <= bytes; edge += EXTENT_BYTES)
    writeZeros(fd, edge - EDGE_BYTES, Math.min(bytes, edge + EDGE_BYTES));
  if (!loadAddon().eraseContent(fd)) throw new CommandError(EXIT.io, `${path} cannot be erased: a write has failed`);
}

/** They go first, so that a volume that is erased in part never opens. Returns the bytes that the volume can have used (D38). */
function eraseSuperblocks(fd: number, volume: FoundVolume | undefined): number {
  for (const at of volume?.format?.superblocks ?? []) writeZeros(fd, at, at + BLOCK_BYTES);
  fsyncSync(fd);
  return volume?.format?.reachBytes ?? 0;
}

function withDevice(device: string, work: (fd: number) => void): void {
  const fd = openSync(device, "r+");
  try {
    work(fd);
  } finally {
    closeSync(fd);
  }
}

/** Makes a device fit for a new volume of `bytes`. If it holds a volume, that costs only what the volume has used. */
export function clearForVolume(device: string, bytes: number): void {
  withDevice(device, (fd) => {
    eraseExtents(fd, device, eraseSuperblocks(fd, volumeOn(device, bytes)));
    const left = volumeOn(device, bytes);
    if (left?.refusal !== null || left.format !== undefined) eraseExtents(fd, device, bytes);
  });
}

/**
 * Zeros the used part of a device at the end of the process: the first `plainBytes`, and what a store of `bytes` has used.
 * A node would refuse a device with the test's data.
 */
export function wipeAtExit(device: string, bytes: number, plainBytes: () => number): void {
  process.once("exit", () =>
    withDevice(device, (fd) => {
      const storeBytes = Math.min(bytes, eraseSuperblocks(fd, volumeOn(device, bytes)));
      writeZeros(fd, 0, Math.max(plainBytes(), storeBytes, bytes <= SMALL_BYTES ? bytes : 0));
      eraseExtents(fd, device, 0);
    }),
  );
}
