/** The types of what the addon offers to `plogdb bench disk` and to the checks of a place. None of it is a public interface. */

/**
 * A store that writes to memory only. "copy-on-write" shows existing volumes and leaves them unchanged.
 * "simulated-hdd" starts empty and has the timing of a mechanical disk.
 */
export type Medium = "copy-on-write" | "simulated-hdd";

/** The option of a store that selects a Medium. A symbol, so that no user's options can name it. */
export const MEDIUM = Symbol("medium");
/** The option of a store that omits the doubts about its place, for tools that report on the place themselves. */
export const QUIET = Symbol("quiet");

interface PlainDirection {
  readonly sizes: readonly number[];
  readonly alignBytes: number;
  readonly perSecond: number;
}

/** native/device/plain_io_plan.h describes the fields. */
export interface PlainPattern {
  readonly reads: PlainDirection;
  readonly writes: PlainDirection;
  readonly readShare: number;
  readonly randomShare: number;
  readonly skew: number;
  readonly visitsOnce: boolean;
  readonly takesNext: boolean;
  readonly poisson: boolean;
  readonly passes: number;
  readonly operations: number;
  readonly openRegions: number;
  readonly turnOperations: number;
  readonly randomTurns: boolean;
  readonly fsyncEvery: number;
  readonly fdatasyncEvery: number;
  readonly flushesRegions: boolean;
  readonly flushesPasses: boolean;
  readonly dropsCache: boolean;
  readonly thinkEvery: number;
  readonly thinkNs: number;
}

export interface PlainStream {
  /** With an `fd` of -1, the threads open `path` when they need it. */
  readonly regions: readonly Readonly<Record<"fd" | "offset" | "bytes", number> & { path: string }>[];
  readonly totalBytes: number;
}

/** In the order of their numbers in the addon. */
export const QUEUES = ["threads", "libaio", "io_uring"] as const;

/** native/device/plain_io.h describes the fields. */
export interface PlainIoOptions {
  readonly streams: readonly PlainStream[];
  readonly pattern: PlainPattern;
  readonly queue: number;
  readonly depth: number;
  readonly lowDepth: number;
  readonly submitBatch: number;
  readonly reapLeast: number;
  readonly reapMost: number;
  readonly runNs: number;
  readonly openFlags: number;
  readonly advice: number;
  readonly noiseBytes: number;
  readonly filler: readonly number[];
  readonly refills: boolean;
  /** The job continues after a failure with one of these numbers. Null: after none. */
  readonly ignoredReadErrors: readonly number[] | null;
  readonly ignoredWriteErrors: readonly number[] | null;
  readonly seed: number;
}

export interface PlainIo {
  /** The errno with which the kernel has refused the queues, or 0. */
  readonly refusal: number;
  /** The operations since the last `take`, and at the end the threads: rows of Sample and Usage in native/device/plain_io.h. */
  take(): { readonly running: boolean; readonly hasFailed: boolean } & Readonly<
    Record<"samples" | "usages", Float64Array>
  >;
  stop(): void;
}

/** In the order of their numbers in the addon. */
export const SECTOR_CALLS = ["read", "write", "fsync", "fdatasync"] as const;

/** Threads that begin the calls of a verifying job in their order. They keep the process alive until `close`. */
export interface SectorThreads {
  /** Returns the number of the call. `run` and `pass` go into the headers of a write. */
  add(call: number, fd: number, offset: number, bytes: number, run: number, pass: number): number;
  /** Drops the calls that have not begun, and returns how many they were. */
  withdraw(): number;
  /** After an error or a damaged block, no call begins until it was reported, and this was called. */
  resume(): void;
  close(): void;
}

/** native/device/content.h describes the fields. */
export interface Content {
  readonly kind: "empty" | "volume" | "foreign" | "unknown";
  readonly description: string;
}

export interface FoundVolume {
  readonly path: string;
  /** Why no store would use it. */
  readonly refusal: string | null;
  /** The size that it gets if it is formatted now. */
  readonly wantedBytes: number;
  /** Absent: it is empty, missing or refused. */
  readonly format?: {
    readonly nodeId: string;
    readonly storeId: Uint8Array;
    /** Its place among the `count` volumes of the store, from 0. */
    readonly number: number;
    readonly count: number;
    /** All records lie before this offset (D38). */
    readonly reachBytes: number;
    /** The offsets at which a copy can be. */
    readonly superblocks: readonly number[];
  };
}

export interface VolumeList {
  /** Why an opening would refuse the list. */
  readonly refusal: string | null;
  readonly volumes: readonly FoundVolume[];
}

export interface DiskTools {
  /** Starts the threads. The files must stay open while they run. */
  readonly PlainIo: new (
    options: PlainIoOptions,
  ) => PlainIo;
  /** native/device/test_sectors.h describes the content. */
  readonly SectorThreads: new (
    pattern: Buffer,
    offsetPlaces: readonly number[],
    hasHeaders: boolean,
    mostBytes: number,
    threads: number,
    onEnds: (rows: Float64Array, damaged: Buffer[]) => void,
  ) => SectorThreads;
  /** Reserves the first bytes of a file, and extends it to them. False: the file system cannot. */
  allocate(fd: number, bytes: number): boolean;
  /** Removes the flushed parts of a file from the page cache. */
  dropCache(fd: number): void;
  /** Locks a file as a store does, until it is closed. Read-only descriptors share their lock. */
  tryLock(fd: number): boolean;
  /** True if every write to the file takes new space. */
  copiesOnWrite(fd: number): boolean;
  inspectContent(fd: number): Content;
  /** Judges files or devices as an opening does, without a lock or a write. `bytes`: the size of each volume. */
  inspectVolumes(paths: readonly string[], bytes: number, nodeId: string): VolumeList;
  /** The start and the end of each place that `inspectContent` reads on a device of this size. */
  contentSamples(size: number): Float64Array;
  /** Overwrites all that `inspectContent` would find with zeros. False: a write has failed. */
  eraseContent(fd: number): boolean;
}
