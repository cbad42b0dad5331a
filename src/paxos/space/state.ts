/**
 * The states of space of a replica and of its group, and the one function that computes them: from the figures of the store,
 * and from the reports of the peers (D12 and D37 in engine.md). A lack of memory is a lack of space too.
 * space.ts holds the current state, and answers questions about it.
 */
import { PURPOSE, UNUSED_RESERVE, type UsedReserve } from "../../values/purpose.ts";
import { majorityOf } from "../quorum.ts";

/**
 * - "enough": new writes fit.
 * - "low": the disk has no space for them, but merge will free some. So they wait.
 * - "full": the disk has no space for them, and merge frees none in time. So they are refused.
 * - "no-memory": the disk has space, but keys have filled the memory.
 *
 * A store takes promises and tombstones at every level.
 */
export type SpaceLevel = "enough" | "low" | "full" | "no-memory";

/**
 * What a replica does with the reserve of its disk.
 * - "untouched": it has enough space.
 * - "open": it takes values at once, so that those under way can be decided.
 * - "saved": the peers decide without it. Promises and new keys would use the reserve up before anyone needs it, so they
 *   wait for a repeated Prepare.
 * - "used-up": it is needed, but takes only the small values that its votes need.
 */
export type Reserve = "untouched" | "open" | "saved" | "used-up";

/**
 * Which replicas a majority needs.
 * - "peers-suffice": the peers with enough space are a majority, as this replica or one of them sees it.
 * - "needs-this": they are not. So while this replica is full, only work for the reserve reaches it.
 * - "needs-lacking-peer": besides, every majority has a full peer that may lack keys.
 */
export type Need = "peers-suffice" | "needs-this" | "needs-lacking-peer";

/** A peer that answers and votes. Its reserve and window may change between reports, so each write reads them anew. */
export interface VotingPeer {
  readonly standing: { readonly space: SpaceLevel; readonly isBehind: boolean };
  readonly usedReserve: UsedReserve;
  readonly windowBytes: number;
  /** It has reported a majority with enough space, which this replica may not reach. */
  readonly decidesWithoutUs?: boolean;
}

/** What a replica may still spend on keys of which it has no record, once its memory is full (D37). */
export interface KeyMemory {
  readonly isFull: boolean;
  /** See UsedReserve. */
  readonly usedReserve: number;
  /** The store takes new keys only in the hash ranges below this one. Infinity: in all. */
  readonly openRanges: number;
  /** For new keys in those ranges, until the next measurement. */
  readonly openBytes: number;
  /** For new keys in the other ranges, while the replica is needed. */
  readonly spareBytes: number;
  /** The fewest bytes of keys since the replica became needed; 0 if it was not full all that time. */
  readonly startBytes: number;
  readonly wasNeeded: boolean;
}

export interface SpaceState {
  readonly own: SpaceLevel;
  readonly reserve: Reserve;
  /** The object stays the same until a number changes. */
  readonly usedReserve: UsedReserve;
  /** When the wait for merge began. */
  readonly lowSinceTick: number;
  readonly memory: KeyMemory;
  /** How many bytes a proposer may have under way, for this replica's store. */
  readonly ownWindowBytes: number;
  /** The best level that a majority has. This replica counts as one with enough space, because `own` is more recent. */
  readonly group: SpaceLevel;
  readonly need: Need;
  /** The window of enough peers to form a majority. */
  readonly peersWindowBytes: number;
  readonly votingPeers: readonly VotingPeer[];
}

/** The state before the first report. */
export const ENOUGH_SPACE: SpaceState = {
  own: "enough",
  reserve: "untouched",
  usedReserve: UNUSED_RESERVE,
  lowSinceTick: 0,
  memory: {
    isFull: false,
    usedReserve: 0,
    openRanges: Infinity,
    openBytes: Infinity,
    spareBytes: 0,
    startBytes: 0,
    wasNeeded: false,
  },
  ownWindowBytes: Infinity,
  group: "enough",
  need: "peers-suffice",
  peersWindowBytes: Infinity,
  votingPeers: [],
};

/** These do not change while a store is open. */
export interface StoreLimits {
  /** Half of the store's margin. It stays outside all windows, for decisions and recoveries. */
  readonly keptBytes: number;
  /** The engine's reserve lies above the margin, and has at most this size. */
  readonly mostReserveBytes: number;
  readonly mostWindowBytes: number;
  /** After a shortage of this length, writes no longer wait for merge. They would only keep reads and deletions out. */
  readonly mergeTicks: number;
}

