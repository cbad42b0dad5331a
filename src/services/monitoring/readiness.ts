/** Whether a request to this node can succeed. A full store counts as ready, because clients must reach it to delete keys. */
import { majorityOf } from "../../paxos/quorum.ts";
import type { GroupReport } from "./cluster-report.ts";
import { gapOf } from "./copies.ts";
import { type JudgedStatus, loadingText, whyInvalid } from "./problems.ts";
import { groupReport, replicaStatus } from "./replica-status.ts";
import type { ReportedNode } from "./vitals.ts";

export interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

const SICK_LEAVE: Check = { name: "health", ok: false, detail: "the node is or was sick, and the others are healthy" };

/** `node` is null during recovery. */
export function isReady(node: ReportedNode | null): boolean {
  return readinessChecks(node).every(({ ok }) => ok);
}

export function readinessChecks(node: ReportedNode | null): readonly Check[] {
  if (node === null) return [{ name: "recovery", ok: false, detail: "the data is being recovered" }];
  const { service, layout, vitals } = node;
  const { state, waitingFor } = service.stats();
  const waiting = waitingFor.length > 0 ? `, waits for ${waitingFor.join(", ")}` : "";
  return [
    { name: "recovery", ok: state !== "loading", detail: state === "loading" ? "not done" : "done" },
    { name: "node", ok: state === "serving", detail: `${state}${waiting}` },
    ...service.groupStats().map((one) => quorumOf(groupReport(one), layout.groups.length > 1)),
    ...(vitals.isOnSickLeave ? [SICK_LEAVE] : []),
    ...vitals.certificates
      .filter(({ setting }) => setting.startsWith("tls."))
      .map((one) => {
        const why = whyInvalid(one, vitals.platform.clock.wallMs());
        return { name: one.setting, ok: why === null, detail: why ?? "valid" };
      }),
  ];
}

function quorumOf({ group, hasMajority, voters, learners, silent }: GroupReport, isOneOfMany: boolean): Check {
  const reached = voters.length + learners.length;
  const all = reached + silent.length;
  const votes = learners.length === 0 ? "" : `, ${voters.length} with a vote`;
  return {
    name: isOneOfMany ? `quorum of group ${group}` : "quorum",
    ok: hasMajority,
    detail: `${reached} of ${all} nodes reached${votes}, ${majorityOf(all)} needed`,
  };
}

/** Null: the node can do the work of another one. */
export function reasonToWait(status: JudgedStatus): string | null {
  const { node, state, groups } = status;
  if (state === "spare") return null;
  const gap = gapOf(node, status);
  if (gap !== null && gap.kind !== "behind") return gap.text;
  if (groups.some(({ silent }) => silent.length > 0)) return `${node} does not reach all its peers.`;
  if (status.sick.some((one) => one.node === node)) return `${node} is sick.`;
  return loadingText(status) ?? gap?.text ?? (status.isWarming ? `${node} warms up.` : null);
}

/** The status of a node, as if it did not lack the keys for which it had no space. */
export function apartFromLackingKeys(status: JudgedStatus): JudgedStatus {
  const { catchUp } = status;
  if (!catchUp.lacksKeys) return status;
  return { ...status, isWarming: false, catchUp: { ...catchUp, lacksKeys: false, isDone: true } };
}

const SETTLED = new WeakSet<ReportedNode>();

/**
 * The further check of `/readyz?settled`: since its start, the node has become able to do the work of another one. A missing
 * peer does not count, because clients then need this node all the more. Lacking keys count at any time, unless no peer
 * is up to date either: only clients can make space, so they must reach some node.
 */
export function settledCheck(node: ReportedNode | null): Check {
  const verdict = (reason: string | null): Check => ({ name: "settled", ok: reason === null, detail: reason ?? "yes" });
  if (node === null) return verdict("not yet");
  const { lacksKeys, peers } = node.service.stats();
  const isOutdone = lacksKeys && peers.some(({ role, isBehind }) => role === "voter" && !isBehind);
  if (SETTLED.has(node) && !isOutdone) return verdict(null);
  const status = { ...replicaStatus(node), groups: [], sick: [] };
  const reason = reasonToWait(isOutdone ? status : apartFromLackingKeys(status));
  if (reason === null) SETTLED.add(node);
  return verdict(reason);
}
