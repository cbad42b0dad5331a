// `npm test`: builds, then runs the tests that need neither root nor a package from apt. At the end it names what it left out,
// and how to run that. With files or options for vitest, it runs those tests only.
// @ts-check
import { existsSync } from "node:fs";
import { join } from "node:path";
import { updateCostlyTests } from "./costly-tests.mjs";
import { npmScript } from "./options.mjs";
import {
  canBuildNative,
  hasCommand,
  NATIVE_TOOLS,
  parseForVitest,
  printTable,
  requireLinux,
  root,
  run,
  runNative,
  runVitest,
} from "./steps.mjs";

const command = npmScript("test", "Builds, and runs the quick tests, or all tests of the given files.");
command.option("--shuffle", "run the files in a random order; --sequence.seed=N repeats one");
command.option("--update-costly", "run nothing, but update the list of costly tests from the times of the last run");
const words = parseForVitest(command);
requireLinux("test");
const { json, shuffle, updateCostly } = command.opts();
if (updateCostly) {
  const report = join(root, "build/reports/tests.json");
  if (!existsSync(report)) command.error("error: no run has measured the tests yet");
  const costly = updateCostlyTests(report);
  console.log(json ? JSON.stringify({ costly }) : `test/costly-tests.json lists ${costly} tests`);
  process.exit(0);
}
const show = { show: !json };
const isLong = process.env["PLOGDB_LONG"] === "1";
const tools = canBuildNative() ? "" : ` (${NATIVE_TOOLS})`;
const isPart = words.some((word) => !word.startsWith("--sequence.seed="));
if (shuffle) words.push("--sequence.shuffle.files");

const results = [await run("build", [process.execPath, "scripts/build.mjs", "--if-changed"], show)];
if (results[0]?.ok) {
  results.push(await runVitest("tests", words, { ...show, quick: !isPart && !isLong }));
  if (isLong && !isPart && canBuildNative()) results.push(await runNative("native", [], show));
}

const slow = results.reduce((sum, one) => sum + one.slow, 0);
const long = results.reduce((sum, one) => sum + one.long, 0);
const leftOut = [
  ...(slow === 0 ? [] : [`${slow} slow or costly tests: npx vitest run`]),
  ...(long === 0 ? [] : [`${long} long tests: npx vitest run --tags-filter=long`]),
  ...(hasCommand("redis-cli") ? [] : ["redis-cli and redis-benchmark: sudo apt-get install -y redis-tools"]),
  ...results.flatMap((result) => result.skipped).map((name) => `skipped: ${name}`),
  ...(isLong ? [] : ["long forms of tests, and all seeds: PLOGDB_LONG=1 npm test"]),
  ...(results.some(({ name }) => name === "native") ? [] : [`C++ tests of the engine: npm run test:native${tools}`]),
  "C++ tests under sanitizers: npm run test:sanitize",
];
const passed = results.reduce((sum, one) => sum + one.passed, 0);
const failed = results.reduce((sum, one) => sum + Math.max(one.failed, one.ok ? 0 : 1), 0);
if (json) {
  for (const { name, ok, seconds, passed: good, failed: bad } of results) {
    console.log(JSON.stringify({ step: name, ok, seconds, passed: good, failed: bad }));
  }
  console.log(JSON.stringify({ summary: "test", passed, failed, leftOut }));
} else {
  console.log("");
  printTable([
    ["step", "result", "time", "tests"],
    ...results.map((one) => [
      one.name,
      one.ok ? "ok" : "FAILED",
      `${one.seconds.toFixed(1)} s`,
      `${one.passed} passed, ${one.failed} failed`,
    ]),
  ]);
  console.log(`\nleft out:\n${leftOut.map((line) => `  ${line}`).join("\n")}\n`);
  console.log(`${passed} passed, ${failed} failed`);
}
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;
