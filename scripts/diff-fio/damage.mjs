// Lets each tool write a file with a verifying section, damages a block that it has written, and compares the verdicts.
// plogdb must pass the intact file, and fail wherever fio does. It may find more.
// @ts-check
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setUp } from "../../dist/tools/disk/measure/setup.js";
import { stepsOf } from "../../dist/tools/disk/measure/steps.js";
import { TestedDisk } from "../../dist/tools/disk/measure/tested-disk.js";
import { textOf } from "./jobs.mjs";
import { run, runTraced } from "./trace.mjs";

/**
 * @typedef {import("./jobs.mjs").Section} Section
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
};

/** The trace must show the writes, and a check needs the file and its seeds. With verify_async, fio hangs at a bad block. */
const LEFT_OUT =
  /^(ioengine|fixedbufs|registerfiles|hipri|sqthread_poll|nonvectored|userspace_reap|unlink|exitall|randrepeat|verify_async.*)$/;
const JOB = "verify.fio";

/** @type {(cwd: string) => Promise<string>} fio can report a bad block and still exit with 0. */
async function verdictOfFio(cwd) {
  const { code, text } = await run(["fio", JOB], cwd);
  return /verify failed|verify: bad/.test(text) ? "failed" : code === 0 ? "passed" : text;
}

/** @type {(cwd: string) => Promise<string>} It runs in this process, because a start costs more than the check. */
async function verdictOfPlogdb(cwd) {
  const before = process.cwd();
  process.chdir(cwd);
  const { targets, workload, tools } = setUp({ jobFiles: [JOB], size: 2 ** 30, destroy: true });
  process.chdir(before);
  const disks = targets.map((target) => new TestedDisk(target));
  /** @type {string[]} */
  const results = [];
  const newPart = () => ({ seed: 1, isStopped: () => false, onProgress: () => undefined });
  for (const step of stepsOf(workload, tools))
    await step.run(disks, { newPart, onFailure: (_, error) => void results.push(String(error)) });
  results.push(...disks.flatMap(({ result: { verifications = [] } }) => verifications.map(({ result }) => result)));
  return results.includes("failed") ? "failed" : [...new Set(results)].join();
}

/** @type {(tool: Tool, section: Section, verdictIn: typeof verdictOfFio) => Promise<Record<string, string>>} */
async function verdictsOf({ argv, cwd }, { title, options }, verdictIn) {
  const job = { ...Object.fromEntries(Object.entries(options).filter(([name]) => !LEFT_OUT.test(name))), thread: "1" };
  writeFileSync(join(cwd, JOB), textOf(title, job));
  const { trace } = await runTraced([...argv, JOB], cwd);
  const writes = trace.transfers.filter(
    (one, _, [first]) => !one.isRead && one.opening.file === first?.opening.file && one.offset > 0,
  );
  const [block, other] = [writes[0], writes.find(({ offset }) => offset !== writes[0]?.offset)];
  if (block === undefined || other === undefined) return {};
  const file = join(cwd, block.opening.file);
  const spot = { at: block.offset, end: block.offset + block.bytes, other: other.offset, old: readFileSync(file) };
  await verdictIn(cwd);
  writeFileSync(join(cwd, JOB), textOf(title, { ...job, verify_only: "1", do_verify: "1" }));
  const intact = readFileSync(file);
  /** @type {Record<string, string>} */
  const verdicts = {};
  for (const [kind, damage] of Object.entries(DAMAGES)) {
    writeFileSync(file, damage(Buffer.from(intact), spot));
    verdicts[kind] = await verdictIn(cwd);
  }
  return verdicts;
}

/** @type {(fio: Tool, plogdb: Tool, section: Section) => Promise<import("./compare.mjs").Difference[]>} */
export async function compareVerdicts(fio, plogdb, section) {
  const [theirs, ours] = await Promise.all([
    verdictsOf(fio, section, verdictOfFio),
    verdictsOf(plogdb, section, verdictOfPlogdb),
  ]);
  const isWrong = (/** @type {string} */ kind) =>
    kind === "intact"
      ? ours[kind] !== "passed"
      : theirs.intact === "passed" && theirs[kind] === "failed" && ours[kind] !== "failed";
  return Object.keys(DAMAGES)
    .filter(isWrong)
    .map((kind) => ({
      sections: [section],
      aspect: `verdict, ${kind}`,
      theirs: `${theirs[kind]}`,
      ours: `${ours[kind]}`,
    }));
}
