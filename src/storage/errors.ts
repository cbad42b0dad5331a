/**
 * The errors of the storage API, with one closed list of codes. Below the API, a store reports status codes instead
 * (store.ts), and only the opening of a store fails with an error object. Programming errors of the caller, such as an
 * empty key, are TypeErrors and RangeErrors.
 */
import type { StoreStatus } from "./store.ts";

export type StoreOpenCode =
  /** Another process, or another store of this process, uses the volume (D9). */
  | "locked"
  /** The volume belongs to another store or another node, or it contains other data (D9). */
  | "foreign"
  /** No copy of the superblock is usable (D1). */
  | "corrupt-superblock"
  /** Writes of unknown keys may be lost, and nobody has accepted that (D46). */
  | "corrupt"
  /** The file system has no space for a volume of this size. */
  | "no-space"
  /** The size is too small for a volume. */
  | "bad-size"
  /** This user has no permission for the path. */
  | "no-access"
  /** The path is neither a directory, nor a file, nor a usable block device; or its disk is absent. */
  | "bad-path"
  /** An option is invalid, or two options contradict each other. */
  | "bad-options"
  /** The device returned an error. */
  | "io"
  /** The native addon is missing, or belongs to another version of the package. */
  | "no-addon";

export type StoreErrorCode =
  /** There is no space, and nothing obsolete to remove. Nothing was written; deletions still work. */
  | "disk-full"
  /** The disk failed, or a volume is gone. The store rejects all writes until it is opened again. */
  | "failed"
  /** The record is damaged on the disk. It is never reported as absent, nor as an older value. */
  | "corrupt"
  /** A key, a value or a batch exceeds its limit. Nothing was written. */
  | "too-large"
  /**
   * Too many operations are unfinished (`maxPending`). The call had no effect: wait for `drain()`, then repeat the
   * call.
   */
  | "busy"
  | "closed"
  /** A restore has not ended. The call had no effect. */
  | "restoring"
  /** A snapshot or transaction has ended, because too much was written since it began (`maxSnapshotMemory`). */
  | "snapshot-too-old"
  /** A transaction met other writes in all its attempts. Nothing was written. */
  | "conflict"
  /** The backup is damaged or incomplete, or a newer release wrote it. The store is unchanged. */
  | "bad-backup"
  | StoreOpenCode;

export class StoreError extends Error {
  override readonly name: string = "StoreError";
  readonly code: StoreErrorCode;

  constructor(code: StoreErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }

  /**
   * True if the call had no effect, and can succeed later. The errors of a node have this property too.
   *
   * @example
   * ```js
   * await store.close();
   * await store.get("greeting").catch((error) => error.retryable); // => false
   * ```
   */
  get retryable(): boolean {
    return this.code === "busy" || this.code === "conflict" || this.code === "restoring";
  }
}

/** Why a store could not be opened. The message names the path and the remedy. */
export class StoreOpenError extends StoreError {
  override readonly name = "StoreOpenError";
  declare readonly code: StoreOpenCode;
  /** The volume in question; several are separated by commas. Empty if the error concerns no volume. */
  readonly path: string;

  constructor(code: StoreOpenCode, path: string, message: string) {
    super(code, message);
    this.path = path;
  }
}

export const LOSS_REMEDY =
  "restore a backup into a new store; or open this one once with `acceptLoss: true`, to continue with what is left";

const TEXTS: Readonly<Record<Exclude<StoreStatus, "ok">, string>> = {
  "disk-full":
    "the store is full and no space can be reclaimed. Nothing of the batch was written; delete keys or open a larger store",
  failed:
    "the disk has failed. It is unknown whether an unfinished write is durable. Reads and backup() work as far as the disk answers; open the store again",
  corrupt: "the record is damaged on the disk; write the key again, or delete it",
  "too-large": "the batch exceeds its limit; nothing of it was written",
  closed: "the store is closed",
};

/** The error for a status. `cause` is the engine's message about a failure. */
export function statusError(status: Exclude<StoreStatus, "ok">, cause = ""): StoreError {
  return new StoreError(status, status === "failed" && cause !== "" ? `${TEXTS.failed}: ${cause}` : TEXTS[status]);
}
