/** Spares are running nodes that hold no keys. The commands list them, and wait for new ones. */
import { setTimeout as sleep } from "node:timers/promises";
import { listed } from "../../base/listed.ts";
import { nodesNamed } from "../../base/workers.ts";
import type { JudgedStatus } from "../../services/monitoring/problems.ts";
import { accessOf, type AdminOptions } from "../../tools/common/access.ts";
import { runningCluster } from "../../tools/common/cluster-nodes.ts";
import { statusOfMember } from "../../tools/common/node-status.ts";
import type { Output } from "../../tools/common/output.ts";

/** After this time the name is probably wrong. */
const CONNECT_MS = 60_000;
const POLL_MS = 250;

export function reportSpares(statuses: readonly JudgedStatus[], output: Output): void {
  const all = new Map(statuses.flatMap(({ spares = [] }) => spares).map((spare) => [spare.node, spare]));
  for (const { node } of statuses) all.delete(node); // a node with an older map can take a member for a spare
  for (const spare of [...all.values()].sort((a, b) => a.node.localeCompare(b.node))) {
    output.event("spare", spare);
    output.line(`${spare.node} at ${spare.peer}, zone ${spare.zone}, is a spare: it runs, and holds no keys`);
  }
}

/** Returns when these nodes or machines have connected, or after a minute. The order that follows reports what is wrong. */
export async function awaitSpares(options: AdminOptions, names: readonly string[], output: Output): Promise<void> {
  const untilMs = performance.now() + CONNECT_MS;
  let missing = await notConnected(options, names);
  if (missing.length === 0) return;
  output.event("connecting", { nodes: missing });
  output.line(`waiting up to ${CONNECT_MS / 1000} s for ${listed(missing)} to connect`);
  while (missing.length > 0 && performance.now() < untilMs) {
    await sleep(POLL_MS);
    missing = await notConnected(options, names);
  }
}

/** An order needs one holder of the cluster map that has all its nodes. Without a report of spares, there is nothing to wait for. */
async function notConnected(options: AdminOptions, names: readonly string[]): Promise<readonly string[]> {
  const access = accessOf(options);
  const { nodes, holders } = await runningCluster(options, access);
  const asked = nodes.filter(({ id }) => holders.includes(id));
  const answers = await Promise.all(asked.map((node) => statusOfMember(node, nodes, access)));
  const missing = answers.flatMap((one) => {
    if (!one.reached || one.status.spares === undefined) return [];
    const known = [...one.status.spares.map(({ node }) => node), ...nodes.map(({ id }) => id)];
    return [names.flatMap((name) => nodesNamed(name, known)).filter((id) => !known.includes(id))];
  });
  return missing.toSorted((a, b) => a.length - b.length)[0] ?? [];
}
