/**
 * The options of `openStore`, and their conversion to options of the engine. An invalid option causes a StoreError with
 * code "bad-options" that names the option.
 */
import { DEFAULT_SIZE_BYTES } from "../config/schema.ts";
import { resolve } from "node:path";
import { type OptionNames, warnOfDoubts, refuseUnknownOptions } from "../config/known-options.ts";
import { parseHours, type Parsed, parseSize } from "../config/units.ts";
import { MEDIUM, QUIET } from "../storage/native/disk-tools.ts";
import { LAYOUT } from "../storage/native/layout.ts";
import type { NativeStoreOptions } from "../storage/native/open-native.ts";
import { DEFAULT_MERGE, type MergeOptions, NO_SCRUB, type ScrubOptions } from "../storage/store.ts";
import { StoreError } from "../storage/errors.ts";
import type { Bounds } from "./writer.ts";
import { doubtsAboutValues } from "../config/doubts.ts";

/** A number of bytes, or text such as "64MiB". */
export type Size = number | string;

/**
 * Merge frees space: it copies the current records out of extents that are mostly obsolete. It gives priority to your
 * reads and writes, and exceeds its limits only when space runs out. The limits apply to each volume.
 */
export interface MergeSettings {
  /** Bytes that merge reads per second. It writes at most as many. Default: 256 MiB. */
  readonly rate?: Size;
  /** Reads per second. Default: 1000. */
  readonly operations?: number;
  /** Hours of local time in which merge may run, both inclusive: "1-5" means 01:00 to 05:59. Default: "0-23". */
  readonly hours?: string;
  /** Pauses merge, except in a store that is nearly out of space. Default: false. */
  readonly paused?: boolean;
}

/**
 * Scrub reads all written data again and again, and reports damaged records. It reads a small store with few writes once
 * in ten minutes.
 */
export interface ScrubSettings {
  /** Bytes per second. 0, the default, means no scrub. */
  readonly rate?: Size;
}

/** A damaged record that a read, merge or scrub found. It is reported once while the store is open. */
export interface DamagedRecord {
  readonly key: Uint8Array;
  readonly position: number;
}

export interface StoreOptions {
  /**
   * A directory, a file or a block device; a missing directory is created. An array names several volumes, in any
   * order.
   */
  readonly path: string | readonly string[];
  /**
   * Upper bound for the size of the whole store, at least 8 MiB per volume. Files grow with their contents. A larger
   * size at a later opening enlarges the store; a smaller one has no effect. Default: 4 GiB, or the size that it has.
   */
  readonly size?: Size | undefined;
  /**
   * Allocates files completely when the store opens, instead of in steps: for mechanical disks, where a file in one
   * piece is faster, and for benchmarks. Default: false.
   */
  readonly preallocate?: boolean;
  /**
   * When a write counts as durable. "flush", the default: it is written and flushed. "device": it is written, to a
   * device whose cache is protected against power loss. "none": neither, for tests.
   */
  readonly durability?: "flush" | "device" | "none";
  /**
   * Memory for cached values; default 64 MiB. The keys are always in memory, with their headers and at most 64 bytes of
   * overhead.
   */
  readonly cache?: Size;
  /**
   * Fills the cache after the opening, in the order of the disk, while the store serves. `stats().cache` shows the
   * progress. Default: false.
   */
  readonly preload?: boolean;
  /**
   * Longest value; default 16 MiB. The upper limit is a quarter of an extent. An extent is 1/64 of the volume's first
   * size: 1 to 64 MiB.
   */
  readonly maxValue?: Size;
  /**
   * Name of the store, at most 64 bytes; default "kv". It is stored at creation. Opening with another name fails with
   * "foreign".
   */
  readonly name?: string;
  readonly merge?: MergeSettings;
  readonly scrub?: ScrubSettings;
  /** Most bytes of unfinished writes; default 1 GiB. Further writes are rejected with "busy". */
  readonly maxPending?: Size;
  /** Puts the keys in order while the store opens, instead of at the first range. Default: false. */
  readonly ordered?: boolean;
  /**
   * Memory for the replaced values that snapshots and transactions need; default 64 MiB. Beyond it, the oldest ones end
   * with "snapshot-too-old".
   */
  readonly maxSnapshotMemory?: Size;
  /**
   * With it, snapshots do not end at `maxSnapshotMemory`: further values go to temporary files in this directory. Only
   * their keys stay in memory, up to half of the heap.
   */
  readonly snapshotDirectory?: string;
  /**
   * Most bytes that a transaction writes, up to 1 GiB. The default is the limit of a batch. A larger transaction is
   * written twice, and needs up to ten times its size in memory.
   */
  readonly maxTransaction?: Size;
  /** Most reads from the disk at a time; default 16. */
  readonly readerThreads?: number;
  /**
   * Offset of your own 8-byte record hash in the header, a multiple of 8. `digests` uses it instead of the engine's
   * checksum.
   */
  readonly digestOffset?: number;
  /**
   * Opens a store that may have lost writes of unknown keys, instead of failing with "corrupt". Any key can then have an
   * older value or none. The store remembers the acceptance, so give it only once: later losses are refused again.
   */
  readonly acceptLoss?: boolean;
  readonly onDamaged?: (record: DamagedRecord) => void;
  /** Called once, when the disk has failed. */
  readonly onFailed?: (error: StoreError) => void;
}

