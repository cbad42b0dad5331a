// Goal: the benchmark does the work that was asked for, harms no other data, and writes reports that others can read.
// Method: the compiled command with short jobs; fio and Chromium where they are installed.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { openStore } from "../../../src/api/storage.ts";
import { EngineLoad } from "../../../src/tools/disk/measure/engine.ts";
import { fioVersion, runFio } from "../../../src/tools/disk/measure/fio.ts";
import { inFile, type TimedJob } from "../../../src/tools/disk/measure/jobs.ts";
import { runPlain } from "../../../src/tools/disk/measure/plain.ts";
import { percentileOf } from "../../../src/tools/disk/measure/results.ts";
import { setUp } from "../../../src/tools/disk/measure/setup.ts";
import { readRun } from "../../../src/tools/disk/report/compare.ts";
import { Browser, hasChromium, NO_CHROMIUM } from "../../support/browser.mjs";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { type Ended, RunningCommand, runCommand } from "../command.ts";
import { CONTROL } from "./run-jobs.ts";

const JOB: TimedJob = {
  name: "job",
  bytes: 4096,
  regionBytes: 300 * 4096,
  callers: 1,
  readShare: 0,
  order: 0,
  rate: 0,
  flushEvery: 0,
  direct: false,
  seconds: Infinity,
};
let home = "";

beforeEach(() => {
  home = temporaryDirectory();
});

function bench(words: string, ...more: string[]): Promise<Ended> {
  return runCommand(["bench", "disk", ...words.split(" "), ...more]);
}

function jobFile(words: string): string {
  writeFileSync(join(home, "job.fio"), `[global] directory=${home} ${words} `.replaceAll(" ", "\n"));
  return join(home, "job.fio");
}

function pathsIn(value: unknown): string[] {
  if (typeof value !== "object" || value === null) return [typeof value];
  return Object.entries(value).flatMap(([name, inner]) => pathsIn(inner).map((path) => `${name}/${path}`));
}

describe("a job", () => {
  it("visits every block once in a uniform pass, and few with Zipf's distribution", async () => {
    const written = async (order: number): Promise<number> => {
      const file = join(home, String(order));
      await runPlain(inFile(file, { ...JOB, order, callers: 3, operations: 300 }), CONTROL);
      return readFileSync(file).reduce((blocks, byte, at) => (byte === 0 ? blocks : blocks.add(at >> 12)), new Set())
        .size;
    };
    expect(await written(0)).toBe(300);
    expect(await written(2)).toBeLessThan(50);
  });

  it("is refused if its device does not exist, also in a folder below /dev", () => {
    const job = jobFile("[a] size=8k filename=/dev/mapper/plogdb-absent");
    expect(() => setUp({ jobFiles: [job], size: 8 << 20 })).toThrow("there is no device /dev/mapper/plogdb-absent");
  });

  // All operations are due at once, so the last one has waited for the whole run.
  it("counts the waiting at a fixed rate, with plain I/O and with the engine", async () => {
    const [plain] = await runPlain(inFile(join(home, "file"), { ...JOB, rate: 1e9, operations: 300 }), CONTROL);
    expect(plain?.timings.latency.write?.max).toBeGreaterThan(0.99e9 * (plain?.timings.seconds ?? NaN));
    const store = await openStore({ path: home, size: "16MiB" });
    onTestFinished(() => store.close());
    const running = new EngineLoad(store, JOB, 1).run({ ...JOB, rate: 100, seconds: 1 }, CONTROL);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 500); // the stall
    expect(percentileOf(await running, 80)).toBeGreaterThan(200e6);
  });

  it.runIf(fioVersion() !== null)("has the percentiles of fio, too (needs fio)", async () => {
    const timings = await runFio(inFile(join(home, "a:b"), { ...JOB, flushEvery: 1, operations: 20 }));
    expect(timings.latency.write?.count).toBe(20);
    expect(percentileOf(timings, 99.99)).toBeGreaterThan(0);
    expect(readdirSync(home)).toEqual(["a:b"]);
  });
});

