/** Asks the nodes how far the slots have moved between groups, for `plogdb cluster status`. */
import type { ClusterMap } from "../../map/index.js";
import { type Access, askNode } from "../../tools/common/node-client.js";
import type { AdminOptions } from "../../tools/common/access.js";
import { newestMap, runningCluster } from "../../tools/common/cluster-nodes.js";
import { hasClientPort } from "../../config/index.js";

const STATUS_MS = 5000;

/** The newest map, and the reason why the node that moves slots waits; "" = it does not wait. */
export async function currentMoves(
  options: AdminOptions,
  access: Access,
): Promise<{ readonly map: ClusterMap; readonly waitsFor: string } | null> {
  const { nodes, holders } = await runningCluster(options, access);
  const map = await newestMap(nodes, access);
  if (map?.order === undefined) return map === null ? null : { map, waitsFor: "" };
  const reports = await Promise.all(
    nodes
      .filter((node) => holders.includes(node.id) && hasClientPort(node))
      .map(({ client }) => askNode(client, ["REPLICA", "STATUS"], STATUS_MS, access)),
  );
  const texts = reports.map(({ kind, text }) => (kind === "text" ? waitReason(text) : ""));
  return { map, waitsFor: texts.find((text) => text !== "") ?? "" };
}

function waitReason(status: string): string {
  const { movesWaitFor = "" } = JSON.parse(status) as { movesWaitFor?: string }; // the format of our own server
  return movesWaitFor;
}
