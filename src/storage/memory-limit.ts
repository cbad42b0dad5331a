/**
 * Divides the memory of a node's process among keys, cached values and everything else (D37). This file only computes.
 * node/memory-watch.ts measures, and the rules of a full store do the refusing (D12).
 */

/** What the system reports about a process. */
export interface MemoryUse {
  readonly residentBytes: number;
  /** What its control group has left. Other processes can take from that. */
  readonly groupFreeBytes: number;
}

/** What the engine reports. */
export interface EngineMemory {
  readonly indexBytes: number;
  /** The most that the index needs for its keys. Rewrites, deletions and a restart stay within it (D36). */
  readonly keyBytes: number;
  readonly idleBytes: number;
  readonly cache: { readonly bytes: number };
}

export interface MemoryState {
  /** "low": operators are warned. "short": dead keys are collected at once. "full": writes that add data are refused. */
  readonly level: "plenty" | "low" | "short" | "full";
  /** For the whole process. Infinity: there is none, and so for the next two. */
  readonly limitBytes: number;
  /** For index and cache together. */
  readonly engineLimitBytes: number;
  /** The node is full when `keyBytes` reach this. */
  readonly keyLimitBytes: number;
  /** The share of all hash ranges in which the node still stores keys that are new to it. */
  readonly openShare: number;
  /** The reserve begins here: at the fewest `keyBytes` since the node became full. */
  readonly fullKeyBytes: number;
  /** What is left of the reserve, and how many of its three parts are used up. */
  readonly reserveBytes: number;
  readonly usedReserve: number;
  /** For the writes that are under way when a peer fails, if the keys of peers have taken the reserve. */
  readonly leastSpareBytes: number;
}

export const UNLIMITED_MEMORY: MemoryState = {
  level: "plenty",
  limitBytes: Infinity,
  engineLimitBytes: Infinity,
  keyLimitBytes: Infinity,
  openShare: 1,
  fullKeyBytes: Infinity,
  reserveBytes: Infinity,
  usedReserve: 0,
  leastSpareBytes: 0,
};

const MIB = 2 ** 20;
/** Kept free for bursts, and for what happens between two measurements. The cache keeps twice as much free. */
const MARGIN = { share: 0.1, mostBytes: 2048 * MIB } as const;
/** Set aside for JavaScript and buffers, also while they take less. */
const PROCESS = { share: 0.5, mostBytes: 320 * MIB } as const;
/** Keys and cache get these shares in any case. Taking them away would not save a process that lacks memory. */
const LEAST_SHARES = { keys: 1 / 8, cache: 1 / 64 } as const;
/** What `keyBytes` count for a name of 16 bytes. */
export const SHORT_KEY_BYTES = 164;
/** Shares of `keyLimitBytes`. */
const LEVELS = { low: 0.8, short: 0.95 } as const;

/** Shares of the margin. Above the end of its last part, the reserve takes the writes that are under way. */
const RESERVE = { share: 1 / 4, ends: [2 / 32, 5 / 32, 7 / 32], leastSpare: 1 / 64 } as const;

function partOf(limitBytes: number, { share, mostBytes }: typeof MARGIN | typeof PROCESS): number {
  return Math.min(limitBytes * share, mostBytes);
}

/** What keys may take of this limit, unless the rest of the process needs more than usual. */
export function usualKeyLimitBytes(limitBytes: number): number {
  return limitBytes - partOf(limitBytes, MARGIN) - partOf(limitBytes, PROCESS);
}

/** About how many more keys fit, if their names are as long as those of the present ones. */
export function keysThatFit(keyLimitBytes: number, { keys, keyBytes } = { keys: 0, keyBytes: 0 }): number {
  return Math.floor(Math.max(0, keyLimitBytes - keyBytes) / Math.max(SHORT_KEY_BYTES, keyBytes / Math.max(1, keys)));
}

export function isShortOfMemory({ level }: MemoryState): boolean {
  return level === "short" || level === "full";
}

/** The state that follows on `before`, whose limit must be finite. */
export function judgeMemory(before: MemoryState, use: MemoryUse, engine: EngineMemory): MemoryState {
  const { limitBytes } = before;
  const { indexBytes, keyBytes, idleBytes, cache } = engine;
  const margin = partOf(limitBytes, MARGIN);
  const freeWithoutCache = Math.min(limitBytes - use.residentBytes, use.groupFreeBytes) + cache.bytes + idleBytes;
  const leastCache = Math.min(margin / 2, limitBytes * LEAST_SHARES.cache);
  const forCache = Math.min(freeWithoutCache - 2 * margin, usualKeyLimitBytes(limitBytes) - indexBytes);
  const forNewKeys = freeWithoutCache - margin - leastCache;
  // Under pressure the limit does not grow with the keys that peers still bring.
  const reached = Math.min(keyBytes, before.keyLimitBytes);
  const possible = Math.min(usualKeyLimitBytes(limitBytes), forNewKeys > 0 ? keyBytes + forNewKeys : reached);
  const keyLimitBytes = Math.floor(Math.max(possible, limitBytes * LEAST_SHARES.keys));
  const fullKeyBytes = keyBytes < keyLimitBytes ? Infinity : Math.min(before.fullKeyBytes, keyBytes);
  const taken = Math.max(0, keyBytes - Math.max(fullKeyBytes, keyLimitBytes));
  const openShare = openShareAt((keyBytes - keyLimitBytes) / margin);
  return {
    level: levelAt(keyBytes / keyLimitBytes),
    limitBytes,
    engineLimitBytes: Math.floor(indexBytes + Math.max(leastCache, forCache)),
    keyLimitBytes,
    openShare,
    fullKeyBytes,
    reserveBytes: Math.max(0, RESERVE.share * margin - taken),
    usedReserve: RESERVE.ends.filter((end) => taken >= end * margin).length,
    leastSpareBytes: keyBytes - keyLimitBytes < (3 / 4) * margin ? RESERVE.leastSpare * margin : 0,
  };
}

function levelAt(usedShare: number): MemoryState["level"] {
  if (usedShare >= 1) return "full";
  if (usedShare >= LEVELS.short) return "short";
  return usedShare >= LEVELS.low ? "low" : "plenty";
}

/**
 * A full node takes all keys of its peers within a quarter of the margin, so that writes under way are decided. Within
 * the next quarter it closes one hash range after the other, ever more slowly. The open ones stay complete, and only
 * complete ones can be collected (F5). So after deletions they free the memory that the next ones need.
 */
function openShareAt(usedMargin: number): number {
  return Math.min(1, Math.max(0, 2 - 4 * usedMargin)) ** 2;
}
