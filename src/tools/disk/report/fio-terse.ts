/** Versions 2 to 5 of fio's terse format: one line for each result, with latencies in microseconds. It omits the kernel's disk counters. */
import { BUCKETS, type Latency } from "../measure/results.ts";
import { DEPTHS, type SideFigures } from "../measure/tally.ts";
import {
  continuesOnError,
  FIO_VERSION,
  type FioResult,
  NO_TRIMS,
  rankedLatencies,
  ratesOf,
  sidesOfGroup,
} from "./fio-results.ts";

export const FIO_TERSE_START = /^([345];fio-|2;[^;]*;\d+;\d+;)/;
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

function sideFields(result: FioResult, side: SideFigures, group: readonly SideFigures[], version: number): Field[] {
  const { bytes, slat, clat, lat, samples } = side;
  const { runtimeMs, iops, bytesPerSecond, percentOfGroup, kib, operations } = ratesOf(side, group);
  const { min, max, mean, deviation } = operations;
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
    ...(version < 5 ? [] : [samples.length, min, max, mean.toFixed(6), deviation.toFixed(6), samples.length]),
  ];
}

export function fioTerseOf(all: readonly FioResult[], version: number): string {
  const lines = all.map((result) => {
    const { name, group, error, usage, depths, buckets, options } = result;
    return [
      ...[version, ...(version === 2 ? [] : [FIO_VERSION]), plain(name), group, error],
      ...sideFields(result, result.read, sidesOfGroup(all, result, "read"), version),
      ...sideFields(result, result.write, sidesOfGroup(all, result, "write"), version),
      ...(version === 3 ? [] : sideFields(result, NO_TRIMS, [], version)),
      ...[percent(usage.user), percent(usage.system), usage.switches, usage.major, usage.minor],
      ...DEPTHS.map((_, at) => percent(depths[at], 1)),
      ...BUCKETS.flatMap(({ table }, at) => (table === "latency_ns" ? [] : percent(buckets[at], 2))),
      ...(continuesOnError(result) ? [result.failures, result.firstFailure] : []),
      ...(options.description === undefined ? [] : [plain(options.description)]),
    ];
  });
  return lines.map((fields) => `${fields.join(";")}\n`).join("");
}
