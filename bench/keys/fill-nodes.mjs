// Stops the nodes of a cluster, and writes the same keys into all their stores.
// @ts-check
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";

/**
 * @param {import("../../test/support/cluster.mjs").Cluster} cluster
 * @param {{ sizeBytes: number, keys: number, value: string, rewrites: number, expiryMs?: number }} content
 */
export async function fillNodes({ nodes }, { sizeBytes, keys, value, rewrites, expiryMs = 0 }) {
  await Promise.all(nodes.map(async (node) => await node.process?.end("SIGTERM")));
  await Promise.all(
    nodes.map(({ plan }) => {
      const words = [plan.dataDir, plan.id, sizeBytes, keys, 0, value, expiryMs, rewrites].map(String);
      return promisify(execFile)(process.execPath, [join(import.meta.dirname, "fill-node.mjs"), ...words]);
    }),
  );
}
