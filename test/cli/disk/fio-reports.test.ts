// Goal: scripts that read fio's JSON or terse format by position find fio's numbers there. Method: the compiled command with
// tiny jobs, beside fio where it is installed.
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { fioVersion } from "../../../src/tools/disk/measure/fio.js";
import { parseJobFile } from "../../../src/tools/disk/measure/job-file.js";
import { COMMAND } from "../../support/built.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.js";
import { runCommand } from "../command.js";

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

it.skipIf(fioVersion() === null)("prints the fields of fio's terse format", async () => {
  const line =
    "minimal disk_util=0 name=a numjobs=2 group_reporting name=b stonewall rw=read continue_on_error=io description=text";
  const [ours, theirs] = [(await bench(line)).stdout, execFileSync("fio", wordsOf(line), { encoding: "utf8" })];
  const exact = [0, 2, 3, 4, 5, 46];
  const shapeOf = (text: string): string[][] =>
    text
      .split("\n")
      .map((row) => row.split(";").map((field, at) => (exact.includes(at) ? field : field.replaceAll(/\d+/g, "0"))));
  expect(shapeOf(ours)).toEqual(shapeOf(theirs));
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
  const parse = (name: string) => parseJobFile(`[a]\nbs=4k\ninclude ${name}`, join(home, "job.fio"), 2 ** 20);
  expect(parse("outer")).toMatchObject([[{ bytes: 8192 }]]);
  expect(() => parse("circle")).toThrow("does one include itself?");
  expect(() => parse("section")).toThrow("section:1: an included file cannot begin a section");
  expect(() => parse("absent")).toThrow("job.fio:3: there is no file absent");
});
