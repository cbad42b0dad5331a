/** Converts the engine's statistics from an array of doubles (layout.ts) to StoreStats. */
import { LAYOUT } from "./layout.ts";
import type { SpaceLevel, SpaceStats, StoreStats } from "../store.ts";

const STATES: readonly StoreStats["state"][] = ["open", "failed", "closed"];
const LEVELS: readonly SpaceLevel[] = ["plenty", "soft", "hard", "full"];

export function readStats(from: Float64Array, closed: boolean): StoreStats {
  const at = (index: number): number => from[index] ?? 0;
  return {
    keys: at(LAYOUT.statKeys),
    keysByClass: countsFrom(from, LAYOUT.statClasses),
    corruptKeys: at(LAYOUT.statCorruptKeys),
    indexBytes: at(LAYOUT.statIndexBytes),
    highestPosition: at(LAYOUT.statHighestPosition),
    keyBytes: at(LAYOUT.statKeyBytes),
    idleBytes: at(LAYOUT.statIdleBytes),
    bytesUsed: at(LAYOUT.statBytesUsed),
    bytesTotal: at(LAYOUT.statBytesTotal),
    flushes: at(LAYOUT.statFlushes),
    runs: at(LAYOUT.statRuns),
    markRuns: at(LAYOUT.statMarkRuns),
    recordsWritten: at(LAYOUT.statRecordsWritten),
    bytesWritten: at(LAYOUT.statBytesWritten),
    summaryBytes: at(LAYOUT.statSummaryBytes),
    diskReads: at(LAYOUT.statDiskReads),
    badBlocks: at(LAYOUT.statBadBlocks),
    flushUs: at(LAYOUT.statFlushUs),
    rotates: at(LAYOUT.statRotates) === 1,
    state: closed ? "closed" : (STATES[at(LAYOUT.statState)] ?? "failed"),
    space: readSpace(at),
    merge: {
      bytesRead: at(LAYOUT.statMergeBytesRead),
      bytesCopied: at(LAYOUT.statMergeBytesCopied),
      recordsCopied: at(LAYOUT.statMergeRecordsCopied),
      extents: at(LAYOUT.statMergeExtents),
      bytesPerSecond: at(LAYOUT.statMergeRate),
    },
    scrub: {
      passes: at(LAYOUT.statScrubPasses),
      bytes: at(LAYOUT.statScrubBytes),
      records: at(LAYOUT.statScrubRecords),
      damagedRecords: at(LAYOUT.statDamagedRecords),
    },
    cache: {
      bytes: at(LAYOUT.statCacheBytes),
      hits: at(LAYOUT.statCacheHits),
      misses: at(LAYOUT.statCacheMisses),
      limitBytes: at(LAYOUT.statCacheLimit),
      uncachedKeys: at(LAYOUT.statUncachedKeys),
      loadProgress: at(LAYOUT.statLoadProgress),
      loadSecondsLeft: at(LAYOUT.statLoadSecondsLeft),
    },
  };
}

/** Uses a loop, because `Array.from` would take longer than all the rest of `readStats`. */
function countsFrom(from: Float64Array, first: number): number[] {
  const counts: number[] = [];
  for (let i = first; i < from.length; i++) counts.push(from[i] ?? 0);
  return counts;
}

function readSpace(at: (index: number) => number): SpaceStats {
  return {
    liveBytes: at(LAYOUT.statLiveBytes),
    deadBytes: at(LAYOUT.statDeadBytes),
    usableBytes: at(LAYOUT.statBytesUsable),
    freeExtents: at(LAYOUT.statFreeExtents),
    keptExtents: at(LAYOUT.statKeptExtents),
    totalExtents: at(LAYOUT.statTotalExtents),
    allocatedBytes: at(LAYOUT.statBytesAllocated),
    limitBytes: at(LAYOUT.statBytesLimit),
    extentsFreed: at(LAYOUT.statExtentsFreed),
    level: LEVELS[at(LAYOUT.statSpaceLevel)] ?? "full",
    stalledBatches: at(LAYOUT.statStalledBatches),
    stalls: at(LAYOUT.statStalls),
    secondsToFull: at(LAYOUT.statSecondsToFull),
    zeroFilledBytes: at(LAYOUT.statZeroFilledBytes),
  };
}
