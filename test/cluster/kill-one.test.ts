// Goal: a cluster stays linearizable and available while its nodes are killed and restarted one after the other. Each
// write is immediately visible through every node. Method: 20 clients record a history, which is then checked.
// PLOGDB_LONG=1 kills more often. PLOGDB_SEED=n repeats the random choices.
import { describe, expect, it } from "vitest";
import { checkHistory, describeFailures } from "../verification/swarm/linearizability.ts";
import { LONG, TIMED, SEED, withCluster } from "../support/cluster.mjs";
import { NO_COLLECTIONS, Workload } from "./loads/workload.ts";

const KILLS = LONG ? 24 : 3;
/** Acknowledged writes before each kill, and before each start. */
const WRITES = LONG ? 2000 : 200;
const WAIT_BOUND_MS = 5_000;

describe("three real nodes", () => {
  it("read a value through any node immediately after a write through any other", { tags: "essential" }, async () => {
    await withCluster({}, async (cluster) => {
      const clients = await Promise.all(cluster.nodes.map((node) => node.connect()));
      let serial = 0;
      for (let round = 0; round < 30; round++) {
        for (const writer of clients) {
          const value = `value ${String(serial++)}`;
          const key = `shared:${String(round % 7)}`;
          await writer.must("SET", key, value);
          const seen = await Promise.all(clients.map((reader) => reader.must("GET", key)));
          expect(seen).toEqual([value, value, value]);
        }
      }
      for (const client of clients) client.close();
    });
  });

  it(`stay linearizable while one at a time is killed and restarted ${KILLS} times`, {
    tags: "slow",
    timeout: KILLS * 100_000,
  }, async () => {
    console.log(`seed ${String(SEED)}`);
    await withCluster({ extra: NO_COLLECTIONS }, async (cluster) => {
      const workload = new Workload(cluster, { clients: 20, counters: 10, registers: 40, seed: SEED });
      workload.start();
      for (let kills = 0; kills < KILLS; kills++) {
        await workload.further(WRITES);
        const victim = cluster.node(kills % cluster.nodes.length);
        await victim.kill();
        await workload.further(WRITES);
        await victim.start();
      }
      await workload.further(WRITES);
      await workload.stop();
      const final = await workload.readAll();
      const verdicts = checkHistory(workload.history);
      const explored = verdicts.reduce((sum, verdict) => sum + verdict.explored, 0);
      console.log(`${workload.summary()}; ${String(explored)} configurations`);

      expect(describeFailures(verdicts)).toBe("");
      for (const key of workload.keys.filter((name) => name.startsWith("counter:"))) {
        const sum = Number(final.get(key) ?? 0);
        const { acknowledged, atMost } = workload.counterBounds(key);
        expect(sum, key).toBeGreaterThanOrEqual(acknowledged);
        expect(sum, key).toBeLessThanOrEqual(atMost);
      }
      if (TIMED) expect(workload.longestWaitMs, workload.longestWait).toBeLessThan(WAIT_BOUND_MS);
    });
  });
});
