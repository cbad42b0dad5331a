// Goal: a backup or export leaves out only keys that have certainly expired (P25). Method: two of three nodes restart, and
// each measures the other's clock an hour ahead. So the time is known only within an hour.
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { ClusterTime } from "../../../src/replica/common/cluster-time.ts";
import { exportCluster } from "../../../src/tools/transfer/redis/redis-export.ts";
import { until } from "../../support/processes.mjs";
import { temporaryDirectory } from "../../support/temporary-directory.ts";
import { backup } from "../commands.ts";
import { Printed, TestCluster } from "../nodes.ts";

const HOUR_MS = 3_600_000;

it("loses no key that has expired only by a clock that may be wrong", { tags: "slow" }, async () => {
  const cluster = await TestCluster.start(3);
  await cluster.stop(2);
  await cluster.ask(0, "SET", "session", "v", "PX", String(HOUR_MS / 2));
  await cluster.stopAll();
  const onClock: ClusterTime["onClock"] = Reflect.get(ClusterTime.prototype, "onClock");
  const spy = vi.spyOn(ClusterTime.prototype, "onClock");
  spy.mockImplementation(function (this: ClusterTime, nodeId, wallMs, sentUs) {
    onClock.call(this, nodeId, wallMs + HOUR_MS, sentUs);
  });
  onTestFinished(() => spy.mockRestore());
  await Promise.all([cluster.open(0), cluster.open(1)]);
  const isInDoubt = (node: number): boolean => cluster.node(node).service.now().refusal?.includes("differ") === true;
  await until("both nodes are in doubt", () => isInDoubt(0) && isInDoubt(1));
  expect(await backup(cluster, join(temporaryDirectory(), "backup"))).toMatchObject({ keys: 1, unreadable: 0 });
  const exported = exportCluster({ config: cluster.config, to: join(temporaryDirectory(), "keys") }, new Printed());
  await expect(exported).rejects.toThrow("too few are reachable to tell the time");
});
