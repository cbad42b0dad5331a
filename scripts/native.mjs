// The npm scripts that run a program of native/test: native.mjs NAME, with the script's name. The programs ignore options
// that they do not know, so the options are declared and checked here.
// @ts-check
import { npmScript, positiveNumber, wholeNumber } from "./options.mjs";
import { run, runNative, secondsSince } from "./steps.mjs";

/** @type {Record<string, [flags: string, about: string, parse?: (text: string) => unknown]>} */
const OPTIONS = {
  seed: ["--seed <s>", "first seed", wholeNumber(0)],
  jobs: ["--jobs <n>", "processes", wholeNumber()],
  images: ["--images <n>", "how many crash images", wholeNumber()],
  workloads: ["--workloads <n>", "random workloads of each test", wholeNumber()],
  sample: ["--sample <n>", "run only every nth of the slow tests; the seed says which", wholeNumber()],
  arm64: ["--arm64", "test the engine for arm64, in QEMU"],
  all: ["--all", "test every byte and every call, not a sample"],
  workload: ["--workload <n>", "repeat this workload", wholeNumber(0)],
  image: ["--image <n>", "repeat only this image of the workload", wholeNumber(0)],
  journal: ["--journal <file>", "continue the interrupted run of this file"],
  mutants: ["--mutants", "run the engine's mutants instead; each must be caught"],
  seconds: ["--seconds <n>", "time, shared by the targets", positiveNumber],
  target: ["--target <name>", "fuzz only this target"],
  run: ["--run <n>", "repeat this run of the target", wholeNumber(0)],
};
const TEST_OPTIONS = ["seed", "jobs", "images", "workloads", "sample", "all"];
const CRASH_OPTIONS = ["seed", "jobs", "images", "workload", "image", "journal", "mutants"];
const MEMORY_ERRORS = "address,undefined";

/**
 * `tests`: runs of the test program, each with words of its own before those of the command line.
 * `program`: a search, whose last line is JSON.
 * @type {Record<string, { about: string, options: string[], tests?: { words: string[], sanitize?: string }[], program?: string[] }>}
 */
const SCRIPTS = {
  "test:native": {
    about: "Runs the native tests, or those whose claim contains the given text.",
    options: [...TEST_OPTIONS, "arm64"],
    tests: [{ words: [] }],
  },
  "test:sanitize": {
    about: "Runs the native tests under ASan and UBSan, then the tests with threads under TSan.",
    options: TEST_OPTIONS,
    // The sanitizers reach every path with a tenth of the crash images.
    tests: [
      { sanitize: MEMORY_ERRORS, words: ["--images", "2000", "--workloads", "20"] },
      { sanitize: "thread", words: ["threads"] },
    ],
  },
  "nightly:damage": {
    about: "Damages every byte of small volumes, and fails every call of the device.",
    options: ["seed", "jobs"],
    tests: [{ words: ["--all", "damage:"] }, { words: ["--all", "echoes:"] }, { words: ["--all", "failure:"] }],
  },
  crash: {
    about: "Cuts the power at every flush of random workloads, and checks what each opening finds.",
    options: CRASH_OPTIONS,
    program: ["sh", "native/test/tool.sh", "crash"],
  },
  "mutants:engine": {
    about: "Runs the engine's mutants; prints how many workloads each survived.",
    options: ["seed"],
    program: ["sh", "native/test/tool.sh", "crash", "--mutants"],
  },
  "nightly:crash": {
    about: "Checks a million crash images; an interrupted run continues. The log is build/nightly-crash.log.",
    options: CRASH_OPTIONS,
    program: ["sh", "native/test/nightly_crash.sh"],
  },
  fuzz: {
    about: "Feeds changed volumes, streams and requests to the engine, under ASan and UBSan.",
    options: ["seconds", "seed", "target", "run"],
    program: ["env", `SANITIZE=${MEMORY_ERRORS}`, "sh", "native/test/tool.sh", "fuzz"],
  },
};

const [name = ""] = process.argv.splice(2, 1);
const script = SCRIPTS[name];
if (script === undefined) throw new Error(`native/test has nothing for npm run ${name}`);
const { about, options, tests = [], program } = script;

const command = npmScript(name, about);
for (const option of options) {
  const [flags, text, parse] = OPTIONS[option] ?? ["", ""];
  if (parse === undefined) command.option(flags, text);
  else command.option(flags, text, parse);
}
if (program === undefined && name !== "nightly:damage")
  command.argument("[claim]", "text in the names of the tests to run");
const { json, ...values } = command.parse().opts();
if (values.arm64 === true) process.env.ARM64 = "1"; // for native/test/tool.sh
const given = options.filter((option) => option !== "arm64" && values[option] !== undefined);
const words = given.flatMap((option) => [`--${option}`, ...(values[option] === true ? [] : [`${values[option]}`])]);
const started = performance.now();

if (program !== undefined) {
  const { ok, output } = await run(name, [...program, ...words], { show: !json });
  if (json) console.log(output.trimEnd().split("\n").at(-1));
  process.exitCode = ok ? 0 : 1;
} else {
  let [passed, failed] = [0, 0];
  for (const { sanitize, words: own } of tests) {
    const claim = own.includes("threads") ? [] : command.args;
    if (!json && sanitize !== undefined) console.log(`=== ${sanitize}`);
    const result = await runNative(name, [...own, ...words, ...claim], { show: !json, sanitize });
    if (json && !result.ok) console.error(result.output);
    passed += result.passed;
    failed += result.failed;
  }
  const ok = failed === 0 && passed > 0;
  if (json) console.log(JSON.stringify({ summary: name, ok, seconds: secondsSince(started), passed, failed }));
  else console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = ok ? 0 : 1;
}
