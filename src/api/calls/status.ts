/** The state of a node and its cluster, from the reports that `plogdb cluster status` and the console show. */
import type { Problem } from "../../services/monitoring/cluster-report.ts";
import { problemsOfCluster } from "../../services/monitoring/problems.ts";
import { isReady, settledCheck } from "../../services/monitoring/readiness.ts";
import { replicaStatus } from "../../services/monitoring/replica-status.ts";
import { moveProgress } from "../../map/move-progress.ts";
import type { Services } from "../../services/services.ts";

export type { Problem };

export interface MemberStatus {
  readonly node: string;
  readonly zone: string;
  /** A `learner` runs, but does not vote for every key yet. A `silent` node does not answer. */
  readonly role: "voter" | "learner" | "silent";
}

export interface NodeStatus {
  readonly cluster: string;
  readonly node: string;
  readonly zone: string;
  /** The node holds keys, serves, and reaches a majority in each of its groups. A server's /readyz says the same. */
  readonly ready: boolean;
  /** It is ready, and has caught up since its start, so the next node may restart. /readyz?settled says the same. */
  readonly settled: boolean;
  /** Number of keys that this node stores. */
  readonly keys: number;
  /** The nodes that hold keys. Empty until this node is added, because it cannot ask them before. */
  readonly members: readonly MemberStatus[];
  /** Connected nodes that hold no keys, and can be added. */
  readonly spares: readonly string[];
  /** Null: no change of the members is under way. `text` is for people. */
  readonly moves: { readonly slotsLeft: number; readonly text: string } | null;
  /** Of all members, the worst first. */
  readonly problems: readonly Problem[];
}

export async function statusOfCluster(node: Services): Promise<NodeStatus> {
  const { config, layout, service, clock } = node;
  const reports = await node.queries.reports();
  const canAsk = layout.nodeIds.includes(config.nodeId);
  const nodes = layout.nodes
    .filter(({ id }) => canAsk && layout.isMember(id))
    .map(({ id, zone }) => ({ id, zone, report: reports.get(id) ?? null }));
  const waitsFor = nodes.map(({ report }) => report?.movesWaitFor ?? "").find((text) => text !== "");
  const progress = nodes.length === 0 ? null : moveProgress(node.map.map, waitsFor);
  return {
    cluster: config.clusterId,
    node: config.nodeId,
    zone: config.nodes.find(({ id }) => id === config.nodeId)?.zone ?? config.nodeId,
    ready: isReady(node),
    settled: isReady(node) && settledCheck(node).ok,
    keys: service.countKeys(),
    members: nodes.map(({ id, zone, report }) => {
      if (report === null) return { node: id, zone, role: "silent" };
      return { node: id, zone, role: report.mode === "voter" && !report.loss.open ? "voter" : "learner" };
    }),
    spares: node.spares().map(({ id }) => id),
    moves: progress === null || progress.isDone ? null : { slotsLeft: progress.slotsLeft, text: progress.text },
    problems: nodes.length > 0 ? problemsOfCluster(nodes, clock.wallMs()) : replicaStatus(node).problems,
  };
}
