/** Runs fio, the reference for all storage benchmarks: one job at a time, on one file or device. */
import { execFile, spawnSync } from "node:child_process";
import { closeSync, constants, openSync, readSync, statSync } from "node:fs";
import { open } from "node:fs/promises";
import { z } from "zod";
import { CommandError, EXIT } from "../exit.js";

export const FIO_MISSING = "fio is not installed; get it with: apt-get install fio";

export interface FioJob {
  readonly file: string;
  readonly bytes: number;
  readonly pattern: "write" | "randread" | "read";
  readonly blockBytes: number;
  readonly seconds: number;
  /** "each": fdatasync after each write. */
  readonly flush: "each" | "none";
}

export interface FioResult {
  readonly perSec: number;
  readonly bytesPerSec: number;
}

const side = z.object({ iops: z.number(), bw_bytes: z.number(), total_ios: z.number() });
const reportShape = z.object({ jobs: z.array(z.object({ read: side, write: side, error: z.number() })).min(1) });

/** The version of fio. Null: it is not installed. */
export function fioVersion(): string | null {
  const { status, stdout } = spawnSync("fio", ["--version"], { encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

const FILL_BYTES = 1 << 20;

/** Writes the whole file, because the first write into a preallocated block is slower. */
export async function prepareFile(file: string, bytes: number): Promise<void> {
  if ((statSync(file, { throwIfNoEntry: false })?.size ?? 0) >= bytes) return;
  await fill(file, bytes, 1);
}

/** Zeros the first `bytes` of a device: fio's data, or an old volume. */
export function wipeDevice(device: string, bytes: number): Promise<void> {
  return fill(device, bytes, 0);
}

/**
 * True if the kernel has claimed the device: for a file system, swap, RAID, or another program with exclusive access.
 */
export function isInUse(device: string): boolean {
  try {
    closeSync(openSync(device, constants.O_RDWR | constants.O_EXCL));
    return false;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EBUSY") return true;
    throw error;
  }
}

/** True if the device has at least this size. */
export function hasBytes(device: string, bytes: number): boolean {
  const fd = openSync(device, "r");
  try {
    return readSync(fd, Buffer.alloc(1), 0, 1, bytes - 1) === 1;
  } finally {
    closeSync(fd);
  }
}

/** Filling can take minutes. It is asynchronous, so that the process can handle signals meanwhile. */
async function fill(path: string, bytes: number, byte: number): Promise<void> {
  const file = await open(path, "w", 0o600);
  try {
    const block = Buffer.alloc(FILL_BYTES, byte);
    for (let at = 0; at < bytes; at += FILL_BYTES) await file.write(block, 0, Math.min(FILL_BYTES, bytes - at), at);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** Uses direct I/O, one operation at a time, and one thread. Throws CommandError. */
export async function runFio(job: FioJob): Promise<FioResult> {
  const args = [
    "--name=plogdb",
    `--filename=${job.file}`,
    `--size=${job.bytes}`,
    `--rw=${job.pattern}`,
    `--bs=${job.blockBytes}`,
    "--direct=1",
    "--ioengine=psync",
    "--thread",
    "--randrepeat=0",
    "--time_based",
    `--runtime=${job.seconds}`,
    "--output-format=json",
  ];
  if (job.flush === "each") args.push("--fdatasync=1");
  const text = await outputOf("fio", args);
  // fio can print notes before its report.
  const report = reportShape.parse(JSON.parse(text.slice(text.indexOf("{"))));
  const result = report.jobs[0];
  if (result === undefined || result.error !== 0) {
    throw new CommandError(EXIT.io, `fio failed on ${job.file} with error ${result?.error ?? "unknown"}`);
  }
  const { iops, bw_bytes: bytesPerSec } = job.pattern === "write" ? result.write : result.read;
  return { perSec: iops, bytesPerSec };
}

function outputOf(command: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(command, args, (error, output, errors) => {
      process.off("exit", kill);
      if (error === null) resolve(output);
      else if (error.code === "ENOENT") reject(new CommandError(EXIT.failed, FIO_MISSING));
      else
        reject(new CommandError(EXIT.io, `fio ended with ${error.code ?? "a signal"}: ${(errors || output).trim()}`));
    });
    const kill = (): boolean => child.kill();
    process.once("exit", kill);
  });
}
