/** A run in the shape of fio's `--output-format=json`. The additional field "plogdb" has the whole run. */
import type { Idleness } from "../measure/idleness.ts";
import { BUCKETS, type Run } from "../measure/results.ts";
import { BATCHES, type BinnedLatency, DEPTHS, type SideFigures } from "../measure/tally.ts";
import { findingsOf } from "./findings.ts";
import {
  continuesOnError,
  FIO_VERSION,
  type FioResult,
  NO_TRIMS,
  rankedLatencies,
  ratesOf,
  sidesOfGroup,
  timeOf,
} from "./fio-results.ts";

export const FIO_JSON_START = /^\s*"plogdb version":/m;
const NO_LATENCY = { min: 0, max: 0, mean: 0, stddev: 0, N: 0 };

function rangesOf(bounds: readonly number[], percentages: readonly number[]): object {
  return Object.fromEntries(
    bounds.map((bound, at) => [bound === bounds.at(-1) ? ">=64" : bound, percentages[at] ?? 0]),
  );
}

function latencyOf(latency: BinnedLatency | undefined, isRanked: boolean, hasBins: boolean): object {
  if (latency === undefined) return NO_LATENCY;
  const { count, percentiles, bins, ...rest } = latency;
  if (!isRanked) return { ...rest, N: count };
  const sorted = Object.entries(percentiles).sort(([a], [b]) => Number(a) - Number(b));
  return {
    ...rest,
    N: count,
    percentile: Object.fromEntries(sorted.map(([name, ns]) => [Number(name).toFixed(6), ns])),
    ...(hasBins ? { bins } : {}),
  };
}

function directionOf(
  side: SideFigures,
  group: readonly SideFigures[],
  ranked: ReturnType<typeof rankedLatencies>,
  hasBins: boolean,
): object {
  const { bytes, count, slat, clat, lat, samples } = side;
  const { runtimeMs, iops, bytesPerSecond, percentOfGroup, kib, operations } = ratesOf(side, group);
  return {
    io_bytes: bytes,
    io_kbytes: Math.floor(bytes / 1024),
    bw_bytes: bytesPerSecond,
    bw: Math.floor(bytesPerSecond / 1024),
    iops,
    runtime: runtimeMs,
    total_ios: count,
    short_ios: 0,
    drop_ios: 0,
    slat_ns: latencyOf(slat, ranked.slat, hasBins),
    clat_ns: latencyOf(clat, ranked.clat, hasBins),
    lat_ns: latencyOf(lat, ranked.lat, hasBins),
    bw_min: kib.min,
    bw_max: kib.max,
    bw_agg: percentOfGroup,
    bw_mean: kib.mean,
    bw_dev: kib.deviation,
    bw_samples: samples.length,
    iops_min: operations.min,
    iops_max: operations.max,
    iops_mean: operations.mean,
    iops_stddev: operations.deviation,
    iops_samples: samples.length,
  };
}

/** Three tables with the percentage of reads and writes in each range of latency. */
function bucketsOf({ buckets }: FioResult): object {
  const tables: Record<string, Record<string, number>> = {};
  for (const [i, { table, name }] of BUCKETS.entries()) tables[table] = { ...tables[table], [name]: buckets[i] ?? 0 };
  return tables;
}

function jobOf(one: FioResult, all: readonly FioResult[], hasBins: boolean): object {
  const { read, write, flush, seconds, usage, options } = one;
  const ranked = rankedLatencies(one);
  return {
    jobname: one.name,
    groupid: one.group,
    error: one.error,
    eta: 0,
    elapsed: Math.ceil(Math.max(read.seconds, write.seconds)),
    "job options": options,
    read: directionOf(read, sidesOfGroup(all, one, "read"), ranked, hasBins),
    write: directionOf(write, sidesOfGroup(all, one, "write"), ranked, hasBins),
    trim: directionOf(NO_TRIMS, [], ranked, hasBins),
    sync: { total_ios: flush?.count ?? 0, lat_ns: latencyOf(flush, ranked.clat || ranked.lat, hasBins) },
    job_runtime: Math.ceil(seconds * 1000),
    usr_cpu: usage.user,
    sys_cpu: usage.system,
    ctx: usage.switches,
    majf: usage.major,
    minf: usage.minor,
    iodepth_level: rangesOf(DEPTHS, one.depths),
    iodepth_submit: rangesOf(BATCHES, one.submitted),
    iodepth_complete: rangesOf(BATCHES, one.reaped),
    ...bucketsOf(one),
    ...(continuesOnError(one) ? { total_err: one.failures, first_error: one.firstFailure } : {}),
    latency_depth: Number(options.iodepth),
    latency_target: 0,
    latency_percentile: 100,
    latency_window: 0,
    desc: options.description,
  };
}

interface Extras {
  /** For `json+`. */
  readonly hasBins: boolean;
  readonly idleness: Idleness | undefined;
}

/** fio's measure of its own threads has no meaning here. */
function idlenessOf({ system, cores }: Idleness): object {
  return { system, ...Object.fromEntries(cores.map((one, i) => [`cpu-${i}`, one])), unit_mean: 0, unit_stddev: 0 };
}

export function fioJsonOf(run: Run, results: readonly FioResult[], { hasBins, idleness }: Extras): string {
  const jobs = results.map((one) => jobOf(one, results, hasBins));
  const date = new Date(run.startedAt);
  const times = { timestamp: Math.floor(date.getTime() / 1000), timestamp_ms: date.getTime(), time: timeOf(date) };
  const plogdb = { ...run, findings: findingsOf(run) };
  return `${JSON.stringify({ "fio version": FIO_VERSION, "plogdb version": run.version, ...times, "global options": results[0]?.globalOptions ?? {}, jobs, disk_util: [], cpu_idleness: idleness && idlenessOf(idleness), plogdb }, null, 2)}\n`;
}
