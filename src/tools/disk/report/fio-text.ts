/** fio's `normal` format, in which scripts search for words such as `IOPS=`. It omits the kernel's disk counters. */
import { visible } from "../../common/output.ts";
import { textOfErrno } from "../measure/failures.ts";
import type { Direction } from "../measure/fio-options.ts";
import type { Idleness } from "../measure/idleness.ts";
import { BUCKETS, type Latency } from "../measure/results.ts";
import { BATCHES, DEPTHS } from "../measure/tally.ts";
import { continuesOnError, type FioResult, ratesOf, sidesOfGroup, timeOf } from "./fio-results.ts";

export const FIO_TEXT_START = /^.*: \(groupid=\d+, jobs=\d+\): err=/m;
const DIRECTIONS = ["read", "write"] as const;
const PERCENTILES_PER_LINE = 4;
const BUCKETS_PER_LINE = 5;
const BUCKET_UNITS = { latency_ns: "nsec", latency_us: "usec", latency_ms: "msec" };

/** At most four digits. */
function scaled(value: number, base: number, units: readonly string[]): string {
  let power = 0;
  while (Math.round(value / base ** power) >= 10_000 && power < units.length - 1) power++;
  const number = value / base ** power;
  const digits = power === 0 ? Math.floor(number) : number < 99.95 ? number.toPrecision(3) : Math.round(number);
  return `${digits}${units[power]}`;
}

const binary = (bytes: number): string => scaled(bytes, 1024, ["B", "KiB", "MiB", "GiB", "TiB", "PiB"]);
const decimal = (bytes: number): string => scaled(bytes, 1000, ["B", "kB", "MB", "GB", "TB", "PB"]);
const fixed = (value: number, width = 5): string => value.toFixed(2).padStart(width);

function inLines(cells: readonly string[], perLine: number): string[] {
  return Array.from({ length: Math.ceil(cells.length / perLine) }, (_, i) =>
    cells.slice(i * perLine, (i + 1) * perLine).join(", "),
  );
}

function unitOf(least: number, most: number): { readonly name: string; readonly ns: number } {
  if (least > 2e6 && most >= 1e8) return { name: "msec", ns: 1e6 };
  return least > 2e3 && most >= 1e5 ? { name: "usec", ns: 1e3 } : { name: "nsec", ns: 1 };
}

function latencyLines(name: string, latency: Latency | undefined): string[] {
  if (latency === undefined) return [];
  const { min, max, mean, stddev } = latency;
  const unit = unitOf(min, max);
  const range = `min=${Math.floor(min / unit.ns)}, max=${Math.floor(max / unit.ns)}`;
  return [
    `    ${name.padStart(4)} (${unit.name}): ${range}, avg=${fixed(mean / unit.ns)}, stdev=${fixed(stddev / unit.ns)}`,
  ];
}

function percentileLines(name: string, latency: Latency | undefined, percentiles: readonly number[]): string[] {
  if (latency === undefined) return [];
  const values = percentiles.map((one) => latency.percentiles[one] ?? 0);
  const unit = unitOf(Math.min(...values), Math.max(...values));
  const texts = values.map((ns) => String(Math.ceil(ns / unit.ns)));
  const width = Math.max(5, ...texts.map(({ length }) => length));
  const decimals = Math.max(2, ...percentiles.map((one) => String(one).split(".")[1]?.length ?? 0));
  const cells = percentiles.map(
    (one, i) => `${one.toFixed(decimals).padStart(decimals + 3)}th=[${texts[i]?.padStart(width)}]`,
  );
  const lines = inLines(cells, PERCENTILES_PER_LINE);
  return [
    `    ${name} percentiles (${unit.name}):`,
    ...lines.map((line, i) => `     | ${line}${i < lines.length - 1 ? "," : ""}`),
  ];
}

function sideLines(all: readonly FioResult[], result: FioResult, direction: Direction): string[] {
  const { options, percentiles, [direction]: side } = result;
  if (side.count === 0) return [];
  const rates = ratesOf(side, sidesOfGroup(all, result, direction));
  const { kib, operations, bytesPerSecond } = rates;
  const speed = `IOPS=${scaled(rates.iops, 1000, ["", "k", "M"])}, BW=${binary(bytesPerSecond)}/s (${decimal(bytesPerSecond)}/s)`;
  const range = ({ min, max }: typeof kib): string => `min=${String(min).padStart(5)}, max=${String(max).padStart(5)}`;
  const spread = ({ mean, deviation }: typeof kib): string =>
    `avg=${fixed(mean)}, stdev=${fixed(deviation)}, samples=${side.samples.length}`;
  const samples = [
    `   bw (  KiB/s): ${range(kib)}, per=${fixed(rates.percentOfGroup)}%, ${spread(kib)}`,
    `   iops        : ${range(operations)}, ${spread(operations)}`,
  ];
  const isRanked = {
    slat: options.slat_percentiles === "1",
    clat: options.clat_percentiles !== "0",
    lat: options.lat_percentiles === "1",
  };
  const kinds = ["slat", "clat", "lat"] as const;
  return [
    `  ${direction}: ${speed}(${binary(side.bytes)}/${rates.runtimeMs}msec)${direction === "write" ? "; 0 zone resets" : ""}`,
    ...kinds.flatMap((kind) => latencyLines(kind, side[kind])),
    ...kinds.flatMap((kind) => (isRanked[kind] ? percentileLines(kind, side[kind], percentiles) : [])),
    ...(side.samples.length > 0 ? samples : []),
  ];
}

