/** Turns flags and presets into jobs. */
import { formatSize } from "../../../config/index.ts";
import { usage } from "../target.ts";
import { RECORD_BYTES } from "./engine.ts";
import { parseJobFiles } from "./job-file.ts";
import { inFile, type PlainJob, type TimedJob } from "./jobs.ts";
import type { Job } from "./results.ts";

export interface WorkloadFlags {
  readonly seconds?: number;
  readonly preset?: "memory-cloud" | "etcd";
  readonly valueSize?: number;
  readonly callers?: number;
  /** Percent. */
  readonly reads?: number;
  readonly distribution?: Job["order"];
  readonly rate?: number;
  readonly steady?: boolean;
  readonly mergeRates?: readonly number[];
}

export interface Workload {
  /** For fio and plain I/O. The jobs of a group run at the same time. */
  readonly plain: readonly (readonly PlainJob[])[];
  readonly engine: readonly TimedJob[];
  /** The engine's jobs run in a full store, once with each of these limits of merge. */
  readonly mergeRates?: readonly number[];
  /** The job that these whole HDDs also run on their outer, middle and inner tracks. */
  readonly tracks?: { readonly reads: TimedJob; readonly hdds: readonly string[] };
}

const MIB = 2 ** 20;
/** Below the temporary folder of each disk. */
const FILE = "/0.dat";
const BLOCK_BYTES = 4096;
const SECONDS = 5;
const STEADY_SECONDS = 20;
const MERGE_RATES = [256 * MIB, MIB, MIB / 8];
const CALLERS = 64;
const QUEUE_DEPTH = 32;
/** An fsync after so much costs an HDD 4 %. Without any, the figure would include the disk's cache. */
const STREAMED_MIB = 32;
const SMALL_BYTES = 120;
const MEDIUM_BYTES = 2000;
/** Share of the size that a job works on. */
const REGION_SHARE = 0.25;
/** All keys are in memory. */
const MAX_KEYS = 100e6;

export const STANDARD = {
  single: "durable writes, 1 caller",
  many: `durable writes, ${CALLERS} callers`,
  stream: "durable sequential writes",
  reads: "random reads",
  // As a data sheet has them.
  queuedReads: `random reads, ${QUEUE_DEPTH} at once`,
  sheetReads: "sequential reads",
  sheetWrites: `sequential writes, fsync every ${STREAMED_MIB} MiB`,
};
export const ETCD = "etcd fdatasync check";
const ETCD_JOB = `[${ETCD}]\nrw=write\nioengine=sync\nfdatasync=1\nsize=22m\nbs=2300\n`;

/** `size`: the space that the benchmark may use on each disk. `hdds`: those of the disks that are whole HDDs. */
export function workloadOf(flags: WorkloadFlags, size: number, hdds: readonly string[] = []): Workload {
  const { preset, valueSize, callers, reads, distribution, rate } = flags;
  const isSteady = flags.steady === true || flags.mergeRates !== undefined;
  const isCustom = isSteady || (valueSize ?? callers ?? reads ?? distribution ?? rate) !== undefined;
  if (preset === "etcd") {
    if (isCustom) usage("--preset etcd is a fixed job; of the workload's options it takes only --seconds");
    return {
      plain: parseJobFiles([{ file: "--seconds", text: `${ETCD_JOB}runtime=${flags.seconds ?? 0}` }], size),
      engine: [],
    };
  }
  const seconds = flags.seconds ?? (isSteady ? STEADY_SECONDS : SECONDS);
  const regionBytes = Math.floor((size * REGION_SHARE) / MIB) * MIB;
  const base: TimedJob = {
    name: "",
    bytes: BLOCK_BYTES,
    regionBytes,
    callers: 1,
    readShare: 0,
    order: "sequential",
    rate: 0,
    flushEvery: 1,
    direct: true,
    seconds,
  };
  if (preset === undefined && !isCustom) return standardWorkload(base, size, hdds);
  const job: TimedJob = {
    ...base,
    name: preset === undefined ? "workload" : "memory cloud",
    bytes: valueSize ?? (isSteady && preset === undefined ? MEDIUM_BYTES : SMALL_BYTES),
    callers: callers ?? CALLERS,
    readShare: reads === undefined ? (preset === undefined ? 0 : 3.3 / 4.3) : reads / 100,
    order: distribution ?? 0,
    rate: rate ?? 0,
  };
  if ((isSteady ? size : regionBytes) / (job.bytes + RECORD_BYTES) > MAX_KEYS) {
    usage(
      `${formatSize(size)} would hold more than ${MAX_KEYS / 1e6} million keys; raise --value-size, or lower --size`,
    );
  }
  // Reads of cached values need no disk, so the writes alone show what a node with a large cache can do.
  const hasBoth = job.readShare > 0 && job.readShare < 1 && job.rate === 0;
  const cached = hasBoth ? [{ ...job, name: `${job.name}, writes only`, readShare: 0 }] : [];
  if (!isSteady)
    return {
      plain: [[inFile(FILE, { ...job, bytes: Math.ceil(job.bytes / BLOCK_BYTES) * BLOCK_BYTES })]],
      engine: [job, ...cached],
    };
  if (job.readShare === 1) usage("--steady needs writes: without them, merge has nothing to do");
  // Scattered writes fill the cache of a shingled disk, which sequential ones would bypass.
  const operations = Math.floor(size / MIB);
  const sustained = {
    ...base,
    name: "sustained writes",
    bytes: MIB,
    regionBytes: operations * MIB,
    order: 0,
    operations,
    seconds: Infinity,
    fresh: true,
  };
  return {
    plain: [[inFile(FILE, sustained)]],
    engine: [{ ...job, regionBytes: size }],
    mergeRates: flags.mergeRates ?? MERGE_RATES,
  };
}

/** The engine's writes use few keys, so that overwritten space becomes free without merge. */
function standardWorkload(base: TimedJob, size: number, hdds: readonly string[]): Workload {
  const reads = { ...base, name: STANDARD.reads, readShare: 1, order: 0, flushEvery: 0 };
  const small = { ...base, bytes: SMALL_BYTES, regionBytes: CALLERS * (SMALL_BYTES + RECORD_BYTES) };
  // An eighth of an extent, which is 1/64 of the store.
  const large = Math.min(MIB, Math.floor(size / 64 / 8));
  const sequentialReads = { ...reads, name: STANDARD.sheetReads, bytes: MIB, order: "sequential" as const };
  const plain = [
    { ...base, name: STANDARD.single },
    { ...base, name: STANDARD.stream, bytes: MIB },
    reads,
    { ...reads, name: STANDARD.queuedReads, callers: QUEUE_DEPTH },
    sequentialReads,
    { ...base, name: STANDARD.sheetWrites, bytes: MIB, flushEvery: STREAMED_MIB },
  ];
  return {
    plain: plain.map((job) => [inFile(FILE, job)]),
    ...(hdds.length > 0 && { tracks: { reads: sequentialReads, hdds } }),
    engine: [
      { ...small, name: STANDARD.single },
      { ...small, name: STANDARD.many, callers: CALLERS },
      {
        ...base,
        name: STANDARD.stream,
        bytes: large,
        regionBytes: 8 * (large + RECORD_BYTES),
        callers: 2 * Math.ceil(MIB / large),
      },
      { ...reads, bytes: MEDIUM_BYTES, regionBytes: Math.min(base.regionBytes, MAX_KEYS * MEDIUM_BYTES) },
    ],
  };
}
