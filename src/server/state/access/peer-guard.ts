/**
 * Who is a peer. A peer may read and change every key. So a cluster that restricts its clients must not take peers that prove nothing.
 * The schema checks the users of a file. This file covers stored users, reloads, and clusters that have grown beyond their file.
 */
import { machineOf } from "../../../base/workers.ts";
import { hasClientPort, type ServerConfig } from "../../../config/index.ts";
import { SECRET_ADVICE } from "../../../config/secret.ts";
import type { Wire } from "../../../net/sockets.ts";
import type { KnownMap } from "../../../node/index.ts";

export const OPEN_PEER_PORT = `the cluster would demand logins or restrict "default", but its peers prove nothing, so any program on this machine could read all keys; ${SECRET_ADVICE}`;

export interface PeerFacts {
  readonly config: ServerConfig;
  readonly layout: KnownMap;
}

export function isPeerPortOpen({ secret, secretFile, peerTls, protectedMode }: ServerConfig): boolean {
  return (secret ?? secretFile) === undefined && peerTls === null && protectedMode !== false;
}

/** A single node needs no secret: it takes no peers while it restricts its clients. */
export function mayDemandLogins({ config, layout }: PeerFacts): boolean {
  return !isPeerPortOpen(config) || (layout.nodes.length <= 1 && config.join === undefined);
}

/**
 * What follows from the proof of a client. "peer": it has the secret, or the certificate of a node that the cluster knows.
 * "guest": it has the rights of its login. "needs a user": the same, but it may not be an unrestricted "default", because this node
 * is inside a program, and does not know the users in the files of the cluster's servers.
 */
export function standingOf(
  { config, layout }: PeerFacts,
  wire: Pick<Wire, "proofOf">,
): "peer" | "guest" | "needs a user" | "foreign" {
  const proof = wire.proofOf?.(config.clusterId) ?? "none";
  if (proof === "foreign") return proof;
  if (proof === "none") return "guest";
  if (proof === "secret") return "peer";
  if (proof !== "client" && layout.nodes.some(({ id }) => machineOf(id) === proof.machine)) return "peer";
  if (hasClientPort({ client: config.listen, peer: config.peer })) return "guest";
  // A node that has joined learns of the others only with the map.
  return layout.groups.length > 0 && !layout.nodes.some(hasClientPort) ? "guest" : "needs a user";
}
