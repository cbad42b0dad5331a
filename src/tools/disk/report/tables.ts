/** The tables that the terminal and the page share. */
import {
  type DiskResult,
  type Job,
  meanBytesOf,
  type Measurement,
  OPERATIONS,
  type Run,
  type Tool,
  TOOLS,
} from "../measure/results.ts";
import { TRACKS } from "../measure/tracks.ts";
import { STANDARD } from "../measure/workloads.ts";
import { byteSize, duration, figure, percent } from "../units.ts";
import type { Entry } from "./equals.ts";
import { mergeSeries } from "./findings.ts";

const SHOWN = [50, 99, 99.9, 99.99];
const LATENCY_HEAD = [...SHOWN.map((one) => `p${one}`), "max"];
export const FIGURES_HEAD = ["", "ops/s", "throughput", "latency of", ...LATENCY_HEAD];
export const MERGE_HEAD = ["merge limit", "merge read", "waits for space", "ops/s", ...LATENCY_HEAD];

const ABOUT_TOOLS: Readonly<Record<Tool, string>> = {
  fio: "the installed fio, with blocks of the shown size.",
  plain: "the disk without a database. This program reads and writes blocks of the shown size.",
  engine: "plogdb's store without a cache, with values of the shown size. A put includes its flush.",
};

/** A line for each tool that the tables name. */
export function legendOf({ disks }: Run): string[] {
  const used = new Set(disks.flatMap(({ measurements }) => measurements.map(({ tool }) => tool)));
  return TOOLS.flatMap((tool) => (used.has(tool) ? `${tool}: ${ABOUT_TOOLS[tool]}` : []));
}

/** A size that was chosen, such as 2,000 B, is not rounded. */
function exactSize(bytes: number): string {
  return bytes % 1024 === 0 ? byteSize(bytes) : `${figure(bytes)} B`;
}

/** The measurements of each job. */
export function byJob(measurements: readonly Measurement[]): Map<string, Measurement[]> {
  const jobs = Map.groupBy(measurements, ({ job }) => job.name);
  const order = [...Object.values(STANDARD), ...TRACKS.map(({ name }) => name)];
  return new Map([...jobs].sort(([a], [b]) => order.indexOf(a) - order.indexOf(b)));
}

function latencyCells({ latency, main }: Measurement, operation = main): string[] {
  const { percentiles = {}, max = 0 } = latency[operation] ?? {};
  return [...SHOWN.map((one) => percentiles[one] ?? 0), max].map(duration);
}

export function operationName({ tool, main }: Measurement, operation = main): string {
  if (tool !== "engine") return operation;
  return operation === "read" ? "get" : "put";
}

/** One row for each kind of operation. */
export function figureRows(one: Measurement): string[][] {
  const head = [
    `${one.tool}, ${exactSize(one.job.bytes)}`,
    figure(one.perSecond),
    `${byteSize(one.perSecond * meanBytesOf(one))}/s`,
  ];
  return OPERATIONS.filter((operation) => operation in one.latency).map((operation, i) => [
    ...head.map((cell) => (i === 0 ? cell : "")),
    operationName(one, operation),
    ...latencyCells(one, operation),
  ]);
}

/** The same rows, under the name of the disk. */
export function diskRows({ disk, one }: Entry): string[][] {
  return figureRows(one).map((row, i) => row.with(0, i === 0 ? disk.path : ""));
}

export function mergeRows(disk: DiskResult): string[][] {
  return mergeSeries(disk).map((one) => [
    `${byteSize(one.merge.limit)}/s`,
    `${byteSize(one.merge.read)}/s`,
    String(one.merge.stalls),
    figure(one.perSecond),
    ...latencyCells(one),
  ]);
}

export function describe({ bytes, callers, readShare, order, rate, regionBytes, direct, flushEvery }: Job): string {
  const pace = rate > 0 ? `${figure(rate)} per second` : `${callers} at a time`;
  const flushes =
    readShare === 1 || flushEvery === 1 ? "" : flushEvery === 0 ? ", no flush" : `, a flush after ${flushEvery} writes`;
  const choice = order === "sequential" ? order : order === 0 ? "random" : `Zipf ${order}`;
  return `${exactSize(bytes)}, ${pace}, ${percent(readShare)} reads, ${choice} within ${byteSize(regionBytes)}${flushes}${direct ? "" : ", buffered"}`;
}
