// Goal: all acknowledged writes exist after all three nodes were killed at once with SIGKILL, several times. Method:
// writers put one value under each key of their own and record the acknowledged ones. At the same time, a shared
// workload runs over all rounds, and its complete history is checked. PLOGDB_SEED=n repeats the random choices.
import { describe, expect, it } from "vitest";
import { SLOTS } from "../../src/base/hash-slot.ts";
import { checkHistory, describeFailures } from "../verification/swarm/linearizability.ts";
import { LONG, SEED, withCluster } from "../support/cluster.mjs";
import { lost, SlotLoad } from "./loads/slot-load.ts";
import { NO_COLLECTIONS, Workload } from "./loads/workload.ts";

const ROUNDS = LONG ? 20 : 2;
const WRITERS = 6;
const WRITES = LONG ? 500 : 100;

describe("three real nodes killed at once", { tags: "essential" }, () => {
  it(`keep every acknowledged write, ${String(ROUNDS)} times`, async () => {
    console.log(`seed ${String(SEED)}`);
    await withCluster({ extra: NO_COLLECTIONS }, async (cluster) => {
      const workload = new Workload(cluster, { clients: 6, counters: 4, registers: 12, seed: SEED });
      const all = new Map<string, string>();
      const bySlot = Array.from({ length: SLOTS }, (_, slot) => [0, 1, 2].map((node) => (slot + node) % 3));
      workload.start();
      for (let round = 0; round < ROUNDS; round++) {
        const writers = new SlotLoad(cluster, bySlot, -1, WRITERS).start();
        const isWritten = () => writers.acknowledged.size >= WRITES;
        await Promise.all([writers, workload].map((load) => load.until("clients write", isWritten)));
        await cluster.killAll();
        await writers.stop();
        await cluster.startAll();
        expect(await lost(cluster, bySlot, writers.acknowledged), `round ${round}`).toEqual([]);
        for (const [key, value] of writers.acknowledged) all.set(key, value);
      }
      await workload.stop();
      expect(await lost(cluster, bySlot, all)).toEqual([]);
      await workload.readAll();
      console.log(`${String(all.size)} writes of one value each; ${workload.summary()}`);
      expect(describeFailures(checkHistory(workload.history))).toBe("");
    });
  });
});