function bucketLines({ buckets }: FioResult): string[] {
  return Object.entries(BUCKET_UNITS).flatMap(([own, unit]) => {
    const cells = BUCKETS.flatMap(({ table, name }, i) => {
      const share = buckets[i] ?? 0;
      return table === own && share > 0 ? `${name}=${Math.max(0.01, share).toFixed(2)}%` : [];
    });
    return inLines(cells, BUCKETS_PER_LINE).map((line) => `  lat (${unit})   : ${line}`);
  });
}

function sharesOf(bounds: readonly number[], percentages: readonly number[]): string {
  return bounds
    .map((bound, i) => `${i === bounds.length - 1 ? ">=64" : bound}=${(percentages[i] ?? 0).toFixed(1)}%`)
    .join(", ");
}

function resultLines(all: readonly FioResult[], result: FioResult, time: string): string[] {
  const { name, group, streams, error, options, usage, read, write, flush, failures, firstFailure } = result;
  const cause = error === 0 ? "" : ` (error=${textOfErrno(error)})`;
  const firstCause = firstFailure === 0 ? "Success" : textOfErrno(firstFailure);
  return [
    `${name}: (groupid=${group}, jobs=${streams}): err=${String(error).padStart(2)}${cause}: pid=${process.pid}: ${time}`,
    ...(options.description === undefined ? [] : [`  Description  : [${options.description}]`]),
    ...DIRECTIONS.flatMap((direction) => sideLines(all, result, direction)),
    ...bucketLines(result),
    ...(flush === undefined ? [] : ["  fsync/fdatasync/sync_file_range:"]),
    ...latencyLines("sync", flush),
    ...percentileLines("sync", flush, result.percentiles),
    `  cpu          : usr=${fixed(usage.user, 0)}%, sys=${fixed(usage.system, 0)}%, ctx=${usage.switches}, majf=${usage.major}, minf=${usage.minor}`,
    `  IO depths    : ${sharesOf(DEPTHS, result.depths)}`,
    `     submit    : ${sharesOf(BATCHES, result.submitted)}`,
    `     complete  : ${sharesOf(BATCHES, result.reaped)}`,
    `     issued rwts: total=${read.count},${write.count},0,${flush?.count ?? 0} short=0,0,0,0 dropped=0,0,0,0`,
    ...(continuesOnError(result)
      ? [`     errors    : total=${failures}, first_error=${firstFailure}/<${firstCause}>`]
      : []),
    `     latency   : target=0, window=0, percentile=100.00%, depth=${options.iodepth}`,
  ];
}

function groupLine(results: readonly FioResult[], direction: Direction): string[] {
  const sides = results.map((one) => one[direction]).filter(({ count }) => count > 0);
  if (sides.length === 0) return [];
  const bytes = sides.reduce((sum, side) => sum + side.bytes, 0);
  const speeds = sides.map((side) => ratesOf(side, sides).bytesPerSecond);
  const times = sides.map((side) => ratesOf(side, sides).runtimeMs);
  const speed = bytes / Math.max(...sides.map(({ seconds }) => seconds)) || 0;
  const range = (unit: typeof binary): string => `${unit(Math.min(...speeds))}/s-${unit(Math.max(...speeds))}/s`;
  const parts = [
    `bw=${binary(speed)}/s (${decimal(speed)}/s)`,
    `${range(binary)} (${range(decimal)})`,
    `io=${binary(bytes)} (${decimal(bytes)})`,
    `run=${Math.min(...times)}-${Math.max(...times)}msec`,
  ];
  return [`${direction.toUpperCase().padStart(7)}: ${parts.join(", ")}`];
}

function idleLines({ system, cores }: Idleness): string[] {
  const perCore = cores.length === 0 ? [] : [`  percpu: ${cores.map((one) => `${one.toFixed(2)}%`).join(", ")}`];
  return ["", "CPU idleness:", `  system: ${system.toFixed(2)}%`, ...perCore];
}

export function fioTextOf(all: readonly FioResult[], idleness?: Idleness): string {
  const time = timeOf(new Date());
  const groups = [...Map.groupBy(all, ({ group }) => group)].flatMap(([group, own]) => [
    "",
    `Run status group ${group} (all jobs):`,
    ...DIRECTIONS.flatMap((direction) => groupLine(own, direction)),
  ]);
  const results = all.flatMap((one) => resultLines(all, one, time));
  const lines = ["", ...results, ...groups, ...(idleness === undefined ? [] : idleLines(idleness))];
  return lines.map((line) => `${visible(line)}\n`).join("");
}
