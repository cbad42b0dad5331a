/**
 * The tuned values of the executor and its transactions. Each trades one cost for another, and safety depends on none.
 * limits.ts has the bounds that a program can meet.
 */
import { type CallLimits, DEFAULT_CALL_LIMITS } from "./limits.ts";

/** The values at which the way of a call changes. Seeds of the simulator draw tiny ones, so that small calls take each way. */
export interface CommitOptions {
  readonly limits: CallLimits;
  /** A batch takes no further call beyond these numbers of calls and of keys (C10). */
  readonly batchCalls: number;
  readonly batchKeys: number;
  /** Most keys that are read as one operation (P39). */
  readonly jointKeys: number;
  /** False: the keys of one group get intents too. */
  readonly jointCommits: boolean;
  /** A disk whose fsync takes longer is slow (G9). */
  readonly slowFlushUs: number;
  /** From this number of changed keys on, intents cost more time than the second fsync of shares (G9). */
  readonly sharedKeys: number;
  /** A node is busy after so many samples with long waits and at least so many open keys, and for the time of so many calm ones (G9). */
  readonly busy: { readonly samples: number; readonly leastKeys: number; readonly calmSamples: number };
  /** Writes of at least so many keys go to one host, when shares have waited for the time of so many decisions (H7). */
  readonly gathering: { readonly leastKeys: number; readonly waits: number };
  /** From this number on, the keys that were only read are checked (T18). */
  readonly checkedKeys: number;
  /** Names beyond this size go into lists, and not into the record (T20). */
  readonly recordBytes: number;
  /** From this number of keys on, an attempt is announced (T21). */
  readonly largeKeys: number;
  /** Staging writes the primary key once more. From this size of its intent on, that costs more than a second flush (T23). */
  readonly stagedBytes: number;
}

export const DEFAULT_COMMITS: CommitOptions = {
  limits: DEFAULT_CALL_LIMITS,
  batchCalls: 256,
  batchKeys: 1024,
  jointKeys: 4096,
  jointCommits: true,
  slowFlushUs: 5000,
  sharedKeys: 64,
  busy: { samples: 3, leastKeys: 8, calmSamples: 160 },
  gathering: { leastKeys: 8, waits: 6 },
  checkedKeys: 3,
  recordBytes: 16 << 10,
  largeKeys: 2048,
  stagedBytes: 64 << 10,
};

// ---- time (C31), in parts of `timeouts.requestMs`

/** A call begins no further attempt or run at this age. */
export const MOST_TIMEOUTS = 3;
/** The same for a call whose runs are too long for the event loop (C43). */
export const MOST_TIMEOUTS_OF_LONG_RUNS = 40;
/** Work that takes longer counts as progress, also without an answer of the replicas. */
export const LONG_WORK_SHARE = 1 / 10;
/** A write can wait for space for nearly so long. A staged attempt repeats an intent on a new stamp only while it has this much left. */
export const SHARE_FOR_WRITE = 3 / 4;
/** The expected time of a step. */
export const STEP_MS_PER_KEY = 1;
export const STEP_BYTES_PER_MS = 4096;
/** So many attempts that are large, or have long jobs, do not count towards the age of a call. */
export const FREE_LONG_ATTEMPTS = 6;

// ---- runs

/** A run on the event loop may compute as long as the reading of this many elements takes (C43). */
export const MAX_WORK = 2 ** 16;
/** From this run on, missed pages are loaded with their neighbours. Earlier runs descend the tree. */
export const READ_AHEAD_RUN = 8;
/** Keys or pages that are loaded one by one at a time. Nobody knows their sizes before. */
export const LOAD_PORTION = 128;
/** A run that is younger than this is not repeated for the sake of its expiry times (C30). */
export const FRESH_MS = 50;

// ---- conflicts (C11)

/** A call claims all its keys after it has lost, or has failed to confirm its reads, this often. */
export const MAX_LOSSES = 3;
/** A large attempt claims at most this many keys, because it has to renew each claim (T21). */
export const MAX_LARGE_CLAIMS = 256;

