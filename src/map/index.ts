/**
 * Which nodes hold which keys: hash slots, the placement of slots on groups of nodes, and the versioned cluster map.
 * cluster-map-service.ts reads and changes the map.
 */
export { BOOTSTRAP_GROUP, type MapNode, type Replacement } from "./slot-map.js";
export { slotMapText as mapText } from "./slot-map-text.js";
export {
  type ClusterMap,
  decodeMap,
  encodeMap,
  firstMap,
  holdsMap,
  isPlacedAs,
  mapHolders,
  placedGroups,
  withDrained,
} from "./cluster-map.js";
export { layoutOf, layoutOfMap } from "./layout-of.js";
export { completeReplacement, withReplacement, withAddresses, withOwnAddresses } from "./replacement.js";
export { SLOTS, slotOfKey, slotOfName } from "../base/hash-slot.js";
export { type Group, groupBySlot, groupsWith, type Placement, placementOf } from "./placement.js";
