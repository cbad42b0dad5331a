/** Estimates how many keys some slots have, from the counters of the engine. */
import { DATABASES, databaseNamespace, PAGE_NAMESPACE } from "../../base/key.js";
import type { SlotInterval } from "../../map/cluster-map.js";
import type { Store } from "../../storage/store.js";

const NAMESPACES = [PAGE_NAMESPACE, ...Array.from({ length: DATABASES }, (_, database) => databaseNamespace(database))];

/** Pages, and live keys of all databases, in these slots. */
export function countIn(store: Store, { first, last }: SlotInterval): number {
  let count = 0;
  for (const namespace of NAMESPACES) {
    const bySlot = store.countLive(namespace);
    for (let slot = first; slot <= last; slot++) count += bySlot[slot] ?? 0;
  }
  return count;
}
