/** The types of what the addon offers to `plogdb bench disk` and to the checks of a place. None of it is a public interface. */

/**
 * A store that writes to memory only. "copy-on-write" shows existing volumes and leaves them unchanged.
 * "simulated-hdd" starts empty and has the timing of a mechanical disk.
 */
export type Medium = "copy-on-write" | "simulated-hdd";

/** The option of a store that selects a Medium. A symbol, so that no user's options can name it. */
export const MEDIUM = Symbol("medium");
/** The option of a store that omits the warnings about its place, for tools that report on the place themselves. */
export const QUIET = Symbol("quiet");

/** native/device/plain_io.h describes the fields. */
export interface PlainIoOptions {
  readonly fd: number;
  readonly allocateBytes: number;
  readonly blockBytes: number;
  readonly blocks: number;
  readonly sizes: readonly number[];
  readonly offsetBytes: number;
  readonly streams: number;
  readonly strideBytes: number;
  readonly depth: number;
  readonly operations: number;
  readonly flushEvery: number;
  readonly flushesMetadata: boolean;
  readonly random: boolean;
  readonly skew: number;
  readonly readShare: number;
  readonly perSecond: number;
  readonly seed: number;
}

export interface PlainIo {
  /** Three numbers per call since the last `take`: kind (0 read, 1 write, 2 flush), end and latency in nanoseconds. */
  take(): { readonly running: boolean; readonly errno: number; readonly samples: Float64Array };
  stop(): void;
}

/** native/device/content.h describes the fields. */
export interface Content {
  readonly kind: "empty" | "volume" | "foreign" | "unknown";
  readonly description: string;
}

export interface DiskTools {
  /** Starts the threads. The file must stay open while they run. */
  readonly PlainIo: new (
    options: PlainIoOptions,
  ) => PlainIo;
  /** Locks a file as a store does, until it is closed. Read-only descriptors share their lock. */
  tryLock(fd: number): boolean;
  /** True if every write to the file takes new space. */
  copiesOnWrite(fd: number): boolean;
  inspectContent(fd: number): Content;
  /** Overwrites all that `inspectContent` would find with zeros. False: a write has failed. */
  eraseContent(fd: number): boolean;
}
