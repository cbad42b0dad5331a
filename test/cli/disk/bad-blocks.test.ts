// Goal: a report names every block that has failed, and keeps the results so far. Method: files that are cut or damaged,
// and errors that strace injects.
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { beforeEach, expect, it } from "vitest";
import { BadBlocks } from "../../../src/tools/disk/bad-blocks.ts";
import { COMMAND } from "../../support/built.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { planOf, runJobs } from "./run-jobs.ts";

const HAS_STRACE = spawnSync("strace", ["-o", "/dev/null", "true"]).status === 0;
let file = "";

beforeEach(() => {
  file = join(temporaryDirectory(), "data");
});

const lineOf = (job: string): string => `name=a filename=${file} size=256k verify_state_save=0 ${job}`;

/** The call with the number `when` fails, counted in each thread. */
function failing(call: string, when: string, job: string, error = "EIO") {
  const strace = `-f -qq -o /dev/null -P ${file} -e trace=${call} -e inject=${call}:error=${error}:when=${when}`.split(
    " ",
  );
  const words = `destroy output-format=json ${lineOf(job)}`.split(" ").map((word) => `--${word}`);
  writeFileSync(file, randomBytes(256 << 10));
  const { status, stdout, stderr } = spawnSync(
    "strace",
    [...strace, process.execPath, COMMAND, "bench", "disk", ...words],
    {
      encoding: "utf8",
    },
  );
  const offsets = new Set([...stderr.matchAll(/at byte (\d+)/g)].map(([, offset]) => Number(offset) / 4096));
  return { status, blocks: [...offsets], job: JSON.parse(stdout).jobs[0] };
}

it.each(["psync", "libaio"])("a scan with %s and continue_on_error lists each unreadable block", async (engine) => {
  writeFileSync(file, randomBytes(256 << 10));
  const plan = planOf(lineOf(`rw=randread ioengine=${engine} iodepth=4 continue_on_error=read`));
  truncateSync(file, 59 * 4096);
  const [disk] = await runJobs(plan);
  expect(disk?.badBlocks).toMatchObject([59, 60, 61, 62, 63].map((at) => ({ file, offset: at * 4096, bytes: 4096 })));
});

it.runIf(HAS_STRACE).each(["rw=write", "rw=write verify=md5"])(
  "%s ends at a failed write with its address and the writes before it (needs strace)",
  (job) => {
    expect(failing("pwrite64", "10", job)).toMatchObject({
      status: 4,
      blocks: [9],
      job: { error: 5, write: { total_ios: 9 } },
    });
  },
);

it.runIf(HAS_STRACE)("a verifying job continues after failed writes on request (needs strace)", () => {
  expect(failing("pwrite64", "10+30", "rw=write verify=md5 continue_on_error=all")).toMatchObject({
    status: 3,
    blocks: [9, 39],
    job: { total_err: 2, write: { total_ios: 62 }, read: { total_ios: 64 } },
  });
});

it.runIf(HAS_STRACE).each([
  ["ENODATA", "continue_on_error=read", [9, 39]],
  ["ETIMEDOUT", "continue_on_error=read", [9]],
  ["ETIMEDOUT", "ignore_error=EIO:ETIMEDOUT", [9, 39]],
  ["ETIMEDOUT", "ignore_error=110,ENOSPC", [9, 39]],
  ["EIO", "ignore_error=,EIO", [9]],
])("a scan that meets %s with %s names the blocks %j (needs strace)", (error, option, blocks) => {
  expect(failing("pread64", "10+30", `rw=read ${option}`, error)).toMatchObject({ status: 4, blocks });
});

it("a check names each damaged block", async () => {
  await runJobs(planOf(lineOf("rw=randwrite verify=md5")));
  const offsets = [3, 4, 5, 20, 21, 40, 63].map((at) => at * 4096);
  const data = readFileSync(file);
  for (const offset of offsets) data.fill(0, offset, offset + 4096);
  writeFileSync(file, data);
  const [disk] = await runJobs(planOf(lineOf("rw=randread verify=md5")));
  const { badBlocks = [], lines = [] } = disk?.verifications?.[0] ?? {};
  expect(badBlocks.map(({ offset }) => offset)).toEqual(offsets);
  expect(lines.flatMap((line) => /at byte (\d+)/.exec(line)?.[1] ?? []).map(Number)).toEqual(offsets);
});

it("a list of any length is bounded, and covers and counts all its blocks", async () => {
  const property = fc.property(fc.integer({ min: 1, max: 15_000 }), fc.constantFrom(1, 2), (count, step) => {
    const blocks = new BadBlocks();
    for (let i = 0; i < count; i++) blocks.add(i * step * 512, 512, "lost");
    const ranges = blocks.ranges();
    const last = ranges.at(-1);
    expect(ranges.length).toBeLessThanOrEqual(step === 1 ? 256 : 10_001);
    expect([blocks.total, ranges.reduce((sum, one) => sum + one.blocks, 0)]).toEqual([count, count]);
    expect((last?.offset ?? 0) + (last?.bytes ?? 0)).toBe(((count - 1) * step + 1) * 512);
  });
  await fc.assert(property, { numRuns: 10, examples: [[12_000, 2]] });
});
