/** The size of the cache if none is given. Keys and values then share a part of the memory, and the keys come first. */
import { machineLimits } from "./machine-limits.js";
import type { NodeEntry, ServerConfig } from "./server-config.js";
import { isLoopback } from "./units.js";

const MIB = 2 ** 20;
const LEAST_BYTES = 256 * MIB;
/** Set aside for each process before the rest is shared. */
const PROCESS_BYTES = 256 * MIB;
/** A node inside a program leaves more to that program. */
const SHARES = { server: 1 / 2, library: 1 / 4 };

export type CacheSize = Pick<ServerConfig["storage"], "cacheBytes" | "leastCacheBytes">;

interface Users {
  readonly kind: keyof typeof SHARES;
  /** Nodes on this machine, and the processes of each. */
  readonly nodes: number;
  readonly workers: number;
}

/** For all workers of one node together. */
export function defaultCache({ kind, nodes, workers }: Users, memoryBytes = machineLimits().memoryBytes): CacheSize {
  const inMiB = (bytes: number): number => Math.floor(bytes / MIB) * MIB;
  const leastCacheBytes = Math.min(LEAST_BYTES, inMiB(memoryBytes / nodes / 4));
  const shared = inMiB((memoryBytes / nodes - workers * PROCESS_BYTES) * SHARES[kind]);
  return { cacheBytes: Math.max(leastCacheBytes, shared), leastCacheBytes };
}

/** The number of nodes whose address shows that they run on the machine of `own`, which counts too. */
export function nodesBeside(own: string, nodes: readonly Pick<NodeEntry, "id" | "peer">[]): number {
  const host = nodes.find(({ id }) => id === own)?.peer.host;
  return Math.max(1, nodes.filter(({ peer }) => peer.host === host || isLoopback(peer.host)).length);
}
