// Adds nodes to a running cluster, or removes them.
// @ts-check
import { runCommand } from "../../test/support/cluster.mjs";
import { until } from "../../test/support/processes.mjs";

const MOVED_WITHIN_MS = 3_600_000;

/**
 * Runs `plogdb cluster add` or `remove` to its end. Repeats the command until the new nodes are connected, and returns the
 * seconds of the one that has succeeded.
 * @param {import("../../test/support/cluster.mjs").Cluster} cluster
 * @param {"add" | "remove"} action
 * @param {readonly string[]} ids
 */
export async function resize(cluster, action, ids) {
  const words = ["cluster", action, ...ids, "--wait", "--config", cluster.node(0).plan.configFile];
  let beganMs = 0;
  const isDone = async () => {
    beganMs = performance.now();
    const { exitCode, stderr } = await runCommand(words, cluster.dir, MOVED_WITHIN_MS);
    if (exitCode !== 0 && !stderr.includes("not connected")) throw new Error(stderr);
    return exitCode === 0;
  };
  await until(`plogdb cluster ${action} ends`, isDone);
  return (performance.now() - beganMs) / 1000;
}
