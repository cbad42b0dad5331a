/** Checks of a configured node: its certificates, its groups, and the problems that it reports if it runs. */
import type { ServerConfig } from "../../config/index.ts";
import { certificatesOf } from "../../services/monitoring/certificates.ts";
import { expiresSoon, problemsOf, RENEW } from "../../services/monitoring/problems.ts";
import { statusOf } from "../../tools/common/node-status.ts";
import type { Access } from "../../tools/common/node-client.ts";
import { type Finding, note, ok, problem, unknown } from "./finding.ts";

/** For a configuration whose files are valid now. */
export function checkCertificates(config: ServerConfig): Finding[] {
  return certificatesOf(config).map((one) => {
    const soon = expiresSoon(one, Date.now());
    if (soon !== null) return note(one.setting, `the certificate ${soon}`, RENEW);
    return ok(one.setting, `valid until ${new Date(one.validUntilMs).toISOString().slice(0, 10)}`);
  });
}

export async function checkRunningNode(
  { nodeId, listen, placement }: ServerConfig,
  access: Access,
): Promise<Finding[]> {
  const one = await statusOf({ id: nodeId, client: listen }, access);
  if (!one.reached) {
    const action = "if the node runs and has users, name an admin with --user and --password-file";
    const first = placement.groups.map(({ members }) => members).filter((members) => members.includes(nodeId));
    return [
      unknown("node", `${nodeId} sent no report (${one.why})`, action),
      ...checkGroups(nodeId, first.length, "file"),
    ];
  }
  const found = problemsOf(one.status, Date.now()).map(({ severity, text, remedy }) =>
    (severity === "critical" ? problem : note)("node", text.replace(/\.$/, ""), remedy),
  );
  if (found.length === 0) found.push(ok("node", `${one.status.node} runs and reports no problem`));
  return [...found, ...checkGroups(nodeId, one.status.groups?.length ?? 0, "node")];
}

/** A file describes only the first groups, so the report of a running node comes first. */
function checkGroups(nodeId: string, count: number, source: "file" | "node"): Finding[] {
  if (count < 2) return [];
  const text =
    `${nodeId} ${source === "file" ? "begins" : "is"} in ${count} overlapping groups. Each has smaller batches and its own ` +
    "messages, so the machines serve far fewer requests than in separate groups: six can be slower than three";
  const rebalance = "run plogdb cluster rebalance, with equally many nodes in each zone; it moves most keys";
  const beforeStart =
    "before the first start, write groups: separate into all files. Later, leave the files alone and ";
  return [note("groups", text, (source === "file" ? beforeStart : "") + rebalance)];
}
