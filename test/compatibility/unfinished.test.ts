// Goal: a cluster of any release that was killed amid a move and amid flushes ends that work in this version, and has
// all other keys. Its backup restores. Method: the recordings of unfinished.mjs. The short form has the last release that
// needs a stop of all nodes.
import { renameSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { parseMap } from "../../src/map/map-text.ts";
import { moveProgress } from "../../src/map/move-progress.ts";
import { MOVED_WITHIN_MS } from "../cluster/loads/orders.ts";
import { type Cluster, type ClusterNode, LONG, runCommand } from "../support/cluster.mjs";
import { until } from "../support/processes.mjs";
import { releasesWith, unpack } from "./recorded.ts";
import { CYCLED, clientOf, FLUSHED, KEPT, planCluster, valueOf } from "./unfinished.mjs";

const releases = releasesWith("unfinished");
/** These removed the keys of a flush one by one. */
const isGradual = (release: string): boolean => /^0\.[2-7]\./.test(release);

/** The number of these keys that exist. Each has its value. */
async function countAt(node: ClusterNode, database: number, keys: readonly string[]): Promise<number> {
  const client = await clientOf(node, database);
  const values = (await client.must("MGET", ...keys)) as (string | null)[];
  const found = keys.filter((_, at) => values[at] !== null);
  expect(values.filter((value) => value !== null)).toEqual(found.map(valueOf));
  expect(await client.must("DBSIZE")).toBe(found.length);
  client.close();
  return found.length;
}

async function hasMoved(node: ClusterNode): Promise<boolean> {
  const map = parseMap((await node.insist(["REPLICA", "MAP"])) as string);
  return map?.order !== undefined && moveProgress(map).isDone;
}

async function run(cluster: Cluster, ...words: string[]): Promise<void> {
  const { exitCode, stdout, stderr } = await runCommand(
    [...words, "--config", "n1.yaml"],
    cluster.dir,
    MOVED_WITHIN_MS,
  );
  expect(exitCode, stdout + stderr).toBe(0);
}

it.each(LONG ? releases : releases.slice(-2, -1))(
  "a cluster of %s ends its move and its flushes, and its backup restores",
  { tags: "slow" },
  async (release) => {
    const folder = unpack(`${release}-unfinished`);
    const cluster = planCluster();
    onTestFinished(() => cluster.destroy());
    for (const { plan } of cluster.nodes) renameSync(join(folder, plan.id), plan.dataDir);
    await cluster.startAll();
    const n4 = cluster.node(3);
    await until(
      "the move ends",
      () => hasMoved(n4),
      MOVED_WITHIN_MS,
      () => cluster.describe(),
    );
    await run(cluster, "cluster", "wait");
    expect(Number((await n4.report(["REPLICA", "STATUS"])).keys)).toBeGreaterThan(KEPT.length / 3);

    for (const node of [cluster.node(1), n4]) {
      expect(await countAt(node, 0, KEPT)).toBe(KEPT.length);
      expect(await countAt(node, 1, FLUSHED)).toBeLessThan(isGradual(release) ? FLUSHED.length : 1);
      const cycled = await countAt(node, 2, CYCLED);
      if (!isGradual(release)) expect([0, CYCLED.length]).toContain(cycled);
    }
    await run(cluster, "verify", "--now");

    await n4.ask(["FLUSHALL"]);
    expect([await countAt(n4, 0, KEPT), await countAt(n4, 1, FLUSHED), await countAt(n4, 2, CYCLED)]).toEqual([
      0, 0, 0,
    ]);
    await run(cluster, "restore", "--from", join(folder, "backup"));
    expect(await countAt(n4, 0, KEPT)).toBe(KEPT.length);
  },
);
