/** Whether a request to this node can succeed. A full store counts as ready, because clients must reach it to delete keys. */
import { majorityOf } from "../../paxos/quorum.js";
import type { ServerContext } from "../../server/state/server-context.js";
import type { GroupReport } from "./cluster-report.js";
import { whyInvalid } from "./problems.js";
import { groupReport } from "./replica-status.js";

export interface Check {
  readonly name: string;
  readonly ok: boolean;
  readonly detail: string;
}

export function isReady(context: ServerContext): boolean {
  return readinessChecks(context).every(({ ok }) => ok);
}

export function readinessChecks({ service, layout, certificates }: ServerContext): readonly Check[] {
  if (service === null) return [{ name: "recovery", ok: false, detail: "the data is being recovered" }];
  const { state, waitingFor } = service.stats();
  const waiting = waitingFor.length > 0 ? `, waits for ${waitingFor.join(", ")}` : "";
  return [
    { name: "recovery", ok: state !== "loading", detail: state === "loading" ? "not done" : "done" },
    { name: "node", ok: state === "serving", detail: `${state}${waiting}` },
    ...service.groupStats().map((one) => quorumOf(groupReport(one), layout.groups.length > 1)),
    ...certificates
      .filter(({ setting }) => setting.startsWith("tls."))
      .map((one) => {
        const why = whyInvalid(one, Date.now());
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
