/** Judges the sizes of memory and store that a configuration asks for, for `doctor` and `server --check`. */
import { statfsSync, statSync } from "node:fs";
import type { MemorySizes } from "../../config/cache-size.ts";
import { formatSize, type ServerConfig } from "../../config/index.ts";
import { machineLimits } from "../../config/machine-limits.ts";
import { keysThatFit, usualKeyLimitBytes } from "../../storage/memory-limit.ts";
import { type Finding, note, ok, problem } from "./finding.ts";
import { existingAbove } from "../../storage/places/mounts.ts";

const MIB = 2 ** 20;
/** Half of a small limit is set aside for the process, which takes about 160 MiB without any key. */
const LEAST_MEMORY_BYTES = 320 * MIB;
/** The least sizes that the simulator fills. A smaller store has no reserve, or its merge takes the space of writes under way. */
const LEAST_STORE_BYTES = { alone: 16 * MIB, withPeers: 64 * MIB };

export interface Sizes extends Pick<ServerConfig, "data" | "workers" | "join"> {
  readonly storage: MemorySizes & Pick<ServerConfig["storage"], "sizeBytes">;
  readonly nodes: readonly unknown[];
}

export function judgeSizes(sizes: Sizes, machineBytes = machineLimits().memoryBytes): Finding[] {
  return [judgeMemory(sizes, machineBytes), ...judgeStore(sizes)];
}

/** The findings that are not in order, each as one sentence. */
export function warningsAboutSizes(sizes: Sizes): string[] {
  const { data, storage } = sizes;
  const ofDisks = data.flatMap((path) => judgeImpossibleSize(path, storage.sizeBytes / data.length));
  return [...judgeSizes(sizes), ...ofDisks].flatMap(({ level, about, text, action }) =>
    level === "ok" ? [] : `${about}: ${text}; ${action}`,
  );
}

function judgeMemory({ storage, workers = 1 }: Sizes, machineBytes: number): Finding {
  const { memoryBytes = machineBytes, cacheBytes, leastCacheBytes } = storage;
  const size = formatSize(memoryBytes);
  if (memoryBytes > machineBytes) {
    const text = `storage.memory is ${size}, but this machine or control group has ${formatSize(machineBytes)}`;
    return problem("memory", text, "add memory, or lower storage.memory");
  }
  if (memoryBytes / workers < LEAST_MEMORY_BYTES) {
    const text = `a process may outgrow its limit of ${formatSize(memoryBytes / workers)}`;
    return problem("memory", text, `give the node at least ${formatSize(workers * LEAST_MEMORY_BYTES)}`);
  }
  const forKeys = workers * usualKeyLimitBytes(memoryBytes / workers);
  const text = `${size}, with space for ${(keysThatFit(forKeys) / 1e6).toFixed(1)} million keys with names of 16 bytes`;
  if (leastCacheBytes !== undefined || cacheBytes <= forKeys) return ok("memory", text);
  const action = `add memory or lower storage.cache: keys and cache together get ${formatSize(forKeys)}`;
  return (cacheBytes >= memoryBytes ? problem : note)("memory", text, action);
}

function judgeStore({ storage: { sizeBytes }, data, nodes, join = [], workers = 1 }: Sizes): Finding[] {
  const leastBytes =
    LEAST_STORE_BYTES[nodes.length > workers || join.length > 0 ? "withPeers" : "alone"] * workers * data.length;
  if (sizeBytes >= leastBytes) return [];
  const text = `when a store of ${formatSize(sizeBytes)} is full, removals can fail, and writes can end as -UNKNOWN`;
  return [note("storage.size", text, `raise it to ${formatSize(leastBytes)} or more`)];
}

/** `doctor` judges the free space instead. */
function judgeImpossibleSize(path: string, sizeBytes: number): Finding[] {
  const existing = existingAbove(path);
  if (statSync(existing).isBlockDevice()) return [];
  const { blocks, bsize } = statfsSync(existing);
  const text = `its file system has ${formatSize(blocks * bsize)}, but the volume may take ${formatSize(sizeBytes)}`;
  return blocks > 0 && blocks * bsize < sizeBytes ? [problem(path, text, "lower storage.size")] : [];
}
