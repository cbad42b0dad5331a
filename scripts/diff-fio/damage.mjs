// Lets each tool write a file with a verifying section, damages a block that it has written, and compares the verdicts of
// several checks with random options. plogdb must pass the intact file, and pass no damage that fio finds. It may find more.
// @ts-check
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../src/base/random.ts";
import { CommandError } from "../../src/tools/common/exit.ts";
import { setUp } from "../../src/tools/disk/measure/setup.ts";
import { stepsOf } from "../../src/tools/disk/measure/steps.ts";
import { TestedDisk } from "../../src/tools/disk/measure/tested-disk.ts";
import { drawCheck, textOf } from "./jobs.mjs";
import { run, runTraced } from "./trace.mjs";

/**
 * @typedef {import("./jobs.mjs").Section} Section
 * @typedef {{ options: import("./jobs.mjs").Options, damages: string[] }} Check
 * @typedef {{ argv: readonly string[], cwd: string }} Tool
 * @typedef {{ at: number, end: number, other: number, old: Buffer }} Spot a block, the start of another, and the file after an earlier run
 */

/** @type {Record<string, (data: Buffer, spot: Spot) => Buffer>} */
const DAMAGES = {
  intact: (data) => data,
  corrupt: (data, { at }) => data.fill(data.readUInt8(at + 3000) ^ 1, at + 3000, at + 3001),
  lost: (data, { at, end }) => data.fill(0, at, end),
  torn: (data, { at }) => data.fill(0, at + 512, at + 1024),
  misplaced: (data, { at, end, other }) => data.copyWithin(at, other, other + end - at),
  stale: (data, { at, end, old }) => data.fill(old.subarray(at, end), at, end),
  emptied: (data) => data.fill(0),
};
const OF_ONE_BLOCK = ["corrupt", "lost", "torn", "misplaced", "stale"];
const DRAWN_CHECKS = 6;

/** The trace must show the writes, and a check needs the file and its seeds. */
const LEFT_OUT =
  /^(ioengine|fixedbufs|registerfiles|hipri|sqthread_poll|nonvectored|userspace_reap|unlink|exitall|randrepeat)$/;
/** With verify_async, fio hangs at a bad block. Version 3.33 has no verify_policy. */
const NOT_FOR_FIO = /^(verify_async.*|verify_policy)$/;
const JOB = "verify.fio";
/** fio hangs with some options. Such a run has no verdict, so nothing is compared with it. */
const FIO_SECONDS = "10";

/** @type {(cwd: string) => Promise<string>} fio can report a bad block and still exit with 0. */
async function verdictOfFio(cwd) {
  const { code, text } = await run(["timeout", "--signal=KILL", FIO_SECONDS, "fio", JOB], cwd);
  return /verify failed|verify: bad/.test(text) ? "failed" : code === 0 ? "passed" : text;
}

/** @type {(cwd: string) => ReturnType<typeof setUp> | null} */
function setUpIn(cwd) {
  const before = process.cwd();
  process.chdir(cwd);
  try {
    return setUp({ jobFiles: [JOB], size: 2 ** 30, destroy: true });
  } catch (error) {
    if (error instanceof CommandError) return null;
    throw error;
  } finally {
    process.chdir(before);
  }
}

/** @type {(cwd: string) => Promise<string>} It runs in this process, because a start costs more than the check. */
async function verdictOfPlogdb(cwd) {
  const setup = setUpIn(cwd);
  if (setup === null) return "refused";
  const { targets, workload, tools } = setup;
  const disks = targets.map((target) => new TestedDisk(target));
  /** @type {string[]} */
  const results = [];
  const newPart = () => ({ seed: 1, isStopped: () => false, onProgress: () => undefined });
  for (const step of stepsOf(workload, tools))
    await step.run(disks, { newPart, onFailure: (_, error) => void results.push(String(error)) });
  const verifications = disks.flatMap(({ result }) => result.verifications ?? []);
  results.push(...verifications.map(({ result }) => result));
  if (results.includes("failed")) return "failed";
  const verdict = results.find((one) => one !== "passed") ?? "passed";
  // A disk owes no write that was not synced, and a scan ends with its time. The verdict says both.
  const isPartial = verifications.some(({ lines }) =>
    /[1-9]\d* (missing among|more were NOT)/.test(lines.at(-1) ?? ""),
  );
  return verdict === "passed" && isPartial ? "passed in part" : verdict;
}

/** @type {(cwd: string) => () => void} Returns a function that puts the present content of all files back. */
function snapshotOf(cwd) {
  const paths = readdirSync(cwd, { recursive: true, encoding: "utf8" }).map((name) => join(cwd, name));
  const files = paths.filter((path) => statSync(path).isFile()).map((path) => ({ path, data: readFileSync(path) }));
  return () => {
    for (const { path, data } of files) writeFileSync(path, data);
  };
}

