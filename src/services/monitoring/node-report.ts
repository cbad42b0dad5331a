/** What this node reports about itself to the console: its replica, its load and its disk. Computed on request only. */
import type { ServerContext } from "../../server/state/server-context.js";
import type { NodeReport } from "./cluster-report.js";
import { durationsOf } from "./load-history.js";
import { replicaStatus } from "./replica-status.js";
import type { KeyService } from "../../replica/service.js";
import { DIGEST_BUCKETS } from "../../storage/store.js";

export function nodeReport(context: ServerContext, service: KeyService): NodeReport {
  const stats = service.stats();
  return {
    ...replicaStatus(context, service),
    followsMap: true,
    movesSlots: true,
    uptimeMs: Date.now() - context.startedAtMs,
    processorLoad: context.load.processorLoad,
    clients: context.clients.size,
    refusedBusy: context.counters.busy,
    bucketsTotal: DIGEST_BUCKETS * service.groupStats().length,
    reads: durationsOf(context.readLatency),
    writes: durationsOf(context.writeLatency),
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
