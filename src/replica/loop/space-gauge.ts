/** Reads the figures of a store's disk and memory, and reports them to the replica's `Space` (D12, D37). */
import type { Sizes } from "../../base/sizes.ts";
import { HASH_RANGES } from "../../codec/collection.ts";
import type { Context } from "../../paxos/context.ts";
import type { MemoryFigures, StoreLimits, StoreReport } from "../../paxos/space/state.ts";
import { SHARE_FOR_MERGE } from "../../paxos/space/waits.ts";
import type { Store } from "../../storage/store.ts";

export interface SpaceGaugeParts {
  readonly context: Pick<Context, "space" | "tick" | "replicas">;
  readonly store: Store;
  readonly requestTicks: number;
  readonly sizes: Pick<Sizes, "windowBytes">;
}

export class SpaceGauge {
  readonly #context: SpaceGaugeParts["context"];
  readonly #store: Store;
  readonly #limits: StoreLimits;
  /** What the last report was made from. */
  #headroomBytes = 0;
  #memory: Store["memory"] | null = null;

  constructor({ context, store, requestTicks, sizes }: SpaceGaugeParts) {
    this.#context = context;
    this.#store = store;
    const { volumes } = store.facts;
    this.#limits = {
      keptBytes: Math.min(...volumes.map(({ bytes, extentBytes }) => Math.min(extentBytes, bytes / 32))) / 2,
      mostReserveBytes: Math.min(...volumes.map(({ bytes }) => bytes / 32)),
      mostWindowBytes: sizes.windowBytes,
      mergeTicks: requestTicks * SHARE_FOR_MERGE,
    };
  }

  /** Merge may have used space since the last batch. Whether the next one fits depends only on the headroom. */
  reportIfChanged(): void {
    const store = this.#store;
    if (
      !this.#context.space.hasEnough ||
      store.memory !== this.#memory ||
      store.headroomBytes() !== this.#headroomBytes
    )
      this.report();
  }

  report(): void {
    const { space, tick, replicas } = this.#context;
    const store = this.#store;
    const disk = this.#disk();
    const headroomBytes = store.headroomBytes();
    const memory = store.memory === this.#memory ? null : memoryFiguresOf(store);
    this.#headroomBytes = headroomBytes;
    this.#memory = store.memory;
    const sharers = store.sharers ?? 1;
    space.onReport({ from: "store", tick, replicas, sharers, limits: this.#limits, disk, headroomBytes, memory });
  }

  #disk(): StoreReport["disk"] {
    if (this.#store.isOutOfSpace()) return "out-of-space";
    return this.#store.isLowOnSpace() ? "low-on-space" : "enough";
  }
}

function memoryFiguresOf(store: Store): MemoryFigures {
  const { level, keyLimitBytes, reserveBytes, usedReserve, leastSpareBytes, openShare } = store.memory;
  const isFull = level === "full";
  const openRanges = Math.ceil(openShare * HASH_RANGES);
  return {
    isFull,
    keyBytes: isFull ? store.stats().keyBytes : 0,
    keyLimitBytes,
    reserveBytes,
    usedReserve,
    leastSpareBytes,
    openRanges: openRanges < HASH_RANGES ? openRanges : Infinity,
  };
}
