// Goal: backups work on a build of Node.js that lacks Temporal, as those with the system's ICU do.
import { join } from "node:path";
import { expect, it } from "vitest";
import { startCommand } from "../support/cluster.mjs";
import { ServerProcess } from "../support/processes.mjs";
import { TestCluster } from "../support/test-cluster.ts";

const WITHOUT_TEMPORAL = "--no-harmony-temporal";

it("makes and restores a backup without Temporal", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(1);
  const probe = new ServerProcess(process.execPath, [WITHOUT_TEMPORAL, "-p", "typeof Temporal"], cluster.directory);
  await probe.exited;
  expect(probe.stdout).toBe("undefined\n");
  const run = async (...words: string[]): Promise<void> => {
    const command = startCommand([...words, "--config", cluster.config], cluster.directory, undefined, [
      WITHOUT_TEMPORAL,
    ]);
    expect(await command.exited, command.stderr).toBe(0);
  };
  const client = cluster.connect(0);
  const folder = join(cluster.directory, "backups");
  await client.must("SET", "order", "paid");
  await run("backup", "--to", folder, "--keep", "2");
  await client.must("DEL", "order");
  await run("restore", "--from", folder, "--before", `${new Date().toISOString()}[UTC]`);
  expect(await client.must("GET", "order")).toBe("paid");
});
