// How the TypeScript tests run. A timeout ends a test that hangs and asserts nothing, so it leaves room for a machine that is
// busy with other work: tests wait for conditions.
import { execFileSync } from "node:child_process";
import { dirname, join, resolve } from "node:path";
import { defineConfig, type Plugin } from "vitest/config";
import { ENTRIES } from "./scripts/bundles/entries.mjs";
import { patternWithout, readCostlyTests } from "./scripts/costly-tests.mjs";
import { isDistCurrent } from "./scripts/dist.mjs";
import { LongFilesFirst } from "./scripts/long-files-first.mjs";

const HANGS_MS = 300_000;
if (/--tags-?filter[= ]long\b/i.test(process.argv.join(" "))) process.env["PLOGDB_LONG"] = "1";
const isLong = process.env["PLOGDB_LONG"] === "1";
const SOURCE = join(import.meta.dirname, "src/");
const COMPILED = join(import.meta.dirname, "dist/");

/**
 * In `vitest run`, an import of src/ gets the compiled module, and Node loads that itself. Vitest turns every use of an
 * import into the call of a getter, which slows simulated clusters down. The watch mode needs the sources.
 */
const usesDist = (process.env["PLOGDB_TEST_DIST"] ?? (process.argv.includes("run") ? "1" : "0")) === "1";
if (usesDist && !isDistCurrent())
  execFileSync(process.execPath, [join(import.meta.dirname, "scripts/build.mjs"), "--dist"], { stdio: [0, 2, 2] });

// Node parses these certificates at every start, and the tests start a thousand processes. No test leaves this machine.
delete process.env["NODE_EXTRA_CA_CERTS"];

const sourceToDist: Plugin = {
  name: "source-to-dist",
  enforce: "pre",
  resolveId(id, importer) {
    const path = importer !== undefined && id.startsWith(".") ? resolve(dirname(importer), id) : "";
    // A compiled entry is a bundle, whose classes differ from those of the single modules.
    const isEntry = ENTRIES.some((name) => path === `${SOURCE}${name}.js`);
    return path.startsWith(SOURCE) && !isEntry ? COMPILED + path.slice(SOURCE.length) : null;
  },
};

export default defineConfig(({ mode }) => ({
  plugins: usesDist ? [sourceToDist] : [],
  test: {
    server: { deps: { external: usesDist ? [new RegExp(`^${COMPILED.replaceAll(/\W/g, "\\$&")}`)] : [] } },
    include: ["test/**/*.test.ts"],
    ...(mode === "quick" ? { testNamePattern: patternWithout(readCostlyTests()) } : {}),
    globalSetup: usesDist && !isLong ? ["scripts/bundles/command.mjs"] : [],
    sequence: process.argv.some((word) => word.startsWith("--sequence.shuffle")) ? {} : { sequencer: LongFilesFirst },
    pool: "forks",
    setupFiles: [
      "test/support/setup/watch-tests.ts",
      "test/support/setup/measure-tests.ts",
      "test/support/setup/bundled-threads.ts",
      "test/support/setup/seed-properties.ts",
    ],
    reporters: ["default", "./scripts/dearest-files.mjs"],
    execArgv: usesDist ? [] : ["--import", new URL("./test/support/typescript-threads.mjs", import.meta.url).href],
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
