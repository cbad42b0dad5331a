/** A call inside the executor, with what its earlier attempts have shown. */
import type { TimerHandle } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { Call, CallHandle, CallOutcome } from "./call.ts";
import { JobClock } from "./deadlines.ts";
import type { Guest } from "./hosts/guest.ts";

const NO_KEYS: readonly Key[] = [];
export const NO_QUEUES: readonly KeyQueue[] = [];

/** The places of a job in batch-queue.ts. */
export interface Batch {
  readonly jobs: Job[];
  /** The queues that it holds. */
  readonly held: KeyQueue[];
  bytes: number;
}

export interface KeyQueue {
  readonly key: Key;
  readonly jobs: Job[];
  holder: Batch | null;
  /** When a batch with this key was last confirmed. */
  servedTick: number | null;
}

/** What is being done for a job. */
export interface Errand {
  /** When that last made progress (C31). */
  progressTickAt(tick: number): number;
  /** What an overdue job gets. Null: it must wait for the end. */
  outcomeAtDeadline(tick: number): CallOutcome | null;
}

export class Job implements CallHandle {
  readonly call: Call;
  readonly done: (outcome: CallOutcome) => void;
  /** Rises in the order of arrival. */
  readonly number: number;
  clock: JobClock;
  /** The keys to load: the declared ones, and those that its last run used. */
  keys: readonly Key[] = NO_KEYS;
  /** While it waits in them, the queues of its keys. */
  queues: readonly KeyQueue[] = NO_QUEUES;
  /** If the call can share a commit with unrelated ones, the groups of its keys in rising order (C54, C55). */
  jointGroups: readonly number[] | null = null;
  /** It has joined its present batch without a common key. */
  isUnrelated = false;
  /** False after a batch with unrelated calls would have made it, or them, depend on keys of others (C57). */
  mayShareCommit = true;
  /** The index of the queue that held it back last. */
  heldAt = 0;
  /** The keys on which it has lost, which the next attempt claims (C11). */
  contested: readonly Key[] = NO_KEYS;
  losses = 0;
  /** A key of one of its lists has changed before the commit (L11). */
  hasLostList = false;
  /** A batch with this job failed as a whole, or its call has spans. */
  isAlone: boolean;
  stopsAtMiss = false;
  /** It has met a limit of runs, so even its short jobs become tasks (C41). */
  prefersTasks = false;
  /** Its attempts that were large, or had long jobs. */
  longAttempts = 0;
  /** The last result, if it was not final. */
  provisional: CallOutcome | null = null;
  timer: TimerHandle | null = null;
  isCancelled = false;
  isWithdrawn = false;
  /** It has its outcome. If that came from its deadline, a queue or an attempt may still hold the job. */
  isOver = false;
  /** An attempt took so long that a value which it wrote would have expired before its commit (C30). */
  wasOutdated = false;
  /** Set if the call is that of another node. */
  guest: Guest | null = null;
  /** If its node falls sick, that tries once to send it to a host (S3). */
  mayBeHandedOver = false;
  /** Others use its keys too. So it queues with them, even if it only reads. */
  isHot = false;
  /** It overwrites many keys in several groups, where writes are slow. At a host, it shares its commit with others of its kind (H7). */
  mayGather = false;
  /** Its present attempt, or its trip to a host. */
  attempt: Errand | null = null;
  readonly #onCancel: (job: Job) => void;

  constructor(call: Call, done: Job["done"], number: number, tick: number, onCancel: (job: Job) => void) {
    this.call = call;
    this.done = done;
    this.isAlone = call.spans !== undefined;
    this.number = number;
    this.clock = new JobClock(tick);
    this.#onCancel = onCancel;
    this.expect(NO_KEYS);
  }

  get isWaiting(): boolean {
    return this.provisional !== null;
  }

  cancel(): void {
    this.isCancelled = true;
    this.#onCancel(this);
  }

  withdraw(): void {
    this.isWithdrawn = true;
  }

  /** The next run will probably use these keys. The job must not be in a queue. */
  expect(used: readonly Key[]): void {
    const { keys, hasDistinctKeys } = this.call;
    this.keys =
      used.length === 0 && (keys.length <= 1 || hasDistinctKeys === true) ? keys : [...new Set(keys.concat(used))];
    this.heldAt = 0;
  }
}

export function areUnrelated(jobs: readonly Job[]): boolean {
  return jobs.some(({ isUnrelated }) => isUnrelated);
}

export function haveSameGroups({ jointGroups: a }: Job, { jointGroups: b }: Job): boolean {
  return a?.length === b?.length && (a ?? []).every((group, at) => group === b?.[at]);
}
