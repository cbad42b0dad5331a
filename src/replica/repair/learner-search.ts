/**
 * Finds the digest buckets with keys that this replica is a learner for (P30). The engine examines each key and blocks
 * the event loop meanwhile, so the search takes one small step at a time.
 */
import type { Context } from "../../paxos/context.ts";
import { lacksVote, PARTS_KEYS, widthOfBuckets } from "../../storage/parts.ts";
import type { Store } from "../../storage/store.ts";

export class LearnerSearch {
  /** One byte per bucket from `first` on: 1 = selected, by this search or earlier by the caller. */
  readonly picked: Uint8Array;
  readonly #store: Store;
  readonly #context: Context;
  readonly #first: number;
  /** Buckets per step. */
  readonly #width: number;
  #next = 0;

  /** `keysPerBucket`: an estimate. */
  constructor(store: Store, context: Context, first: number, picked: Uint8Array, keysPerBucket: number) {
    this.#store = store;
    this.#context = context;
    this.#first = first;
    this.picked = picked;
    this.#width = Math.ceil((2 * PARTS_KEYS) / Math.max(keysPerBucket, 1 / picked.length));
  }

  /** Returns true when all buckets were examined. */
  step(): boolean {
    const end = Math.min(this.picked.length, this.#next + this.#width);
    const stride = widthOfBuckets(this.#store);
    const buckets: number[] = [];
    for (; this.#next < end; this.#next += stride) buckets.push(this.#first + this.#next);
    const sums = this.#store.bulk.sumParts(buckets, 0, this.#context.lossAll);
    for (const [at, bucket] of buckets.entries()) if (lacksVote(sums, at)) this.picked[bucket - this.#first] = 1;
    return this.#next >= this.picked.length;
  }
}
