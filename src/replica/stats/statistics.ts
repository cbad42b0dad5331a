/**
 * The statistics of a node, one row each. A row reads the value of a replica, merges the values of a node's groups, and
 * says which kind of metric a number is. INFO shows every number and text under the row's name in snake case. /metrics
 * shows every number. Both keep the order of the rows. Rows are added, never renamed, because programs and scripts use
 * them.
 */
import { assert } from "../../base/assert.js";
import type { Context } from "../../paxos/context.js";
import type { StoreStats } from "../../storage/store.js";
import type { ClusterTime } from "../common/cluster-time.js";
import type { Identity } from "../peers/identity.js";
import type { PeerSessions } from "../peers/peer-sessions.js";
import type { CollectionStats } from "../collection/collection-stats.js";
import type { AntiEntropyStats } from "../repair/anti-entropy.js";
import { mergeFindings } from "../repair/findings.js";
import type { Counters } from "../common/counters.js";
import { mergePeers, type PeerContext, type ViewedSessions, viewPeers } from "./peer-view.js";

/** The parts of a replica that know its statistics. */
export interface ReplicaParts {
  /** spare: the node is in no group. */
  readonly state: "spare" | "loading" | "waiting" | "serving" | "failed" | "closed";
  readonly context: PeerContext & Pick<Context, "level" | "replicas">;
  readonly time: Pick<ClusterTime, "deviationMs">;
  readonly identity: Identity;
  readonly sessions: Pick<PeerSessions, "waitingFor" | "unfenced"> & ViewedSessions;
  readonly turns: { readonly instances: number; undecided(): Undecided };
  readonly counters: Counters;
  readonly antiEntropy: AntiEntropyStats;
  readonly collection: CollectionStats;
  readonly expiry: { readonly waiting: number };
  readonly store: StoreStats;
}

/** Undecided positions with a key instance, by the levels of P27. */
interface Undecided {
  readonly level1: number;
  readonly level2: number;
}

interface NodeFacts extends ReplicaParts {
  readonly undecided: Undecided;
  readonly rounds: { readonly fast: number; readonly twoPhase: number };
}

/** A node in several groups. */
interface NodeNames {
  readonly nodeId: string;
  /** All nodes of the cluster in their order. */
  readonly nodeIds: readonly string[];
}

/** "counter" and "gauge" are named after their row. An object describes a gauge with a name and a unit of its own. */
type Metric = "counter" | "gauge" | { readonly name: string; readonly help: string; readonly factor: number };

interface Statistic<Value> {
  read(replica: NodeFacts): Value;
  merge(groups: readonly Value[], node: NodeNames): Value;
  readonly metric: Metric | null;
}

type Read<Value> = Statistic<Value>["read"];
type Merge<Value> = Statistic<Value>["merge"];

/** For values that are equal in all groups, such as those of the shared store. */
function same<Value>([first]: readonly Value[]): Value {
  assert(first !== undefined, "a node has a group");
  return first;
}

const sum: Merge<number> = (groups) => groups.reduce((total, one) => total + one, 0);
const most: Merge<number> = (groups) => Math.max(...groups);
const least: Merge<number> = (groups) => Math.min(...groups);
const some: Merge<boolean> = (groups) => groups.includes(true);
const union: Merge<readonly string[]> = (groups) => [...new Set(groups.flat())].toSorted();

/** Merges to the worst value of any group. `order` lists the values from best to worst. */
function worst<Value>(order: readonly Value[]): Merge<Value> {
  return (groups) => same(order.filter((one) => groups.includes(one)).slice(-1));
}

function fact<Value>(read: Read<Value>, merge: Merge<Value> = same): Statistic<Value> {
  return { read, merge, metric: null };
}

function counter(read: Read<number>, merge: Merge<number> = sum): Statistic<number> {
  return { read, merge, metric: "counter" };
}

function gauge(read: Read<number>, merge: Merge<number> = sum, metric: Metric = "gauge"): Statistic<number> {
  return { read, merge, metric };
}

