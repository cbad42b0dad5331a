/** What a run of the benchmark has measured. Reports show it, and saved runs contain it. Latencies are nanoseconds. */
import { z } from "zod";

export const TOOLS = ["fio", "plain", "engine"] as const;
export type Tool = (typeof TOOLS)[number];
/** In the order of their numbers in the addon. */
export const OPERATIONS = ["read", "write", "flush"] as const;
export type Operation = (typeof OPERATIONS)[number];
/** Those that fio reports by default. */
export const PERCENTILES = [1, 5, 10, 20, 30, 40, 50, 60, 70, 80, 90, 95, 99, 99.5, 99.9, 99.95, 99.99];

/** fio's coarse ranges of latency, each up to `ns`. */
export const BUCKETS = [
  ...(["latency_ns", "latency_us", "latency_ms"] as const).flatMap((table, power) =>
    [2, 4, 10, 20, 50, 100, 250, 500, 750, 1000].map((bound) => ({
      table,
      name: String(bound),
      ns: bound * 1000 ** power,
    })),
  ),
  { table: "latency_ms", name: "2000", ns: 2e9 },
  { table: "latency_ms", name: ">=2000", ns: Infinity },
] as const;

const amount = z.number().min(0);

const latencyShape = z.object({
  count: amount,
  min: amount,
  max: amount,
  mean: amount,
  stddev: amount,
  percentiles: z.record(z.string(), amount),
});
export type Latency = z.infer<typeof latencyShape>;

/** An interval that ends at second `at`. Its latencies are those of the main operation, and absent without one. */
const pointShape = z.object({
  at: amount,
  perSecond: amount,
  p50: amount.optional(),
  p99: amount.optional(),
  max: amount.optional(),
});
export type Point = z.infer<typeof pointShape>;

const timingsShape = z.object({
  seconds: amount,
  /** Reads and writes. */
  perSecond: amount,
  latency: z.partialRecord(z.enum(OPERATIONS), latencyShape),
  /** Bytes. Absent: each operation had the size of its job. */
  transferred: z.object({ read: amount, write: amount }).optional(),
  /** What has replaced the queue that the job has asked for, and why. */
  fallback: z.string().optional(),
  /** The operation for which the callers wait longest. */
  main: z.enum(OPERATIONS),
  timeline: z.array(pointShape),
  /** In place of a timeline, the JSON of fio has the standard deviation of its samples of the rate. */
  rateDeviation: amount.optional(),
  /** Percent of the reads and writes in each of BUCKETS. */
  buckets: z.array(amount),
  /** Of the whole process: percent of a core, context switches and page faults. */
  usage: z.object({ user: amount, system: amount, switches: amount, major: amount, minor: amount }),
});
export type Timings = z.infer<typeof timingsShape>;

const jobShape = z.object({
  name: z.string(),
  /** Of a block or value. */
  bytes: amount,
  /** Of the data that the job works on. */
  regionBytes: amount,
  callers: amount,
  readShare: amount,
  /** A number: random, with this exponent of Zipf's distribution; 0 is uniform. */
  order: z.union([z.literal("sequential"), amount]),
  /** Operations per second; 0: as many as possible. */
  rate: amount,
  /** Writes before each flush; 0: no flush. */
  flushEvery: amount,
  direct: z.boolean(),
  /** The jobs of a job file that run at the same time have the same group. */
  group: amount.optional(),
  /** Of a job file. */
  options: z.record(z.string(), z.string()).optional(),
});
export type Job = z.infer<typeof jobShape>;

const measurementShape = timingsShape.extend({
  tool: z.enum(TOOLS),
  job: jobShape,
  /** Of reads from a file or device that the run has not filled: the share that was zeros. */
  emptyShare: amount.optional(),
  /** In the steady state: merge's limit and reads in bytes per second, waits for space, and the share of live data. */
  merge: z.object({ limit: amount, read: amount, stalls: amount, full: amount }).optional(),
});
export type Measurement = z.infer<typeof measurementShape>;

const factsShape = z.object({
  kind: z.enum(["rotating", "solid state", "virtual", "memory", "simulated", "unknown"]),
  /** For people: the name of each fact, and its value. */
  details: z.record(z.string(), z.string()),
});
export type Facts = z.infer<typeof factsShape>;

/** A block that has failed, or several within these bytes. */
const badRangeShape = z.object({ offset: amount, bytes: amount, blocks: amount, cause: z.string() });
export type BadRange = z.infer<typeof badRangeShape>;

/** The verdict on one stream of a verifying job. The last line is the result. */
const verificationShape = z.object({
  job: z.string(),
  file: z.string(),
  blocks: amount,
  faults: z.record(z.string(), amount),
  /** Blocks whose last write was not flushed, and how many of these writes are missing. They are no faults. */
  unflushed: z.object({ blocks: amount, missing: amount }).optional(),
  badBlocks: z.array(badRangeShape).optional(),
  result: z.enum(["passed", "failed", "no verdict"]),
  lines: z.array(z.string()),
});
export type Verification = z.infer<typeof verificationShape>;

const diskShape = z.object({
  path: z.string(),
  facts: factsShape,
  measurements: z.array(measurementShape),
  verifications: z.array(verificationShape).optional(),
  /** Reads and writes that have failed, and their addresses. */
  failures: amount.optional(),
  badBlocks: z.array(badRangeShape.extend({ file: z.string() })).optional(),
  error: z.string().optional(),
});
export type DiskResult = z.infer<typeof diskShape>;

/** On a job of fio that does not run exactly as it is written. */
const remarkShape = z.object({ level: z.enum(["warning", "note"]), text: z.string() });
export type Remark = z.infer<typeof remarkShape>;

export const runShape = z.object({
  version: z.string(),
  startedAt: z.string(),
  command: z.string(),
  machine: z.string(),
  fio: z.string().nullable(),
  bytes: amount,
  interrupted: z.boolean(),
  remarks: z.array(remarkShape).optional(),
  disks: z.array(diskShape),
});
export type Run = z.infer<typeof runShape>;

export function percentileOf({ latency, main }: Timings, percent: number): number {
  return latency[main]?.percentiles[percent] ?? 0;
}

/** Of the reads and writes that were made. */
export function meanBytesOf({ job, transferred, latency: { read, write } }: Measurement): number {
  return transferred === undefined
    ? job.bytes
    : (transferred.read + transferred.write) / ((read?.count ?? 0) + (write?.count ?? 0));
}

/** Unique within the measurements of a disk. */
export function titleOf({ job, tool }: Pick<Measurement, "job" | "tool">): string {
  return `${job.name} (${tool})`;
}

/** Drops the settings that only matter while the job runs. */
export function measurementOf(tool: Tool, job: Job, timings: Timings): Measurement {
  return { tool, job: jobShape.parse(job), ...timings };
}
