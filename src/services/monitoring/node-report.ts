/** What this node reports about itself to the console: its replica, its load and its disk. Computed on request only. */
import type { NodeReport } from "./cluster-report.ts";
import { durationsOf } from "./load-history.ts";
import { replicaStatus } from "./replica-status.ts";
import { DIGEST_BUCKETS } from "../../storage/store.ts";
import type { ReportedNode } from "./vitals.ts";

export function nodeReport(node: ReportedNode): NodeReport {
  const { service, vitals } = node;
  const stats = service.stats();
  return {
    ...replicaStatus(node),
    uptimeMs: vitals.uptimeMs,
    processorLoad: vitals.load.processorLoad,
    ...vitals.countClients(),
    failures: vitals.countFailures(),
    background: service.budget.figures(),
    bucketsTotal: DIGEST_BUCKETS * service.groupStats().length,
    reads: durationsOf(vitals.readLatency),
    writes: durationsOf(vitals.writeLatency),
    disk: {
      spaceLevel: stats.spaceLevel,
      totalBytes: stats.bytesTotal,
      liveBytes: stats.liveBytes,
      deadBytes: stats.mergeDebtBytes,
      freeExtents: stats.freeExtents,
      totalExtents: stats.totalExtents,
      secondsToFull: Number.isFinite(stats.secondsToFull) ? stats.secondsToFull : null,
      stalledBatches: stats.stalledBatches,
      mergeBytesPerSecond: stats.mergeBytesPerSecond,
      flushUs: stats.flushUs,
    },
  };
}
