/**
 * Random walks of real cores under faults. An oracle checks agreement, at-most-once, all answers, and liveness. One
 * walk per seed, in groups of 1, 3 and 5. A failure prints the end of its trace and the command that repeats it.
 * PLOGDB_WALK_SEED and PLOGDB_WALK_REPLICAS repeat one walk with its whole trace. PLOGDB_WALKS sets the number of walks
 * (2,000 take about four seconds on an idle core).
 */
import { expect, it, describe } from "vitest";
import { alwaysHandsOver } from "../verification/model/mutant-hooks.ts";
import { FEATURES } from "../verification/model/operations.ts";
import { FRESH_TICKS, REST_TICKS, runWalk } from "../verification/model/walk.ts";

const only = process.env["PLOGDB_WALK_SEED"];
const onlyReplicas = Number(process.env["PLOGDB_WALK_REPLICAS"] ?? "3");
const walks = Number(process.env["PLOGDB_WALKS"] ?? (process.env["PLOGDB_LONG"] === "1" ? "2000" : "500"));
const first = Number(process.env["PLOGDB_WALK_FIRST"] ?? "1");
const TRACE_LINES = 150;

function explain(seed: number, replicas: number, lines: number): string {
  const { violation, trace } = runWalk({ seed, replicas, trace: true });
  const replay = `PLOGDB_WALK_SEED=${String(seed)} PLOGDB_WALK_REPLICAS=${String(replicas)} npx vitest run test/paxos/walk.test.ts`;
  return [...trace.slice(-lines), `seed ${String(seed)}, N=${String(replicas)}: ${String(violation)}`, replay].join(
    "\n",
  );
}

describe("random walks", () => {
  if (only !== undefined) {
    it(`repeat seed ${only}`, () => {
      const result = runWalk({ seed: Number(only), replicas: onlyReplicas });
      expect(result.violation === null ? "" : explain(Number(only), onlyReplicas, 100_000)).toBe("");
    });
    return;
  }
  for (const [replicas, share] of [
    [3, 0.7],
    [5, 0.25],
    [1, 0.05],
  ] as const) {
    it(
      `break no rule at N = ${String(replicas)}`,
      () => {
        let answered = 0;
        let unknown = 0;
        const missing = new Set(replicas === 3 && walks >= 200 ? FEATURES : []);
        for (let seed = first; seed < first + walks * share; seed++) {
          const result = runWalk({ seed, replicas });
          if (result.violation !== null) expect.fail(explain(seed, replicas, TRACE_LINES));
          expect(result.freshTicks).toBeLessThanOrEqual(FRESH_TICKS);
          expect(result.restTicks).toBeLessThanOrEqual(REST_TICKS);
          for (const name of result.succeeded) missing.delete(name);
          answered += result.counts["write ok"] ?? 0;
          unknown += result.counts["write unknown"] ?? 0;
        }
        // Without successful writes, the walks would test nothing.
        expect(answered).toBeGreaterThan(unknown * 2);
        expect([...missing], "kinds that never succeeded").toEqual([]);
      },
      120_000 + walks * 20,
    );
  }

  it(
    "break no rule when every Forward hands its operation over (P16)",
    () => {
      for (let seed = first; seed < first + walks / 5; seed++) {
        const replicas = seed % 4 === 0 ? 5 : 3;
        expect(runWalk({ seed, replicas, hooks: alwaysHandsOver() }).violation, `seed ${String(seed)}`).toBeNull();
      }
    },
    120_000 + walks * 20,
  );
});
