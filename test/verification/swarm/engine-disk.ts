/**
 * The simulated disk of one replica for the native engine: one or two volumes in memory, with the faults of real disks
 * and power failures. It outlives the processes that use it.
 */
import { assert } from "../../../src/base/assert.ts";
import type { SimulatedDisk } from "../../../src/sim/medium.ts";
import { type DiskHandle, loadSimAddon } from "./engine-addon.ts";

export const DISK_FAULTS = [
  "read-error",
  "write-error",
  "flush-error",
  /** The call writes a part of the data and then fails. */
  "short-write",
  /** The call succeeds and writes nothing. */
  "lost-write",
  /** The flush succeeds, but the next power failure loses its data. */
  "lying-flush",
  /** The call succeeds and writes to another place of the volume. */
  "misdirected-write",
  /** The read returns the previous content of some blocks. */
  "stale-read",
  /** Bits flip on the medium, so this read and all later ones find them flipped. */
  "bit-flip",
  /** Some adjacent blocks become unreadable until they are written again. */
  "bad-blocks",
  /** The end of the volume is lost permanently. Calls that reach it fail. */
  "truncated-volume",
] as const;

export type DiskFaultKind = (typeof DISK_FAULTS)[number];

/** A fault that will occur. The seed determines the affected bytes. */
export interface DiskFault {
  readonly kind: DiskFaultKind;
  /** The fault affects the n-th suitable call from now; 1 = the next one. */
  readonly in: number;
  readonly seed: number;
  /** Default 0. */
  readonly volume?: number;
}

/** The power fails before, within or after the n-th call (read, write or flush) from now. */
export interface PowerCut {
  readonly in: number;
  readonly when: "before" | "within" | "after";
  readonly seed: number;
}

/** The counted events: faults, power failures, and the writes that these affected. */
const DISK_HITS = [
  ...DISK_FAULTS,
  /** Writes that were lost, completely or in part. */
  "lost-unflushed",
  /** Writes that were lost in part. */
  "torn-write",
  /** Writes that survived, although an earlier one was lost. */
  "reordered-writes",
  "power-cut",
] as const;

/** Number of events since the disk was made. Copies start at 0. */
export type DiskHits = Record<(typeof DISK_HITS)[number], number>;

function diskHits(counts: readonly number[]): DiskHits {
  return Object.fromEntries(DISK_HITS.map((kind, i) => [kind, counts[i] ?? 0])) as DiskHits; // it has all kinds
}

export interface EngineDiskOptions {
  /** Determines the storage id, so each disk needs its own seed. An integer above 0. */
  readonly seed: number;
  /** Default 1. */
  readonly volumes?: 1 | 2;
  /** Size of each volume, at least eight extents. Default: 2 MiB. */
  readonly volumeBytes?: number;
  /**
   * Smallest size of an extent. It limits values (to a quarter) and the atomic batch of a key. Default: 128 KiB. Small
   * extents are reused soon, so that even short runs test merge and summaries.
   */
  readonly extentBytes?: number;
}

const DEFAULT_VOLUME_BYTES = 2 << 20;
const DEFAULT_EXTENT_BYTES = 128 << 10;
const LEAST_EXTENTS = 8;
const WHEN: Readonly<Record<PowerCut["when"], number>> = { before: 0, within: 1, after: 2 };

export class EngineDisk implements SimulatedDisk {
  readonly seed: number;
  readonly volumes: 1 | 2;
  readonly volumeBytes: number;
  readonly extentBytes: number;
  readonly handle: DiskHandle;
  readonly #copies: EngineDisk[] = [];

  constructor(options: EngineDiskOptions) {
    assert(Number.isSafeInteger(options.seed) && options.seed > 0, "a seed is an integer above 0");
    this.seed = options.seed;
    this.volumes = options.volumes ?? 1;
    this.volumeBytes = options.volumeBytes ?? DEFAULT_VOLUME_BYTES;
    this.extentBytes = options.extentBytes ?? DEFAULT_EXTENT_BYTES;
    assert(this.volumeBytes >= LEAST_EXTENTS * this.extentBytes, "a volume has at least eight extents (D1)");
    this.handle = new (loadSimAddon().DiskHandle)(this.volumes, this.volumeBytes, this.extentBytes);
  }

  get locked(): boolean {
    return this.handle.locked();
  }

  get powerIsOff(): boolean {
    return this.handle.powerIsOff();
  }

  copy(): EngineDisk {
    const copy = new EngineDisk(this);
    copy.handle.copyFrom(this.handle);
    this.#copies.push(copy);
    return copy;
  }

  losePower(seed: number): void {
    assert(!this.locked, "end the process on the disk first");
    this.handle.losePower(seed);
  }

  arm(fault: DiskFault): boolean {
    const volume = fault.volume ?? 0;
    assert(volume < this.volumes, "there is no such volume");
    this.handle.arm(DISK_FAULTS.indexOf(fault.kind), fault.in, fault.seed, volume);
    return true;
  }

  armPowerCut(cut: PowerCut): boolean {
    this.handle.armPowerCut(cut.in, WHEN[cut.when], cut.seed);
    return true;
  }

  disarm(): void {
    this.handle.disarm();
  }

  hits(): DiskHits {
    return diskHits(this.handle.hits());
  }

  fingerprint(): string {
    return this.handle.fingerprint();
  }

  discard(): void {
    assert(!this.locked, "end the process on the disk first");
    this.handle.discard();
    for (const copy of this.#copies.splice(0)) copy.discard();
  }

  /** Flips a bit in the middle of each occurrence of these bytes within a block. Returns the number of occurrences. */
  rot(bytes: Uint8Array): number {
    return this.handle.flip(new Uint8Array(bytes).buffer, bytes.length >> 1);
  }
}
