// Goal: the options of common guides run, and a figure that is not the disk's gets a warning. Method: small real jobs.
import { randomBytes } from "node:crypto";
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { caveatsOf } from "../../../src/tools/disk/report/caveats.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { planOf, runJobs } from "./run-jobs.ts";

const MIB = 1 << 20;

/** The file has 4 MiB, of which the first is written. */
function prepare(line: string) {
  const path = join(temporaryDirectory(), "data");
  writeFileSync(path, randomBytes(MIB));
  truncateSync(path, 4 * MIB);
  return planOf(`name=a filename=${path} ioengine=libaio direct=1 ${line}`, { destroy: true });
}

it.each([
  ["size=1m iodepth=256 iodepth_batch_submit=256 verify=0 verify_fatal=0", { callers: 256 }, /^$/],
  ["numjobs=16 iodepth=256 cpus_allowed=0-3", { callers: 4096, threadDepth: 64 }, /^No effect.*taskset/],
  ["numjobs=16 iodepth=256 bs=1m", { callers: 1024 }, /iodepth=64 in place of 256/],
  [
    "numjobs=4 size=25% offset_increment=25% nrfiles=1",
    { regionBytes: MIB, stride: MIB },
    /^"a" has one result for its numjobs.*$/,
  ],
  ["bs=1M iodepth=32", { operations: 4 }, /has no size, and uses 4 MiB/],
  ["rw=write size=100% numjob=2 number_ios=9 eta-newline=1", { streams: 2, operations: 9 }, /eta-newline/],
])("%s runs", (line, job, remark) => {
  const { workload, remarks = [] } = prepare(line);
  const jobs = workload.plain
    .flat()
    .map((one) => ({ ...one, streams: one.shares.length, stride: one.shares[1]?.regions[0]?.offset }));
  expect(jobs).toMatchObject([job]);
  expect(remarks.map(({ text }) => text).join("\n")).toMatch(remark);
});

it.each([
  ["ioengine=rbd pool=rbd", /ioengine=rbd .*rbd map/],
  ["rw=trim", /rw=trim .*randrw/],
  ["iodepht=8", /did you mean iodepth/],
  ["verify_only", /need verify/],
])("%s is refused, with what to use instead", (line, message) => {
  expect(() => prepare(line)).toThrow(message);
});

it.each([
  ["size=1m ramp_time=10ms", []],
  ["size=2m", ["unwritten"]],
  ["rw=write direct=0", ["cached"]],
  ["rw=write direct=0 end_fsync=1", []],
])("%s has the caveats %j", async (line, codes) => {
  const [disk] = await runJobs(prepare(`bs=256k ${line}`));
  expect(disk?.measurements.map((one) => caveatsOf(one).map(({ code }) => code))).toEqual([codes]);
});
