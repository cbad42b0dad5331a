// @ts-check
// Bundles the compiled command for a run of vitest. Tests start about a thousand processes, and each would spend most of its
// processor time on loading modules. Tests of the package, and all long forms, run dist/ itself.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "rolldown";
import { root } from "../steps.mjs";

const DIST = join(root, "dist");
const MAIN = join(DIST, "cli/main.js");
/** The other modules that run as a process or a thread. */
const ENTRIES = ["redis/scripts/worker", "tools/disk/crash/power-process"];

/** CommonJS has none. The command ends with a `try` around its only one. */
const withoutTopLevelAwait = {
  name: "without-top-level-await",
  transform: {
    filter: { id: MAIN },
    handler: (/** @type {string} */ code) =>
      code.replace(/^#!.*/, "").replace(/^try \{.*/ms, "(async () => {$&\n})();"),
  },
};

/** The global setup of vitest. Returns its teardown. */
export default async function bundleCommand() {
  const folder = mkdtempSync(join(root, "build", "command-"));
  // The folder mirrors dist/, so that modules find the entries and the console by their relative paths.
  const keepPlaces = {
    name: "keep-places",
    transform: {
      filter: { id: `${DIST}/**`, code: "import.meta.url" },
      handler: (/** @type {string} */ code, /** @type {string} */ id) =>
        code.replaceAll("import.meta.url", JSON.stringify(pathToFileURL(join(folder, relative(DIST, id))).href)),
    },
  };
  /** @type {import("rolldown").InputOptions} */
  const common = {
    platform: "node",
    external: ["wasmoon-lua5.1"], // it looks for files beside its own
    plugins: [keepPlaces, withoutTopLevelAwait],
    preserveEntrySignatures: "strict",
    transform: { define: { "process.env.PLOGDB_TEST_LAZY": '"1"' } }, // see src/cli/server-command.ts
  };
  const output = { dir: folder, keepNames: true, comments: false };
  const input = Object.fromEntries(ENTRIES.map((name) => [name, join(DIST, `${name}.js`)]));
  await build({ ...common, input, output });
  // The bytecode of ES modules cannot be cached.
  const names = { entryFileNames: "main.cjs", chunkFileNames: "[name]-[hash].cjs" };
  await build({
    ...common,
    input: MAIN,
    output: { ...output, ...names, format: "cjs", strict: true, dynamicImportInCjs: false },
  });
  mkdirSync(join(folder, "cli"), { recursive: true });
  writeFileSync(
    join(folder, "cli/main.js"),
    `#!/usr/bin/env node
import { cachedRequire } from "../../../scripts/bundles/cached-require.mjs";
cachedRequire(${JSON.stringify(join(folder, "main.cjs"))});\n`,
  );
  symlinkSync(join(DIST, "console"), join(folder, "console"));
  process.env["PLOGDB_TEST_COMMAND"] = join(folder, "cli/main.js");
  return () => rmSync(folder, { recursive: true });
}
