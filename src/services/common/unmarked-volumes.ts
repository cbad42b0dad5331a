/** Describes the volumes for which the engine could not make the mark that reveals a copy (D47). */
import fs from "node:fs"; // an old Node must be able to link this module, to report its version
import type { StoreFacts } from "../../storage/store.ts";

export function unmarkedOf(volumes: StoreFacts["volumes"]): string[] {
  return volumes.flatMap(({ path }) => {
    if (fs.statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return [];
    const folder = `${fs.realpathSync(path)}.mark`;
    if (fs.globSync("[0-9]*.*", { cwd: folder }).length > 0) return [];
    return (
      `the node could not make its mark in ${folder}, so it would not notice an old copy that overwrites the volume; ` +
      "give it a writable directory with 1 MiB of free space around the volume, and start it again"
    );
  });
}
