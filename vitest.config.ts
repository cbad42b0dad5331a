// How the TypeScript tests run. A timeout ends a test that hangs and asserts nothing, so it leaves room for a machine that is
// busy with other work: tests wait for conditions.
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { defineConfig } from "vitest/config";
import { patternWithout, readCostlyTests } from "./scripts/costly-tests.mjs";
import { isDistCurrent } from "./scripts/dist.mjs";
import { LongFilesFirst } from "./scripts/long-files-first.mjs";

if (/--tags-?filter[= ]long\b/i.test(process.argv.join(" "))) process.env["PLOGDB_LONG"] = "1";
const isLong = process.env["PLOGDB_LONG"] === "1";
/** A long form has ten times the rounds, and shares the machine with others. */
const HANGS_MS = isLong ? 1_200_000 : 300_000;

/**
 * In `vitest run`, Node loads src/ itself. Vitest would turn every use of an import into the call of a getter, which slows
 * simulated clusters down. The watch mode needs that, to load a changed file again.
 */
const runsOnce = process.argv.includes("run");
const SOURCE = new RegExp(`^${RegExp.escape(join(import.meta.dirname, "src/"))}`);
// Tests of processes start the bundle of the command.
if (runsOnce && !isDistCurrent())
  execFileSync(process.execPath, [join(import.meta.dirname, "scripts/build.mjs"), "--dist"], { stdio: [0, 2, 2] });

// The tests start a thousand processes, which share their compiled code. Node would parse these certificates in each.
process.env["NODE_COMPILE_CACHE"] ??= join(import.meta.dirname, "build/compile-cache");
delete process.env["NODE_EXTRA_CA_CERTS"];
if (!isLong) process.env["PLOGDB_TEST_LAZY"] = "1"; // see src/cli/server-command.ts

export default defineConfig(({ mode }) => ({
  test: {
    server: { deps: { external: runsOnce ? [SOURCE] : [] } },
    include: ["test/**/*.test.ts"],
    ...(mode === "quick" ? { testNamePattern: patternWithout(readCostlyTests()) } : {}),
    sequence: process.argv.some((word) => word.startsWith("--sequence.shuffle")) ? {} : { sequencer: LongFilesFirst },
    pool: "forks",
    setupFiles: [
      "test/support/setup/watch-tests.ts",
      "test/support/setup/measure-tests.ts",
      "test/support/setup/bundled-threads.ts",
      "test/support/setup/seed-properties.ts",
      ...(isLong ? [] : ["test/support/setup/skip-long-tests.ts"]),
    ],
    reporters: ["default", "./scripts/dearest-files.mjs"],
    // Long forms limit times, which a second cluster on the same cores can break.
    maxWorkers: isLong ? 1 : 2,
    // All files of a worker share the loaded modules: loading them took half of the processor time.
    isolate: false,
    // `{ tags: "slow" }` beside a test, or `// @module-tag slow` at the top of its file.
    tags: [
      { name: "slow", description: "takes several seconds; `npm test` leaves it out" },
      { name: "essential", description: "`npm test` runs it, whatever it costs" },
      { name: "long", description: "has no short form; `npm run nightly` runs it", ...(isLong ? {} : { skip: true }) },
    ],
    expect: { poll: { timeout: 100_000, interval: 20 } },
    testTimeout: HANGS_MS,
    hookTimeout: HANGS_MS,
  },
}));
