/** The number of keys that INFO shows for this node. */
import { listedSlots } from "./cluster-view.ts";
import type { ServerContext } from "./server-context.ts";

export interface KeyCounts {
  readonly keys: number;
  readonly expires: number;
}

/**
 * Key counts by database, cached until the present callback of the event loop ends. They stay correct that long,
 * because no write is answered meanwhile.
 */
const counted = new WeakMap<ServerContext, Map<number, KeyCounts>>();

/** The number of stored keys in the slots that this node lists. Pipelined commands share one count. */
export function countKeys(server: ServerContext, database: number): KeyCounts {
  let counts = counted.get(server);
  if (counts === undefined) {
    counts = new Map();
    counted.set(server, counts);
    process.nextTick(() => counted.delete(server));
  }
  return counts.getOrInsertComputed(database, () => ({
    keys: sumOfSlots(server, database, false),
    expires: sumOfSlots(server, database, true),
  }));
}

function sumOfSlots(server: ServerContext, database: number, onlyExpiring: boolean): number {
  const bySlot = server.service?.countBySlot(database, onlyExpiring);
  if (bySlot === undefined) return 0;
  const listed = listedSlots(server);
  let keys = 0;
  // A loop with a counter is several times faster here than an iterator.
  for (let slot = 0; slot < bySlot.length; slot++) {
    if (listed === null || listed[slot] === true) keys += bySlot[slot] ?? 0;
  }
  return keys;
}
