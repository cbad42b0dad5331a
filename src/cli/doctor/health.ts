/** Checks of a configured node: its certificates, and the problems that it reports if it runs. */
import type { ServerConfig } from "../../config/index.js";
import { certificatesOf } from "../../services/monitoring/certificates.js";
import { expiresSoon, problemsOf, RENEW } from "../../services/monitoring/problems.js";
import { statusOf } from "../admin/cluster-admin.js";
import type { Access } from "../../tools/common/node-client.js";
import { type Finding, note, ok, problem, unknown } from "./finding.js";

/** For a configuration whose files are valid now. */
export function checkCertificates(config: ServerConfig): Finding[] {
  return certificatesOf(config).map((one) => {
    const soon = expiresSoon(one, Date.now());
    if (soon !== null) return note(one.setting, `the certificate ${soon}`, RENEW);
    return ok(one.setting, `valid until ${new Date(one.validUntilMs).toISOString().slice(0, 10)}`);
  });
}

export async function checkRunningNode({ nodeId, listen }: ServerConfig, access: Access): Promise<Finding[]> {
  const one = await statusOf({ id: nodeId, client: listen }, access);
  if (!one.reached) {
    const action = "if the node runs and has users, name an admin with --user and --password-file";
    return [unknown("node", `${nodeId} sent no report (${one.why})`, action)];
  }
  const found = problemsOf(one.status, Date.now()).map(({ severity, text, remedy }) =>
    (severity === "critical" ? problem : note)("node", text.replace(/\.$/, ""), remedy),
  );
  return found.length > 0 ? found : [ok("node", `${one.status.node} runs and reports no problem`)];
}
