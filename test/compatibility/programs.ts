// The compiled program of the previous release, which write-volumes.mjs has recorded.
import { spawnSync } from "node:child_process";
import { existsSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { RELEASES } from "../../src/base/levels.js";
import { temporaryDirectory } from "../support/temporary-directory.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
export const PREVIOUS = RELEASES[0].version;
const ARCHIVE = fileURLToPath(new URL(`released/${PREVIOUS}-program-${process.arch}.tar.gz`, import.meta.url));
/** It is recorded for one architecture. */
export const hasProgram = existsSync(ARCHIVE);

/** Returns the command of the release. Its packages are those of this checkout. */
export function unpackProgram(): string {
  const folder = temporaryDirectory();
  const tar = spawnSync("tar", ["-xzf", ARCHIVE, "-C", folder], { encoding: "utf8" });
  expect(tar.stderr).toBe("");
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const command = join(folder, "dist/cli/main.js");
  expect(existsSync(command)).toBe(true);
  return command;
}