export const MERGE_NAMES: OptionNames<MergeSettings> = { rate: true, operations: true, hours: true, paused: true };
export const SCRUB_NAMES: OptionNames<ScrubSettings> = { rate: true };
export const STORE_NAMES: OptionNames<StoreOptions> = {
  path: true,
  size: true,
  preallocate: true,
  durability: true,
  cache: true,
  preload: true,
  maxValue: true,
  name: true,
  merge: MERGE_NAMES,
  scrub: SCRUB_NAMES,
  maxPending: true,
  ordered: true,
  maxSnapshotMemory: true,
  snapshotDirectory: true,
  maxTransaction: true,
  readerThreads: true,
  digestOffset: true,
  acceptLoss: true,
  onDamaged: true,
  onFailed: true,
};

const DEFAULT_MAX_PENDING_BYTES = 1 << 30;
/** The engine accepts no larger `maxValue`. The limit that follows from the extent size is far lower. */
const MAX_VALUE_LIMIT = 1 << 30;
const MAX_ENGINE_BATCH = 1 << 30;

function take<T>(option: string, parsed: Parsed<T>): T {
  if (parsed.ok) return parsed.value;
  throw new StoreError("bad-options", `${option}: ${parsed.problem}`);
}

function refuse(option: string, problem: string): never {
  throw new StoreError("bad-options", `${option}: ${problem}`);
}

function integer(option: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER): number {
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  return refuse(option, `${value} is not a whole number from ${min} to ${max}`);
}

/** Returns the `present` options, changed as `settings` says. */
export function mergeOptions(settings: MergeSettings, present: MergeOptions = DEFAULT_MERGE): MergeOptions {
  const { rate, operations, hours, paused } = settings;
  if (paused !== undefined && typeof paused !== "boolean") refuse("merge.paused", "must be true or false");
  return {
    bytesPerSecond:
      rate === undefined ? present.bytesPerSecond : integer("merge.rate", take("merge.rate", parseSize(rate)), 1),
    operationsPerSecond:
      operations === undefined ? present.operationsPerSecond : integer("merge.operations", operations, 1),
    paused: paused ?? present.paused,
    hours: hours === undefined ? present.hours : take("merge.hours", parseHours(hours)),
  };
}

export function scrubOptions(settings: ScrubSettings, present: ScrubOptions = NO_SCRUB): ScrubOptions {
  const { rate } = settings;
  return { bytesPerSecond: rate === undefined ? present.bytesPerSecond : take("scrub.rate", parseSize(rate)) };
}

