/**
 * Which nodes hold which keys: hash slots, the placement of slots on groups of nodes, and the versioned cluster map.
 * cluster-map-service.ts reads and changes the map.
 */
export { BOOTSTRAP_GROUP, type ClusterMap, type MapNode, type Replacement } from "./cluster-map.ts";
export { mapText } from "./map-text.ts";
export {
  decodeMap,
  encodeMap,
  firstMap,
  holdsMap,
  isPlacedAs,
  mapHolders,
  placedGroups,
  withDrained,
} from "./stored-map.ts";
export { completeReplacement, withReplacement, withOwnAddresses } from "./replacement.ts";
export { SLOTS, slotOfKey, slotOfName } from "../base/hash-slot.ts";
export { type Group, groupBySlot, type Placement, placementOf, placementOfMachines } from "./placement.ts";
