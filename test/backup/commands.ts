// `plogdb backup` and `plogdb restore` in this process. Each returns the event of its name.
import { expect } from "vitest";
import { backupCluster } from "../../src/tools/transfer/backup/cluster-backup.ts";
import { restoreCluster, type RestoreOptions } from "../../src/tools/transfer/backup/cluster-restore.ts";
import { Printed, type TestCluster } from "./nodes.ts";

export async function backup(
  cluster: TestCluster,
  to: string,
  since?: string,
): Promise<Readonly<Record<string, unknown>>> {
  const printed = new Printed();
  const options = { config: cluster.config, to, rate: 0, ...(since === undefined ? {} : { since }) };
  expect(await backupCluster(options, printed)).toBe(0);
  return printed.events.at(-1) ?? {};
}

export async function restore(cluster: TestCluster, from: string, options: Partial<RestoreOptions> = {}) {
  const printed = new Printed();
  const all: RestoreOptions = { config: cluster.config, from, policy: "missing", rate: 0, ...options };
  const code = await restoreCluster(all, printed);
  return { code, ...printed.events.find(({ event }) => event === "restore") };
}
