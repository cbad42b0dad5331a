/** The places to which the disk tools write, and the guards that protect other data there. */
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  mkdtempSync,
  openSync,
  readSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { formatSize } from "../../config/index.ts";
import { makeDirectory } from "../../storage/make-directory.ts";
import { CommandError, EXIT } from "../common/exit.ts";
import { diskAt, HOST_MANAGED, zonesOf } from "../../storage/places/disks.ts";
import { mountOf, realPlaceOf } from "../../storage/places/mounts.ts";
import { contentOf, doubtOf, mistakeAt } from "../../storage/places/place.ts";
import { visible } from "../common/output.ts";

export interface Consent {
  readonly destroy?: boolean;
}

const HEAD_BYTES = 4096;

export function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Error && "code" in error && codes.includes(String(error.code));
}

export function usage(message: string): never {
  throw new CommandError(EXIT.usage, message);
}

export function isBlockDevice(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isBlockDevice() === true;
}

/** A name that consists of dots would tell the reader of a report nothing. */
export function spelledOut(path: string): string {
  return /^[./]+$/.test(path) ? resolve(path) : path;
}

/** A mistyped name must not get the verdict of the disk above it. */
function checkDirectory(path: string): void {
  const place = realPlaceOf(path);
  const [mistake, doubt, exists] = [mistakeAt(path), doubtOf(place), existsSync(path)];
  if (mistake !== null) usage(mistake);
  if (doubt !== null && !exists) usage(`there is no ${path}, and ${doubt}. To test that one, create the directory`);
  if (doubt !== null) process.stderr.write(`plogdb: ${visible(doubt)}\n`);
  if (exists) return;
  const { type, point } = mountOf(place);
  process.stderr.write(
    `plogdb: ${visible(`${path} does not exist, and is created on the ${type} file system of ${point}`)}\n`,
  );
}

/** Refuses all but a directory, present or not, and an unused block device of this size that may be overwritten. */
export function checkTarget(path: string, bytes: number, { destroy }: Consent): void {
  const facts = statSync(path, { throwIfNoEntry: false });
  if (facts === undefined || facts.isDirectory()) {
    checkDirectory(path);
    return;
  }
  if (!facts.isBlockDevice()) usage(`--dir ${path}: use a directory or a block device`);
  if (zonesOf(diskAt(path)) === "host-managed") usage(`${path} is ${HOST_MANAGED}; plogdb cannot use it`);
  if (destroy !== true)
    usage(
      `${path} is a block device that contains ${contentOf(path).description}; everything on it would be lost: add --destroy`,
    );
  const fd = openTarget(path, constants.O_RDWR);
  try {
    if (readSync(fd, Buffer.alloc(1), 0, 1, bytes - 1) !== 1)
      usage(`${path} is smaller than --size ${formatSize(bytes)}`);
  } finally {
    closeSync(fd);
  }
}

/** Opens a file, or claims a block device. */
export function openTarget(path: string, flags: number): number {
  try {
    return openSync(path, isBlockDevice(path) ? (flags & ~constants.O_CREAT) | constants.O_EXCL : flags, 0o600);
  } catch (error) {
    if (!hasCode(error, "EBUSY")) throw error;
    throw new CommandError(EXIT.data, `${path} is in use (mounted, swap or RAID); nothing was written`);
  }
}

/** Opens for direct I/O, unless the file system refuses that. */
export function openDirect(path: string, flags: number): { readonly fd: number; readonly direct: boolean } {
  try {
    return { fd: openTarget(path, flags | constants.O_DIRECT), direct: true };
  } catch (error) {
    if (!hasCode(error, "EINVAL")) throw error;
    return { fd: openTarget(path, flags), direct: false };
  }
}

/** Creates a directory that is deleted at the end of the process, unless SIGKILL ends it. */
export function temporaryIn(dir: string): string {
  makeDirectory(dir);
  const home = mkdtempSync(join(dir, "plogdb-bench-disk-"));
  process.once("exit", () => rmSync(home, { recursive: true, force: true, maxRetries: 3 }));
  return home;
}

/**
 * Refuses a file for results before the work begins, if it cannot be written or holds other data. `ours` matches the
 * beginning of an earlier result.
 */
export function checkResultFile(flag: string, path: string, ours: RegExp, { destroy }: Consent): void {
  const facts = statSync(path, { throwIfNoEntry: false });
  if (facts?.isDirectory() === true || facts?.isBlockDevice() === true) usage(`${flag} ${path}: name a file`);
  const mistake = facts === undefined ? mistakeAt(path) : null;
  if (mistake !== null) usage(`${flag}: ${mistake}`);
  if (!existsSync(dirname(path))) usage(`${flag} ${path}: there is no directory ${dirname(path)}`);
  accessSync(facts === undefined ? dirname(path) : path, constants.W_OK);
  if (facts === undefined || facts.size === 0 || destroy === true) return;
  const fd = openSync(path, "r");
  const head = Buffer.alloc(HEAD_BYTES);
  readSync(fd, head);
  closeSync(fd);
  if (!ours.test(head.toString())) usage(`${flag} ${path} holds other data; name another file`);
}
