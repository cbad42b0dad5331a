// Goal: the logs have fio's names, columns and meaning. Method: tiny jobs, and operations with invented times.
import { readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as fc from "fast-check";
import { beforeEach, expect, it } from "vitest";
import { binOf, middleOf } from "../../../src/tools/disk/measure/latency-bins.ts";
import { checkLogs, withLogs } from "../../../src/tools/disk/measure/logs.ts";
import { StreamLogs } from "../../../src/tools/disk/measure/stream-logs.ts";
import { withTallies } from "../../../src/tools/disk/report/fio-results.ts";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { planOf, runJobs } from "./run-jobs.ts";

let home = "";

beforeEach(() => {
  home = temporaryDirectory();
});

function rowsOf(name: string): number[][] {
  const lines = readFileSync(join(home, `${name}.log`), "utf8").split("\n");
  return lines.slice(0, -1).map((line) => line.split(", ").map(Number));
}

function logged(line: string) {
  const plan = planOf(`directory=${home} aux-path=${home} size=16k rw=write ${line}`);
  return { ...plan, workload: { ...plan.workload, plain: withLogs(withTallies(plan.workload.plain), {}) } };
}

it("each of numjobs has a line for each operation, also if it verifies", async () => {
  await runJobs(logged(`write_iops_log=${home}/x log_offset=1 name=a numjobs=2 name=b stonewall verify=md5`));
  expect(readdirSync(home).filter((name) => name.endsWith(".log"))).toEqual([1, 2, 3].map((n) => `x_iops.${n}.log`));
  const pass = (direction: number): number[][] => [0, 1, 2, 3].map((block) => [1, direction, 4096, block * 4096, 0]);
  expect(rowsOf("x_iops.2").map((row) => row.slice(1))).toEqual(pass(1));
  expect(rowsOf("x_iops.3").map((row) => row.slice(1))).toEqual([...pass(1), ...pass(0)]);
});

it("with per_job_logs=0, all jobs and runs append to one file", async () => {
  for (const lines of [8, 16]) {
    await runJobs(logged(`name=a numjobs=2 write_lat_log=${home}/x per_job_logs=0 log_unix_epoch=1`));
    expect(rowsOf("x_lat").filter(([ms = 0]) => ms > 1e12)).toHaveLength(lines);
  }
});

it("a window has the rates and the mean or highest latency of each direction", () => {
  for (const most of ["0", "1"]) {
    const prefix = join(home, most);
    const names = { write_bw_log: prefix, write_iops_log: prefix, write_lat_log: prefix, write_hist_log: prefix };
    const logs = new StreamLogs({ ...names, log_avg_msec: "500", log_hist_msec: "1000", log_max_value: most }, 1);
    const rest = { offset: 0, bytes: 4096, submitNs: 0, depth: 1, submitted: 1, reaped: 1 };
    logs.add("read", { ...rest, at: 0.1, latencyNs: 100 });
    logs.add("read", { ...rest, at: 0.2, latencyNs: 300 });
    logs.add("write", { ...rest, at: 0.3, latencyNs: 50 });
    logs.add("read", { ...rest, at: 1.625, latencyNs: 70 });
    logs.end();
  }
  expect(rowsOf("0_iops.1").join(" ")).toBe("500,4,0,0,0 500,2,1,0,0");
  expect(rowsOf("0_bw.1").join(" ")).toBe("500,16,0,0,0 500,8,1,0,0");
  expect(rowsOf("0_lat.1").join(" ")).toBe("500,200,0,0,0 500,50,1,0,0 1625,70,0,0,0");
  expect(rowsOf("1_clat.1")[0]).toEqual([500, 300, 0, 0, 0]);
  const [[ms, direction, bytes, ...counts] = []] = rowsOf("0_clat_hist.1");
  expect([ms, direction, bytes, counts.length]).toEqual([1625, 0, 4096, 1856]);
  expect(counts.flatMap((count, bin) => (count > 0 ? middleOf(bin) : []))).toEqual([70, 100, 302]);
});

it("a log replaces no other data, and one that cannot be written is an error", async () => {
  writeFileSync(join(home, "x_bw.1.log"), "mine");
  expect(() => logged(`name=a write_bw_log=${home}/x`)).toThrow("holds other data");
  symlinkSync("/dev/full", join(home, "full_bw.1.log"));
  const plan = logged(`name=a write_bw_log=${home}/full`);
  await runJobs(plan);
  expect(() => checkLogs(plan.workload.plain.flat())).toThrow("ENOSPC");
});

it("the middle of a bin is within 1 % of its latencies", async () => {
  const property = fc.property(
    fc.integer({ min: 1, max: 2 ** 33 }),
    (ns) => Math.abs(middleOf(binOf(ns)) / ns - 1) < 0.01,
  );
  await fc.assert(property);
});
