// How the TypeScript tests run. A timeout ends a test that hangs and asserts nothing, so it leaves room for a machine that is
// busy with other work: tests wait for conditions.
import { dirname, join, resolve } from "node:path";
import { defineConfig, type Plugin } from "vitest/config";
import { requireCurrentDist } from "./scripts/dist.mjs";

const HANGS_MS = 300_000;
const isLong = process.env["PLOGDB_LONG"] === "1";
const SOURCE = join(import.meta.dirname, "src/");
const COMPILED = join(import.meta.dirname, "dist/");

/**
 * With PLOGDB_TEST_DIST=1, an import of src/ gets the compiled module, and Node loads that itself. Vitest turns every use
 * of an import into the call of a getter, which slows simulated clusters down.
 */
const usesDist = process.env["PLOGDB_TEST_DIST"] === "1";
if (usesDist) requireCurrentDist();

const sourceToDist: Plugin = {
  name: "source-to-dist",
  enforce: "pre",
  resolveId(id, importer) {
    const path = importer !== undefined && id.startsWith(".") ? resolve(dirname(importer), id) : "";
    return path.startsWith(SOURCE) ? COMPILED + path.slice(SOURCE.length) : null;
  },
};

export default defineConfig({
  plugins: usesDist ? [sourceToDist] : [],
  test: {
    server: { deps: { external: usesDist ? [new RegExp(`^${COMPILED.replaceAll(/\W/g, "\\$&")}`)] : [] } },
    include: ["test/**/*.test.ts"],
    globalSetup: usesDist && !isLong ? ["scripts/bundle-command.mjs"] : [],
    pool: "forks",
    setupFiles: ["test/support/watch-tests.ts"], // ends a test that spins, which no timeout can
    execArgv: ["--import", new URL("./test/support/typescript-threads.mjs", import.meta.url).href],
    // Long forms limit times, which a second cluster on the same cores can break.
    maxWorkers: isLong ? 1 : 2,
    // All files of a worker share the loaded modules: loading them took half of the processor time.
    isolate: false,
    experimental: { fsModuleCache: true }, // they stay on disk without their types, under a hash of their text
    // `{ tags: "slow" }` beside a test, or `// @module-tag slow` at the top of its file.
    tags: [{ name: "slow", description: "takes more than five seconds; `npm test` leaves it out" }],
    testTimeout: HANGS_MS,
    hookTimeout: HANGS_MS,
  },
});