/** MemoryState in storage/memory-limit.ts explains the figures. */
export interface MemoryFigures {
  readonly isFull: boolean;
  /** 0 unless the memory is full. */
  readonly keyBytes: number;
  readonly keyLimitBytes: number;
  readonly reserveBytes: number;
  readonly usedReserve: number;
  readonly leastSpareBytes: number;
  readonly openRanges: number;
}

export interface StoreReport {
  readonly from: "store";
  readonly tick: number;
  readonly replicas: number;
  /** The number of groups that divide the store among them. */
  readonly sharers: number;
  readonly limits: StoreLimits;
  readonly disk: "enough" | "low-on-space" | "out-of-space";
  readonly headroomBytes: number;
  /** Null if the memory was not measured since the last report. */
  readonly memory: MemoryFigures | null;
}

export interface PeersReport {
  readonly from: "peers";
  readonly replicas: number;
  readonly votesHere: boolean;
  readonly votingPeers: readonly VotingPeer[];
}

export type SpaceReport = StoreReport | PeersReport;

/** In units of `keptBytes`: the headroom that producers leave, and that at which each part of the reserve ends. */
const LEFT_BY_PRODUCERS = 3;
const RESERVE_ENDS = [2.5, 1.75, 1] as const;
/** In units of `leastSpareBytes`. The second reserve of memory begins at most `latestStart` above the limit of keys. */
const SECOND_RESERVE = { latestStart: 32, consumersEnd: 9, removalsEnd: 12, size: 13 } as const;

/** The state after a report. A new `need` changes `reserve` and `memory` with the next report of the store. */
export function nextSpace(before: SpaceState, report: SpaceReport): SpaceState {
  return report.from === "store" ? afterStoreReport(before, report) : afterPeersReport(before, report);
}

export function lacksDisk(level: SpaceLevel): boolean {
  return level === "low" || level === "full";
}

/**
 * If the store refused a batch, a record would be missing that later records depend on (P13, P30). So a value is proposed
 * or accepted only while the store takes it at once.
 */
function afterStoreReport(before: SpaceState, report: StoreReport): SpaceState {
  const isNeeded = before.need !== "peers-suffice";
  const memory = report.memory === null ? before.memory : memoryOf(before.memory, report.memory, report, isNeeded);
  const keepsWaiting = lacksDisk(before.own) && report.disk !== "out-of-space";
  const lowSinceTick = keepsWaiting ? before.lowSinceTick : report.tick;
  const own = ownLevelOf(report, memory, lowSinceTick);
  return {
    ...before,
    own,
    reserve: own === "enough" ? "untouched" : reserveOf(report, isNeeded),
    usedReserve: usedReserveOf(before.usedReserve, lacksDisk(own) ? usedDiskReserve(report) : 0, memory.usedReserve),
    lowSinceTick,
    memory,
    ownWindowBytes: ownWindowOf(report, own),
  };
}

function ownLevelOf(report: StoreReport, memory: KeyMemory, lowSinceTick: number): SpaceLevel {
  if (report.disk === "out-of-space") return "full";
  if (report.disk === "enough" && report.headroomBytes > 0) return memory.isFull ? "no-memory" : "enough";
  return report.tick < lowSinceTick + report.limits.mergeTicks ? "low" : "full";
}

/** Peers that decide without this replica must leave it the reserve, for removals after one of them has failed. */
function reserveOf({ headroomBytes, limits }: StoreReport, isNeeded: boolean): Reserve {
  if (isNeeded) return headroomBytes > 0 ? "open" : "used-up";
  return headroomBytes > LEFT_BY_PRODUCERS * limits.keptBytes ? "open" : "saved";
}

function usedDiskReserve({ headroomBytes, limits }: StoreReport): number {
  return RESERVE_ENDS.filter((end) => headroomBytes <= end * limits.keptBytes).length;
}

function usedReserveOf(before: UsedReserve, disk: number, memory: number): UsedReserve {
  return disk === before.disk && memory === before.memory ? before : { disk, memory };
}

