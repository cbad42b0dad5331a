/** The state of this node's replica, for people, tools and `plogdb cluster status`. */
import { formatAddress } from "../../config/index.ts";
import type { GroupStats, PeerView } from "../../node/index.ts";
import { needsDecision } from "../../replica/repair/findings.ts";
import type { ReplicaService } from "../../replica/service.ts";
import { hasMajority } from "../../replica/stats/peer-view.ts";
import type { ClusterMapService } from "../../node/cluster-map-service.ts";
import { PLOGDB_VERSION } from "../common/version.ts";
import type { GroupReport, NodeCondition } from "./cluster-report.ts";
import { problemsOf } from "./problems.ts";
import type { ReportedNode } from "./vitals.ts";

/** The growth of an emptier store says little about its future. */
const TELLING_SHARE = 0.5;

export function replicaStatus({ service, map, layout, vitals, spares }: ReportedNode): NodeCondition {
  const { clock } = vitals.platform;
  const stats = service.stats();
  const status = {
    ...statusOfData(service, map, stats),
    version: PLOGDB_VERSION,
    groups: service.groupStats().map(groupReport),
    sick: layout.nodeIds.flatMap((node) => {
      const verdict = service.health.of(node);
      return verdict?.isLasting === true ? { node, sickness: verdict.sickness, isAside: verdict.isAside } : [];
    }),
    spares: spares().map(({ id, zone, peer }) => ({ node: id, zone, peer: formatAddress(peer) })),
    isOnSickLeave: vitals.isOnSickLeave,
    isWarming: vitals.isWarming,
    certificates: vitals.certificates,
    secrets: vitals.secrets(),
    memory: memoryOf(stats, vitals),
    placeWarnings: vitals.placeWarnings,
    badBlocks: vitals.badBlocks,
    logFailure: vitals.logFailure(),
    heldKeys: vitals.heldKeys(),
  };
  return { ...status, problems: problemsOf(status, clock.wallMs()) };
}

export function groupReport({ group, stats: { peers } }: GroupStats): GroupReport {
  const having = (role: PeerView["role"]): string[] =>
    peers.filter((peer) => peer.role === role).map((peer) => peer.nodeId);
  return {
    group,
    hasMajority: hasMajority(peers),
    voters: having("voter"),
    learners: having("learner"),
    silent: having("silent"),
  };
}

function statusOfData(service: ReplicaService, map: ClusterMapService, stats: GroupStats["stats"]) {
  const { nodeId, sweepFound } = stats;
  return {
    node: nodeId,
    replica: stats.replica,
    state: stats.state,
    mode: stats.mode,
    mapVersion: map.map.version,
    drained: map.isDrained(nodeId),
    movesWaitFor: map.movesWaitFor,
    movesPace: map.movesPace,
    repair: stats.repairProgress,
    waitingFor: stats.waitingFor,
    loss: {
      number: stats.loss,
      open: stats.lossOpen,
      restoring: stats.restoring,
      reason: stats.lossReason,
      unfenced: stats.unfenced,
      keysRestored: stats.keysRestored,
      needsDecision: needsDecision(sweepFound),
    },
    keys: service.countKeys(),
    learners: sweepFound.learners,
    undecided: { level1: stats.undecidedLevel1, level2: stats.undecidedLevel2, level3: sweepFound.undecided },
    catchUp: {
      backlog: stats.catchUpBacklog,
      ageMs: stats.catchUpAgeTicks,
      keysFetched: stats.keysFetched,
      isDone: stats.hasCompared,
      lacksKeys: stats.lacksKeys,
      lacksSlots: stats.lacksSlots,
    },
    verification: {
      passes: stats.sweepPasses,
      bucketsDone: stats.sweepBucketsDone,
      sinceMs: stats.sweepSinceTicks,
      found: sweepFound,
    },
    deadKeys: {
      waiting: stats.deadKeys,
      sinceMs: stats.deadKeysSinceTicks,
      problem: stats.deadKeysProblem,
      forgotten: stats.forgottenKeys,
    },
    scrub: { passes: stats.scrubPasses, bytes: stats.scrubBytes, damagedRecords: stats.damagedRecords },
    corruptKeys: stats.corruptKeys,
    space: spaceOf(stats),
    cache: cacheOf(stats),
    cutOff: stats.isCutOff,
    clockAheadMs: stats.clockAheadMs,
    transactions: {
      intents: stats.intents,
      oldestIntentMs: stats.oldestIntentMs,
      commits: stats.commits,
      conflicts: stats.commitConflicts,
    },
    peers: stats.peers.map(({ nodeId: node, state, detail, storageId }) => ({ node, state, detail, storageId })),
  };
}

function spaceOf(stats: GroupStats["stats"]): NodeCondition["space"] {
  const isFilling =
    stats.spaceLevel !== "full" &&
    stats.spaceLevel !== "hard" &&
    stats.liveBytes >= TELLING_SHARE * stats.bytesTotal &&
    Number.isFinite(stats.secondsToFull);
  return {
    usedBytes: stats.bytesUsed,
    liveBytes: stats.liveBytes,
    capacityBytes: stats.bytesTotal,
    allocatedBytes: stats.bytesAllocated,
    limitBytes: stats.bytesLimit,
    level: stats.spaceLevel,
    secondsToFull: isFilling ? stats.secondsToFull : null,
  };
}

function memoryOf(stats: GroupStats["stats"], vitals: ReportedNode["vitals"]): NodeCondition["memory"] {
  const { memoryLevel: level, memoryLimitBytes, indexBytes, keyBytes, keyLimitBytes, keysThatFit: fit } = stats;
  const used = { usedBytes: vitals.platform.residentBytes(), indexBytes };
  if (memoryLimitBytes === Infinity) return { ...used, limitBytes: vitals.memoryLimitOf(stats.nodeId) };
  return {
    ...used,
    limitBytes: memoryLimitBytes,
    keys: { level, neededBytes: keyBytes, limitBytes: keyLimitBytes, fit },
  };
}

function cacheOf(stats: GroupStats["stats"]): NodeCondition["cache"] {
  return {
    bytes: stats.cacheBytes,
    limitBytes: stats.cacheLimitBytes,
    uncachedKeys: stats.uncachedKeys,
    loadProgress: stats.cacheLoadRatio,
    loadSecondsLeft: stats.cacheLoadLeftSeconds,
    diskRotates: stats.diskRotates === 1,
  };
}
