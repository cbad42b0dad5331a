// The clients of this machine. The test of a missing one is skipped, and its name ends with the reason.
import { execFile, spawnSync } from "node:child_process";
import { promisify } from "node:util";

export const run = promisify(execFile);

/** "" if the program is installed. */
export function missing(program: string): string {
  return spawnSync(program, ["--version"]).status === 0 ? "" : ` (skipped: ${program} is not installed)`;
}

/** A Python with the library redis. Unless PLOGDB_PYTHON names one, the system's comes first: it has the distribution's library. */
export const PYTHON = [process.env["PLOGDB_PYTHON"] ?? "/usr/bin/python3", "python3"].find(
  (one) => spawnSync(one, ["-c", "import redis"]).status === 0,
);

export const NO_PYTHON = PYTHON === undefined ? " (skipped: python3-redis is not installed)" : "";
