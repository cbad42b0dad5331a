/**
 * Finds the digest buckets with keys that this replica is a learner for (P30). The search examines each key and blocks
 * the event loop meanwhile, so it takes one small step at a time.
 */
import { isReplicated } from "../../base/key.js";
import { heldState } from "../../codec/key-records.js";
import type { Context } from "../../paxos/context.js";
import type { Store } from "../../storage/store.js";

/** Approximate number of keys per step, which takes some 2 ms. */
const KEYS_PER_STEP = 2000;
const KEYS_PER_CALL = 1000;
/** A range with up to this many keys is selected as a whole, even if the replica is a learner for only one of them. */
const FEW_KEYS = 100;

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
    this.#width = Math.max(1, Math.floor(KEYS_PER_STEP / Math.max(keysPerBucket, 1 / picked.length)));
  }

  /** Returns true when all buckets were examined. */
  step(): boolean {
    const end = Math.min(this.picked.length, this.#next + this.#width);
    this.#pick(this.#next, end);
    this.#next = end;
    return end === this.picked.length;
  }

  /** Selects buckets by halving the range repeatedly. A range without learners' keys is iterated only once. */
  #pick(from: number, to: number): void {
    const { learners, keys } = this.#count(this.#first + from, this.#first + to);
    if (learners === 0) return;
    if (to - from === 1 || keys <= FEW_KEYS) {
      this.picked.fill(1, from, to);
      return;
    }
    const middle = (from + to) >> 1;
    this.#pick(from, middle);
    this.#pick(middle, to);
  }

  #count(first: number, end: number): { readonly learners: number; readonly keys: number } {
    const store = this.#store;
    let learners = 0;
    let keys = 0;
    const cursor = store.beginIteration(store.placeOfBucket(first), store.placeOfBucket(end));
    while (!cursor.done) {
      store.iterate(cursor, KEYS_PER_CALL, (key, top, header) => {
        if (!isReplicated(key)) return;
        keys++;
        if (heldState(top, header, this.#context)?.votes !== true) learners++;
      });
    }
    return { learners, keys };
  }
}
