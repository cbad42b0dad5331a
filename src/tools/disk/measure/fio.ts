/** Runs a job with fio, the reference for all storage benchmarks. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { z } from "zod";
import { CommandError, EXIT } from "../../common/exit.ts";
import { type Control, mainOperationOf, patternOf, type PlainJob, regionsOf, type Share, writes } from "./jobs.ts";
import { intervalFor } from "./recorder.ts";
import { BUCKETS, type Job, type Latency, type Point, type Timings } from "./results.ts";

export const FIO_MISSING = "fio is not installed; get it with: apt-get install fio";
const POLL_MS = 100;
/** The options of a job that neither name a place nor concern the report. */
const PASSED_ON =
  /^(bs.*|blockalign|f(data)?sync.*|end_fsync|fallocate|rate(_iops|_process)?|iodepth_.*|norandommap|random_generator|percentage_random|thinktime.*|openfiles|file_service_type|invalidate|fadvise_hint|.*buffer.*)$/;

const number = z.number();
const latencyShape = z.object({
  min: number,
  max: number,
  mean: number,
  stddev: number,
  N: number.optional(),
  percentile: z.record(z.string(), number).optional(),
});
const side = z.object({
  iops: number,
  iops_stddev: number.default(0),
  iops_samples: number.default(0),
  runtime: number,
  total_ios: number,
  io_bytes: number,
  clat_ns: latencyShape,
  lat_ns: latencyShape,
});
const shares = z.record(z.string(), number);
const optionsShape = z.record(z.string(), z.string()).default({});
const jobShape = z.object({
  jobname: z.string(),
  groupid: number,
  error: number,
  "job options": optionsShape,
  read: side,
  write: side,
  sync: z.object({ total_ios: number, lat_ns: latencyShape }),
  usr_cpu: number,
  sys_cpu: number,
  ctx: number,
  majf: number,
  minf: number,
  latency_ns: shares,
  latency_us: shares,
  latency_ms: shares,
});
export type FioJob = z.infer<typeof jobShape>;
const reportShape = z.object({
  "fio version": z.string(),
  timestamp: number,
  "global options": optionsShape,
  jobs: z.tuple([jobShape], jobShape),
});

/** Reads the output of --output-format=json, and throws if it is none. fio can print other text around it. */
export function parseFioReport(printed: string): z.infer<typeof reportShape> {
  return reportShape.parse(JSON.parse(/^\{$.*^\}/ms.exec(printed)?.[0] ?? printed));
}

/** The version of fio. Null: it is not installed. */
export function fioVersion(): string | null {
  const { status, stdout } = spawnSync("fio", ["--version"], { encoding: "utf8" });
  return status === 0 ? stdout.trim() : null;
}

function sectionOf({ regions, totalBytes }: Share): object {
  const { offset = 0, bytes = 0 } = regions[0] ?? {};
  const filename = regions.map(({ path }) => resolve(path).replaceAll(":", "\\:")).join(":");
  return { name: "plogdb", filename, offset, filesize: offset + bytes, io_size: totalBytes };
}

function argumentsOf(job: PlainJob): string[] {
  const { order, readShare, operations, shares, callers } = job;
  const rates = [readShare, 1 - readShare].map((share) => Math.max(1, Math.round((job.rate * share) / callers)));
  const own =
    job.options === undefined
      ? {
          bs: job.bytes,
          numjobs: callers,
          fdatasync: job.flushEvery,
          ...(job.rate > 0 ? { rate_iops: rates.join() } : {}),
        }
      : {
          ...Object.fromEntries(Object.entries(job.options).filter(([name]) => PASSED_ON.test(name))),
          iodepth: callers / shares.length,
          number_ios: Number(job.options.number_ios ?? 0) * Number(job.options.loops ?? 1),
        };
  const options = {
    ...own,
    rw: patternOf(job),
    rwmixread: Math.round(readShare * 100),
    random_distribution: order === "sequential" || order === 0 ? "random" : `zipf:${order}`,
    direct: Number(job.direct),
    ioengine: job.options?.ioengine ?? "psync",
    sync: job.options?.sync ?? 0,
    ramp_time: `${(job.rampSeconds ?? 0) * 1000}ms`,
    ...(Number.isFinite(job.seconds) ? { runtime: `${job.seconds * 1000}ms` } : {}),
    ...(operations === undefined ? { time_based: 1 } : {}),
    thread: 1,
    randrepeat: 0,
    group_reporting: 1,
    lat_percentiles: 1,
    write_iops_log: "rate",
    log_avg_msec: Math.round(intervalFor(job.seconds) * 1000),
    "output-format": "json",
  };
  return [options, ...shares.map(sectionOf)].flatMap(Object.entries).map(([name, value]) => `--${name}=${value}`);
}

