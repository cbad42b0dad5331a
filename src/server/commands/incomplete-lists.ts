/**
 * Refuses a list of this node's own keys while the node has lost state and not restored it (P29, P31). Such a list
 * could lack any number of keys, and an emptied node would report an empty database.
 */
import { type ErrorPlan, failure } from "../../redis/plans/data-plan.js";
import type { ClusterFacts } from "../state/cluster-view.js";

const INCOMPLETE = failure(
  "LOADING the list could be incomplete, because this node is new or has lost data; " +
    "use another node, and run plogdb cluster status to see what this one waits for",
);

/** Returns an error if the node may lack keys in a slot that the list covers, else null. */
export function refusalOfList(cluster: ClusterFacts, covers: (slot: number) => boolean): ErrorPlan | null {
  const { config, layout, service } = cluster;
  for (const group of layout.groupsWith(config.nodeId)) {
    // A replica that is not open, or does not serve, has no GroupKeys.
    if (service?.groupKeys(group.number)?.isLossOpen === false) continue;
    if (layout.bySlot.some((holder, slot) => holder === group && covers(slot))) return INCOMPLETE;
  }
  return null;
}
