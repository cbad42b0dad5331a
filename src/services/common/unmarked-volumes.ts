/** Describes the volumes for which the engine could not make the mark that reveals a copy (D47). */
import { globSync, realpathSync, statSync } from "node:fs";
import type { StoreFacts } from "../../storage/store.ts";

export function unmarkedOf(volumes: StoreFacts["volumes"]): string[] {
  return volumes.flatMap(({ path }) => {
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return [];
    const folder = `${realpathSync(path)}.mark`;
    if (globSync("[0-9]*.*", { cwd: folder }).length > 0) return [];
    return (
      `the node could not make its mark in ${folder}, so it would not notice an old copy that overwrites the volume; ` +
      "give it a writable directory with 1 MiB of free space around the volume, and start it again"
    );
  });
}
