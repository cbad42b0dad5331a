/** Estimates how many keys some slots have, from the counters of the engine. */
import { DATABASES, databaseNamespace } from "../../base/key.js";
import type { SlotInterval } from "../../map/slot-map.js";
import type { Store } from "../../storage/store.js";

/** Live keys of all databases in these slots. */
export function countIn(store: Store, { first, last }: SlotInterval): number {
  let count = 0;
  for (let database = 0; database < DATABASES; database++) {
    const bySlot = store.countLive(databaseNamespace(database));
    for (let slot = first; slot <= last; slot++) count += bySlot[slot] ?? 0;
  }
  return count;
}
