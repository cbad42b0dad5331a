/** The results of a run as fio lists them, for all its formats. */
import { constants } from "node:os";
import type { Direction } from "../measure/fio-options.ts";
import { type Options, patternOf, type PlainJob, type Share } from "../measure/jobs.ts";
import { type Job, type Measurement, PERCENTILES, type Run, titleOf } from "../measure/results.ts";
import { type Figures, type SideFigures, Tally } from "../measure/tally.ts";
import { deviation, mean } from "./statistics.ts";

/** The version whose formats these are. Tools choose their parser by it. */
export const FIO_VERSION = "fio-3.33";

export const NO_TRIMS: SideFigures = { bytes: 0, count: 0, seconds: 0, samples: [] };

export interface FioResult extends Figures, Readonly<Pick<Tally, "error" | "failures" | "firstFailure" | "streams">> {
  readonly name: string;
  readonly group: number;
  readonly options: Options;
  readonly globalOptions: Options;
  readonly percentiles: readonly number[];
}

/** Gives the streams of a job file the tallies of their results. */
export function withTallies(groups: readonly (readonly PlainJob[])[]): PlainJob[][] {
  const keyOf = ({ dir }: PlainJob, { result }: Share): string => `${result} ${dir}`;
  const keys = groups.flat().flatMap((job) => job.shares.map((share) => keyOf(job, share)));
  const tallies = new Map([...Map.groupBy(keys, (key) => key)].map(([key, own]) => [key, new Tally(own.length)]));
  const tallied = (job: PlainJob): PlainJob => ({
    ...job,
    shares: job.shares.map((share) => {
      const tally = tallies.get(keyOf(job, share));
      return share.result === undefined || tally === undefined ? share : { ...share, tally };
    }),
  });
  return groups.map((jobs) => jobs.map(tallied));
}

function optionsOf(job: Job, given: object, name: string): Options {
  const iodepth = job.callers / Number(job.options?.numjobs ?? 1);
  const all = { rw: patternOf(job), bs: job.bytes, iodepth, numjobs: 1, ...given, name };
  return Object.fromEntries(Object.entries(all).map(([option, value]) => [option, String(value)]));
}

function percentilesOf({ percentile_list: list = "" }: Options): readonly number[] {
  const own = [...new Set(list.split(":").map(Number))].filter((one) => one > 0 && one <= 100);
  return own.length > 0 ? own.sort((a, b) => a - b) : PERCENTILES;
}

/** Which latencies have percentiles. Unlike in fio, the total latency has them by default. */
export function rankedLatencies({ options }: FioResult): Record<"slat" | "clat" | "lat", boolean> {
  const clat = options.clat_percentiles !== "0";
  const lat = options.lat_percentiles === undefined ? clat : options.lat_percentiles === "1";
  return { slat: options.slat_percentiles === "1", clat, lat };
}

/** A job that has failed or never begun keeps its position. */
function talliedResults(run: Run, jobs: readonly PlainJob[]): FioResult[] {
  const dirs = [...new Set(jobs.map(({ dir }) => dir))];
  const isCutShort =
    run.interrupted ||
    run.disks.some(
      ({ error, verifications = [] }) => error !== undefined || verifications.some(({ result }) => result === "failed"),
    );
  const streams = jobs
    .flatMap((job) => job.shares.map(({ tally, result = 0 }) => ({ job, tally, result })))
    .sort((a, b) => dirs.indexOf(a.job.dir) - dirs.indexOf(b.job.dir) || a.result - b.result);
  return [...Map.groupBy(streams, ({ tally }) => tally)].flatMap(([tally, own]) => {
    const job = own[0]?.job;
    if (tally === undefined || job === undefined) return [];
    const { options = {}, globalOptions = {}, reportGroup: group = 0, dir } = job;
    const [name, percentiles] = [`${options.name}${dirs.length > 1 ? ` on ${dir}` : ""}`, percentilesOf(options)];
    return {
      ...{ name, group, percentiles, globalOptions, ...tally.figures(percentiles) },
      options: optionsOf(job, { iodepth: 1, ...options }, name),
      error: tally.error || (isCutShort && tally.endedStreams < own.length ? constants.errno.ECANCELED : 0),
      streams: tally.streams,
      failures: tally.failures,
      firstFailure: tally.firstFailure,
    };
  });
}

