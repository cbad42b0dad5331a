/** Compares two configurations, and names the differences by the keys of the file. */
import { isDeepStrictEqual } from "node:util";
import type { ServerConfig } from "./server-config.ts";

const FILE_KEYS: Readonly<Record<string, string>> = {
  clusterId: "cluster",
  nodeId: "node",
  placement: "groups",
  "storage.sizeBytes": "storage.size",
  "storage.keepsSize": "storage.size",
  "storage.cacheBytes": "storage.cache",
  "storage.memoryBytes": "storage.memory",
  "storage.maxValueBytes": "storage.maxValue",
  "storage.merge.bytesPerSecond": "storage.merge.rate",
  "storage.merge.operationsPerSecond": "storage.merge.operations",
  "storage.scrub.bytesPerSecond": "storage.scrub.rate",
  "repair.keysPerSecond": "repair.keys",
  "repair.bytesPerSecond": "repair.rate",
  "collection.collects": "collection.enabled",
  "limits.maxOutputBytes": "limits.maxOutput",
  "limits.maxCallBytes": "limits.maxCallSize",
};

export function changedKeys(before: ServerConfig, after: ServerConfig): string[] {
  const paths = differences(comparable(before), comparable(after), []);
  return [...new Set(paths.map((path) => FILE_KEYS[path] ?? path))];
}

/** Without the fields that only follow from others, or from the machine. */
function comparable({ warnings: _warnings, replica: _replica, ...config }: ServerConfig): object {
  const { leastCacheBytes, cacheBytes, memoryShares, memoryBytes, ...others } = config.storage;
  const storage = { ...others, memoryBytes: memoryShares === undefined ? memoryBytes : "follows" };
  return {
    ...config,
    placement: config.placement.digest,
    storage: leastCacheBytes === undefined ? { ...storage, cacheBytes } : storage,
    nodes: Object.fromEntries(config.nodes.map(({ id, replica: _, ...node }) => [id, node])),
    users: Object.fromEntries(config.users.map((user) => [user.name, [user]])),
    parameters: config.parameters ?? {},
  };
}

/** Lists and addresses are single values. */
function isSection(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !("host" in value && "port" in value);
}

function differences(before: unknown, after: unknown, path: readonly string[]): string[] {
  if (!isSection(before) || !isSection(after)) return isDeepStrictEqual(before, after) ? [] : [path.join(".")];
  return Object.keys({ ...before, ...after }).flatMap((key) => differences(before[key], after[key], [...path, key]));
}
