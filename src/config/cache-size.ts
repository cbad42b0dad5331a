/**
 * The limit of memory, and the size of the cache if none is given. Keys and values then share a part of the memory, and
 * the keys come first.
 */
import { totalmem } from "node:os";
import { machineLimits } from "./machine-limits.ts";
import type { NodeEntry, ServerConfig } from "./server-config.ts";
import { formatSize, isLoopback, type Parsed, parseSize } from "./units.ts";

const MIB = 2 ** 20;
const LEAST_BYTES = 256 * MIB;
/** Set aside for each process before the rest is shared. */
const PROCESS_BYTES = 256 * MIB;
const LEAST_LIMIT_BYTES = 128 * MIB;
/** A node inside a program leaves more to that program. */
const SHARES = { server: 1 / 2, library: 1 / 4 };

/** `cluster up` sets this variable, because its nodes run in one control group. */
export const SHARED_GROUP = "PLOGDB_NODES_SHARE_GROUP";

export type CacheSize = Pick<ServerConfig["storage"], "cacheBytes" | "leastCacheBytes">;
export type MemorySizes = CacheSize & Pick<ServerConfig["storage"], "memoryBytes" | "memoryShares">;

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

/** Reads `storage.memory`. 0 stands for no limit, as for `maxmemory` of Redis. */
export function parseMemory(input: unknown): Parsed<number> {
  const parsed = parseSize(input === false || (typeof input === "string" && /^(off|false)$/i.test(input)) ? 0 : input);
  if (!parsed.ok) return { ok: false, problem: `${parsed.problem}, or off` };
  if (parsed.value === 0 || parsed.value >= LEAST_LIMIT_BYTES) return parsed;
  return {
    ok: false,
    problem: `is too small for a whole process; use at least ${formatSize(LEAST_LIMIT_BYTES)}, or off`,
  };
}

/** For all workers of one node together, from the values of `storage.memory` and `storage.cache`. */
export function memorySizes(users: Users, memory: number | undefined, cache: number | undefined): MemorySizes {
  // Nodes of one host can have a control group each. Those that share one see each other's use in it.
  const memoryShares = { machine: users.nodes, group: process.env[SHARED_GROUP] === "1" ? users.nodes : 1 };
  const follows = memory === undefined && users.kind === "server";
  const limit = follows
    ? { memoryShares, memoryBytes: presentMemoryLimit({ memoryShares }) }
    : memory
      ? { memoryBytes: memory }
      : {};
  if (cache !== undefined) return { ...limit, cacheBytes: cache };
  return { ...limit, ...(memory ? defaultCache({ ...users, nodes: 1 }, memory) : defaultCache(users)) };
}

/** The limit that holds now. No setting gives a process more than its machine or control group has. */
export function presentMemoryLimit(
  { memoryBytes = Infinity, memoryShares }: Omit<MemorySizes, keyof CacheSize>,
  groupBytes = machineLimits().memoryBytes,
): number {
  if (memoryShares === undefined) return Math.min(memoryBytes, groupBytes);
  return Math.floor(Math.min(totalmem() / memoryShares.machine, groupBytes / memoryShares.group));
}

/** The number of nodes whose address shows that they run on the machine of `own`, which counts too. */
export function nodesBeside(own: string, nodes: readonly Pick<NodeEntry, "id" | "peer">[]): number {
  const host = nodes.find(({ id }) => id === own)?.peer.host;
  return Math.max(1, nodes.filter(({ peer }) => peer.host === host || isLoopback(peer.host)).length);
}
