/**
 * The statistics of a node, one row each. A row reads the value of a replica, merges the values of a node's groups, and
 * describes the metric of a number. INFO shows every number and text under the row's name in snake case. /metrics
 * shows every number. Both keep the order of the rows. Rows are added, never renamed, because programs and scripts use
 * them.
 */
import { assert } from "../../base/assert.ts";
import { CLASS_PAGE } from "../../codec/record.ts";
import type { PageFigures } from "../common/page-figures.ts";
import type { Context } from "../../paxos/context.ts";
import type { StoreStats } from "../../storage/store.ts";
import type { CollectionStats } from "../collection/collection-stats.ts";
import type { ClusterTime } from "../common/cluster-time.ts";
import type { Counters } from "../common/counters.ts";
import type { Identity } from "../peers/identity.ts";
import type { PeerSessions } from "../peers/peer-sessions.ts";
import type { AntiEntropyStats } from "../repair/anti-entropy.ts";
import { mergeFindings } from "../repair/findings.ts";
import { mergePeers, type PeerContext, type ViewedSessions, viewPeers } from "./peer-view.ts";
import { secondsToFullOf, spaceLevelOf } from "./space-outlook.ts";
import type { TransactionFigures } from "../common/transaction-figures.ts";
import { keysThatFit, type MemoryState } from "../../storage/memory-limit.ts";

/** The parts of a replica that know its statistics. */
export interface Sources {
  /** spare: the node is in no group. */
  readonly state: "spare" | "loading" | "waiting" | "serving" | "failed" | "closed";
  readonly context: PeerContext & Pick<Context, "level" | "replicas" | "space" | "tick">;
  readonly time: Pick<ClusterTime, "deviationMs">;
  readonly identity: Identity;
  readonly sessions: Pick<PeerSessions, "waitingFor" | "unfenced"> & ViewedSessions;
  readonly turns: { readonly instances: number; undecided(): Undecided; readonly rememberedCommits: number };
  readonly counters: Counters;
  readonly pages?: PageFigures | undefined;
  readonly antiEntropy: AntiEntropyStats;
  readonly collection: CollectionStats;
  readonly expiry: { readonly waiting: number };
  readonly store: StoreStats;
  readonly memory: MemoryState;
  /** Of the whole node. */
  readonly transactions?: TransactionFigures | undefined;
}

/** Undecided positions with a key instance, by the levels of P27. */
interface Undecided {
  readonly level1: number;
  readonly level2: number;
}

interface Readings extends Sources {
  readonly undecided: Undecided;
  readonly rounds: { readonly fast: number; readonly twoPhase: number };
}

/** A node in several groups. */
interface NodeNames {
  readonly nodeId: string;
  /** All nodes of the cluster in their order. */
  readonly nodeIds: readonly string[];
}

interface Metric {
  readonly kind: "counter" | "gauge";
  /** A sentence that begins with the unit. */
  readonly help: string;
  /** Takes the place of the row's name in /metrics. `factor` converts the row's value to the unit of that name. */
  readonly name: string | null;
  readonly factor: number;
}

