// Runs before each file of tests. Gives all properties of fast-check the seed of the run, which only long forms draw, and adds
// to each of their failures how to repeat it.
import { relative } from "node:path";
import * as fc from "fast-check";
import { afterEach } from "vitest";
import { LONG, SEED } from "../cluster.mjs";

fc.configureGlobal({ seed: SEED });

afterEach(({ task }) => {
  for (const error of task.result?.errors ?? []) {
    const seed = /\{ seed: (-?\d+)/.exec(error.message)?.[1];
    const command = `npx vitest run ${relative(".", task.file.filepath)}`;
    if (seed !== undefined) error.message += `\nagain: ${LONG ? "PLOGDB_LONG=1 " : ""}PLOGDB_SEED=${seed} ${command}`;
  }
});
