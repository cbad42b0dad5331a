/** Creates a directory whose path a user has given, for commands and stores. */
import { closeSync, mkdirSync, openSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { syncDescriptor } from "./file-sync.ts";
import { checkNewPlace } from "./places/place.ts";

/**
 * Creates the directory, and missing ones above it, with access for the owner only. `mkdirSync` with `recursive` would
 * never return for a path in /proc. A path whose disk is evidently absent causes a StoreOpenError.
 */
export function makeDirectory(path: string): void {
  if (!isDirectory(path)) checkNewPlace(path);
  makeLevels(resolve(path));
}

function makeLevels(whole: string): void {
  if (isDirectory(whole)) return;
  if (dirname(whole) !== whole) makeLevels(dirname(whole));
  try {
    mkdirSync(whole, { mode: 0o700 });
  } catch (error) {
    if (!isDirectory(whole)) throw error; // otherwise another process has created it
  }
  flushParent(whole);
}

/** A new name survives a power cut only after a flush of the directory that contains it (fsync(2)). */
function flushParent(path: string): void {
  if (process.platform === "win32") return; // it has no flush for directories
  let parent: number | null = null;
  try {
    parent = openSync(dirname(path), "r");
    syncDescriptor(parent);
  } catch (error) {
    // No flush is possible without the right to read the parent, or where the file system has none for directories.
    if (!(error instanceof Error && "code" in error && (error.code === "EACCES" || error.code === "EINVAL")))
      throw error;
  } finally {
    if (parent !== null) closeSync(parent);
  }
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