/** The window narrows as the store fills, so that the proposals of all replicas fit. Without space, it is the reserve. */
function ownWindowOf({ disk, headroomBytes, limits, replicas, sharers }: StoreReport, own: SpaceLevel): number {
  const free = headroomBytes - limits.keptBytes;
  const aboveReserve = Math.max(free - limits.mostReserveBytes, Math.min(free, limits.keptBytes));
  const share = (lacksDisk(own) ? free : aboveReserve) / (replicas * sharers);
  // The end of a transaction gives merge something to free, so a store that is out of space allows one entry at a time.
  if (share < 1) return disk === "out-of-space" ? 1 : 0;
  // A power of two, so that peers need few reports.
  return Math.min(2 ** Math.floor(Math.log2(share)), limits.mostWindowBytes);
}

/**
 * The keys of peers that have more memory can take the store's reserve. So a second one begins when the replica becomes
 * needed: producers are refused from then on. The least spare memory is given once for each time that it is needed.
 */
function memoryOf(before: KeyMemory, figures: MemoryFigures, { sharers }: StoreReport, isNeeded: boolean): KeyMemory {
  const { isFull, keyBytes, keyLimitBytes, leastSpareBytes: unit } = figures;
  // The keys since the last measurement without need are still those of the peers' producers.
  const startBytes = isNeeded && before.wasNeeded ? Math.min(before.startBytes, keyBytes) : keyBytes;
  const latestStart = keyLimitBytes + SECOND_RESERVE.latestStart * unit;
  const taken = Math.max(0, keyBytes - Math.min(Math.max(startBytes, keyLimitBytes), latestStart));
  const passedEnds = [SECOND_RESERVE.consumersEnd, SECOND_RESERVE.removalsEnd].filter((end) => taken >= end * unit);
  const left = Math.max(figures.reserveBytes, SECOND_RESERVE.size * unit - taken) / sharers;
  const least = isNeeded ? Math.min(unit / sharers, before.spareBytes) : unit / sharers;
  return {
    isFull,
    usedReserve: Math.min(figures.usedReserve, PURPOSE.tolerated + passedEnds.length),
    openRanges: figures.openRanges,
    openBytes: isFull ? (latestStart - keyBytes) / sharers : Infinity,
    spareBytes: Math.max(left, least),
    startBytes,
    wasNeeded: isNeeded,
  };
}

function afterPeersReport(before: SpaceState, report: PeersReport): SpaceState {
  const { votingPeers } = report;
  const group = groupLevelOf(report);
  // The window of a peer without space is its reserve.
  const peers = group === "enough" ? votingPeers.filter(hasEnough) : votingPeers;
  const windows = peers.map(({ windowBytes }) => windowBytes).sort((a, b) => b - a);
  const peersWindowBytes = windows[majorityOf(report.replicas) - 2] ?? Infinity;
  return { ...before, group, need: needOf(report), peersWindowBytes, votingPeers };
}

/** Without a majority of voters, a lack of space is not the reason why writes fail. */
function groupLevelOf(report: PeersReport): SpaceLevel {
  if (isMajority(report, hasEnough) || !isMajority(report, () => true)) return "enough";
  if (isMajority(report, (peer) => hasEnough(peer) || peer.standing.space === "low")) return "low";
  return isMajority(report, (peer) => !lacksDisk(peer.standing.space)) ? "no-memory" : "full";
}

/** Behind a broken link, a peer can go on adding data. A replica that took itself for needed would store those in its reserve. */
function needOf(report: PeersReport): Need {
  const roomy = report.votingPeers.filter(hasEnough);
  if (roomy.length >= majorityOf(report.replicas) || roomy.some(({ decidesWithoutUs }) => decidesWithoutUs))
    return "peers-suffice";
  const needsLacking = isMajority(report, () => true) && !isMajority(report, (peer) => !mayLackKeys(peer));
  return needsLacking ? "needs-lacking-peer" : "needs-this";
}

/** True if this replica and the peers that count are a majority. */
function isMajority({ replicas, votesHere, votingPeers }: PeersReport, counts: (peer: VotingPeer) => boolean): boolean {
  let voters = votesHere ? 1 : 0;
  for (const peer of votingPeers) if (counts(peer)) voters++;
  return voters >= majorityOf(replicas);
}

function hasEnough({ standing }: VotingPeer): boolean {
  return standing.space === "enough";
}

/** True if the peer may be unable to store even the deletion of a key. */
function mayLackKeys(peer: VotingPeer): boolean {
  return peer.standing.isBehind && !hasEnough(peer);
}
