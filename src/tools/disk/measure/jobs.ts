/** Jobs as the three tools run them: fio, plain system calls, and the engine. */
import type { Content } from "../verify/sectors.ts";
import type { Failures } from "./failures.ts";
import type { Job, Operation } from "./results.ts";
import type { StreamLogs } from "./stream-logs.ts";
import type { Tally } from "./tally.ts";

/** Threads. */
export const MAX_CALLERS = 1024;
/** Operations in the kernel's queues: half of what Linux allows for all processes by default. */
export const MAX_QUEUED = 32_768;
/** Of all blocks or values in flight. */
export const MAX_BUFFER_BYTES = 1 << 30;
/** A workload with a fixed rate may take this many times its duration to work off a backlog. */
export const OVERTIME = 2;

export interface TimedJob extends Job {
  /** Infinite: until its operations are done. */
  readonly seconds: number;
}

/** Of a section of a job file, under their main names. */
export type Options = Readonly<Record<string, string>>;

/** The part of a file or device on which a stream works. */
export interface Region {
  readonly path: string;
  readonly offset: number;
  readonly bytes: number;
  /** While the job runs: the records of its disk. */
  readonly failures?: Failures | undefined;
  readonly written?: { add(offset: number, bytes: number): void } | undefined;
}

/** The work of one stream. It passes over its regions until it has done `totalBytes`; 0: until its time is over. */
export interface Share {
  readonly regions: readonly Region[];
  readonly totalBytes: number;
  /** In a job file: the position of its result in fio's report. */
  readonly result?: number;
  /** In a job file: its position among all streams. */
  readonly number?: number;
  readonly tally?: Tally;
  readonly logs?: StreamLogs;
}

export interface PlainJob extends TimedJob {
  /** One for each stream, which fio calls `numjobs`. The streams divide the callers and the rate among them. */
  readonly shares: readonly Share[];
  /** Per stream, if all had the mean size. */
  readonly operations?: number;
  /** Equally likely sizes of a block. `bytes` is their mean. */
  readonly sizes?: readonly number[];
  /** The depth of a stream if threads must replace its queue. */
  readonly threadDepth?: number;
  /** The place of --dir to which this copy of the job belongs. */
  readonly dir?: string;
  /** Where fio would read the section's lines in another way. Each continues a sentence that begins with the job's name. */
  readonly notes?: readonly string[];
  readonly delaySeconds?: number;
  /** The streams of earlier sections that --section has left out. */
  readonly skippedStreams?: number;
  /** fio's `groupid`, which `new_group` raises too. */
  readonly reportGroup?: number;
  /** Those of the whole job file. */
  readonly globalOptions?: Options;
  readonly rampSeconds?: number;
  /** fsync instead of fdatasync. */
  readonly flushesMetadata?: boolean;
  /** O_SYNC or O_DSYNC. */
  readonly openFlags?: number;
  /** The file is allocated, but not written before the job. */
  readonly fresh?: boolean;
  readonly verifying?: Verifying;
  /** The streams of a job that verifies. */
  readonly kept?: readonly Stream[];
}

export interface Verifying extends Content {
  /** The job writes nothing, and checks the writes of an earlier one. */
  readonly onlyChecks: boolean;
  /** It is an ordinary job of reads, which ends with its runtime. The other checks read all that was written. */
  readonly isScan: boolean;
  readonly readsBack: boolean;
  /** The most writes before they are read back. */
  readonly backlog: number;
  readonly isFatal: boolean;
  readonly savesState: boolean;
  readonly loadsState: boolean;
  /** Which writes of a loaded state the disk owes. "by restart": after a restart the flushed ones, and otherwise all. */
  readonly owed: "flushed" | "completed" | "by restart";
}

export interface Stream {
  readonly path: string;
  readonly offset: number;
  readonly stateFile: string;
  /** Another stream writes to its region: at the same time, or in a later group. */
  readonly isShared: boolean;
  readonly isOverwritten: boolean;
  /** The regions that later groups had written before this run, and now check. */
  readonly later: readonly { readonly offset: number; readonly end: number; readonly content: Verifying }[];
  /** It should load a state, but the writing run has not reached it. */
  readonly lacksState: boolean;
}

/** Connects running work with the user. */
export interface Control {
  readonly seed: number;
  readonly isStopped: () => boolean;
  /** `exitall` has ended the time of the job. A job that verifies still reads its writes back. */
  readonly isEnded?: () => boolean;
  readonly onProgress: (share: number) => void;
}

/** At a fixed rate, the latency of a write includes the wait for earlier flushes. */
export function mainOperationOf({ readShare, flushEvery, rate }: Job): Operation {
  if (readShare === 1) return "read";
  return flushEvery > 0 && rate === 0 ? "flush" : "write";
}

/** The value of fio's option `rw`. */
export function patternOf({ order, readShare }: Job): string {
  return (order === "sequential" ? "" : "rand") + (readShare === 1 ? "read" : readShare === 0 ? "write" : "rw");
}

export function writes({ readShare, verifying }: PlainJob): boolean {
  return readShare < 1 && verifying?.onlyChecks !== true;
}

export function regionsOf({ shares }: Pick<PlainJob, "shares">): Region[] {
  return shares.flatMap(({ regions }) => regions);
}

export function endOf(regions: readonly Region[]): number {
  return regions.reduce((end, { offset, bytes }) => Math.max(end, offset + bytes), 0);
}

export function withRegions(job: PlainJob, change: (region: Region) => Region): PlainJob {
  return { ...job, shares: job.shares.map((share) => ({ ...share, regions: share.regions.map(change) })) };
}

/** A job with one stream, at the beginning of a file. */
export function inFile(path: string, job: Omit<PlainJob, "shares">): PlainJob {
  const totalBytes = (job.operations ?? 0) * job.bytes;
  return { ...job, shares: [{ regions: [{ path, offset: 0, bytes: job.regionBytes }], totalBytes }] };
}

/** How the job keeps several operations in flight. */
export function queueOf({ options: { ioengine } = {}, verifying }: PlainJob): "libaio" | "io_uring" | "threads" {
  return verifying === undefined && (ioengine === "libaio" || ioengine === "io_uring") ? ioengine : "threads";
}

/** "zipf:1.2" as an exponent. Null: the text is something else. */
export function parseZipf(text: string): number | null {
  const skew = Number(/^zipf:(\d+(?:\.\d+)?)$/.exec(text)?.[1]);
  return skew > 0 && skew <= 10 && skew !== 1 ? skew : null;
}
