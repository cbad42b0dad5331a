// Goal: under four times its possible load, a cluster keeps most of its throughput and rejects the rest with BUSY at
// once. Memory stays bounded, and afterwards everything works as before. Method: the load generator of bench:overload
// in its own process, with three real nodes. The limits are wide, because the machine is shared. Without admission
// control, a cluster would reach a hundredth of its peak, and requests would time out.
import { describe, expect, it } from "vitest";
import { runJob } from "../../bench/lib/load-job.mjs";
import { type Cluster, LONG, TIMED, withCluster } from "../support/cluster.mjs";

const KEYS = LONG ? 10_000 : 100;
const TIMES = 4;
/** The short form measures no rates. */
const ASSUMED_PEAK = 5000;
const LEAST_SHARE = 0.3;
const MOST_GROWTH_MIB = 400;

interface Flood {
  readonly offered: number;
  readonly goodPerSec: number;
  readonly refused: number;
  readonly refusedP50Us: number;
  readonly late: number;
  readonly errors: Readonly<Record<string, number>>;
  readonly unanswered: number;
}

function mostResidentMib(cluster: Cluster): number {
  return Math.max(...cluster.nodes.map(({ process }) => process?.memoryMib("VmHWM") ?? 0));
}

describe("a flood of requests", () => {
  // test/services/admission.test.ts checks the throughput on virtual time.
  const claim = `is answered or rejected with BUSY, in bounded memory${TIMED ? ", and the throughput is maintained" : ""}`;
  it(claim, { tags: "slow" }, async () => {
    await withCluster({ extra: "timeouts: { overloadMs: 0 }" }, async (cluster) => {
      const common = { ports: cluster.nodes.map(({ plan }) => plan.clientPort), keys: KEYS, valueBytes: 120 };
      const load = { ...common, protocol: "resp", readShare: 0, warmupMs: 2000, measureMs: 3000 };
      const closed = async (): Promise<number> => {
        const { writes, seconds } = await runJob<{ writes: number; seconds: number }>("load.mjs", {
          ...load,
          clients: 256,
        });
        return writes / seconds;
      };
      await runJob("load.mjs", { ...common, protocol: "resp", clients: 64, fill: true });
      const peak = LONG ? await closed() : ASSUMED_PEAK;
      const beforeMib = mostResidentMib(cluster);
      const shape = { connections: 600, burst: 8, patienceMs: 1000, readShare: 0, seconds: LONG ? 8 : 1 };
      const flood = await runJob<Flood>("open-load.mjs", { ...common, ...shape, perSecond: peak * TIMES });
      const mib = mostResidentMib(cluster);
      console.log(
        `peak ${peak.toFixed(0)}/s, flood ${JSON.stringify(flood)}, ` +
          `resident at most ${beforeMib.toFixed(0)} MiB before, ${mib.toFixed(0)} MiB during the flood`,
      );
      expect(flood.unanswered).toBe(0);
      expect(flood.refused).toBeGreaterThan(0);
      expect(mib - beforeMib).toBeLessThan(MOST_GROWTH_MIB);
      for (const node of cluster.nodes) await node.serving();
      if (!TIMED) return;
      expect(flood.goodPerSec / peak).toBeGreaterThan(LEAST_SHARE);
      expect((await closed()) / peak).toBeGreaterThan(LEAST_SHARE);
    });
  });
});
