// @ts-check
// Runs a benchmark, and all processes that it starts, with slow clocks (slow-clock.c). Waits for the processor shrink by
// the factor, while timers and flushes keep their lengths. So a run shows which waits a faster machine would still have.
// With a factor of 1, only the flushes take longer.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";

const SOURCE = fileURLToPath(new URL("slow-clock.c", import.meta.url));

/**
 * Compiles a library for LD_PRELOAD into `dir`, and returns its path.
 * @param {string} source
 * @param {string} dir
 */
export function compileLibrary(source, dir) {
  const library = join(dir, `${basename(source, ".c")}.so`);
  execFileSync("cc", ["-O2", "-shared", "-fPIC", source, "-o", library, "-ldl"], { stdio: "inherit" });
  return library;
}

/**
 * Returns only if the clocks of this process are as slow as wanted. Otherwise it runs the same command line with slow
 * clocks, and exits with its code.
 * @param {number} factor
 * @param {number} flushUs added to each flush, by the slow clock; the default is usual for flash
 */
export function useSlowClock(factor, flushUs = factor === 1 ? 0 : 300) {
  if ((factor === 1 && flushUs === 0) || process.env["SLOW_CLOCK_FACTOR"] !== undefined) return;
  const dir = mkdtempSync(join(tmpdir(), "plogdb-clock-"));
  try {
    const library = compileLibrary(SOURCE, dir);
    const settings = {
      SLOW_CLOCK_FACTOR: String(factor),
      SLOW_CLOCK_FLUSH_US: String(flushUs),
      SLOW_CLOCK_START: String(Math.floor(Date.now() / 1000)),
    };
    const env = { ...process.env, ...settings, LD_PRELOAD: library };
    process.exitCode = spawnSync(process.execPath, process.argv.slice(1), { env, stdio: "inherit" }).status ?? 1;
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  process.exit();
}
