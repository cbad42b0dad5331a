/** A run in the shape of fio's `--output-format=json`. The additional field "plogdb" has the whole run. */
import { constants } from "node:os";
import { patternOf } from "../measure/jobs.js";
import { BUCKETS, type DiskResult, type Latency, type Measurement, type Run, titleOf } from "../measure/results.js";
import { findingsOf } from "./findings.js";
import { deviation, mean } from "./statistics.js";

export const FIO_JSON_START = /^\s*"plogdb version":/m;
/** The version whose shape this is. Tools choose their parser by it. */
const SHAPE = "fio-3.33";
const NO_LATENCY = { min: 0, max: 0, mean: 0, stddev: 0, N: 0 };
const DEPTHS = [1, 2, 4, 8, 16, 32, 64];
/** fio counts the operations of a call in ranges that end at these numbers. */
const BATCHES = [0, 4, 8, 16, 32, 64, Infinity];

function batchesOf(size: number): object {
  const own = BATCHES.find((most) => size <= most);
  return Object.fromEntries(BATCHES.map((most) => [most === Infinity ? ">=64" : most, most === own ? 100 : 0]));
}

function latencyOf(latency: Latency | undefined): object {
  if (latency === undefined) return NO_LATENCY;
  const { count, percentiles, ...rest } = latency;
  const sorted = Object.entries(percentiles).sort(([a], [b]) => Number(a) - Number(b));
  return {
    ...rest,
    N: count,
    percentile: Object.fromEntries(sorted.map(([name, ns]) => [Number(name).toFixed(6), ns])),
  };
}

/** The timeline does not separate reads from writes, so each direction gets its share of every sample. */
function directionOf(one: Measurement, direction?: "read" | "write"): object {
  const { job, seconds, perSecond, timeline, transferred } = one;
  const latency = direction && one.latency[direction];
  const count = latency?.count ?? 0;
  const bytes = (direction && transferred?.[direction]) ?? count * job.bytes;
  const iops = count / seconds;
  const samples = count === 0 ? [] : timeline.map((point) => (point.perSecond * iops) / perSecond);
  const [least, most, kib] = [
    samples.length === 0 ? 0 : Math.min(...samples),
    Math.max(0, ...samples),
    bytes / Math.max(1, count) / 1024,
  ];
  return {
    io_bytes: bytes,
    io_kbytes: Math.floor(bytes / 1024),
    bw_bytes: Math.floor(bytes / seconds),
    bw: Math.floor(iops * kib),
    iops,
    runtime: count === 0 ? 0 : Math.ceil(seconds * 1000),
    total_ios: count,
    short_ios: 0,
    drop_ios: 0,
    slat_ns: NO_LATENCY,
    clat_ns: latencyOf(latency),
    lat_ns: latencyOf(latency),
    bw_min: Math.round(least * kib),
    bw_max: Math.round(most * kib),
    bw_agg: count === 0 ? 0 : 100,
    bw_mean: mean(samples) * kib,
    bw_dev: deviation(samples) * kib,
    bw_samples: samples.length,
    iops_min: Math.round(least),
    iops_max: Math.round(most),
    iops_mean: mean(samples),
    iops_stddev: deviation(samples),
    iops_samples: samples.length,
  };
}

/** Three tables with the percentage of reads and writes in each range of latency. */
function bucketsOf({ buckets }: Measurement): object {
  const tables: Record<string, Record<string, number>> = {};
  for (const [i, { table, name }] of BUCKETS.entries()) tables[table] = { ...tables[table], [name]: buckets[i] ?? 0 };
  return tables;
}

function jobOf(one: Measurement, jobname: string, groupid: number, { path, verifications = [] }: DiskResult): object {
  const { job, latency, seconds, usage } = one;
  const depth = job.callers / Number(job.options?.numjobs ?? 1);
  const options = {
    directory: path,
    rw: patternOf(job),
    rwmixread: Math.round(job.readShare * 100),
    bs: job.bytes,
    size: job.regionBytes,
    direct: Number(job.direct),
    fdatasync: job.flushEvery,
    ioengine: "psync",
    runtime: Math.round(seconds),
  };
  const level = DEPTHS.findLast((least) => least <= depth);
  const given = {
    rw: options.rw,
    bs: job.bytes,
    iodepth: depth,
    numjobs: 1,
    ...(job.options ?? options),
    name: jobname,
  };
  return {
    jobname,
    groupid,
    error: verifications.some((own) => own.job === job.name && own.result !== "passed") ? constants.errno.EILSEQ : 0,
    eta: 0,
    elapsed: Math.ceil(seconds),
    "job options": Object.fromEntries(Object.entries(given).map(([name, value]) => [name, String(value)])),
    read: directionOf(one, "read"),
    write: directionOf(one, "write"),
    trim: directionOf(one),
    sync: { total_ios: latency.flush?.count ?? 0, lat_ns: latencyOf(latency.flush) },
    job_runtime: Math.ceil(seconds * 1000),
    usr_cpu: usage.user,
    sys_cpu: usage.system,
    ctx: usage.switches,
    majf: usage.major,
    minf: usage.minor,
    iodepth_level: Object.fromEntries(
      DEPTHS.map((least) => [least === 64 ? ">=64" : least, least === level ? 100 : 0]),
    ),
    iodepth_submit: batchesOf(Math.min(depth, Number(job.options?.iodepth_batch ?? 1) || depth)),
    iodepth_complete: batchesOf(Math.min(depth, Number(job.options?.iodepth_batch_complete_min) || 1)),
    ...bucketsOf(one),
    latency_depth: depth,
    latency_target: 0,
    latency_percentile: 100,
    latency_window: 0,
  };
}

/** As C's ctime writes it, in local time. */
function timeOf(date: Date): string {
  const [weekday, month, day, year, time] = date.toString().split(" ");
  return [weekday, month, day?.replace(/^0/, " "), time, year].join(" ");
}

/** Jobs of plain I/O come first and have their bare names. Each job is a group of its own. */
export function fioJsonOf(run: Run): string {
  const all = run.disks.flatMap((disk) => disk.measurements.map((one) => ({ one, disk })));
  const jobs = all
    .sort((a, b) => Number(a.one.tool !== "plain") - Number(b.one.tool !== "plain"))
    .map(({ one, disk }, group) => {
      const name = one.tool === "plain" ? one.job.name : titleOf(one);
      const isAmbiguous =
        run.disks.length > 1 &&
        (one.job.options === undefined ||
          all.some((other) => other.disk !== disk && titleOf(other.one) === titleOf(one)));
      return jobOf(one, isAmbiguous ? `${name} on ${disk.path}` : name, group, disk);
    });
  const date = new Date(run.startedAt);
  const times = { timestamp: Math.floor(date.getTime() / 1000), timestamp_ms: date.getTime(), time: timeOf(date) };
  const plogdb = { ...run, findings: findingsOf(run) };
  return `${JSON.stringify({ "fio version": SHAPE, "plogdb version": run.version, ...times, "global options": {}, jobs, disk_util: [], plogdb }, null, 2)}\n`;
}
