// Goal: every kind of queue does the same work, also when the kernel refuses it. Method: small real jobs, and strace.
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { deflateSync } from "node:zlib";
import { beforeEach, describe, expect, it } from "vitest";
import { DRAWN, NOT_DRAWN } from "../../../scripts/diff-fio/jobs.mjs";
import { FIO_OPTIONS } from "../../../src/tools/disk/measure/fio-options.ts";
import { COMMAND } from "../../support/built.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { planOf, runJobs } from "./run-jobs.ts";

const MIB = 1 << 20;
const HAS_STRACE = spawnSync("strace", ["true"]).status === 0;
let file = "";

beforeEach(() => {
  file = join(temporaryDirectory(), "data");
  writeFileSync(file, Buffer.alloc(3 * MIB, 1));
});

const plan = (line: string) => planOf(`name=a filename=${file} size=1m iodepth=32 direct=1 ${line}`, { destroy: true });

describe.each(["psync", "libaio", "io_uring"])("ioengine=%s", (engine) => {
  it.each(["bs=4k", "bsrange=4k-32k iodepth_batch=5 iodepth_low=3", "bs=64k rate_iops=500 rate_process=poisson"])(
    "writes exactly its region with %s",
    async (more) => {
      const [disk] = await runJobs(plan(`ioengine=${engine} rw=randwrite offset=1m zero_buffers ${more}`));
      expect(disk?.measurements).toMatchObject([{ transferred: { write: MIB } }]);
      expect(readFileSync(file).equals(Buffer.alloc(3 * MIB, 1).fill(0, MIB, 2 * MIB))).toBe(true);
    },
  );

  it("counts the writes of the whole queue towards a flush", async () => {
    const [disk] = await runJobs(plan(`ioengine=${engine} rw=write fdatasync=50 end_fsync=1`));
    expect(disk?.measurements).toMatchObject([{ latency: { write: { count: 256 }, flush: { count: 6 } } }]);
  });

  it("ends at a failed read, or counts it with continue_on_error", async () => {
    const [strict, lenient] = [
      plan(`ioengine=${engine} continue_on_error=write`),
      plan(`ioengine=${engine} continue_on_error=read`),
    ];
    truncateSync(file, 200 * 4096);
    await expect(runJobs(strict)).rejects.toThrow("EIO");
    expect(await runJobs(lenient)).toMatchObject([
      { failures: 56, measurements: [{ latency: { read: { count: 200 } } }] },
    ]);
  });
});

it("blocks compress as buffer_compress_percentage says", async () => {
  await runJobs(plan("rw=write buffer_compress_percentage=70"));
  expect(deflateSync(readFileSync(file)).length / MIB).toBeCloseTo(0.3, 1);
});

it.runIf(HAS_STRACE).each([
  ["io_uring_setup", "ran with libaio"],
  ["io_uring_setup,io_setup", "ran with threads for a depth of 32"],
])("without %s, a job says that it %s (needs strace)", (calls, warning) => {
  const strace = `-f --seccomp-bpf -o /dev/null -e trace=${calls} -e inject=${calls}:error=EPERM`;
  const job = "bench disk --name=a --size=1m --rw=write --direct=1 --ioengine=io_uring --iodepth=32 --fsync=50";
  const words = [...job.split(" "), `--filename=${file}`, "--destroy", "--output-format=json"];
  const printed = String(execFileSync("strace", [...strace.split(" "), process.execPath, COMMAND, ...words]));
  expect(JSON.parse(printed).jobs).toMatchObject([{ write: { total_ios: 256 }, sync: { total_ios: 5 } }]);
  expect(printed).toContain(warning);
});

// The shares are those of fio 3.33 in a region of 25 blocks.
it.runIf(HAS_STRACE).each([
  ["tausworthe", 0.13],
  ["lfsr", 0.04],
])("with %s, a share of %s of the random writes follow their neighbour (needs strace)", (generator, share) => {
  const strace = ["-f", "--seccomp-bpf", "-s0", "-e", "trace=pwrite64", "-o", `${file}.trace`];
  const job = `bench disk --name=a --size=100k --loops=100 --rw=randwrite --random_generator=${generator} --seed=1`;
  execFileSync("strace", [...strace, process.execPath, COMMAND, ...job.split(" "), `--filename=${file}`, "--destroy"]);
  const offsets = [...readFileSync(`${file}.trace`, "utf8").matchAll(/, 4096, (\d+)/g)].map(([, at]) => Number(at));
  expect(offsets).toHaveLength(2500);
  const neighbours = offsets.filter((offset, i) => offset - 4096 === offsets[i - 1]).length;
  expect(Math.abs(neighbours / offsets.length - share)).toBeLessThan(0.03);
});

it("remarks that fio can stay in a file with percentage_random=0", () => {
  const isRemarked = (percent: number): boolean => {
    const { remarks = [] } = planOf(`name=a size=1m nrfiles=4 openfiles=2 rw=randread percentage_random=${percent}`);
    return remarks.some(({ text }) => text.includes("leaves a file at its end"));
  };
  expect([0, 30].map(isRemarked)).toEqual([true, false]);
});

it.each([
  ["0", false],
  ["512k", true],
  ["1m", false],
])("with offset_increment=%s, verifying jobs get a remark that they overwrite each other: %s", (step, isRemarked) => {
  const { remarks = [] } = plan(`rw=write verify=crc32c numjobs=2 offset_increment=${step}`);
  expect(remarks.some(({ text }) => text.includes("overwrite each other"))).toBe(isRemarked);
});

it("the comparison with fio draws every option that a job file can have", () => {
  expect(FIO_OPTIONS.filter((name) => !DRAWN.has(name)).sort()).toEqual(NOT_DRAWN.toSorted());
});
