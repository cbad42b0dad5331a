/**
 * A node: one replica for each group that it belongs to.
 *
 * replica-node.ts connects the parts of a replica:
 *
 * - loop/ handles the messages and requests of a turn
 * - peers/ agrees with other nodes on who may vote
 * - repair/ compares the replicas
 * - expiry/ removes expired values, and collection/ removes dead keys
 * - moves/ takes slots over from other groups, and gives them away
 * - groups/ has the groups of a node, and follows their changes
 * - stats/ has what a node reports of itself
 */
export { SystemClock } from "./system-clock.js";
export { ClusterLayout, type Layout, type LayoutGroup, type LayoutNode, type SlotRange } from "../map/layout.js";
export { Relay } from "../mesh/relay.js";
export { ClusterMapCache } from "../map/cluster-map-cache.js";
export { LeavingNodes } from "../mesh/leaving-nodes.js";
export { NodeError, type NodeErrorCode } from "../replica/common/node-error.js";
export { type GroupsOptions, type OpenedGroups, openGroups } from "./open-groups.js";
export type { NodeEvents } from "../replica/parts.js";
export { needsDecision } from "../replica/repair/findings.js";
export { Replica } from "../replica/replica.js";
export type { GroupStats, KeyService, PLogView } from "../replica/service.js";
export type { PeerView } from "../replica/stats/peer-view.js";
export { type NodeStats, NUMBERS } from "../replica/stats/statistics.js";
