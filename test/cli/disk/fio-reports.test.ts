// Goal: scripts that read fio's JSON or terse format by position find fio's numbers there. Method: the compiled command with
// tiny jobs, beside fio where it is installed.
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { fioVersion } from "../../../src/tools/disk/measure/fio.ts";
import { parseJobFiles } from "../../../src/tools/disk/measure/job-file.ts";
import { readRun } from "../../../src/tools/disk/report/compare.ts";
import { COMMAND } from "../../support/built.mjs";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { RunningCommand, runCommand } from "../command.ts";

const wordsOf = (line: string): string[] =>
  `directory=${temporaryDirectory()} size=64k rw=write ${line}`.split(" ").map((one) => `--${one}`);
const bench = (line: string) => runCommand(["bench", "disk", ...wordsOf(line)]);

it("lists a result for each of numjobs, or for each group, and puts remarks on stderr", async () => {
  const grouped =
    "name=global group_reporting name=b stonewall percentile_list=99.999:75 name=c numjobs=2 name=d new_group";
  const { stdout, stderr } = await bench(`output-format=json nice=1 name=a numjobs=2 time_based nowait=0 ${grouped}`);
  const { jobs } = JSON.parse(stdout);
  expect(jobs).toMatchObject([
    { jobname: "a", groupid: 0, write: { total_ios: 16 } },
    { jobname: "a", groupid: 0, write: { total_ios: 16 } },
    { jobname: "b", groupid: 1, write: { total_ios: 48, io_kbytes: 192, clat_ns: { N: 48 } } },
    { jobname: "d", groupid: 2, write: { total_ios: 16 } },
  ]);
  expect(Object.keys(jobs[2].write.clat_ns.percentile)).toEqual(["75.000000", "99.999000"]);
  expect(stderr).toContain("No effect here: nice");
});

it("measures depths and batches", async () => {
  const { stdout } = await bench("output-format=json name=a ioengine=libaio iodepth=32 iodepth_batch=6");
  const [{ iodepth_level: depths, iodepth_submit: batches, write }] = JSON.parse(stdout).jobs;
  expect(depths).toEqual({ 1: 6.25, 2: 12.5, 4: 25, 8: 50, 16: 6.25, 32: 0, ">=64": 0 });
  expect([batches[4], batches[8]].map(Math.round)).toEqual([33, 67]);
  expect((Number(write.slat_ns.mean) + Number(write.clat_ns.mean)) / write.lat_ns.mean).toBeCloseTo(1, 1);
});

it("prints percentiles only for the latencies that a job has chosen", async () => {
  const chosen = ["bs=4k", "slat_percentiles", "clat_percentiles=0", "clat_percentiles=0 lat_percentiles=1"];
  const line = `ioengine=libaio ${chosen.map((options, at) => `name=j${at} ${options}`).join(" ")}`;
  const { jobs } = JSON.parse((await bench(`output-format=json ${line}`)).stdout);
  const ranked = chosen.map((_, at) =>
    ["slat", "clat", "lat"].filter((name) => jobs[at].write[`${name}_ns`].percentile),
  );
  expect(ranked).toEqual([["clat", "lat"], ["slat", "clat", "lat"], [], ["lat"]]);
  const rows = (await bench(`minimal ${line}`)).stdout.trim().split("\n");
  expect(rows.map((row) => row.split(";")[58] !== "0%=0")).toEqual([true, true, false, true]);
});

it.skipIf(fioVersion() === null).each([2, 3, 4, 5])("prints the fields of fio's terse format %i", async (version) => {
  const second = `name=b stonewall rw=read continue_on_error=io${version === 2 ? "" : " description=text"}`;
  const line = `minimal terse-version=${version} disk_util=0 name=a numjobs=2 group_reporting ${second}`;
  const [ours, theirs] = [(await bench(line)).stdout, execFileSync("fio", wordsOf(line), { encoding: "utf8" })];
  const exact = version === 2 ? [0, 1, 2, 3, 4, 45] : [0, 2, 3, 4, 5, version === 5 ? 52 : 46];
  const shapeOf = (text: string): string[][] =>
    text
      .split("\n")
      .map((row) => row.split(";").map((field, at) => (exact.includes(at) ? field : field.replaceAll(/\d+/g, "0"))));
  expect(shapeOf(ours)).toEqual(shapeOf(theirs));
});

