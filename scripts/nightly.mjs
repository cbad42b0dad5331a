// `npm run nightly`: the searches that take hours, one after the other, each with a log in build/nightly. A step whose tools
// are not installed (exit code 3) is left out. The last line of standard output is one JSON object: step -> result.
// @ts-check
import { spawn } from "node:child_process";
import { createWriteStream, mkdirSync } from "node:fs";
import { join } from "node:path";
import { npmScript, positiveNumber, printer } from "./options.mjs";
import { buildVerification, fromVerification, printTable, root, secondsSince } from "./steps.mjs";

const command = npmScript("nightly", "Runs every long search, with a log of each in build/nightly.")
  .option("--scale <n>", "multiply the work, except of tests, mutants and models", positiveNumber, 1)
  .option("--only <step>", "run only this step");
const { scale, only, json } = command.parse().opts();
const print = printer(json);

/** @param {number} count */
const scaled = (count) => String(Math.max(1, Math.round(count * scale)));
const today = String(Math.floor(Date.now() / 86_400_000));

buildVerification();
/** @type {typeof import("../test/verification/nodes/profiles.js")} */
const { NODE_PROFILES } = await fromVerification("nodes/profiles.js");

/** @type {[step: string, script: string, ...options: string[]][]} */
const STEPS = [
  ["debug build", "build", "--debug"], // the next step builds the product again
  ["long tests", "test"],
  ["explore", "explore", "--states", scaled(50_000_000)],
  ["sim of nodes", "sim", "--profile", NODE_PROFILES.map(({ name }) => name).join(), "--seeds", scaled(2000)],
  ["sim", "sim", "--profile", "swarm", "--seeds", scaled(100_000)],
  ["traces", "sim:versions"],
  ["mutants", "mutants", "--effort", "10"],
  ["model", "model", "--large"],
  ["model mutants", "model", "--mutants"],
  ["beside Redis", "diff:redis", "--commands", scaled(200_000), "--seed", today],
  ["long jobs beside Redis", "diff:redis", "--topic", "long", "--commands", scaled(10_000), "--seed", today],
  ["Lua beside Redis", "diff:redis", "--lua", "--commands", scaled(100_000), "--seed", today],
  ["packages", "test:suites", "apps"],
  ["suite of Redis", "test:suites", "redis", ...(scale < 1 ? ["--quick"] : [])],
  ["suites of PHP", "test:suites", "php"],
  ["crash images", "nightly:crash", "--images", scaled(1_000_000)],
  ["engine mutants", "mutants:engine"],
  ["job queue", "bench:queue", "--jobs", scaled(10_000)],
  ["outage of a site", "bench:outage", ..."--site --no-etcd --keys 20000 --rate 500 --after 15".split(" ")],
  ["damage", "nightly:damage"],
  ["crashes of writers", "bench:disk", "crash", "--rounds", scaled(100), "--seed", today],
  ["native, sanitizers", "test:sanitize", "--workloads", scaled(100)],
  ["fuzz, engine", "fuzz", "--seconds", scaled(3600)],
  ["fuzz, bytes", "fuzz:bytes", "--seconds", scaled(720), "--seed", today],
  ["space of structures", "bench:structure-soak", "--seconds", String(Math.max(60, 3600 * scale)), "--kib", "1024"],
  ["an hour of programs", "bench:endurance", "--seconds", String(Math.max(90, Math.round(3600 * scale)))],
  ["walks", "walks", "--walks", scaled(500_000)],
];

const logs = join(root, "build", "nightly");
mkdirSync(logs, { recursive: true });

/**
 * @param {string} step
 * @param {string} script
 * @param {readonly string[]} options
 * @returns {Promise<{ result: string, seconds: number, lastLine: string }>}
 */
function run(step, script, options) {
  const log = createWriteStream(join(logs, `${step.toLowerCase().replaceAll(/[^a-z]+/g, "-")}.log`));
  const started = performance.now();
  let end = "";
  return new Promise((resolve) => {
    const child = spawn("npm", ["run", "--silent", script, "--", ...options], {
      cwd: root,
      env: { ...process.env, NO_COLOR: "1", PLOGDB_LONG: "1" },
      stdio: ["ignore", "pipe", "pipe"],
    });
    for (const stream of [child.stdout, child.stderr]) {
      stream.on("data", (chunk) => {
        log.write(chunk);
        end = `${end}${chunk}`.slice(-4000);
      });
    }
    child.on("close", (code) => {
      log.end();
      const result = code === 0 ? "ok" : code === 3 ? "left out" : "FAILED";
      resolve({ result, seconds: secondsSince(started), lastLine: end.trimEnd().split("\n").at(-1) ?? "" });
    });
  });
}

const wanted = STEPS.filter(([step]) => only === undefined || only === step);
if (wanted.length === 0)
  command.error(`error: there is no step ${only}; choose from ${STEPS.map(([step]) => step).join("; ")}`);
const rows = [["step", "result", "time", "last line"]];
/** @type {Record<string, string>} */
const results = {};
for (const [step, script, ...options] of wanted) {
  print(`${new Date().toISOString()} ${step}: npm run ${script} -- ${options.join(" ")}`);
  const { result, seconds, lastLine } = await run(step, script, options);
  rows.push([step, result, `${Math.round(seconds)} s`, lastLine.slice(0, 160)]);
  results[step] = result;
}
if (!json) printTable(rows);
console.log(JSON.stringify(results));
process.exitCode = Object.values(results).includes("FAILED") ? 1 : 0;
