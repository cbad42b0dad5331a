/**
 * Refuses a list of this node's own keys while the node has lost state and not restored it (P29, P31). Such a list
 * would lack any number of keys, and an emptied node would report an empty database.
 */
import { type ClusterFacts, type ErrorPlan, error } from "./plan.js";

const INCOMPLETE = error(
  "LOADING this node does not have all its keys yet, so the list would be incomplete; wait, or use another node",
);

/** Returns an error if the node may lack keys in a slot that the list covers, else null. */
export function refusalOfList(cluster: ClusterFacts | null, covers: (slot: number) => boolean): ErrorPlan | null {
  if (cluster === null) return null;
  const { layout, service } = cluster;
  for (const { group, stats } of service?.groupStats() ?? []) {
    if (stats.state === "serving" && !stats.lossOpen) continue;
    if (layout.bySlot.some(({ number }, slot) => number === group && covers(slot))) return INCOMPLETE;
  }
  return null;
}
