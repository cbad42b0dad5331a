// The compiled programs of earlier releases, which write-volumes.mjs has recorded.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { RELEASES } from "../../src/base/levels.js";
import { temporaryDirectory } from "../support/temporary-directory.js";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const RELEASED = fileURLToPath(new URL("released/", import.meta.url));
const END = `-program-${process.arch}.tar.gz`;
export const releases = readdirSync(RELEASED)
  .filter((file) => file.endsWith(END))
  .map((file) => file.slice(0, -END.length))
  .filter((name) => name !== RELEASES.at(-1)?.version);

/** Returns the command of the release. Its packages are those of this checkout. */
export function unpackProgram(name: string): string {
  const folder = temporaryDirectory();
  const tar = spawnSync("tar", ["-xzf", join(RELEASED, name + END), "-C", folder], { encoding: "utf8" });
  expect(tar.stderr).toBe("");
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  const command = join(folder, "dist/cli/main.js");
  expect(existsSync(command)).toBe(true);
  return command;
}
