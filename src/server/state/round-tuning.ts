/**
 * The tuned values of a connection's rounds. Each trades one cost for another, and the order of commands depends on none.
 * Seeds of the simulator draw tiny ones. executor/tuning.ts has those of calls.
 */
export interface RoundTuning {
  /** A connection reads no further command while so many replies are pending. At most MAX_PENDING. */
  readonly pendingReplies: number;
  /** The most commands, keys and bytes of arguments of a round. */
  readonly commands: number;
  readonly keys: number;
  readonly bytes: number;
  /** An intent writes a value twice. From this size on, that costs more than a round of its own. */
  readonly largeBytes: number;
  /** So many keys that are read before the first write are answered without waiting for it. */
  readonly manyReads: number;
  /** The next round waits for this part of the last one's time, and at most so long, for callers that have just got a reply. */
  readonly lingerShare: number;
  readonly lingerTicks: number;
}

export const DEFAULT_ROUNDS: RoundTuning = {
  pendingReplies: 1024,
  commands: 256,
  keys: 1024,
  bytes: 1 << 20,
  largeBytes: 128 << 10,
  manyReads: 32,
  lingerShare: 1 / 8,
  lingerTicks: 2,
};
