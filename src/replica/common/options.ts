/** How fast a replica repairs keys and collects dead ones. */

/** Limits for repair, and the pause after a pass without findings (P26, P28). */
export interface RepairOptions {
  readonly keysPerSecond: number;
  readonly bytesPerSecond: number;
  readonly verifySeconds: number;
}

export interface RepairTuning extends RepairOptions {
  /** A store with more keys is repaired by streams and parts (P37, P38). Searches lower it, for their few keys. */
  readonly manyKeys?: number;
}

export const DEFAULT_REPAIR: RepairOptions = {
  keysPerSecond: 320_000,
  bytesPerSecond: 64 * 2 ** 20,
  verifySeconds: 60,
};

export interface CollectionOptions {
  /** False if this node begins no collections. It still takes part in the collections of other nodes. */
  readonly collects: boolean;
  /** One pass over all hash ranges takes this long while few keys are dead. */
  readonly passSeconds: number;
  /** Number of attempts at a time. */
  readonly atOnce: number;
  /** Pause before a hash range is tried again after a failure. The pause doubles with each further failure. */
  readonly retryMs: number;
}

export const DEFAULT_COLLECTION: CollectionOptions = { collects: true, passSeconds: 3600, atOnce: 4, retryMs: 1000 };
