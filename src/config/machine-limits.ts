/**
 * The memory and processors that this process may use. Its control group and each group above it can set a limit, in
 * the files of cgroup v1 or v2.
 */
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { readText } from "../storage/places/read-text.ts";

export interface MachineLimits {
  readonly memoryBytes: number;
  readonly processors: number;
}

/** The lines of memory.stat, in both versions, with memory that Linux cannot take back. */
const LASTING_USES = {
  v1: /^total_(?:rss|shmem) (\d+)$/gm,
  v2: /^(?:anon|shmem|sock|slab_unreclaimable|pagetables) (\d+)$/gm,
};
const ROOT = "/sys/fs/cgroup";

export function machineLimits(): MachineLimits {
  const { memoryBytes, processors } = controlGroupLimits(readText);
  return { memoryBytes: Math.min(totalmem(), memoryBytes), processors: Math.min(availableParallelism(), processors) };
}

/** Infinite where no group sets a limit. */
export function controlGroupLimits(read: typeof readText): MachineLimits {
  const memory: number[] = [];
  const processors: number[] = [];
  for (const folder of foldersOf(read("/proc/self/cgroup") ?? "0::/")) {
    const text = (name: string): string => read(join(folder, name)) ?? "";
    const [quota, period] = text("cpu.max").split(" ");
    memory.push(memoryLimitIn(folder, read));
    processors.push(
      Number(quota) / Number(period),
      Number(text("cpu.cfs_quota_us")) / Number(text("cpu.cfs_period_us")),
    );
  }
  return { memoryBytes: least(memory), processors: least(processors) };
}

/** "max", -1 and a missing file all mean that there is no limit. */
function least(limits: readonly number[]): number {
  return Math.min(...limits.filter((limit) => limit > 0));
}

/** Above memory.high, Linux throttles the process so much that it is of no use. */
function memoryLimitIn(folder: string, read: typeof readText): number {
  const own = ["memory.max", "memory.high", "memory.limit_in_bytes"].map((name) => read(join(folder, name)));
  // In version 1, a container does not see the folders above its own, but this line.
  const stat = own[2] === null ? "" : (read(join(folder, "memory.stat")) ?? "");
  return least([...own, /^hierarchical_memory_limit (\d+)$/m.exec(stat)?.[1]].map(Number));
}

/** Returns a function that measures what the control groups have left. Cached files count as free, because they yield. */
export function groupFreeMemory(read = readText): () => number {
  const limited = foldersOf(read("/proc/self/cgroup") ?? "0::/").filter(
    (folder) => memoryLimitIn(folder, read) < totalmem(),
  );
  const freeIn = (folder: string): number => {
    const text = read(join(folder, "memory.stat")) ?? "";
    const used = text.matchAll(text.includes("total_rss") ? LASTING_USES.v1 : LASTING_USES.v2);
    return [...used].reduce((free, [, bytes]) => free - Number(bytes), memoryLimitIn(folder, read));
  };
  return () => Math.min(...limited.map(freeIn));
}

/** The folders of the process's groups and of all groups above. A container may see its own group as the root. */
function foldersOf(memberships: string): string[] {
  return [...memberships.matchAll(/^\d+:([^:]*):(.*)$/gm)].flatMap(([, controllers = "", path = ""]) => {
    if (!controllers.split(",").some((name) => ["", "cpu", "memory"].includes(name))) return [];
    const names = path.split("/");
    return names.map((_, at) => join(ROOT, controllers, ...names.slice(0, at + 1)));
  });
}