describe("bench disk", () => {
  it.runIf(fioVersion() !== null)(
    "does the I/O of a job file as fio does, and has all fields of its jobs (needs fio)",
    async () => {
      const file = jobFile(
        "size=256k group_reporting [w] rw=write bs=2KiB size=100KiB fdatasync=1 [r] stonewall rw=randread numjobs=2 loops=3",
      );
      const ours = JSON.parse((await bench("--output-format json", file)).stdout);
      expect(readdirSync(home)).toEqual(["job.fio"]);
      const theirs = JSON.parse(execFileSync("fio", [file, "--output-format=json"], { encoding: "utf8" }));
      for (const i of [0, 1]) {
        const { jobname, read, write, job_start, "job options": options, ...rest } = theirs.jobs[i];
        expect(ours.jobs[i]).toMatchObject({
          jobname,
          read: { io_bytes: read.io_bytes },
          write: { io_bytes: write.io_bytes },
        });
        expect(pathsIn(ours.jobs[i])).toEqual(expect.arrayContaining(pathsIn({ read, write, ...rest })));
      }
    },
  );

  it("overwrites no file with other data without --destroy", async () => {
    const [file, content] = [join(home, "mine"), "mine".repeat(2048)];
    writeFileSync(file, content);
    expect(await bench(jobFile("[a] filename=mine size=8k"))).toMatchObject({ code: 0 });
    const writing = jobFile("[a] filename=mine size=8k rw=write");
    for (const words of [
      writing,
      ...["--dir", "--report", "--output", "crash --junit"].map((flag) => `${flag} ${file}`),
    ]) {
      expect(await bench(words)).toMatchObject({ code: 2, stderr: expect.stringContaining(file) });
    }
    expect(readFileSync(file, "utf8")).toBe(content);
    expect(await bench("--destroy", writing)).toMatchObject({ code: 0 });
    expect(readFileSync(file, "utf8")).not.toBe(content);
  });

  it("prints what it has measured after Ctrl-C", async () => {
    const file = join(home, "data");
    writeFileSync(file, Buffer.alloc(8192));
    const command = new RunningCommand([
      "bench",
      "disk",
      "--destroy",
      jobFile("[a] filename=data size=8k rw=write fsync=1 time_based runtime=1h"),
    ]);
    await until("it writes", () => readFileSync(file).some((byte) => byte !== 0));
    command.signal("SIGINT");
    expect(await command.ended).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/p99.99.*plain, 4 KiB.*was stopped/s),
    });
  });

  it("measures a full store on the simulated disk, with each limit of merge", { tags: "slow" }, async () => {
    const report = join(home, "report.html");
    const ended = await bench("--simulate hdd --size 64MiB --seconds 1 --merge-rates 64MiB,64KiB --report", report);
    expect(ended, ended.text).toMatchObject({ code: 0 });
    const merges = readRun(report).disks[0]?.measurements.map(({ merge }) => merge);
    expect(merges).toMatchObject(
      [256 << 20, 64 << 20, 64 << 10].map((limit) => ({ limit, full: expect.closeTo(0.8, 1) })),
    );
    expect(readFileSync(report, "utf8")).toMatch(/p99 is [\d.]+ m?s with 64 KiB\/s and .* with 64 MiB\/s/);
  });

  it.runIf(hasChromium)(
    `writes a page that needs no network, and compares saved runs${NO_CHROMIUM}`,
    { tags: "slow" },
    async () => {
      const [report, saved, odd] = [join(home, "a.html"), join(home, "a.json"), join(home, "</script><i>&amp;")];
      const flags = "--preset memory-cloud --callers 4 --size 16MiB --seconds 1 --tools plain,engine --json";
      const ended = await bench(flags, "--dir", home, "--dir", odd, "--report", report, "--output", saved);
      expect(ended, ended.text).toMatchObject({ code: 0 });
      const browser = new Browser();
      onTestFinished(() => browser.close());
      const page = await browser.openPage();
      await page.open(pathToFileURL(report).href);
      await page.shows(odd, ".u-legend");
      const painted = `[...document.querySelectorAll("canvas")].filter((one) => one.getContext("2d").getImageData(0, 0, one.width, one.height).data.some(Boolean)).length`;
      await until("all charts are drawn", async () => (await page.value(painted)) === 18);
      expect(await page.text()).toMatch(/p99\.99.*file system.*engine, 120 B/s);
      expect(page).toMatchObject({ complaints: [], requests: [pathToFileURL(report).href] });

      writeFileSync(join(home, "lines"), ended.stdout);
      expect(readRun(join(home, "lines"))).toEqual(readRun(report));
      expect(await bench("compare", report, saved)).toMatchObject({
        code: 0,
        stdout: expect.stringContaining("0 better in B, 0 worse"),
      });
      expect(() => readRun(jobFile("[a]"))).toThrow("no saved run");
    },
  );
});

describe("fio's command line", () => {
  it("writes only within its offset and size, and ends all jobs with exitall", async () => {
    const [file, saved] = [join(home, "a file"), join(home, "run.json")];
    writeFileSync(file, Buffer.alloc(3 << 20));
    const jobs =
      "--name a -rw=write --offset=1m --bsrange=4k-16k --loops=2 --end_fsync=1 --exitall --name=late --startdelay=1h";
    expect(await bench("--destroy --size=1m --filename", file, ...jobs.split(" "), "--output", saved)).toMatchObject({
      code: 0,
    });
    const bytes = readFileSync(file);
    const written = [bytes.findIndex((byte) => byte > 0), bytes.findLastIndex((byte) => byte > 0)];
    expect(written.map((at) => at >> 12)).toEqual([256, 511]);
    const { command, disks } = readRun(saved);
    expect(command).toContain(`'${file}'`);
    expect(disks[0]?.measurements).toMatchObject([
      { transferred: { write: 2 << 20 }, latency: { flush: { count: 2 } } },
    ]);
  });

  it.runIf(fioVersion() !== null)("gives results that can be compared with fio's own", async () => {
    const words = `--name=t --directory=${home} --rw=randwrite --size=1m --numjobs=2 --output-format=json`;
    const [theirs, ours] = [join(home, "fio.json"), join(home, "our.json")];
    writeFileSync(theirs, execFileSync("fio", words.split(" ")));
    writeFileSync(ours, (await bench(words)).stdout);
    const { jobs } = JSON.parse(readFileSync(theirs, "utf8")) as { jobs: { write: { iops: number } }[] };
    const a = jobs.reduce((sum, { write }) => sum + write.iops, 0);
    for (const other of [theirs, ours]) {
      const lines = (await bench("compare --json", theirs, other)).stdout.trim().split("\n");
      expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
        { a },
        { metric: "p50" },
        { metric: "p99" },
        { notes: [] },
      ]);
    }
  });
});

it("gives no verdict for another directory than the one that was written", { tags: "slow" }, async () => {
  const common = `--size 8MiB --state ${home}/log --verify`;
  expect((await bench(`${common} write --seconds 1 --dir ${home}/new`)).stderr).toContain(
    "does not exist, and is created",
  );
  const { code, stdout } = await bench(`${common} check --dir ${home}/nwe`);
  expect([code, stdout]).toEqual([1, expect.stringMatching(/^NO VERDICT: .*check --dir/)]);
});