export function maxPendingBytes(options: StoreOptions): number {
  const { maxPending } = options;
  return maxPending === undefined ? DEFAULT_MAX_PENDING_BYTES : take("maxPending", parseSize(maxPending));
}

export function transactionBounds(options: StoreOptions): Omit<Bounds, "maxValueBytes" | "maxBatchBytes"> {
  const { maxSnapshotMemory = "64MiB", maxTransaction = 0, snapshotDirectory } = options;
  if (typeof (snapshotDirectory ?? "") !== "string" || snapshotDirectory === "")
    refuse("snapshotDirectory", "must name a directory");
  return {
    maxSnapshotBytes: take("maxSnapshotMemory", parseSize(maxSnapshotMemory)),
    maxTransactionBytes: integer(
      "maxTransaction",
      take("maxTransaction", parseSize(maxTransaction)),
      0,
      MAX_ENGINE_BATCH,
    ),
    snapshotDirectory: snapshotDirectory && resolve(snapshotDirectory),
  };
}

export function isOn(options: StoreOptions, name: "ordered" | "preload" | "acceptLoss"): boolean {
  const { [name]: value = false } = options;
  return typeof value === "boolean" ? value : refuse(name, "must be true or false");
}

/** Checked at run time, because callers in JavaScript can pass anything. */
function volumesOf(path: unknown): readonly string[] {
  const volumes: readonly unknown[] = Array.isArray(path) ? path : [path];
  if (volumes.every((volume) => typeof volume === "string" && volume !== "")) return volumes as readonly string[];
  return refuse("path", "must name a directory, a file or a block device, or an array of them");
}

function nameOf(name: unknown): string {
  if (typeof name === "string" && name !== "" && Buffer.byteLength(name) <= LAYOUT.maxNodeIdBytes) return name;
  return refuse("name", `must be a string of 1 to ${LAYOUT.maxNodeIdBytes} bytes`);
}

function maxValueBytes(maxValue: Size): number {
  return integer("maxValue", take("maxValue", parseSize(maxValue)), 0, MAX_VALUE_LIMIT);
}

export function nativeOptions(
  options: StoreOptions & Pick<NativeStoreOptions, typeof MEDIUM | typeof QUIET>,
): NativeStoreOptions {
  refuseUnknownOptions("openStore", options, STORE_NAMES);
  warnOfDoubts("openStore", doubtsAboutValues(options));
  const { path, durability, cache, maxValue, readerThreads, digestOffset, preallocate } = options;
  if (durability !== undefined && !["flush", "device", "none"].includes(durability)) {
    refuse("durability", "must be flush, device or none");
  }
  if (preallocate !== undefined && typeof preallocate !== "boolean") refuse("preallocate", "must be true or false");
  if (digestOffset !== undefined && digestOffset % 8 !== 0) refuse("digestOffset", "must be a multiple of 8");
  return {
    volumes: volumesOf(path),
    [MEDIUM]: options[MEDIUM],
    [QUIET]: options[QUIET] === true,
    sizeBytes: take("size", parseSize(options.size ?? DEFAULT_SIZE_BYTES)),
    keepsSize: options.size === undefined,
    nodeId: nameOf(options.name ?? "kv"),
    acceptLoss: isOn(options, "acceptLoss"),
    merge: mergeOptions(options.merge ?? {}),
    scrub: scrubOptions(options.scrub ?? {}),
    ...(durability === undefined ? {} : { durability }),
    ...(preallocate === undefined ? {} : { preallocate }),
    ...(cache === undefined ? {} : { cacheBytes: take("cache", parseSize(cache)) }),
    ...(maxValue === undefined ? {} : { maxValueBytes: maxValueBytes(maxValue) }),
    ...(readerThreads === undefined ? {} : { readerThreads: integer("readerThreads", readerThreads, 1, 64) }),
    ...(digestOffset === undefined ? {} : { digestOffset: integer("digestOffset", digestOffset, 0, 56) }),
  };
}
