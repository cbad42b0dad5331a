/** A node: one replica for each of its groups, a router, and the services that change the cluster map. */
export { SystemClock } from "./system-clock.js";
export { KnownMap, type GroupInUse } from "../map/known-map.js";
export { Relay } from "../mesh/relay.js";
export { LeavingNodes } from "../mesh/leaving-nodes.js";
export { NodeError, type NodeErrorCode } from "../replica/common/node-error.js";
export { type GroupsOptions, type Machine, type OpenedGroups, openGroups } from "./open-groups.js";
export type { NodeEvents } from "../replica/parts.js";
export { needsDecision } from "../replica/repair/findings.js";
export { Replica } from "../replica/replica.js";
export type { GroupStats, KeyService, PLogView } from "../replica/service.js";
export type { PeerView } from "../replica/stats/peer-view.js";
export { type NodeStats, NUMBERS } from "../replica/stats/statistics.js";
export type { RegisterState } from "../executor/flushes/register.js";
export type { NodeFlushes } from "../executor/flushes/node-flushes.js";
