// Goal: a cluster stays linearizable and available while its nodes are killed and restarted one after the other. Each
// write is immediately visible through every node. Method: 20 clients record a history, which is then checked.
// PLOGDB_LONG=1 runs the full minute. PLOGDB_SEED=n repeats the random choices.
import { describe, expect, it } from "vitest";
import { checkHistory, describeFailures } from "../verification/swarm/linearizability.js";
import { LONG, withCluster } from "../support/cluster.mjs";
import { pause } from "../support/processes.mjs";
import { NO_COLLECTIONS, Workload } from "./workload.js";

const SEED = Number(process.env["PLOGDB_SEED"] ?? Math.floor(Math.random() * 1e6));
const SECONDS = LONG ? 60 : 6;
const LEAST_KILLS = 3;
const WAIT_BOUND_MS = 5_000;

describe("three real nodes", () => {
  it("read a value through any node immediately after a write through any other", async () => {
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

  it(`stay linearizable while one at a time is killed and restarted for ${String(SECONDS)} s`, {
    timeout: (SECONDS + 120) * 1000,
  }, async () => {
    console.log(`seed ${String(SEED)}`);
    await withCluster({ extra: NO_COLLECTIONS }, async (cluster) => {
      const workload = new Workload(cluster, { clients: 20, counters: 10, registers: 40, seed: SEED });
      workload.start();
      const endMs = performance.now() + SECONDS * 1000;
      let kills = 0;
      while (performance.now() < endMs || kills < LEAST_KILLS) {
        await pause(1_000);
        const victim = cluster.node(kills % cluster.nodes.length);
        await victim.kill();
        kills++;
        await pause(1_000);
        await victim.start();
      }
      await pause(500);
      await workload.stop();
      const final = await workload.readAll();
      const verdicts = checkHistory(workload.history);
      const explored = verdicts.reduce((sum, verdict) => sum + verdict.explored, 0);
      console.log(`${String(kills)} kills; ${workload.summary()}; ${String(explored)} configurations`);

      expect(describeFailures(verdicts)).toBe("");
      for (const key of workload.keys.filter((name) => name.startsWith("counter:"))) {
        const sum = Number(final.get(key) ?? 0);
        const { acknowledged, atMost } = workload.counterBounds(key);
        expect(sum, key).toBeGreaterThanOrEqual(acknowledged);
        expect(sum, key).toBeLessThanOrEqual(atMost);
      }
      expect(kills).toBeGreaterThanOrEqual(LEAST_KILLS);
      expect(workload.longestWaitMs, workload.longestWait).toBeLessThan(WAIT_BOUND_MS);
    });
  });
});