/**
 * For each check, the verdict after each of its damages.
 * @type {(tool: Tool, section: Section, checks: Check[], seed: number, verdictIn: typeof verdictOfFio) => Promise<Record<string, string>[]>}
 */
async function verdictsOf({ argv, cwd }, { title, options }, checks, seed, verdictIn) {
  const writeJob = (/** @type {Check["options"]} */ more) => {
    const isKept = (/** @type {string} */ name) =>
      !LEFT_OUT.test(name) && !(argv[0] === "fio" && NOT_FOR_FIO.test(name));
    const all = Object.entries({ ...options, ...more, thread: "1" });
    writeFileSync(join(cwd, JOB), textOf(title, Object.fromEntries(all.filter(([name]) => isKept(name)))));
  };
  writeJob({});
  const { trace } = await runTraced([...argv, JOB], cwd);
  const writes = trace.transfers.filter(
    (one, _, [first]) => !one.isRead && one.opening.file === first?.opening.file && one.offset > 0,
  );
  const block = writes[new Random(seed).below(Math.max(1, writes.length))];
  const other = writes.find(({ offset }) => offset !== block?.offset);
  if (block === undefined || other === undefined) return [];
  const file = join(cwd, block.opening.file);
  const spot = { at: block.offset, end: block.offset + block.bytes, other: other.offset, old: readFileSync(file) };
  await verdictIn(cwd);
  const restore = snapshotOf(cwd);
  const all = [];
  for (const check of checks) {
    /** @type {Record<string, string>} */
    const verdicts = {};
    for (const [kind, damage] of Object.entries(DAMAGES).filter(([name]) => check.damages.includes(name))) {
      restore();
      writeJob(check.options);
      writeFileSync(file, damage(readFileSync(file), spot));
      verdicts[kind] = await verdictIn(cwd);
    }
    all.push(verdicts);
  }
  return all;
}

/** @type {(options: Check["options"]) => boolean} Such a job has no other purpose. */
function onlyChecks({ rw = "", verify, verify_only: only, verify_state_load: loads }) {
  return verify !== "null" && (rw.endsWith("read") || only === "1" || loads === "1");
}

/** @type {(kind: string, theirs: Record<string, string>, ours: string | undefined) => boolean} */
function isWrongAsUsual(kind, theirs, ours) {
  if (kind === "intact") return ours !== "passed";
  return theirs.intact === "passed" && theirs[kind] === "failed" && ours !== "failed";
}

/** @type {(kind: string, theirs: Record<string, string>, ours: string | undefined, options: Check["options"]) => boolean} */
function isWrongIfDrawn(kind, theirs, ours, options) {
  if (kind === "emptied" && onlyChecks(options)) return ours?.startsWith("passed") === true;
  if (theirs.intact !== "passed") return false;
  // With some options, fio passes because it reads nothing.
  if (kind === "intact") return theirs.emptied === "failed" && ours === "failed";
  return theirs[kind] === "failed" && ours === "passed";
}

/** @type {(fio: Tool, plogdb: Tool, section: Section, seed: number) => Promise<import("./compare.mjs").Difference[]>} */
export async function compareVerdicts(fio, plogdb, section, seed) {
  const random = new Random(seed);
  const usual = { options: { verify_only: "1", do_verify: "1" }, damages: ["intact", ...OF_ONE_BLOCK] };
  /** @type {Check[]} */
  const drawn = Array.from({ length: DRAWN_CHECKS }, () => ({
    options: drawCheck(random),
    damages: ["intact", "emptied", OF_ONE_BLOCK[random.below(OF_ONE_BLOCK.length)] ?? ""],
  }));
  const checks = [usual, ...drawn];
  const [theirs, ours] = await Promise.all([
    verdictsOf(fio, section, checks, seed, verdictOfFio),
    verdictsOf(plogdb, section, checks, seed, verdictOfPlogdb),
  ]);
  return checks.flatMap((check, i) => {
    const expected = theirs[i] ?? {};
    const isWrong = check === usual ? isWrongAsUsual : isWrongIfDrawn;
    return check.damages
      .filter((kind) => isWrong(kind, expected, ours[i]?.[kind], { ...section.options, ...check.options }))
      .map((kind) => ({
        sections: [section],
        aspect: `verdict, ${kind}, with ${JSON.stringify(check.options)}`,
        theirs: `${expected[kind]}`,
        ours: `${ours[i]?.[kind]}`,
      }));
  });
}
