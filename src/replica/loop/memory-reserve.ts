/**
 * What a replica may still spend on new keys when its memory is full (D37). The store's reserve can be taken by the keys
 * of peers that have more memory. So a second one begins when the replica becomes needed: producers are refused from then on.
 */
import type { Context } from "../../paxos/context.js";
import type { Store } from "../../storage/store.js";
import { PURPOSE } from "../../values/purpose.js";

/** In units of `leastSpareBytes`. The second reserve begins at most `latestStart` above the limit of keys. */
const SECOND = { latestStart: 32, consumersEnd: 9, removalsEnd: 12, size: 13 } as const;

export class MemoryReserve {
  /** See UsedReserve. */
  used = 0;
  /** The fewest `keyBytes` since the replica became needed; 0 if it was not full all that time. */
  #startBytes = 0;
  #wasNeeded = false;

  /** The least spare memory is given once for each time that the replica is needed. */
  onMeasured(
    context: Pick<Context, "isNeeded" | "spareKeyBytes" | "openKeyBytes">,
    store: Pick<Store, "memory" | "sharers" | "stats">,
  ): void {
    const { level, keyLimitBytes, reserveBytes, usedReserve, leastSpareBytes: unit } = store.memory;
    const keyBytes = level === "full" ? store.stats().keyBytes : 0;
    // The keys since the last measurement without need are still those of the peers' producers.
    this.#startBytes = context.isNeeded && this.#wasNeeded ? Math.min(this.#startBytes, keyBytes) : keyBytes;
    this.#wasNeeded = context.isNeeded;
    const latestStart = keyLimitBytes + SECOND.latestStart * unit;
    const start = Math.min(Math.max(this.#startBytes, keyLimitBytes), latestStart);
    const taken = Math.max(0, keyBytes - start);
    const ends = [SECOND.consumersEnd, SECOND.removalsEnd];
    this.used = Math.min(usedReserve, PURPOSE.tolerated + ends.filter((end) => taken >= end * unit).length);
    const sharers = store.sharers ?? 1;
    context.openKeyBytes = level === "full" ? (latestStart - keyBytes) / sharers : Infinity;
    const [left, least] = [Math.max(reserveBytes, SECOND.size * unit - taken) / sharers, unit / sharers];
    context.spareKeyBytes = Math.max(left, context.isNeeded ? Math.min(least, context.spareKeyBytes) : least);
  }
}
