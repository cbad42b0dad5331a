/** Whether a request to this node can succeed. A full store counts as ready, because clients must reach it to delete keys. */
import { majorityOf } from "../../paxos/quorum.js";
import type { GroupReport } from "./cluster-report.js";
import { whyInvalid } from "./problems.js";
import { groupReport } from "./replica-status.js";
import type { ReportedNode } from "./vitals.js";

export interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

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
