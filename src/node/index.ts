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
export { ClusterLayout, type Layout, type LayoutGroup, type LayoutNode, type SlotRange } from "./groups/layout.js";
export { Relay } from "./groups/relay.js";
export { ClusterMapCache } from "./groups/cluster-map-cache.js";
export { LeavingNodes } from "./groups/leaving-nodes.js";
export { NodeError, type NodeErrorCode } from "./node-error.js";
export { type GroupsOptions, type OpenedGroups, openGroups } from "./groups/open-groups.js";
export type { NodeEvents } from "./node-parts.js";
export { needsDecision } from "./repair/findings.js";
export { ReplicaNode } from "./replica-node.js";
export type { GroupStats, KeyService, PLogView } from "./service.js";
export type { PeerView } from "./stats/peer-view.js";
export { type NodeStats, NUMBERS } from "./stats/statistics.js";
