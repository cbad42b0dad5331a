/** Version 3 of fio's terse format: one line for each result, with latencies in microseconds. It omits the kernel's disk counters. */
import type { Direction } from "../measure/fio-options.js";
import { BUCKETS, type Latency } from "../measure/results.js";
import { DEPTHS } from "../measure/tally.js";
import {
  continuesOnError,
  FIO_VERSION,
  type FioResult,
  rankedLatencies,
  ratesOf,
  sidesOfGroup,
} from "./fio-results.js";

export const FIO_TERSE_START = /^3;fio-/;
const PERCENTILE_FIELDS = 20;

type Field = string | number;

const percent = (value = 0, digits = 6): string => `${value.toFixed(digits)}%`;
const wholeUs = (ns = 0): number => Math.floor(ns / 1000);
/** The format has no quoting. */
const plain = (text: string): string => text.replaceAll(/[;\p{Cc}]/gu, " ");

function latencyFields(latency: Latency | undefined): Field[] {
  const { min, max, mean = 0, stddev = 0 } = latency ?? {};
  return [wholeUs(min), wholeUs(max), (mean / 1000).toFixed(6), (stddev / 1000).toFixed(6)];
}

function sideFields(all: readonly FioResult[], result: FioResult, direction: Direction): Field[] {
  const { bytes, slat, clat, lat } = result[direction];
  const { runtimeMs, iops, bytesPerSecond, percentOfGroup, kib } = ratesOf(
    result[direction],
    sidesOfGroup(all, result, direction),
  );
  const ranked = result.options.lat_percentiles === "1" ? lat : clat;
  const wanted = rankedLatencies(result);
  const percentiles = (wanted.clat || wanted.lat ? result.percentiles : []).map(
    (one) => `${percent(one)}=${wholeUs(ranked?.percentiles[one])}`,
  );
  return [
    ...[bytes / 1024, bytesPerSecond / 1024, iops, runtimeMs].map(Math.floor),
    ...[slat, clat].flatMap(latencyFields),
    ...Array.from({ length: PERCENTILE_FIELDS }, (_, at) => percentiles[at] ?? "0%=0"),
    ...latencyFields(lat),
    ...[kib.min, kib.max, percent(percentOfGroup), kib.mean.toFixed(6), kib.deviation.toFixed(6)],
  ];
}

export function fioTerseOf(all: readonly FioResult[]): string {
  const lines = all.map((result) => {
    const { name, group, error, usage, depths, buckets, options } = result;
    return [
      ...[3, FIO_VERSION, plain(name), group, error],
      ...sideFields(all, result, "read"),
      ...sideFields(all, result, "write"),
      ...[percent(usage.user), percent(usage.system), usage.switches, usage.major, usage.minor],
      ...DEPTHS.map((_, at) => percent(depths[at], 1)),
      ...BUCKETS.flatMap(({ table }, at) => (table === "latency_ns" ? [] : percent(buckets[at], 2))),
      ...(continuesOnError(result) ? [result.failures, result.firstFailure] : []),
      ...(options.description === undefined ? [] : [plain(options.description)]),
    ];
  });
  return lines.map((fields) => `${fields.join(";")}\n`).join("");
}