// ---- the way of a commit (G9)

/** The check of a key that was only read costs about this part of an intent and its resolution. */
export const READ_IN_CHANGES = 1 / 4;

export const BUSY = {
  /** A commit passes about four turns. If each waits this long, they cost as much as a second fsync. */
  waitUs: 2000,
  sampleTicks: 100,
  /** The load is light after so many commits in a row beside few open keys. */
  lightCommits: 16,
} as const;

// ---- commits

/** Other nodes leave a transaction alone for so many retry timeouts, plus the time that its size needs at this pace (T6). */
export const GRACE = { retryTimeouts: 4, keysPerMs: 4, bytesPerMs: 16 << 10 } as const;
/** After a conflict, a node places shares one after the other for this time (G7). */
export const IN_ORDER = { ticks: 1000 } as const;

/** A share that is not placed within this part of `timeouts.requestMs` is given up. Calls on other groups may share its batch (C56). */
export const SHARE_FOR_PLACING = 1 / 4;
/** A hidden primary key loses its last record when it was not used for one or two times this long (G4). */
export const IDLE_PRIMARY_TICKS = 200;

/** The GETs of a batch without a run may find this much together (C54). */
export const MOST_SEEN_BYTES = 1 << 20;
/** A larger commit takes intents, because its groups would probably decline it after it has travelled (G1). */
export const MOST_BYTES_BY_SHARES = 1 << 20;

/**
 * Large writes gather at one host (H7). A share has waited if it takes more than `usualFactor` times as long as its decision.
 * It counts up to `mostFactor`, so that one stall is not enough. A node then sends `keys` keys, and gets `keysForMeeting` of them
 * back for each one that meets a call of another node. It stops `lastingTicks` after its last such call, or for `pauseTicks` when
 * the keys are used up. A batch of unrelated calls has at most `bytes` of arguments, and `oldBytes` of loaded values.
 */
export const GATHERING = {
  usualFactor: 2,
  mostFactor: 6,
  keys: 2048,
  keysForMeeting: 256,
  lastingTicks: 10_000,
  pauseTicks: 2000,
  bytes: 256 << 10,
  oldBytes: 512 << 10,
} as const;

/** Calls without a common key share a commit up to this size. A larger one would meet more conflicts (C55, C56). */
export const SHARED_ROUND = { keys: 32, keysAcrossGroups: 128, bytes: 64 << 10 } as const;

/**
 * Calls wait for a wave for twice its usual time, but at least `leastTicks` and at most a part of `timeouts.requestMs`. Then they
 * wait for its callers, for a part of the usual time. `gain` is the weight of each wave in that time (C56).
 */
export const WAVE = { leastTicks: 2, longestShare: 1 / 30, lingerShare: 1 / 4, gain: 1 / 4 } as const;

/** Pages up to this size are written beside the intents, or in a joint commit. More would keep other writers waiting (C16). */
export const PAGE_BYTES_BESIDE = 1 << 20;
/** A read intent writes the value again. This much of it costs about as much as a further key. */
export const BYTES_PER_KEY = 8192;
/** A slow round trip or flush costs more time than this many times as many read intents (T18, T23). */
export const SLOW_FACTOR = 10;
/** Then the checked keys get read intents, which no collection disturbs. */
export const MAX_CHECK_ROUNDS = 4;
/** The shorter a round of checks, the fewer collections fall into it. */
export const CHECKED_AT_ONCE = 1024;
/** The intents of a usual batch all end at once. Otherwise the next batch of its node would overtake some, and lose (T14). */
export const RESOLVED_AT_ONCE = 1536;
/** Resolutions wait for the time of a commit, within these bounds (T19). */
export const RESOLUTION_WAIT_TICKS = { least: 4, most: 30 } as const;
/** A finished record waits for one or two times two retry timeouts, within these bounds (T5). */
export const RECORD_WAIT_TICKS = { least: 20, most: 400 } as const;
