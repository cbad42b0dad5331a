/** `plogdb cluster load`: the users and prefixes that cause the load of all nodes. */
import { listed } from "../../base/listed.ts";
import { formatSize } from "../../config/index.ts";
import type { LoadReport } from "../../services/monitoring/cluster-report.ts";
import { accessOf, type AdminOptions } from "../common/access.ts";
import { clusterNodes } from "../common/cluster-nodes.ts";
import { CommandError, EXIT, type ExitCode } from "../common/exit.ts";
import { askNode, canAsk } from "../common/node-client.ts";
import { type Output, table } from "../common/output.ts";

const ASK_MS = 5000;

/** Exit code 1 if the load of a node is missing. */
export async function clusterLoad(options: AdminOptions, output: Output): Promise<ExitCode> {
  const { users, prefixes, missing } = await askForLoad(options);
  for (const user of users) output.event("user", { ...user });
  for (const prefix of prefixes) output.event("prefix", prefix);
  const size = (bytes: number): string => formatSize(Math.round(bytes));
  const userRows = users.map(({ name, perSecond, total }) => [
    name,
    perSecond.requests.toFixed(1),
    size(perSecond.receivedBytes),
    size(perSecond.sentBytes),
    String(total.requests),
    size(total.receivedBytes),
    size(total.sentBytes),
  ]);
  const prefixRows = prefixes.map(({ prefix, database, operationsPerSecond }) => [
    prefix === "" ? "(no / or : in the first 127 bytes)" : prefix,
    String(database),
    operationsPerSecond.toFixed(1),
  ]);
  const lines = [
    ...table([["user", "requests/s", "received/s", "sent/s", "requests", "received", "sent"], ...userRows]),
    "",
    ...table([["prefix", "database", "operations/s"], ...prefixRows]),
    "",
    output.dim("Rates are those of the last minute. Totals count from the start of each node."),
  ];
  for (const line of lines) output.line(line);
  if (missing.length === 0) return EXIT.ok;
  output.event("missing", { nodes: missing });
  output.line(`The load of ${listed(missing)} is missing: there was no answer.`);
  return EXIT.failed;
}

/** Any node reports on all. */
async function askForLoad(options: AdminOptions): Promise<LoadReport> {
  const access = accessOf(options);
  const problems: string[] = [];
  for (const node of await clusterNodes(options, access)) {
    if (!canAsk(node, access)) continue;
    const { kind, text } = await askNode(node.client, ["REPLICA", "LOAD"], ASK_MS, access);
    if (kind === "text") return JSON.parse(text) as LoadReport; // the format of our own server
    problems.push(`${node.id}: ${text}`);
  }
  throw new CommandError(EXIT.failed, `no node reports the load (${problems.join("; ")})`);
}
