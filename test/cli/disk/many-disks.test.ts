// Goal: one run measures several disks, keeps them apart, and protects each. Method: folders, files and loop devices.
import { randomBytes } from "node:crypto";
import {
  closeSync,
  constants,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  statfsSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { basename, join } from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { parseJobFiles } from "../../../src/tools/disk/measure/job-file.ts";
import { regionsOf } from "../../../src/tools/disk/measure/jobs.ts";
import type { DiskResult } from "../../../src/tools/disk/measure/results.ts";
import { setUp } from "../../../src/tools/disk/measure/setup.ts";
import { stepsOf } from "../../../src/tools/disk/measure/steps.ts";
import { TestedDisk } from "../../../src/tools/disk/measure/tested-disk.ts";
import { LoopDevice, loopDevicesWork } from "../../storage/loop-device.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { runCommand } from "../command.ts";
import { CONTROL, planOf, runJobs } from "./run-jobs.ts";

const MINE = randomBytes(65_536);
let [home, a, b] = ["", "", ""];

beforeEach(() => {
  home = temporaryDirectory();
  [a, b] = [join(home, "a"), join(home, "b")];
});

const bench = (line: string) => runCommand(["bench", "disk", ...line.split(" ").map((word) => `--${word}`)]);
const writtenTo = (disks: readonly DiskResult[]) =>
  disks.map(({ path, measurements }) => [path, ...measurements.map(({ transferred }) => transferred?.write)]);

it.each([
  ["[j] name=k numjobs=2 nrfiles=2", "j.0.0 j.0.1 j.1.0 j.1.1"],
  ["[j] numjobs=2 filename_format=$jobnum-$jobname", "0-j 1-j"],
  ["[j] filename=x:y\\:1 filename=z", "x y:1 z"],
  ["[global] filename=x [j] filename=y", "y"],
])("%s has the files %s", (text, names) => {
  const regions = parseJobFiles([{ file: "a.fio", text: text.replaceAll(" ", "\n") }], 1 << 20)
    .flat()
    .flatMap(regionsOf);
  expect(regions.map(({ path }) => basename(path)).join(" ")).toBe(names);
});

it("lists of folders and of files give each disk its own result", async () => {
  for (const folder of [a, b]) mkdirSync(folder);
  const plan = planOf(`rw=write size=64k name=x numjobs=3 directory=${a}:${b} name=y filename=${a}/f:${b}/f`);
  expect(writtenTo(await runJobs(plan))).toEqual([
    [a, 131_072, 32_768],
    [b, 65_536, 32_768],
  ]);
});

it("a file keeps the data of one section for the next, also across a section without it", async () => {
  const jobs = "name=fill filename=f rw=write name=other rw=write name=scan filename=f";
  const [disk] = await runJobs(planOf(`directory=${home} size=64k stonewall ${jobs}`));
  expect(disk?.measurements.at(-1)).toMatchObject({ job: { name: "scan" }, emptyShare: 0 });
});

it("nothing is written if the last place holds other data", async () => {
  writeFileSync(b, MINE);
  const ended = await bench(`rw=write size=64k name=x verify=md5 filename=${a} name=y stonewall filename=${a}2:${b}`);
  expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining(`${b} exists`) });
  expect([readdirSync(home), readFileSync(b)]).toEqual([["b"], MINE]);
});

it("each way to name a file has its guard", async () => {
  writeFileSync(a, MINE);
  linkSync(a, b);
  expect(() => planOf(`name=x rw=write size=64k filename_format=${a}`)).toThrow("--destroy");
  expect(() => planOf(`name=x size=128k filename=${a}`)).toThrow("is smaller");
  expect(() => planOf(`name=x size=8k allow_file_create=0 filename=${a}2`)).toThrow("there is no");
  expect(() => planOf(`rw=write name=x verify=md5 filename=${a} name=y filename=${b}`, { destroy: true })).toThrow(
    "add stonewall",
  );
  linkSync(a, join(home, "x.0.0"));
  await runJobs(planOf(`name=x rw=write directory=${home}`));
  expect(readFileSync(a)).toEqual(MINE);
});

it("folders of one file system share its free space while their files exist", () => {
  for (const folder of [a, b]) mkdirSync(folder);
  const { bavail, bsize } = statfsSync(home);
  const jobs = `size=${Math.ceil((bavail * bsize * 0.3) / 2 ** 20)}m name=x directory=${a} name=y directory=${b}`;
  expect(() => planOf(jobs)).toThrow("free space");
  expect(() => planOf(`${jobs} stonewall`)).not.toThrow();
});

it("a failed disk takes no further jobs, and the others continue", async () => {
  for (const file of [a, b]) writeFileSync(file, MINE);
  const { targets, workload, tools } = planOf(
    `stonewall ${[a, b, a, b].map((file, i) => `name=j${i} filename=${file}`).join(" ")}`,
  );
  truncateSync(a);
  const disks = targets.map((target) => new TestedDisk(target));
  const onFailure = ({ result }: TestedDisk, error: unknown): void => {
    result.error = String(error);
    writeFileSync(a, MINE);
  };
  for (const step of stepsOf(workload, tools)) await step.run(disks, { newPart: () => CONTROL, onFailure });
  expect(disks.map(({ result }) => result)).toMatchObject([
    { error: expect.stringContaining("EIO"), measurements: [] },
    { measurements: [{}, {}] },
  ]);
});

it("the current folder has its full name", () => {
  expect(setUp({ dir: ["."], size: 64 << 20, tools: ["plain"] }).targets).toMatchObject([{ path: process.cwd() }]);
});

it.runIf(loopDevicesWork())("devices stand side by side, and one in use stops the run (needs root)", async () => {
  const [first, second] = [new LoopDevice(1 << 20), new LoopDevice(1 << 20)];
  for (const device of [first, second]) {
    onTestFinished(() => device.remove());
    writeFileSync(device.path, MINE, { flush: true });
  }
  const jobs = `rw=write direct=1 size=64k name=x filename=${first.path} name=${second.path}`;
  expect(() => planOf(jobs)).toThrow("--destroy");
  const claim = openSync(second.path, constants.O_RDONLY | constants.O_EXCL);
  const refused = await bench(`destroy ${jobs}`).finally(() => closeSync(claim));
  expect([refused.code, readFileSync(first.file).subarray(0, MINE.length)]).toEqual([3, MINE]);
  const { code, stdout } = await bench(`destroy ${jobs}`);
  expect([code, stdout]).toEqual([
    0,
    expect.stringMatching(`All disks\n.*\nx, .*\n +${first.path} .*\n +${second.path} `),
  ]);
});
