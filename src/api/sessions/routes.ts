/** What a client needs of the cluster map. */
import { hasClientPort } from "../../config/index.ts";
import type { KnownMap } from "../../node/index.ts";
import type { ClientPort } from "../../services/hosted-node.ts";
import type { Routes } from "../client/protocol.ts";

export function routesOf(layout: KnownMap, port: ClientPort): Routes {
  const members = new Set(layout.memberIds);
  const nodes = layout.nodes
    .filter((node) => members.has(node.id) && (port === "peer" || hasClientPort(node)))
    .map(({ id, peer, client }) => ({ id, address: port === "peer" ? peer : client, isDrained: layout.isDrained(id) }));
  const ranges = layout.ranges.map(({ first, last, group }) => ({ first, last, nodes: layout.membersOf(group) }));
  return { version: layout.version, nodes, ranges };
}
