// The operator's commands for a cluster of processes.
import { expect } from "vitest";
import { type Cluster, runCommand } from "../../support/cluster.mjs";
import { until } from "../../support/processes.mjs";

/** Long, because the test machine can be busy. */
export const MOVED_WITHIN_MS = 300_000;

/** Runs a command of `plogdb cluster`, again until all new nodes are connected. Returns what it prints. */
export async function order(cluster: Cluster, ...words: string[]): Promise<string> {
  const all = ["cluster", ...words, "--config", cluster.node(0).plan.configFile];
  let result: unknown;
  let printed = "";
  const isTaken = async (): Promise<boolean> => {
    const { exitCode, stdout, stderr } = await runCommand(all, cluster.dir, MOVED_WITHIN_MS);
    result = [exitCode, stderr];
    printed = stdout;
    return !stderr.includes("is not connected") && !stderr.includes("are not connected");
  };
  await until(`plogdb cluster ${words.join(" ")} is taken`, isTaken, MOVED_WITHIN_MS);
  expect(result).toEqual([0, ""]);
  return printed;
}