/** The timeline does not separate reads from writes, so a mix has no samples. */
function sideOf({ job, seconds, timeline, transferred, latency }: Measurement, direction: Direction): SideFigures {
  const [lat, isMix] = [latency[direction], latency.read !== undefined && latency.write !== undefined];
  const count = lat?.count ?? 0;
  const bytes = transferred?.[direction] ?? count * job.bytes;
  const samples = timeline.map(({ perSecond }) => ({ count: perSecond, bytes: (perSecond * bytes) / count }));
  return {
    bytes,
    count,
    seconds: count === 0 ? 0 : seconds,
    clat: lat,
    lat,
    samples: count === 0 || isMix ? [] : samples,
  };
}

function resultOf(one: Measurement, name: string, group: number, directory: string): FioResult {
  const { job, latency, seconds, usage, buckets } = one;
  const described = {
    directory,
    rwmixread: Math.round(job.readShare * 100),
    size: job.regionBytes,
    direct: Number(job.direct),
    fdatasync: job.flushEvery,
    ioengine: "psync",
    runtime: Math.round(seconds),
  };
  return {
    ...{ name, group, seconds, usage, buckets, error: 0, failures: 0, firstFailure: 0, streams: 1 },
    ...{ options: optionsOf(job, job.options ?? described, name), globalOptions: {}, percentiles: PERCENTILES },
    ...{ read: sideOf(one, "read"), write: sideOf(one, "write"), flush: latency.flush },
    ...{ depths: [], submitted: [], reaped: [] },
  };
}

/** Plain I/O comes first, under the bare names of its jobs. Each result without a tally is a group of its own. */
export function fioResultsOf(run: Run, jobs: readonly PlainJob[]): FioResult[] {
  const tallied = talliedResults(run, jobs);
  const all = run.disks.flatMap((disk) => disk.measurements.map((one) => ({ one, disk })));
  const others = all
    .filter(({ one }) => one.tool !== "plain" || tallied.length === 0)
    .sort((a, b) => Number(a.one.tool !== "plain") - Number(b.one.tool !== "plain"))
    .map(({ one, disk }, at) => {
      const name = one.tool === "plain" ? one.job.name : titleOf(one);
      const isAmbiguous =
        run.disks.length > 1 &&
        (one.job.options === undefined ||
          all.some((other) => other.disk !== disk && titleOf(other.one) === titleOf(one)));
      return resultOf(one, isAmbiguous ? `${name} on ${disk.path}` : name, tallied.length + at, disk.path);
    });
  return [...tallied, ...others];
}

type Spread = Readonly<Record<"min" | "max" | "mean" | "deviation", number>>;

function spreadOf(values: readonly number[]): Spread {
  const sorted = values.map(Math.round).sort((a, b) => a - b);
  return { min: sorted[0] ?? 0, max: sorted.at(-1) ?? 0, mean: mean(values), deviation: deviation(values) };
}

export interface Rates extends Readonly<Record<"runtimeMs" | "iops" | "bytesPerSecond" | "percentOfGroup", number>> {
  /** Of the samples. */
  readonly kib: Spread;
  readonly operations: Spread;
}

/** `group` has the same direction of all results of its group. */
export function ratesOf({ bytes, count, seconds, samples }: SideFigures, group: readonly SideFigures[]): Rates {
  const kib = spreadOf(samples.map((one) => one.bytes / 1024));
  const ofGroup = group.reduce((sum, one) => sum + one.bytes, 0) / Math.max(...group.map((one) => one.seconds));
  return {
    runtimeMs: Math.ceil(seconds * 1000),
    iops: seconds > 0 ? count / seconds : 0,
    bytesPerSecond: seconds > 0 ? Math.floor(bytes / seconds) : 0,
    percentOfGroup: Math.min(100, (100 * 1024 * kib.mean) / ofGroup) || 0,
    kib,
    operations: spreadOf(samples.map((one) => one.count)),
  };
}

export function sidesOfGroup(all: readonly FioResult[], { group }: FioResult, direction: Direction): SideFigures[] {
  return all.flatMap((one) => (one.group === group ? one[direction] : []));
}

/** As C's ctime writes it, in local time. */
export function timeOf(date: Date): string {
  const [weekday, month, day, year, time] = date.toString().split(" ");
  return [weekday, month, day?.replace(/^0/, " "), time, year].join(" ");
}

export function continuesOnError({ options }: FioResult): boolean {
  return !/^(0|none)$/.test(options.continue_on_error ?? "0") || /\w/.test(options.ignore_error ?? "");
}
