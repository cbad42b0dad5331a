/** A node: one replica for each of its groups, a router, and the services that change the cluster map. */
export { SystemClock } from "./system-clock.ts";
export { KnownMap, type GroupInUse } from "../map/known-map.ts";
export { Relay } from "../mesh/relay.ts";
export { LeavingNodes } from "../mesh/leaving-nodes.ts";
export { NodeError, type NodeErrorCode } from "../replica/common/node-error.ts";
export { type GroupsOptions, type Machine, type OpenedGroups, openGroups } from "./open-groups.ts";
export type { NodeEvents } from "../replica/parts.ts";
export { needsDecision } from "../replica/repair/findings.ts";
export { Replica } from "../replica/replica.ts";
export type { GroupStats, KeyService, PLogView } from "../replica/service.ts";
export type { PeerView } from "../replica/stats/peer-view.ts";
export { type NodeStats, NUMBERS } from "../replica/stats/statistics.ts";
export type { RegisterState } from "../executor/flushes/register.ts";
export type { NodeFlushes } from "../executor/flushes/node-flushes.ts";
