// The archives that write-volumes.mjs has recorded: data of all releases, and the compiled program of the previous one.
import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import { RELEASES } from "../../src/base/levels.ts";
import { temporaryDirectory } from "../support/temporary-directory.ts";

export const ROOT = fileURLToPath(new URL("../..", import.meta.url));
export const RELEASED = fileURLToPath(new URL("released/", import.meta.url));
export const PREVIOUS = RELEASES[0].version;
const PROGRAM = `${PREVIOUS}-program-${process.arch}`;
/** It is recorded for one architecture. */
export const hasProgram = existsSync(join(RELEASED, `${PROGRAM}.tar.gz`));

/** The releases that have an archive of this kind, oldest first. */
export function releasesWith(kind: string): string[] {
  const end = `-${kind}.tar.gz`;
  return readdirSync(RELEASED)
    .filter((file) => file.endsWith(end))
    .map((file) => file.slice(0, -end.length))
    .sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
}

/** Returns a folder that is removed after the test. */
export function unpack(archive: string): string {
  const folder = temporaryDirectory();
  const tar = spawnSync("tar", ["-xzf", join(RELEASED, `${archive}.tar.gz`), "-C", folder], { encoding: "utf8" });
  expect(tar.stderr).toBe("");
  return folder;
}

/** Returns the command of the previous release. Its packages are those of this checkout, apart from Lua in dist/node_modules. */
export function unpackProgram(): string {
  const folder = unpack(PROGRAM);
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  return join(folder, "dist/cli/main.js");
}
