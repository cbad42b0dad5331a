// `npm run build`: the native addon, then dist/ from src/. `npm ci` calls it. It never runs in a project that installs the
// package: the package contains the results.
// @ts-check
import { spawnSync } from "node:child_process";
import { chmodSync, cpSync, existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { isDistCurrent, recordSource, sourceHash } from "./dist.mjs";
import { npmScript } from "./options.mjs";
import { shipLocal } from "./shipped.mjs";
import { canBuildNative, NATIVE_TOOLS, root, secondsSince, tool } from "./steps.mjs";

const { json, dist, debug, ifChanged } = npmScript("build", "Compiles the native addon and dist/.")
  .option("--dist", "compile dist/ only")
  .option("--debug", "also compile the addon for debuggers; it is loaded until the next build without this option")
  .option("--if-changed", "leave dist/ alone if it was compiled from the present sources")
  .parse()
  .opts();
const started = performance.now();

/** @param {object} line */
function report(line) {
  if (json) console.log(JSON.stringify(line));
}

/**
 * @param {string} step
 * @param {string} what
 * @param {string[]} argv
 */
function run(step, what, [command = "", ...args]) {
  const begun = performance.now();
  const result = spawnSync(command, args, { cwd: root, stdio: ["inherit", json ? 2 : "inherit", "inherit"] });
  const ok = result.status === 0;
  report({ step, ok, seconds: secondsSince(begun) });
  if (ok) return;
  console.error(`build: ${what} failed`);
  report({ summary: "build", ok, seconds: secondsSince(started) });
  process.exit(result.status ?? 1);
}

/** Removes modules whose source was moved or deleted: they would be packed, and imports of them would still work. */
function removeOrphans() {
  for (const name of readdirSync(join(root, "dist"), { recursive: true, encoding: "utf8" })) {
    const source = name.replace(/(\.d\.ts|\.js|\.js\.map)$/, ".ts");
    if (source !== name && !existsSync(join(root, "src", source))) rmSync(join(root, "dist", name));
  }
}

async function compileDist() {
  const source = sourceHash();
  run("dist", "the TypeScript compiler", [...tool("typescript-native/bin/tsc"), "-p", "tsconfig.json"]);
  removeOrphans();
  const { bundleEntries } = await import("./bundles.mjs"); // a build that finds dist/ current needs no binary of the bundler
  await bundleEntries();
  // The console's files run in browsers as they are.
  rmSync(join(root, "dist/console"), { recursive: true, force: true });
  cpSync(join(root, "src/console"), join(root, "dist/console"), { recursive: true });
  chmodSync(join(root, "dist/cli/main.js"), 0o755);
  recordSource(source);
}

if (debug && !canBuildNative()) {
  console.error(`build: --debug needs cmake, make and a C++ compiler: ${NATIVE_TOOLS}`);
  process.exit(3);
}
const hasEngine = !dist && process.platform === "linux";
if (!dist && !hasEngine)
  console.error("build: the storage engine needs Linux, and is left out; see docs/use/macos-windows.md");
if (hasEngine) run("addon", "the native addon", [process.execPath, "scripts/build-addon.mjs"]);
if (debug) {
  run("debug addon", "cmake-js", [...tool("cmake-js/bin/cmake-js"), "build", "--debug", "--out", "build/cmake"]);
}
if (!ifChanged || !isDistCurrent()) await compileDist();
if (hasEngine) shipLocal();
report({ summary: "build", ok: true, seconds: secondsSince(started) });
