/**
 * Divides the hash buckets of a cluster into ranges, for workers that read at the same time. A worker reads its range
 * in steps: a step is a run of buckets that is repeated as a whole if reading fails.
 */
import { DIGEST_BUCKETS } from "../../storage/store.ts";

/**
 * A request to a busy node spends most of its time in a queue there, so several workers read from each node. Its budget limits
 * how much of the node's time they take together.
 */
const WORKERS_PER_NODE = 4;
const MOST_WORKERS = 32;
const FIRST_STEP = 64;
const MOST_BUCKETS = 16_384;
/** A step has at most this many times the buckets of the one before. */
const MOST_GROWTH = 16;

export interface BucketRange {
  /** Index of the group. */
  readonly group: number;
  readonly first: number;
  readonly end: number;
  /** The range is one step, in the order of a node's disk. */
  readonly followsDisk?: boolean;
}

export function workerCount(nodes: number): number {
  return Math.min(MOST_WORKERS, nodes * WORKERS_PER_NODE);
}

/** Divides the buckets of all groups into at least as many ranges as there are workers. */
export function bucketRanges(groups: number, workers: number): BucketRange[] {
  const parts = Math.ceil(workers / groups);
  const size = DIGEST_BUCKETS / parts;
  return Array.from({ length: groups * parts }, (_, at) => {
    const part = Math.floor(at / groups);
    return { group: at % groups, first: Math.round(part * size), end: Math.round((part + 1) * size) };
  });
}

/**
 * Adapts the number of buckets per step so that a step reads about `bytes`. Repeating a failed step then costs little.
 */
export class StepSize {
  readonly #bytes: number;
  buckets = FIRST_STEP;

  constructor(bytes: number) {
    this.#bytes = bytes;
  }

  /** `bytes`: what the last step has read. */
  adapt(bytes: number): void {
    const buckets = Math.round(this.buckets * Math.min(MOST_GROWTH, this.#bytes / (bytes + 1)));
    this.buckets = Math.max(1, Math.min(MOST_BUCKETS, buckets));
  }
}
