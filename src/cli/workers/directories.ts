/** Checks that the data directories fit the number of workers. Otherwise a machine would start empty, beside its data. */
import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { workerNumbers } from "../../base/workers.ts";
import type { ServerConfig } from "../../config/index.ts";
import { countInDirectory, workerDirectory } from "../../config/workers.ts";
import { makeDirectory } from "../../storage/make-directory.ts";
import { VOLUME_FILE } from "../../storage/native/open-native.ts";
import { CommandError, EXIT } from "../../tools/common/exit.ts";

/** This folder exists until all workers have created their volumes. So an interrupted first start can be repeated. */
const FIRST_START = "first-start";

export function beginStart({ data }: Pick<ServerConfig, "data">): void {
  for (const path of data) if (countsIn(path).length === 0) makeDirectory(join(path, FIRST_START));
}

export function completeStart({ data }: Pick<ServerConfig, "data">): void {
  for (const path of data) rmSync(join(path, FIRST_START), { recursive: true, force: true });
}

export function checkDirectories({ data, workers = 1 }: Pick<ServerConfig, "data" | "workers">): void {
  for (const path of data.filter((one) => existsSync(one))) {
    if (statSync(path).isDirectory()) checkDirectory(path, workers);
    else if (workers > 1) {
      throw new CommandError(
        EXIT.usage,
        `${path} is not a directory; workers need one, so give the device a file system`,
      );
    }
  }
}

/** For each volume in the directory: the number of workers with which it was written. */
function countsIn(path: string): readonly number[] {
  return namesIn(path).flatMap((name) => {
    if (name === VOLUME_FILE) return 1;
    return existsSync(join(path, name, VOLUME_FILE)) ? (countInDirectory(name) ?? []) : [];
  });
}

function checkDirectory(path: string, workers: number): void {
  const counts = countsIn(path);
  const other = counts.find((count) => count !== workers);
  if (other !== undefined) {
    throw new CommandError(
      EXIT.data,
      `${path} was written with workers: ${other}, not ${workers}. Its data are unchanged; set the former number. To get ` +
        "another number, add machines that have it and remove the old ones: see docs/operate/machines.md",
    );
  }
  if (workers === 1 || counts.length === 0) return;
  // The workers of a machine trust each other's cluster maps, so their data must have the same origin (M14).
  const isFirstStart = existsSync(join(path, FIRST_START));
  const missing = workerNumbers(workers)
    .map((number) => workerDirectory(path, number, workers))
    .flatMap((folder) => (isFirstStart ? [folder] : [folder, join(folder, VOLUME_FILE)]))
    .find((one) => !existsSync(one));
  if (missing === undefined) return;
  const fix = "bring it back, or start the whole machine on an empty disk with plogdb cluster replace";
  throw new CommandError(EXIT.data, `${missing} is missing, but other workers have data; ${fix}`);
}

export function namesIn(path: string): readonly string[] {
  try {
    return readdirSync(path);
  } catch {
    return []; // opening the store reports a directory that cannot be used
  }
}
