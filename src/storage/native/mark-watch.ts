/** Warns of the volumes for which the engine cannot make or rename the mark that reveals a copy (D47). */
import { accessSync, constants, readdirSync, realpathSync, statSync } from "node:fs";
import { clearInterval, setInterval } from "../real-timers.ts";
import type { StoreFacts } from "../store.ts";

const CHECK_MS = 2000;

/** Calls `warn` for each such volume, now and whenever another becomes one. The result ends the watch. */
export function watchMarks(volumes: StoreFacts["volumes"], warn: (text: string) => void): () => void {
  const folders = volumes.flatMap(({ path }) =>
    statSync(path, { throwIfNoEntry: false })?.isFile() === true ? `${realpathSync(path)}.mark` : [],
  );
  let unmarked: readonly string[] = [];
  const check = (): void => {
    const before = unmarked;
    unmarked = folders.filter((folder) => !hasWorkingMark(folder));
    for (const folder of unmarked) {
      if (before.includes(folder)) continue;
      warn(
        `the node cannot write its mark in ${folder}, so it would not notice an old copy that overwrites the volume; ` +
          "give it a writable directory with 1 MiB of free space around the volume, and start it again",
      );
    }
  };
  check();
  const timer = setInterval(check, CHECK_MS);
  timer.unref();
  return () => clearInterval(timer);
}

function hasWorkingMark(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
    return readdirSync(folder).some((name) => /^\d{20}\./.test(name));
  } catch {
    return false; // the engine fails for the same reasons
  }
}
