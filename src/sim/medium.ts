/**
 * The disks of a simulated cluster and the stores on them, as the cluster sees them. A medium is an implementation of
 * both. The published package has one medium, in memory (memory-medium.ts). The verification code of this repository
 * has another one: the native engine on simulated devices.
 */
import type { ReplicaId } from "../paxos/ballot.ts";
import type { Store, StoreSink } from "../storage/store.ts";

/** A disk outlives the processes that use it. */
export interface SimulatedDisk {
  /** True while a store is open on the disk. */
  readonly locked: boolean;
  /**
   * The power failed during a call of the disk, and killed the process that used it. The power returns with the next
   * call of `losePower`, which completes the power failure.
   */
  readonly powerIsOff: boolean;
  /**
   * The power fails and returns while no process uses the disk. The seed determines which sectors of the unflushed
   * writes survive. A disk without a cache does not have this method, because a power failure loses nothing there.
   */
  losePower?(seed: number): void;
  /** A copy of the disk's present content, which can replace the disk later. The copy is not locked. */
  copy(): SimulatedDisk;
  /** A hash of the content: equal for equal runs. */
  fingerprint(): string;
  /** Frees its memory and that of its copies. It cannot be used afterwards. */
  discard(): void;
}

/** The store of a simulated replica. */
export interface SimulatedStore extends Store {
  /**
   * The process dies: the store makes no further callbacks, and its disk can be opened again. A store without a
   * simulated device applies its first `unreported` unfinished batches, as if they had reached the disk.
   */
  crash(unreported: number): void;
  /** Merges everything that may be merged. */
  mergeAll(): void;
  /** Runs one pass of scrub over all records. */
  scrubAll(): void;
}

/** What a store gets from the simulated process that opens it. */
export interface StoreHost {
  readonly replica: ReplicaId;
  readonly nodeId: string;
  readonly cacheBytes: number;
  readonly nowUs: () => number;
  /** Runs `run` when the next write, flush or read of the disk is complete. Never during the call. */
  readonly schedule: (run: () => void) => void;
  readonly after: (delayUs: number, run: () => void) => void;
  /** The power failed while the store used its disk. */
  readonly onPowerLost: () => void;
}

export interface NewDisk {
  /** The seed of the cluster. */
  readonly seed: number;
  readonly replica: ReplicaId;
  /** How often the replica was started before. No two disks of a run have the same replica and `starts`. */
  readonly starts: number;
  /** Undefined: the medium's default. */
  readonly capacityBytes: number | undefined;
}

export interface Medium {
  newDisk(options: NewDisk): SimulatedDisk;
  /** Null: the power failed during the opening. Throws StoreOpenError. */
  openStore(disk: SimulatedDisk, host: StoreHost, sink: StoreSink): SimulatedStore | null;
}
