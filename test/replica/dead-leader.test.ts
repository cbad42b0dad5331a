// Goal: clients of two replicas see no interruption when the third one fails. Method: a simulated group with the product's
// default times. test/cluster/dead-node.test.ts counts the rounds of real processes.
import { expect, it } from "vitest";
import type { Key } from "../../src/base/key.ts";
import type { SimulatedCluster } from "../verification/group/cluster.ts";
import { keysOf, set, started, write } from "./harness.ts";

const FAULTS = {
  "is killed": (cluster: SimulatedCluster) => cluster.kill(2),
  freezes: (cluster: SimulatedCluster) => cluster.pause(2),
};

it.each(Object.entries(FAULTS))("writes continue without interruption when their leader %s", (_, fail) => {
  const cluster = started(1);
  const timesUs = (keys: readonly Key[]): { median: number; most: number } => {
    const times = keys.map((key, at) => {
      const sinceUs = cluster.time.nowUs;
      expect(write(cluster, at % 2, key, set("new")).status).toBe("ok");
      return cluster.time.nowUs - sinceUs;
    });
    return { median: times.sort((a, b) => a - b)[times.length >> 1] ?? 0, most: Math.max(...times) };
  };
  const led = keysOf(60, "led");
  for (const key of [...led, ...led]) write(cluster, 2, key, set("old"));
  const before = timesUs(keysOf(60));
  fail(cluster);
  const [first, second] = [timesUs(led), timesUs(led)];
  expect(first.most, "no timeout").toBeLessThan(200_000);
  expect(first.median, "one more round").toBeLessThan(3 * before.median);
  expect(second.median, "only for the first write").toBeLessThan(1.5 * before.median);
});
