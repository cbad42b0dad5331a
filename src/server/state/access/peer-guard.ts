/**
 * A peer may read and change every key. So a cluster that demands logins must not take peers that prove nothing. The schema
 * checks the users of a file. This file covers stored users, reloads, and clusters that have grown beyond their file.
 */
import type { ServerConfig } from "../../../config/index.ts";
import { SECRET_ADVICE } from "../../../config/secret.ts";
import type { KnownMap } from "../../../node/index.ts";

export const OPEN_PEER_PORT = `the cluster would demand logins, but its peers prove nothing, so any program on this machine could read all keys; ${SECRET_ADVICE}`;

export interface PeerFacts {
  readonly config: ServerConfig;
  readonly layout: KnownMap;
}

export function isPeerPortOpen({ secret, peerTls, protectedMode }: ServerConfig): boolean {
  return secret === undefined && peerTls === null && protectedMode !== false;
}

/** A single node needs no secret: it takes no peers while it demands logins. */
export function mayDemandLogins({ config, layout }: PeerFacts): boolean {
  return !isPeerPortOpen(config) || (layout.nodes.length <= 1 && config.join === undefined);
}
