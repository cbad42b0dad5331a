// Goal: all checks agree that a node lacks keys for which it had no space, until it has fetched them (D37).
import { expect, it, onTestFinished, vi } from "vitest";
import { clusterRestart } from "../../../src/cli/admin/cluster-restart.ts";
import { clusterWait } from "../../../src/cli/admin/cluster-wait.ts";
import { MemoryStore } from "../../../src/sim/store/memory-store.ts";
import { UNLIMITED_MEMORY } from "../../../src/storage/memory-limit.ts";
import { until } from "../../support/processes.mjs";
import { TestCluster } from "../../support/test-cluster.ts";

const SILENT = { json: false, event: () => undefined, line: () => undefined, bold: String, dim: String };

it("fails the checks, is restarted first, and catches up by itself when it has memory", { tags: "slow" }, async () => {
  const limiting = vi.spyOn(MemoryStore.prototype, "limitMemory").mockImplementation(() => undefined);
  onTestFinished(() => limiting.mockRestore());
  const storageOf = (id: string) => ({ storage: { size: "64MiB", memory: id === "n3" ? "1GiB" : "off" } });
  const cluster = await TestCluster.start(3, { settingsOf: storageOf });
  const [third] = limiting.mock.contexts as [MemoryStore];
  const options = { config: cluster.config, timeout: "120" };
  const probes = () =>
    Promise.all(["/readyz", "/readyz?settled"].map(async (path) => (await cluster.fetch(2, path)).status));
  const hasProblem = async () => /kind="lacks-keys".* 1$/m.test(await (await cluster.fetch(2, "/metrics")).text());
  await clusterWait(options, SILENT);
  expect([await probes(), await hasProblem()]).toEqual([[200, 200], false]);

  third.memory = { ...UNLIMITED_MEMORY, level: "full", openShare: 0, reserveBytes: 0 };
  await cluster.fill(0, [["key", "value"]]);
  await until("it reports the problem", hasProblem);
  expect(await probes()).toEqual([200, 503]);
  await expect(clusterWait({ ...options, timeout: "0" }, SILENT)).rejects.toThrow("n3 lacks keys");
  await expect(clusterRestart({ ...options, with: "false" }, SILENT)).rejects.toThrow("halted at n3");

  third.memory = UNLIMITED_MEMORY;
  await clusterWait(options, SILENT);
  expect([await probes(), await hasProblem(), cluster.node(2).service.countKeys()]).toEqual([[200, 200], false, 1]);
});
