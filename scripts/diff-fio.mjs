// `npm run diff:fio`: runs random job files with fio and with `plogdb bench disk`, and compares what reaches the kernel, and both reports.
// A difference is silent unless plogdb has remarked on it (diff-fio/intended.mjs).
//
// The last line of the output is one JSON object. Exit code 1 means a silent difference, or that at most half of the job files were
// compared. 3 means that fio 3.33 or strace is missing.
// @ts-check
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { compareTraces } from "./diff-fio/compare.mjs";
import { compareVerdicts } from "./diff-fio/damage.mjs";
import { remarkOn } from "./diff-fio/intended.mjs";
import { drawJobFile, FOLDERS, OLD } from "./diff-fio/jobs.mjs";
import { compareLogs, compareReports, REPORT } from "./diff-fio/reports.mjs";
import { run, runTraced } from "./diff-fio/trace.mjs";
import { npmScript, printer, wholeNumber } from "./options.mjs";
import { root } from "./steps.mjs";

/** A difference counts if each of so many runs has it. Each run gives both tools other random numbers. */
const RUNS = 3;

const options = npmScript("diff:fio", "Runs random jobs with fio and with plogdb, and compares their system calls.")
  .option("--seeds <n>", "how many job files", wholeNumber(), 20)
  .option("--seed <s>", "the first seed; random unless given", wholeNumber(0))
  .option("--jobs <n>", "job files at a time", wholeNumber(), 2)
  .option("--verifying", "only job files that verify")
  .option("--program <main.js>", "another build of plogdb to trace", join(root, "dist/cli/main.js"))
  .parse()
  .opts();
const {
  seeds,
  seed: first = Math.floor(Math.random() * 1e9),
  jobs,
  program,
  verifying: alwaysVerifies = false,
  json,
} = options;
const print = printer(json);

/** @type {(home: string, argv: string[], text: string) => import("./diff-fio/damage.mjs").Tool} */
function toolIn(home, argv, text) {
  const cwd = mkdtempSync(join(home, "run-"));
  for (const folder of FOLDERS) mkdirSync(join(cwd, folder));
  if (text.includes(`=${OLD.name}`)) writeFileSync(join(cwd, OLD.name), randomBytes(OLD.bytes));
  writeFileSync(join(cwd, "job.fio"), text);
  return { argv, cwd };
}

/** @type {(printed: string, sections: import("./diff-fio/jobs.mjs").Section[]) => boolean} */
function failsOnlyByOverlap(printed, sections) {
  const remark = /^.*overwrite each other/m.exec(printed)?.[0] ?? "";
  const remarked = sections.filter(({ title, own }) => remark.includes(`"${own.name ?? title}`));
  const isRemarked = (/** @type {string} */ line) => remarked.some((one) => line.endsWith(`/${one.options.filename}`));
  return printed.match(/^FAILED: .*/gm)?.every(isRemarked) ?? false;
}

/**
 * @param {import("./diff-fio/jobs.mjs").JobFile} file
 * @param {number} seed
 * @param {number} number
 * @param {string} home
 */
