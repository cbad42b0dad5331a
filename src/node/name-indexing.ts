/** Builds the store's index of names after a start. Until it is complete, lists are right, but walk over all keys (D33). */
import type { Clock, TimerHandle } from "../base/clock.js";
import type { Store } from "../storage/store.js";

/** About two milliseconds of work. */
const NAMES_PER_STEP = 1024;
const SHORT_PAUSE_MS = 2;
/** Clients come first, unless one of them needs the index. */
const LONG_PAUSE_MS = 60;

export class NameIndexing {
  readonly #store: Store;
  readonly #clock: Clock;
  #timer: TimerHandle | null = null;
  #isWanted = false;
  /** Rises with each read and write of the store. */
  #use = 0;

  constructor(store: Store, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
    this.#step();
  }

  hurry(): void {
    this.#isWanted = true;
  }

  close(): void {
    this.#timer?.cancel();
  }

  #step(): void {
    const { state, cache, bytesWritten } = this.#store.stats();
    if (state !== "open" || this.#store.bulk.indexNames(NAMES_PER_STEP)) return;
    const use = cache.hits + cache.misses + bytesWritten;
    const pauseMs = this.#isWanted || use === this.#use ? SHORT_PAUSE_MS : LONG_PAUSE_MS;
    this.#use = use;
    this.#timer = this.#clock.after(pauseMs, () => this.#step());
  }
}