function latencyOf(count: number, { min, max, mean, stddev, percentile = {} }: z.infer<typeof latencyShape>): Latency {
  // fio reports the middle of a bucket, which can be above the maximum.
  const percentiles = Object.fromEntries(
    Object.entries(percentile).map(([name, ns]) => [Number(name), Math.min(ns, max)]),
  );
  return { count, min, max, mean, stddev, percentiles };
}

/** Adds up fio's logs. A line has the mean rate of one thread and direction since its previous line. */
function timelineIn(folder: string, interval: number): Point[] {
  const rates: number[] = [];
  for (const name of readdirSync(folder)) {
    const covered: number[] = [];
    for (const line of readFileSync(join(folder, name), "utf8").split("\n").slice(0, -1)) {
      const [ms = 0, rate = 0, direction = 0] = line.split(",").map(Number);
      const end = Math.round(ms / 1000 / interval);
      for (let i = covered[direction] ?? 0; i < end; i++) rates[i] = (rates[i] ?? 0) + rate;
      covered[direction] = end;
    }
  }
  return rates.map((perSecond, i) => ({ at: Number(((i + 1) * interval).toFixed(6)), perSecond }));
}

export function timingsOf({ read, write, sync, ...rest }: FioJob, job: Job, timeline: Point[]): Timings {
  const all = {
    read: latencyOf(read.total_ios, { ...read.clat_ns, ...read.lat_ns }),
    write: latencyOf(write.total_ios, { ...write.clat_ns, ...write.lat_ns }),
    flush: latencyOf(sync.lat_ns.N ?? sync.total_ios, sync.lat_ns),
  };
  const latency = Object.fromEntries(Object.entries(all).filter(([, { count }]) => count > 0));
  return {
    seconds: Math.max(read.runtime, write.runtime) / 1000,
    perSecond: read.iops + write.iops,
    latency,
    transferred: { read: read.io_bytes, write: write.io_bytes },
    main: mainOperationOf(job),
    timeline,
    buckets: BUCKETS.map(({ table, name }) => rest[table][name] ?? 0),
    usage: { user: rest.usr_cpu, system: rest.sys_cpu, switches: rest.ctx, major: rest.majf, minor: rest.minf },
  };
}

/** After a stop, fio reports what it has measured. */
export async function runFio(job: PlainJob, control?: Control): Promise<Timings> {
  const logs = mkdtempSync(join(tmpdir(), "plogdb-fio-"));
  const child = spawn("fio", argumentsOf(job), { cwd: logs, stdio: ["ignore", "pipe", "pipe"] });
  const begun = performance.now();
  const isStopped = (): boolean => control?.isStopped() === true || control?.isEnded?.() === true;
  // fio does not say where it has written.
  if (writes(job)) for (const { offset, bytes, written } of regionsOf(job)) written?.add(offset, bytes);
  const timer = setInterval(() => {
    control?.onProgress((performance.now() - begun) / 1000 / job.seconds);
    if (isStopped() && !child.killed) child.kill("SIGINT");
  }, POLL_MS);
  const cleanUp = (): void => {
    clearInterval(timer);
    child.kill("SIGKILL");
    rmSync(logs, { recursive: true, force: true });
  };
  process.once("exit", cleanUp);
  try {
    const [printed, errors] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
    if (child.exitCode !== 0 && !isStopped()) {
      throw new CommandError(
        EXIT.io,
        `fio ended with ${child.exitCode ?? "a signal"}: ${(errors || printed).trim().split("\n")[0] ?? ""}`,
      );
    }
    return timingsOf(parseFioReport(printed).jobs[0], job, timelineIn(logs, intervalFor(job.seconds)));
  } finally {
    process.off("exit", cleanUp);
    cleanUp();
  }
}