interface Statistic<Value> {
  read(replica: Readings): Value;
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

function counter(help: string, read: Read<number>, merge = sum): Statistic<number> {
  return { read, merge, metric: { kind: "counter", help, name: null, factor: 1 } };
}

function gauge(
  help: string,
  read: Read<number>,
  merge = sum,
  name: string | null = null,
  factor = 1,
): Statistic<number> {
  return { read, merge, metric: { kind: "gauge", help, name, factor } };
}

const STATISTICS = {
  nodeId: fact((r) => r.identity.nodeId),
  replica: gauge(
    "Number of this node in the list of nodes, from 0.",
    (r) => r.context.self,
    (_groups, { nodeId, nodeIds }) => nodeIds.indexOf(nodeId),
  ),
  clusterId: fact((r) => r.identity.clusterId),
  incarnation: gauge("Number of this start of the node.", (r) => r.identity.incarnation, most),
  storageId: fact((r) => r.identity.storageId),
  /** waiting: the nodes in `waitingFor` are missing for the bootstrap, or after lost state. A serving node waits for them to confirm a copy. */
  state: fact((r) => r.state, worst(["serving", "waiting", "loading", "closed", "failed"])),
  /** learner: after lost state not every key is restored yet (P30, P31); learner-by-order: an operator's order. */
  mode: fact(modeOf, worst(["voter", "learner", "learner-by-order"])),
  waitingFor: fact<readonly string[]>((r) => r.sessions.waitingFor(), union),
  loss: gauge("Number of the disk's last loss of data; 0 = none.", (r) => r.identity.loss, most),
  lossAll: counter("Number of the disk's last loss of all data; 0 = none.", (r) => r.identity.lossAll, most),
  /** Not every key is restored after that loss. */
  lossOpen: fact((r) => r.identity.lossOpen, some),
  /** This replica may have no vote for some keys. False again when it has asked the others for each key. */
  restoring: fact((r) => r.antiEntropy.restoring, some),
  lossReason: fact(
    ({ identity: { pendingLoss, lossReason } }) => (pendingLoss === "" ? lossReason : pendingLoss),
    (groups) => groups.find((reason) => reason !== "") ?? "",
  ),
  /** Peers that have not confirmed the last loss yet. No key is restored before they have. */
  unfenced: fact<readonly string[]>((r) => r.sessions.unfenced(), union),
  peers: fact(
    ({ context, identity, sessions }) => viewPeers(context, identity, sessions),
    (groups, { nodeIds }) => mergePeers(groups, nodeIds),
  ),
  /** Requests are refused at once, because there has been no majority for a while (P10). */
  isCutOff: fact((r) => r.sessions.majority.isCutOff, some),
  lanes: gauge("Keys with work in progress.", (r) => r.turns.instances),
  undecided: gauge("Positions that are accepted and undecided.", (r) => r.undecided.level1 + r.undecided.level2),
  writes: counter("Writes that the replicas received.", (r) => r.counters.writes),
  reads: counter("Reads that the replicas received.", (r) => r.counters.reads),
  writesOk: counter("Writes that were applied, or whose condition failed.", (r) => r.counters.writesOk),
  writesUnknown: counter("Writes that ended with an unknown outcome.", (r) => r.counters.writesUnknown),
  writesNotApplied: counter("Writes that were refused and not applied.", (r) => r.counters.writesNotApplied),
  fastRounds: counter("Rounds of one phase that this node led.", (r) => r.rounds.fast),
  submittedRounds: counter("Rounds that were submitted to a key's leader.", (r) => r.counters.submittedRounds),
  twoPhaseRounds: counter("Rounds of two phases that this node began.", (r) => r.rounds.twoPhase),
  forwards: counter("Writes that were forwarded to another replica.", (r) => r.counters.forwards),
  catchUps: counter("Requests of other replicas for a newer entry.", (r) => r.counters.catchUps),
  messagesSent: counter("Messages sent to other replicas.", (r) => r.counters.messagesSent),
  framesSent: counter("Frames of messages sent to other replicas.", (r) => r.counters.framesSent),
  alarms: counter("Alarms in the log, such as for damaged records.", (r) => r.counters.alarms),
  sweepPasses: counter("Passes of comparison with the other replicas.", (r) => r.antiEntropy.passes, least),
  sweepBucketsDone: gauge("Buckets compared in this pass, of 65,536 per group.", (r) => r.antiEntropy.bucketsDone),
  sweepSinceTicks: gauge(
    "Milliseconds since the last comparison ended; -1 = none has.",
    (r) => r.antiEntropy.sinceTicks,
    (groups) => (groups.some((ticks) => ticks < 0) ? -1 : Math.max(...groups)),
  ),
  hasCompared: fact(
    (r) => r.antiEntropy.hasCompared,
    (groups) => groups.every((one) => one),
  ),
  /** Of the group that will take longest. */
  repairProgress: fact(
    (r) => r.antiEntropy.progress,
    (groups) =>
      groups.filter((one) => one !== null).sort((a, b) => (b.secondsLeft ?? 0) - (a.secondsLeft ?? 0))[0] ?? null,
  ),
  lacksSlots: fact(
    (r) => r.antiEntropy.lacksSlots,
    (groups) => groups.some((one) => one),
  ),
  lacksKeys: fact(
    (r) => r.antiEntropy.lacksKeys,
    (groups) => groups.some((one) => one),
  ),
  sweepFound: fact((r) => r.antiEntropy.found, mergeFindings),
  catchUpBacklog: gauge("Keys that wait to be fetched, restored or examined.", (r) => r.antiEntropy.backlog),
  catchUpAgeTicks: gauge("Milliseconds since the backlog's pass began.", (r) => r.antiEntropy.backlogAgeTicks, most),
  keysFetched: counter("Keys fetched from other replicas by repair.", (r) => r.antiEntropy.keysFetched),
  keysRestored: counter("Keys whose vote was restored after a loss.", (r) => r.counters.restored),
  undecidedLevel1: gauge("Positions that are undecided and not yet due for recovery.", (r) => r.undecided.level1),
  undecidedLevel2: gauge("Positions that are undecided and due for recovery.", (r) => r.undecided.level2),
  flushes: counter("Flushes of the disk.", (r) => r.store.flushes, same),
  runs: counter("Runs of records written to the disk.", (r) => r.store.runs, same),
  recordsWritten: counter("Records written to the disk.", (r) => r.store.recordsWritten, same),
  bytesWritten: counter("Bytes written to the disk.", (r) => r.store.bytesWritten, same),
  diskReads: counter("Reads from the disk.", (r) => r.store.diskReads, same),
  flushUs: gauge(
    "Seconds for a recent write with its flush.",
    (r) => Math.round(r.store.flushUs),
    same,
    "flush_seconds",
    1e-6,
  ),
  bytesUsed: gauge("Bytes in extents that are in use.", (r) => r.store.bytesUsed, same, "used_bytes"),
  bytesTotal: gauge("Bytes that the store can use now.", (r) => r.store.bytesTotal, same, "capacity_bytes"),
  /** Space and merge (D10 to D12). */
  spaceLevel: fact(spaceLevelOf, worst(["plenty", "soft", "hard", "full"])),
  mergeDebtBytes: gauge("Bytes of obsolete records that merge can free.", (r) => r.store.space.deadBytes, same),
  liveBytes: gauge("Bytes of current records.", (r) => r.store.space.liveBytes, same),
  freeExtents: gauge("Extents that are free.", (r) => r.store.space.freeExtents, same),
  keptExtents: gauge("Extents that are not reused, after damage or a loss.", (r) => r.store.space.keptExtents, same),
  totalExtents: gauge("Extents in all volumes.", (r) => r.store.space.totalExtents, same),
  secondsToFull: gauge("Seconds until the store is full at this rate.", secondsToFullOf, least),
  stalledBatches: gauge("Batches that wait for merge to free space.", (r) => r.store.space.stalledBatches, same),
  stalls: counter("Times that writing had to wait for merge.", (r) => r.store.space.stalls, same),
  mergeBytesPerSecond: gauge(
    "Bytes that merge reads and writes per second.",
    (r) => r.store.merge.bytesPerSecond,
    same,
  ),
  mergeBytesCopied: counter("Bytes that merge has copied.", (r) => r.store.merge.bytesCopied, same),
  mergeExtents: counter("Extents that merge has emptied.", (r) => r.store.merge.extents, same),
  scrubPasses: counter("Passes of scrub over the whole store.", (r) => r.store.scrub.passes, same),
  scrubBytes: counter("Bytes that scrub has checked.", (r) => r.store.scrub.bytes, same),
  damagedRecords: counter("Records that were found damaged.", (r) => r.store.scrub.damagedRecords, same),
  corruptKeys: gauge("Keys whose current record is damaged.", (r) => r.store.corruptKeys, same),
  indexBytes: gauge("Bytes of memory for the index of keys.", (r) => r.store.indexBytes, same),
  cacheBytes: gauge("Bytes of memory for cached values.", (r) => r.store.cache.bytes, same),
  cacheHits: counter("Values that were found in the cache.", (r) => r.store.cache.hits, same),
  cacheMisses: counter("Values that were not found in the cache.", (r) => r.store.cache.misses, same),
  protocolVersion: gauge("Version of the protocol that all replicas support.", (r) => r.context.level, least),
  expiredKeys: counter("Values that have expired and are removed.", (r) => r.counters.expired),
  expiredWaiting: gauge("Values that have expired and are not removed yet.", (r) => r.expiry.waiting),
  deadKeys: gauge("Keys that are deleted and not collected yet.", (r) => r.collection.waiting, same),
  deadKeysSinceTicks: gauge("Milliseconds since the last search for dead keys.", (r) => r.collection.sinceTicks, most),
  deadKeysProblem: fact(
    (r) => r.collection.problem,
    (groups) => groups.find((problem) => problem !== "") ?? "",
  ),
  forgottenKeys: counter("Keys that collections have removed.", (r) => r.collection.collected),
  collections: counter("Collections of dead keys that succeeded.", (r) => r.collection.succeeded),
  collectionsFailed: counter("Collections of dead keys that failed.", (r) => r.collection.failed),
  frozenRanges: gauge("Hash ranges that are frozen for a collection.", (r) => r.collection.frozen),
  frozenTicksMost: gauge("Milliseconds of the longest freeze.", (r) => r.collection.longestFrozenTicks, most),
  clockAheadMs: gauge(
    "Seconds by which this clock is ahead of most others.",
    (r) => r.time.deviationMs(),
    same,
    "clock_ahead_seconds",
    1e-3,
  ),
  bytesAllocated: gauge("Bytes that the volumes occupy.", (r) => r.store.space.allocatedBytes, same, "allocated_bytes"),
  bytesLimit: gauge("Bytes up to which the volumes may grow.", (r) => r.store.space.limitBytes, same, "limit_bytes"),
  intents: gauge(
    "Keys of this node with the intent of an unfinished transaction.",
    (r) => r.transactions?.intents ?? 0,
    same,
  ),
  transactionRecords: gauge(
    "Keys of this node with no intent, but with the record of an unfinished transaction.",
    (r) => r.transactions?.records ?? 0,
    same,
  ),
  oldestIntentMs: gauge(
    "Seconds for which this node has failed to end an intent.",
    (r) => r.transactions?.oldestIntentMs ?? 0,
    same,
    "oldest_intent_seconds",
    1e-3,
  ),
  commits: counter("Attempts of the executor that were committed.", (r) => r.transactions?.committed ?? 0, same),
  commitConflicts: counter("Attempts that lost to another writer.", (r) => r.transactions?.conflicts ?? 0, same),
  commitsRefused: counter("Attempts that were refused, and so not applied.", (r) => r.transactions?.refused ?? 0, same),
  commitsUnknown: counter("Attempts with an unknown outcome.", (r) => r.transactions?.unknown ?? 0, same),
  claims: counter("Claims that this node has put on contested keys.", (r) => r.transactions?.claims ?? 0, same),
  transactionsAborted: counter(
    "Transactions that were undecided, and that this node has aborted.",
    (r) => r.transactions?.aborts ?? 0,
    same,
  ),
  intentsResolved: counter(
    "Intents that this node has ended in place of their coordinators.",
    (r) => r.transactions?.resolved ?? 0,
    same,
  ),
  intentReads: counter("Reads that met a write intent.", (r) => r.transactions?.readsMet ?? 0, same),
  pages: gauge("Pages of large structures in this node's store.", (r) => r.store.keysByClass[CLASS_PAGE] ?? 0, same),
  pageCacheBytes: gauge("Bytes of memory that decoded pages take.", (r) => r.pages?.cache.bytes ?? 0, same),
  pagesToFree: gauge("Pages that this node will delete soon.", (r) => r.pages?.waitingToBeFreed ?? 0, same),
  pagesWritten: counter("Pages that this node has written.", (r) => r.pages?.counters.written ?? 0, same),
  pageBytesWritten: counter(
    "Bytes of the pages that this node has written.",
    (r) => r.pages?.counters.writtenBytes ?? 0,
    same,
  ),
  pagesLoaded: counter("Pages that this node did not find in its cache.", (r) => r.pages?.counters.loaded ?? 0, same),
  pagesFreed: counter("Pages that this node has deleted.", (r) => r.pages?.counters.freed ?? 0, same),
  pageSweeps: counter("Passes of the search for unreachable pages.", (r) => r.pages?.counters.sweeps ?? 0, same),
  pagesSwept: counter("Pages that the search has found unreachable.", (r) => r.pages?.counters.swept ?? 0, same),
  pageFences: counter(
    "Attempts with abandoned pages that this node has ended.",
    (r) => r.pages?.counters.fences ?? 0,
    same,
  ),
  fastSteps: counter("Inputs that the fast path has handled.", (r) => r.counters.fastSteps),
  generalSteps: counter("Inputs that needed the general path.", (r) => r.counters.generalSteps),
  cacheLimitBytes: gauge("Bytes of memory that cached values may take.", (r) => r.store.cache.limitBytes, same),
  uncachedKeys: gauge("Keys whose value is only on the disk.", (r) => r.store.cache.uncachedKeys, same),
  cacheLoadRatio: gauge(
    "Share of the load after a start that is done.",
    (r) => Math.floor(r.store.cache.loadProgress * 1000) / 1000,
    same,
  ),
  cacheLoadLeftSeconds: gauge("Seconds until that load ends.", (r) => Math.ceil(r.store.cache.loadSecondsLeft), same),
  diskRotates: gauge(
    "1 for a disk that is mechanical, or reads as slowly as one.",
    (r) => Number(r.store.rotates),
    same,
  ),
  callsSent: counter(
    "Calls that this node sent to the host of their keys.",
    (r) => r.transactions?.callsSent ?? 0,
    same,
  ),
  callsRecalled: counter("Calls whose host gave no outcome.", (r) => r.transactions?.callsRecalled ?? 0, same),
  interruptions: counter("Times that messages to a peer began or ceased to be lost.", (r) => r.counters.interruptions),
  entriesNotStored: counter("Times that the store had no space for an entry.", (r) => r.context.space.entriesNotStored),
  /** The limit of memory (D37). */
  memoryLevel: fact((r) => r.memory.level),
  memoryLimitBytes: fact((r) => r.memory.limitBytes),
  idleBytes: gauge("Bytes of memory that the engine holds and does not use.", (r) => r.store.idleBytes, same),
  keyBytes: gauge("Bytes of memory that the keys need at most, as in a restart.", (r) => r.store.keyBytes, same),
  keyLimitBytes: gauge("Bytes that the keys may need before writes are refused.", (r) => r.memory.keyLimitBytes, same),
  keysThatFit: gauge(
    "Keys like the present ones that still fit into memory.",
    (r) => keysThatFit(r.memory.keyLimitBytes, r.store),
    same,
  ),
  badBlocks: counter("Blocks that the disks could not read.", (r) => r.store.badBlocks ?? 0, same),
  jointCommits: counter(
    "Commits of several keys that this node has made in one round.",
    (r) => r.counters.jointCommits,
  ),
  jointAborts: counter("Tries of such commits that were aborted.", (r) => r.counters.jointAborts),
  jointRecoveries: counter(
    "Commits of several keys for whose verdict this node has had to ask.",
    (r) => r.counters.jointRecoveries,
  ),
  jointRemembered: gauge(
    "Commits of several keys whose records this node still keeps.",
    (r) => r.turns.rememberedCommits,
  ),
  commitsDeclined: counter(
    "Commits without intents that a group has declined.",
    (r) => r.transactions?.declined ?? 0,
    same,
  ),
};

type Rows = typeof STATISTICS;
const NAMES = Object.keys(STATISTICS) as (keyof Rows)[]; // the literal has no other keys

/** The statistics of a node. Counters begin at the start of the process. */
export type NodeStats = { readonly [Name in keyof Rows]: ReturnType<Rows[Name]["read"]> };

/** The rows with a metric. */
type NumberName = { [Name in keyof Rows]: NodeStats[Name] extends number ? Name : never }[keyof Rows];

function modeOf({ identity, state, sessions }: Readings): "voter" | "learner" | "learner-by-order" {
  const { bootstrapped, pendingLoss, learnerOrder, lossOpen } = identity;
  if (learnerOrder) return "learner-by-order";
  if (sessions.waitingFor().length > 0) return "learner";
  return bootstrapped && pendingLoss === "" && !lossOpen && state !== "waiting" ? "voter" : "learner";
}

function collect(valueOf: (row: Statistic<unknown>, name: keyof Rows) => unknown): NodeStats {
  const stats: Partial<Record<keyof Rows, unknown>> = {};
  for (const name of NAMES) stats[name] = valueOf(STATISTICS[name], name);
  return stats as NodeStats; // each row yields a value of its own type
}

export function readStatistics(replica: Sources): NodeStats {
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