it("prints several formats in fio's order, with the bins of json+ and the idleness", async () => {
  const { stdout } = await bench("output-format=normal,json+ append-terse idle-prof=percpu name=a");
  const [, json = ""] = /^3;fio-3.33;a;.*\n(\{[^]*\n\})\n\na: \(groupid=0, jobs=1\): err= 0: /.exec(stdout) ?? [];
  const { jobs, cpu_idleness: idleness } = JSON.parse(json);
  expect(Object.values<number>(jobs[0].write.clat_ns.bins).reduce((a, b) => a + b)).toBe(16);
  expect(Object.keys(idleness)).toEqual(expect.arrayContaining(["system", "cpu-0"]));
  expect(stdout).toMatch(
    /\n {2}write: IOPS=[\d.]+k?, BW=[\d.]+\w+\/s \([\d.]+\w+\/s\)\(64.0KiB\/\d+msec\)[^]*CPU idleness/,
  );
});

it("--output has fio's text, unless its name or the format says JSON", async () => {
  const home = temporaryDirectory();
  await bench(`output=${home}/a name=a`);
  expect(readFileSync(`${home}/a`, "utf8")).toMatch(
    /^\na: .*\n {2}write: IOPS=[^]* {2}WRITE: bw=.* io=64.0KiB \(65.5kB\)/,
  );
  await bench(`output=${home}/a output-format=json,normal name=a`);
  expect(readRun(`${home}/a`).disks).toHaveLength(1);
});

it("runs several job files in turn, each with its own global options, and reads - from stdin", () => {
  const first = join(temporaryDirectory(), "first.fio");
  writeFileSync(first, "[global]\nbs=8k\n[a]\n[b]");
  const words = [COMMAND, "bench", "disk", ...wordsOf("output-format=json"), first, "-"];
  const { jobs } = JSON.parse(String(execFileSync(process.execPath, words, { input: "[c]", stdio: "pipe" })));
  expect(jobs).toMatchObject([
    { jobname: "a", groupid: 0, write: { total_ios: 8 } },
    { jobname: "b", groupid: 0 },
    { jobname: "c", groupid: 1, write: { total_ios: 16 } },
  ]);
});

it.each(["SIGUSR1", "status-interval=100ms"])("prints the results so far with %s, and continues", async (how) => {
  const words = wordsOf(`name=a rate_iops=50 time_based runtime=1h${how === "SIGUSR1" ? "" : ` ${how}`}`);
  const command = new RunningCommand(["bench", "disk", ...words]);
  await until("it measures", () => command.stdout.includes("measuring"));
  await until("two results are printed", () => {
    if (how === "SIGUSR1") command.signal(how);
    return command.stdout.split(/write: IOPS=[1-9]/).length > 2;
  });
  expect([command.running, command.stderr.includes("Debugger")]).toEqual([true, false]);
});

it("runs more files than a process may open, with openfiles", () => {
  const words = wordsOf("minimal name=a size=2400k nrfiles=300 openfiles=10 ioengine=libaio iodepth=4 fallocate=none");
  const line = execFileSync("prlimit", ["--nofile=128", process.execPath, COMMAND, "bench", "disk", ...words], {
    stdio: "pipe",
  });
  expect(String(line).split(";")[46]).toBe("2400");
});

it("includes files beside the job file, but no section and no circle", () => {
  const home = temporaryDirectory();
  const files = { outer: "include inner", inner: "bs=8k", circle: "include circle", section: "[b]" };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(home, name), text);
  const parse = (name: string) =>
    parseJobFiles([{ file: join(home, "job.fio"), text: `[a]\nbs=4k\ninclude ${name}` }], 2 ** 20);
  expect(parse("outer")).toMatchObject([[{ bytes: 8192 }]]);
  expect(() => parse("circle")).toThrow("does one include itself?");
  expect(() => parse("section")).toThrow("section:1: an included file cannot begin a section");
  expect(() => parse("absent")).toThrow("job.fio:3: there is no file absent");
});
