/** Three simulated servers with the product's defaults and no faults, for the time of one test. */
import { expect, onTestFinished } from "vitest";
import type { Random } from "../../../../src/base/random.ts";
import { SimulatedNodes } from "../../../../src/sim/nodes.ts";
import { engineMedium } from "../../swarm/engine-medium.ts";
import { attachServers, type SimulatedServer } from "./server.ts";

export function startServers(random: Random, flushUs: number): { cluster: SimulatedNodes; servers: SimulatedServer[] } {
  const disks = { medium: engineMedium({ extentBytes: 1 << 20 }), capacityBytes: 32 << 20 };
  const cluster = new SimulatedNodes({ seed: 1, nodes: 3, ...disks, leastFlushUs: flushUs, mostFlushUs: flushUs });
  onTestFinished(() => cluster.end());
  expect(cluster.runUntil(() => cluster.isServing, 10_000)).toBe(true);
  return { cluster, servers: attachServers(cluster, random) };
}