const STATISTICS = {
  nodeId: fact(({ identity }) => identity.nodeId),
  replica: gauge(
    ({ context }) => context.self,
    (_groups, { nodeId, nodeIds }) => nodeIds.indexOf(nodeId),
  ),
  clusterId: fact(({ identity }) => identity.clusterId),
  incarnation: gauge(({ identity }) => identity.incarnation, most),
  storageId: fact(({ identity }) => identity.storageId),
  /** waiting: the nodes in `waitingFor` are missing for the bootstrap, or after lost state. */
  state: fact(({ state }) => state, worst(["serving", "waiting", "loading", "closed", "failed"])),
  /** learner: after lost state not every key is restored yet (P30, P31); learner-by-order: an operator's order. */
  mode: fact(modeOf, worst(["voter", "learner", "learner-by-order"])),
  waitingFor: fact<readonly string[]>(({ sessions }) => sessions.waitingFor(), union),
  /** Number of the disk's last loss, 0 = none (P31). */
  loss: gauge(({ identity }) => identity.loss, most),
  /** Number of the disk's last loss of all state, 0 = none. */
  lossAll: counter(({ identity }) => identity.lossAll, most),
  /** Not every key is restored after that loss. */
  lossOpen: fact(({ identity }) => identity.lossOpen, some),
  /** This replica may have no vote for some keys. False again when it has asked the others for each key. */
  restoring: fact(({ antiEntropy }) => antiEntropy.restoring, some),
  lossReason: fact(
    ({ identity: { pendingLoss, lossReason } }) => (pendingLoss === "" ? lossReason : pendingLoss),
    (groups) => groups.find((reason) => reason !== "") ?? "",
  ),
  /** Peers that have not confirmed the last loss yet. No key is restored before they have. */
  unfenced: fact<readonly string[]>(({ sessions }) => sessions.unfenced(), union),
  peers: fact(
    ({ context, identity, sessions }) => viewPeers(context, identity, sessions),
    (groups, { nodeIds }) => mergePeers(groups, nodeIds),
  ),
  /** Requests are refused at once, because there has been no majority for a while (P10). */
  isCutOff: fact(({ sessions }) => sessions.majority.isCutOff, some),
  /** Key instances in memory; the row keeps the name "lanes", because it was released under that name. */
  lanes: gauge(({ turns }) => turns.instances),
  undecided: gauge(({ undecided }) => undecided.level1 + undecided.level2),
  writes: counter(({ counters }) => counters.writes),
  reads: counter(({ counters }) => counters.reads),
  writesOk: counter(({ counters }) => counters.writesOk),
  writesUnknown: counter(({ counters }) => counters.writesUnknown),
  writesNotApplied: counter(({ counters }) => counters.writesNotApplied),
  fastRounds: counter(({ rounds }) => rounds.fast),
  submittedRounds: counter(({ counters }) => counters.submittedRounds),
  twoPhaseRounds: counter(({ rounds }) => rounds.twoPhase),
  forwards: counter(({ counters }) => counters.forwards),
  catchUps: counter(({ counters }) => counters.catchUps),
  messagesSent: counter(({ counters }) => counters.messagesSent),
  framesSent: counter(({ counters }) => counters.framesSent),
  alarms: counter(({ counters }) => counters.alarms),
  /**
   * Anti-entropy (P26 to P31), as in AntiEntropyStats; the rows keep "sweep", because they were released under these
   * names.
   */
  sweepPasses: counter(({ antiEntropy }) => antiEntropy.passes, least),
  sweepBucketsDone: gauge(({ antiEntropy }) => antiEntropy.bucketsDone),
  sweepSinceTicks: gauge(
    ({ antiEntropy }) => antiEntropy.sinceTicks,
    (groups) => (groups.some((ticks) => ticks < 0) ? -1 : Math.max(...groups)),
  ),
  hasCompared: fact(
    ({ antiEntropy }) => antiEntropy.hasCompared,
    (groups) => groups.every((one) => one),
  ),
  sweepFound: fact(({ antiEntropy }) => antiEntropy.found, mergeFindings),
  catchUpBacklog: gauge(({ antiEntropy }) => antiEntropy.backlog),
  catchUpAgeTicks: gauge(({ antiEntropy }) => antiEntropy.backlogAgeTicks, most),
  keysFetched: counter(({ antiEntropy }) => antiEntropy.keysFetched),
  keysRestored: counter(({ counters }) => counters.restored),
  /** Undecided positions with a key instance, below and above the age at which they are recovered (P27). */
  undecidedLevel1: gauge(({ undecided }) => undecided.level1),
  undecidedLevel2: gauge(({ undecided }) => undecided.level2),
  flushes: counter(({ store }) => store.flushes, same),
  runs: counter(({ store }) => store.runs, same),
  recordsWritten: counter(({ store }) => store.recordsWritten, same),
  bytesWritten: counter(({ store }) => store.bytesWritten, same),
  diskReads: counter(({ store }) => store.diskReads, same),
  flushUs: gauge(({ store }) => Math.round(store.flushUs), same, {
    name: "plogdb_node_flush_seconds",
    help: "Recent duration of a write with its flush.",
    factor: 1e-6,
  }),
  bytesUsed: gauge(({ store }) => store.bytesUsed, same, {
    name: "plogdb_node_used_bytes",
    help: "Bytes in extents that are in use.",
    factor: 1,
  }),
  bytesTotal: gauge(({ store }) => store.bytesTotal, same, {
    name: "plogdb_node_capacity_bytes",
    help: "Bytes that the store can use now.",
    factor: 1,
  }),
  /** Space and merge (D10 to D12). */
  spaceLevel: fact(({ store }) => store.space.level),
  mergeDebtBytes: gauge(({ store }) => store.space.deadBytes, same),
  liveBytes: gauge(({ store }) => store.space.liveBytes, same),
  freeExtents: gauge(({ store }) => store.space.freeExtents, same),
  keptExtents: gauge(({ store }) => store.space.keptExtents, same),
  totalExtents: gauge(({ store }) => store.space.totalExtents, same),
  /** At the present rates; infinite = never. */
  secondsToFull: gauge(({ store }) => store.space.secondsToFull, same),
  stalledBatches: gauge(({ store }) => store.space.stalledBatches, same),
  stalls: counter(({ store }) => store.space.stalls, same),
  mergeBytesPerSecond: gauge(({ store }) => store.merge.bytesPerSecond, same),
  mergeBytesCopied: counter(({ store }) => store.merge.bytesCopied, same),
  mergeExtents: counter(({ store }) => store.merge.extents, same),
  /** Scrub (D19). */
  scrubPasses: counter(({ store }) => store.scrub.passes, same),
  scrubBytes: counter(({ store }) => store.scrub.bytes, same),
  damagedRecords: counter(({ store }) => store.scrub.damagedRecords, same),
  corruptKeys: gauge(({ store }) => store.corruptKeys, same),
  indexBytes: gauge(({ store }) => store.indexBytes, same),
  cacheBytes: gauge(({ store }) => store.cache.bytes, same),
  cacheHits: counter(({ store }) => store.cache.hits, same),
  cacheMisses: counter(({ store }) => store.cache.misses, same),
  /** The protocol version that every replica of the group supports (P34). */
  protocolVersion: gauge(({ context }) => context.level, least),
  /** Expired values that are gone, and those that the last walk found (P25). */
  expiredKeys: counter(({ counters }) => counters.expired),
  expiredWaiting: gauge(({ expiry }) => expiry.waiting),
  /** Dead keys that are not collected yet, ms since this node last examined all hash ranges, and why attempts fail. */
  deadKeys: gauge(({ collection }) => collection.waiting, same),
  deadKeysSinceTicks: gauge(({ collection }) => collection.sinceTicks, most),
  deadKeysProblem: fact(
    ({ collection }) => collection.problem,
    (groups) => groups.find((problem) => problem !== "") ?? "",
  ),
  forgottenKeys: counter(({ collection }) => collection.collected),
  collections: counter(({ collection }) => collection.succeeded),
  collectionsFailed: counter(({ collection }) => collection.failed),
  frozenRanges: gauge(({ collection }) => collection.frozen),
  frozenTicksMost: gauge(({ collection }) => collection.longestFrozenTicks, most),
  /** By how much this node's clock is ahead of the cluster's time (P25); below 0: behind. */
  clockAheadMs: gauge(({ time }) => time.deviationMs(), same, {
    name: "plogdb_node_clock_ahead_seconds",
    help: "How far this node's clock is ahead of most others.",
    factor: 1e-3,
  }),
  /** Space that the store occupies, and may occupy, on the underlying disk (D25). */
  bytesAllocated: gauge(({ store }) => store.space.allocatedBytes, same, {
    name: "plogdb_node_allocated_bytes",
    help: "What the volumes occupy on the disk. Files grow with their contents.",
    factor: 1,
  }),
  bytesLimit: gauge(({ store }) => store.space.limitBytes, same, {
    name: "plogdb_node_limit_bytes",
    help: "Size up to which the volumes may grow.",
    factor: 1,
  }),
};

