// Builds build/Release/plogdb.node with node-gyp and the system's compiler: in this repository, and in an installed package
// whose shipped binaries do not fit the machine. In the repository it also builds plogdb_sim.node; the package does not
// contain its sources. Nothing is downloaded: the Node-API headers come from the running Node's installation, or else from
// the package node-api-headers. With --units, it only writes the files that the compiler reads.
import { spawn, spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { availableParallelism } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const APT_LINE = `${process.getuid?.() === 0 ? "" : "sudo "}apt-get install -y g++ make python3`;

/** Folders of native/ whose sources are compiled together. Names that are local to a file must differ among them. */
const ENGINE_UNITS = [
  ["base", "format", "device"],
  ["index", "space"],
  ["write", "read"],
  ["background"],
  ["recovery"],
  ["store"],
];

const root = fileURLToPath(new URL("..", import.meta.url));
const require = createRequire(import.meta.url);

function stop(message) {
  console.error(`build: ${message}`);
  process.exit(1);
}

/** `command` may have arguments, as CXX="ccache g++". */
function runs(command) {
  const [program, ...args] = command.trim().split(/\s+/);
  return spawnSync(program, [...args, "--version"], { stdio: "ignore" }).status === 0;
}

function missingTools() {
  const missing = [];
  if (!runs(process.env.CXX ?? "g++")) missing.push("a C++ compiler (g++ 11 or newer)");
  if (!runs("make")) missing.push("make");
  if (!runs(process.env.PYTHON ?? "python3")) missing.push("python3");
  return missing;
}

/** node-gyp requires this file next to the headers, and node-api-headers does not have it. */
const COMMON_GYPI = `{
  "variables": { "configuring_node": 0, "asan": 0, "visibility": "hidden" },
  "target_defaults": {
    "default_configuration": "Release",
    "configurations": {
      "Debug": { "defines": ["DEBUG", "_DEBUG"], "cflags": ["-g", "-O0"] },
      "Release": { "cflags": ["-O2", "-fno-omit-frame-pointer"] }
    },
    "cflags": ["-pthread"],
    "cflags_cc": ["-fno-rtti", "-fno-exceptions"],
    "ldflags": ["-pthread"],
    "conditions": [["_type=='loadable_module' or _type=='shared_library'", { "cflags": ["-fPIC"] }]]
  }
}
`;

/** A directory that contains include/node, for node-gyp's --nodedir. */
function headersPrefix() {
  const own = join(dirname(process.execPath), "..");
  const header = join("include", "node", "node_api.h");
  const forced = process.env.PLOGDB_HEADERS === "package";
  if (!forced && existsSync(join(own, header)) && existsSync(join(own, "include", "node", "common.gypi"))) return own;
  let from;
  try {
    from = require("node-api-headers").include_dir;
  } catch {
    return stop("the Node-API headers are missing: run `npm ci` and try again");
  }
  const prefix = join(root, "build", "headers");
  const to = join(prefix, "include", "node");
  mkdirSync(to, { recursive: true });
  for (const name of readdirSync(from)) copyFileSync(join(from, name), join(to, name));
  writeFileSync(join(to, "common.gypi"), COMMON_GYPI);
  writeFileSync(join(to, "config.gypi"), `${JSON.stringify(process.config)}\n`);
  return prefix;
}

/** From node_modules in the repository; elsewhere npm brings its own. */
function nodeGyp() {
  const ofNpm = join(dirname(process.execPath), "..", "lib", "node_modules", "npm", "node_modules", "node-gyp");
  try {
    return join(dirname(require.resolve("node-gyp/package.json")), "bin", "node-gyp.js");
  } catch {
    const known = [process.env.npm_config_node_gyp, join(ofNpm, "bin", "node-gyp.js")].find((path) =>
      existsSync(path ?? ""),
    );
    return known ?? stop("node-gyp is missing: run `npm install --no-save node-gyp` and try again");
  }
}

/** The sources of a folder of native/. The package has no folder sim. */
function sourcesOf(folder) {
  const path = join(root, "native", folder);
  const names = existsSync(path) ? readdirSync(path).filter((name) => name.endsWith(".cc")) : [];
  return names.sort().map((name) => `${folder}/${name}`);
}

/**
 * Writes the files that the compiler reads, and returns their number. Each includes several sources, because most of
 * the compiler's time goes into the headers that they share.
 */
function writeUnits() {
  const addon = ["binding/addon.cc", "binding/store_object.cc"];
  const units = new Map([
    ["addon.cc", addon],
    ["shared_binding.cc", sourcesOf("binding").filter((name) => !addon.includes(name))],
    ...ENGINE_UNITS.map((folders) => [`shared_${folders[0]}.cc`, folders.flatMap(sourcesOf)]),
  ]);
  if (sourcesOf("sim").length > 0) units.set("sim.cc", sourcesOf("sim"));
  const folder = join(root, "build", "units");
  mkdirSync(folder, { recursive: true });
  for (const name of readdirSync(folder)) if (!units.has(name)) rmSync(join(folder, name));
  for (const [name, sources] of units) {
    const path = join(folder, name);
    const text = sources.map((source) => `#include "${source}"\n`).join("");
    // An unchanged file keeps its time, so that make does not compile it again.
    if (!existsSync(path) || readFileSync(path, "utf8") !== text) writeFileSync(path, text);
  }
  return units.size;
}

/** Compiling can take a minute: a line that counts parts on a terminal, some lines elsewhere. */
function progress(all) {
  let done = 0;
  const show = () => {
    const text = `build: compiling the native engine, ${Math.min(done, all)} of ${all} parts`;
    if (process.stderr.isTTY) process.stderr.write(`\r${text}${done >= all ? "\n" : ""}`);
    else if (done % 4 === 0) console.error(text);
  };
  return (line) => {
    if (!/^\s*CXX\(target\)/.test(line)) return;
    if (done === 0) show();
    done++;
    show();
  };
}

function gyp(words, units) {
  const isVerbose = process.argv.includes("--verbose");
  const child = spawn(process.execPath, words, {
    cwd: root,
    stdio: ["ignore", isVerbose ? "inherit" : "pipe", "inherit"],
  });
  if (child.stdout !== null) createInterface(child.stdout).on("line", progress(units));
  return new Promise((resolve) => child.on("close", (code) => resolve(code === 0)));
}

const units = writeUnits();
if (process.argv.includes("--units")) process.exit(0);

if (process.platform !== "linux")
  stop("the storage engine needs Linux, so run this in a container, or on Windows in WSL 2");
const missing = missingTools();
if (missing.length > 0) {
  stop(
    `the native engine must be compiled, and this machine lacks ${missing.join(", ")}.\nbuild: install with\n\n    ${APT_LINE}\n\nbuild: then run the same command again.`,
  );
}

const program = nodeGyp();
const jobs = Math.max(1, availableParallelism());
const common = ["--release", `--nodedir=${headersPrefix()}`, "--loglevel=error"];
const recipe = join(root, "binding.gyp");
const isCheckout = existsSync(join(root, "native", "sim"));
if (!isCheckout) writeFileSync(recipe, '{ "includes": ["native/addon.gypi"] }\n');
let failed = "";
for (const step of [["configure"], ["build", `--jobs=${jobs}`]]) {
  if (failed === "" && !(await gyp([program, ...step, ...common], units))) failed = step[0];
}
if (!isCheckout) rmSync(recipe);
if (failed !== "") stop(`node-gyp ${failed} failed; the errors are above`);
const built = isCheckout ? ["plogdb.node", "plogdb_sim.node"] : ["plogdb.node"];
for (const name of built) {
  const addon = join(root, "build", "Release", name);
  if (!existsSync(addon)) stop(`node-gyp did not build ${addon}`);
}
// A debug build would be loaded in place of this one.
rmSync(join(root, "build", "Debug"), { recursive: true, force: true });