async function runBoth({ text, sections }, seed, number, home) {
  const fio = () => toolIn(home, number === 1 ? ["fio"] : ["fio", `--randseed=${number}`], text);
  const plogdb = () =>
    toolIn(home, [process.execPath, resolve(program), "bench", "disk", "--destroy", `--seed=${number}`], text);
  const traced = (/** @type {ReturnType<typeof toolIn>} */ { argv, cwd }) =>
    runTraced([...argv, "--output-format=json", `--output=${REPORT}`, "job.fio"], cwd);
  const [theirs, ours] = await Promise.all([traced(fio()), traced(plogdb())]);
  if (ours.code === 2)
    return { outcome: `refused: ${ours.text.split("\n")[0]?.replace(/.*: /, "")}`, remarks: [], silent: [] };
  if (
    ours.code === 3 &&
    failsOnlyByOverlap(ours.text, sections) &&
    (theirs.text + readFileSync(join(theirs.cwd, REPORT), "utf8")).includes("multiple writers")
  )
    return { outcome: "both warn of jobs that overwrite each other", remarks: [], silent: [] };
  if (ours.code !== 0)
    return {
      outcome: "plogdb fails",
      remarks: [],
      silent: [{ sections, aspect: "exit", theirs: `${theirs.code}`, ours: `${ours.code}: ${ours.text}` }],
    };
  if (theirs.code !== 0) return { outcome: "fio fails", remarks: [], silent: [] };
  const all = [
    ...compareTraces(theirs.trace, ours.trace, sections),
    ...compareReports(theirs, ours, sections),
    ...compareLogs(theirs, ours, sections),
  ];
  const verifying = sections.find((one) => one.options.verify ?? one.options.verify_pattern);
  const verdicts = verifying === undefined || number > 1 ? [] : await compareVerdicts(fio(), plogdb(), verifying, seed);
  const remarks = [...new Set(all.flatMap((one) => remarkOn(one, ours.text) ?? []))];
  const silent = [...all.filter((one) => remarkOn(one, ours.text) === undefined), ...verdicts];
  return { outcome: verifying === undefined ? "compared" : "compared, also after damage", remarks, silent };
}

const nameOf = (/** @type {import("./diff-fio/compare.mjs").Difference} */ one) =>
  `${one.sections.map(({ title }) => title)}: ${one.aspect}`;
/** @type {{ outcomes: Record<string, number>, intended: Record<string, number>, silent: number[] }} */
const summary = { outcomes: {}, intended: {}, silent: [] };

/** @type {(seed: number, home: string) => Promise<void>} */
async function trySeed(seed, home) {
  const file = drawJobFile(seed, alwaysVerifies);
  const { outcome, remarks, silent: suspected } = await runBoth(file, seed, 1, home);
  let silent = suspected;
  // Only the traces depend on chance. A failure or a wrong verdict counts at once.
  for (
    let number = 2;
    number <= RUNS && silent.length > 0 && !silent.some(({ aspect }) => /^(exit|verdict)/.test(aspect));
    number++
  ) {
    const again = await runBoth(file, seed, number, home);
    const names = again.silent.map(nameOf);
    // A run that has compared nothing refutes nothing.
    if (again.outcome.startsWith("compared")) silent = silent.filter((one) => names.includes(nameOf(one)));
    else silent = [...silent, ...again.silent];
  }
  summary.outcomes[outcome] = (summary.outcomes[outcome] ?? 0) + 1;
  for (const remark of remarks) summary.intended[remark] = (summary.intended[remark] ?? 0) + 1;
  if (silent.length === 0) return;
  summary.silent.push(seed);
  print(
    `--- npm run diff:fio -- --seeds 1 --seed ${seed}${alwaysVerifies ? " --verifying" : ""}\n${file.text.replaceAll(/\n(?!\[)/g, " ")}`,
  );
  for (const one of silent) print(`  ${nameOf(one)}: fio ${one.theirs}, plogdb ${one.ours}`);
}

// Other versions of fio flush and loop in other ways.
if ((await run(["strace", "-o", "/dev/null", "fio", "--version"], ".")).text.trim() !== "fio-3.33") {
  console.error("this needs strace and fio 3.33, as in Debian 12: sudo apt-get install -y fio strace");
  process.exit(3);
}
let next = first;
async function work() {
  while (next < first + seeds) {
    const home = mkdtempSync(join(realpathSync(tmpdir()), "plogdb-diff-fio-"));
    await trySeed(next++, home).finally(() => rmSync(home, { recursive: true }));
  }
}
await Promise.all(Array.from({ length: jobs }, work));
const compared = Object.entries(summary.outcomes).reduce(
  (sum, [name, count]) => sum + (name.startsWith("compared") ? count : 0),
  0,
);
const isTooFew = compared <= seeds / 2;
if (isTooFew) print(`only ${compared} of ${seeds} job files were compared`);
console.log(JSON.stringify({ seed: first, seeds, compared, ...summary }));
process.exitCode = summary.silent.length > 0 || isTooFew ? 1 : 0;