type Rows = typeof STATISTICS;
const NAMES = Object.keys(STATISTICS) as (keyof Rows)[]; // the literal has no other keys

/** The statistics of a node. Counters begin at the start of the process. */
export type NodeStats = { readonly [Name in keyof Rows]: ReturnType<Rows[Name]["read"]> };

/** The rows with a metric. */
type NumberName = { [Name in keyof Rows]: NodeStats[Name] extends number ? Name : never }[keyof Rows];

function modeOf({ identity, state }: NodeFacts): "voter" | "learner" | "learner-by-order" {
  const { bootstrapped, pendingLoss, learnerOrder, lossOpen } = identity;
  if (learnerOrder) return "learner-by-order";
  return bootstrapped && pendingLoss === "" && !lossOpen && state !== "waiting" ? "voter" : "learner";
}

function collect(valueOf: (row: Statistic<unknown>, name: keyof Rows) => unknown): NodeStats {
  const stats: Partial<Record<keyof Rows, unknown>> = {};
  for (const name of NAMES) stats[name] = valueOf(STATISTICS[name], name);
  return stats as NodeStats; // each row yields a value of its own type
}

export function readStatistics(replica: ReplicaParts): NodeStats {
  const rounds = replica.counters.rounds(replica.context.replicas - 1);
  const facts = { ...replica, undecided: replica.turns.undecided(), rounds };
  return collect((row) => row.read(facts));
}

/** Merges the statistics of a node's groups. */
export function mergeStatistics(groups: readonly NodeStats[], nodeIds: readonly string[]): NodeStats {
  const { nodeId } = same(groups);
  return collect((row, name) =>
    row.merge(
      groups.map((stats) => stats[name]),
      { nodeId, nodeIds },
    ),
  );
}

/** The rows for /metrics, in their order. */
export const NUMBERS = NAMES.flatMap((row) => {
  const { metric } = STATISTICS[row];
  return metric === null ? [] : [{ row: row as NumberName, metric }]; // only numbers have a metric
});
