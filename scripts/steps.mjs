// Runs child processes for the scripts. A step is one process, with its time and the number of tests that passed and failed.
// @ts-check
import { spawn, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism } from "node:os";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { readCostlyTests } from "./costly-tests.mjs";

/** @typedef {{ name: string, ok: boolean, seconds: number, output: string, passed: number, failed: number, skipped: string[], slow: number, long: number }} StepResult */

export const root = fileURLToPath(new URL("..", import.meta.url));

/** @param {number} started a performance.now() */
export function secondsSince(started) {
  return Math.round((performance.now() - started) / 100) / 10;
}

/**
 * The command that runs a tool of node_modules.
 * @param {string} path
 */
export function tool(path) {
  return [process.execPath, join(root, "node_modules", path)];
}

/**
 * @param {string} name
 * @param {readonly string[]} argv
 * @param {{ show: boolean }} options show: pass the output on as it comes, and keep it too
 * @returns {Promise<StepResult>}
 */
export function run(name, [command = "", ...args], { show }) {
  const started = performance.now();
  return new Promise((resolve) => {
    const env = show ? process.env : { ...process.env, NO_COLOR: "1", FORCE_COLOR: undefined };
    const child = spawn(command, args, { cwd: root, stdio: ["ignore", "pipe", "pipe"], env });
    let output = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => {
        output += chunk;
        if (show) (stream === child.stdout ? process.stdout : process.stderr).write(chunk);
      });
    }
    /** @param {boolean} ok */
    const finish = (ok) =>
      resolve({
        name,
        ok,
        seconds: secondsSince(started),
        output,
        passed: 0,
        failed: 0,
        skipped: [],
        slow: 0,
        long: 0,
      });
    child.on("error", (error) => {
      output += `${error.message}\n`;
      finish(false);
    });
    child.on("close", (code) => finish(code === 0));
  });
}

/**
 * Vitest, with its counts and the names of the tests that it skipped.
 * @param {string} name
 * @param {readonly string[]} args
 * @param {{ show: boolean, quick?: boolean }} options quick: without the slow and the costly tests, which are counted apart
 * @returns {Promise<StepResult>}
 */
export async function runVitest(name, args, { quick = false, ...options }) {
  const reports = join(root, "build", "reports");
  mkdirSync(reports, { recursive: true });
  const file = join(reports, `${name.replaceAll(":", "-")}.json`);
  rmSync(file, { force: true });
  const flags = [
    "--reporter=default",
    "--reporter=./scripts/dearest-files.mjs",
    "--reporter=json",
    `--outputFile.json=${file}`,
  ];
  // Real processes often wait, so there is room for a third worker. Some of the slow tests measure interruptions.
  if (quick) flags.push("--mode=quick", "--tags-filter=!slow", "--maxWorkers=3");
  const result = await run(name, [...tool("vitest/vitest.mjs"), "run", ...flags, ...args], options);
  if (!existsSync(file)) return { ...result, ok: false, failed: 1 };
  const report = JSON.parse(readFileSync(file, "utf8"));
  /** @type {{ fullName: string, status: string, tags: string[] }[]} */
  const tests = report.testResults.flatMap((/** @type {any} */ suite) => suite.assertionResults);
  const notRun = tests.filter(({ status }) => status === "pending" || status === "skipped");
  const short = notRun.filter(({ tags }) => process.env["PLOGDB_LONG"] === "1" || !tags.includes("long"));
  const costly = new Set(Object.values(readCostlyTests()).flat());
  const skipped = short
    .filter(({ tags, fullName }) => !quick || !(tags.includes("slow") || costly.has(fullName)))
    .map(({ fullName }) => fullName);
  const failed = report.numFailedTests || (result.ok ? 0 : 1); // a file that does not load has no test that fails
  return {
    ...result,
    passed: report.numPassedTests,
    failed,
    skipped,
    slow: short.length - skipped.length,
    long: notRun.length - short.length,
  };
}

/**
 * Parses the command line of a script that hands its words to vitest: files, and options that vitest has. Vitest itself
 * answers an unknown option with a stack trace, and after the build.
 * @param {import("commander").Command} command
 */
export function parseForVitest(command) {
  command
    .argument("[files...]", "parts of paths")
    .allowUnknownOption()
    .addHelpText("after", "\nOptions of vitest work too.");
  const words = command.parse().args;
  const flags = words.filter((word) => /^-+[a-zA-Z]/.test(word)).map((word) => word.replace(/[=.].*/, ""));
  if (flags.length === 0) return words;
  const [node = "", vitest = ""] = tool("vitest/vitest.mjs");
  const help = spawnSync(node, [vitest, "run", "--help"], { encoding: "utf8" }).stdout;
  const known = new Set([...help.matchAll(/ (--?[a-zA-Z]+)/g)].map(([, name = ""]) => name.toLowerCase()));
  const plain = (/** @type {string} */ flag) =>
    flag
      .replace(/^--no-/, "--")
      .replaceAll(/(?<=\w)-/g, "")
      .toLowerCase();
  const unknown = flags.find((flag) => !known.has(plain(flag)));
  if (unknown !== undefined) command.error(`error: unknown option '${unknown}'`);
  return words;
}

/**
 * The native tests, which need a compiler and no Node. The last "N passed, N failed" that they print is the count.
 * @param {string} name
 * @param {readonly string[]} args
 * @param {{ show: boolean, sanitize?: string | undefined }} options sanitize: as in "address,undefined"
 * @returns {Promise<StepResult>}
 */
export async function runNative(name, args, { show, sanitize }) {
  const command = ["sh", "native/test/run.sh", "--jobs", String(availableParallelism()), ...args];
  const result = await run(name, sanitize === undefined ? command : ["env", `SANITIZE=${sanitize}`, ...command], {
    show,
  });
  const counts = [...result.output.matchAll(/(\d+) passed, (\d+) failed/g)].at(-1);
  const failed = Number(counts?.[2] ?? 0);
  return { ...result, passed: Number(counts?.[1] ?? 0), failed: result.ok ? failed : Math.max(1, failed) };
}

/** @param {string} name */
export function hasCommand(name) {
  return (process.env.PATH ?? "").split(delimiter).some((directory) => existsSync(join(directory, name)));
}

/** Ends a script that cannot work without the engine. @param {string} script */
export function requireLinux(script) {
  if (process.platform === "linux") return;
  console.error(`${script}: the storage engine needs Linux, so run this in a container, or on Windows in WSL 2`);
  process.exit(3);
}

/** What the native tests are built with; the addon alone needs no cmake. */
export const NATIVE_TOOLS = "sudo apt-get install -y g++ make cmake";

export function canBuildNative() {
  const compiler = (process.env.CXX ?? "g++").trim().split(/\s+/);
  return [...compiler.slice(0, 1), "make", "cmake"].every(hasCommand);
}

/** @param {readonly (readonly string[])[]} rows the first one is the heading */
export function printTable(rows) {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  for (const row of rows) {
    const cells = row.map((cell, column) => cell.padEnd(widths[column] ?? 0));
    console.log(cells.join("  ").trimEnd());
  }
}
