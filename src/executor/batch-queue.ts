/**
 * Forms batches (C10). Each key has a queue of jobs, and belongs to at most one batch at a time. A job joins a batch when
 * it is the first in all its queues. All queues are in the order of arrival, so jobs never wait for each other in a cycle.
 */
import { assert } from "../base/assert.ts";
import type { Key } from "../base/key.ts";
import { TransientMap } from "../base/transient-map.ts";
import { areUnrelated, type Batch, haveSameGroups, type Job, type KeyQueue, NO_QUEUES } from "./job.ts";
import { MAX_BATCH_BYTES } from "./limits.ts";
import { LENGTH_BYTES } from "./transactions/hidden-keys.ts";
import { WINDOW } from "./transactions/host.ts";
import { type CommitOptions, GATHERING, SHARED_ROUND } from "./tuning.ts";

type Sizes = Pick<CommitOptions, "batchCalls" | "batchKeys" | "recordBytes">;

export class BatchQueue {
  readonly #queues = new TransientMap<Key, KeyQueue>();
  /** Jobs that may have become the first in all their queues. */
  #candidates = new Set<Job>();
  #postponed: Job[] = [];

  readonly #sizes: Sizes;
  readonly #hasSeveralGroups: () => boolean;

  constructor(sizes: Sizes, hasSeveralGroups: () => boolean) {
    this.#hasSeveralGroups = hasSeveralGroups;
    this.#sizes = sizes;
  }

  get hasCandidates(): boolean {
    return this.#candidates.size > 0;
  }

  /** A batch holds the key, or jobs wait for it. */
  has(key: Key): boolean {
    return this.#queues.has(key);
  }

  add(job: Job): void {
    job.queues = job.keys.map((key) => this.#enter(key, job));
    this.#candidates.add(job);
  }

  /** A job that returns gets its old place. */
  #enter(key: Key, job: Job): KeyQueue {
    const queue = this.#queues.get(key);
    if (queue === undefined) return this.#open(key, [job]);
    const { jobs } = queue;
    if ((jobs.at(-1)?.number ?? 0) < job.number) jobs.push(job);
    else
      jobs.splice(
        jobs.findIndex(({ number }) => number > job.number),
        0,
        job,
      );
    return queue;
  }

  /** The jobs that have waited for a wave can begin. */
  onWaveEnded(): void {
    this.#candidates = new Set([...this.#postponed, ...this.#candidates]);
    this.#postponed = [];
  }

  /** Removes and returns all batches that can begin. Small calls can share one without a common key (C55), or wait to do so (C56). */
  takeBatches(awaitsWave: ((job: Job) => boolean) | null): Batch[] {
    const candidates = this.#candidates;
    this.#candidates = new Set();
    const batches: Batch[] = [];
    const open: Batch[] = [];
    for (const job of candidates) {
      if (!this.#isNext(job, null)) continue;
      if (awaitsWave?.(job) === true) {
        this.#postponed.push(job);
        continue;
      }
      const shared = open.findLast(({ jobs: [first] }) => first !== undefined && areAlike(job, first));
      if (shared !== undefined && this.#mayShare(job, shared)) {
        job.isUnrelated = true;
        this.#gather(shared, [job], (next) => areAlike(next, job));
        continue;
      }
      const batch = this.#gather({ jobs: [], held: [], bytes: 0 }, [job], () => true);
      batches.push(batch);
      if (job.jointGroups !== null && batch.jobs.every((one) => areAlike(one, job))) open.push(batch);
    }
    return batches;
  }

  #mayShare(job: Job, batch: Batch): boolean {
    if (!fits(job, batch, this.#sizes)) return false;
    if (isGathered(job)) return keepsShares(job, batch, this.#sizes);
    const [keys, bytes] = [batch.held.length + job.keys.length, batch.bytes + (job.call.bytes ?? 0)];
    const mostKeys = this.#hasSeveralGroups() ? SHARED_ROUND.keysAcrossGroups : SHARED_ROUND.keys;
    return keys <= mostKeys && bytes <= SHARED_ROUND.bytes;
  }

  /** Adds the jobs that wait only for this batch, and returns them. A job that has lost needs claims of its own. */
  extend(batch: Batch): readonly Job[] {
    const { length } = batch.jobs;
    const next = new Set(batch.held.flatMap(({ jobs }) => jobs[0] ?? []));
    return this.#gather(batch, [...next], ({ losses }) => losses === 0).jobs.slice(length);
  }

  /** Gives the batch a key that no job has declared, unless another batch has it. The commit checks it either way. */
  hold(batch: Batch, key: Key): void {
    take(batch, this.#queues.get(key) ?? this.#open(key, []));
  }

  /** The batch is confirmed. The jobs behind it have waited until now (C31). */
  onServed({ held }: Batch, tick: number): void {
    for (const queue of held) queue.servedTick = tick;
  }

  /** When the work last made progress that the job waits for, directly or behind other jobs. */
  progressTickBefore(job: Job, tick: number): number {
    let progressTick = -Infinity;
    for (let waiting = job; !this.#isNext(waiting, null);) {
      const queue = this.#queues.get(waiting.keys[waiting.heldAt] as Key);
      const running = queue?.holder?.jobs.find(({ attempt }) => attempt !== null)?.attempt;
      progressTick = Math.max(progressTick, queue?.servedTick ?? -Infinity, running?.progressTickAt(tick) ?? -Infinity);
      const first = queue?.holder === null ? queue.jobs[0] : undefined;
      if (first === undefined || first.number >= waiting.number) return progressTick;
      waiting = first;
    }
    return Math.max(progressTick, this.#queues.get(job.keys[job.heldAt] as Key)?.servedTick ?? -Infinity);
  }

  release(batch: Batch): void {
    for (const queue of batch.held) {
      assert(queue.holder === batch, "a key belongs to one batch at a time (C10)");
      queue.holder = null;
      if (queue.jobs[0] === undefined) this.#queues.delete(queue.key);
      else this.#candidates.add(queue.jobs[0]);
    }
  }

  #gather(batch: Batch, next: Job[], mayJoin: (job: Job) => boolean): Batch {
    for (const job of next) {
      if (!this.#isNext(job, batch) || !fits(job, batch, this.#sizes) || !mayJoin(job)) continue;
      batch.jobs.push(job);
      batch.bytes += job.call.bytes ?? 0;
      for (const queue of job.queues) {
        take(batch, queue);
        const { jobs, servedTick } = queue;
        if (servedTick !== null) job.clock.onWait(servedTick);
        const first = jobs.shift();
        assert(first === job, "a job overtakes no other one on its keys (C10)");
        if (jobs[0] !== undefined && jobs[0] !== next.at(-1)) next.push(jobs[0]);
      }
      job.queues = NO_QUEUES;
    }
    return batch;
  }

  /** Begins with the queue that failed last, so that a job with many keys is usually refused at once. */
  #isNext(job: Job, batch: Batch | null): boolean {
    const { keys } = job;
    for (let checked = 0; checked < keys.length; checked++) {
      const queue = job.queues[job.heldAt];
      if (queue?.jobs[0] !== job || (queue.holder !== null && queue.holder !== batch)) return false;
      job.heldAt = (job.heldAt + 1) % keys.length;
    }
    return true;
  }

  #open(key: Key, jobs: Job[]): KeyQueue {
    const queue = { key, jobs, holder: null, servedTick: null };
    this.#queues.set(key, queue);
    return queue;
  }
}

/** Other calls like it would fit into its commit. */
export function isSmall({ jointGroups, keys, isAlone }: Job): boolean {
  return jointGroups !== null && !isAlone && keys.length <= SHARED_ROUND.keys;
}

/** It has come to this host in order to share a larger commit (H7). */
export function isGathered({ mayGather, isHot, jointGroups, isAlone }: Job): boolean {
  return mayGather && isHot && jointGroups !== null && !isAlone;
}

/**
 * A job that needs a run would make overwrites need one too. Those wait only briefly for a share, so they need only the same
 * deciding group (C56). Gathered jobs keep to themselves, because their commits are large (H7).
 */
function areAlike(a: Job, b: Job): boolean {
  if (isGathered(a) || isGathered(b)) return isGathered(a) && isGathered(b) && haveSameGroups(a, b);
  const overwrites = a.call.overwrites !== undefined;
  if (overwrites !== (b.call.overwrites !== undefined)) return false;
  return overwrites ? a.jointGroups?.at(-1) === b.jointGroups?.at(-1) : haveSameGroups(a, b);
}

function take(batch: Batch, queue: KeyQueue): void {
  if (queue.holder !== null) return;
  queue.holder = batch;
  batch.held.push(queue);
}

function fits(job: Job, batch: Batch, sizes: Sizes): boolean {
  const { call, isAlone, keys } = job;
  const { jobs, held, bytes } = batch;
  const [first] = jobs;
  if (first === undefined) return true;
  if (isAlone || first.isAlone || call.thread !== first.call.thread) return false;
  const hasRoom = held.length + keys.length <= sizes.batchKeys && bytes + (call.bytes ?? 0) <= MAX_BATCH_BYTES;
  if (!hasRoom || jobs.length >= sizes.batchCalls) return false;
  if (!isGathered(job)) return true;
  if (areUnrelated(jobs)) return keepsShares(job, batch, sizes);
  // Calls with a common key would otherwise take turns. That costs more than intents, as long as those are all placed at once.
  return held.length + keys.length <= WINDOW || hasRoomForNames(job, batch, sizes);
}

/** A commit beyond these sizes would take intents. */
function keepsShares(job: Job, batch: Batch, sizes: Sizes): boolean {
  return batch.bytes + (job.call.bytes ?? 0) <= GATHERING.bytes && hasRoomForNames(job, batch, sizes);
}

function hasRoomForNames({ keys }: Job, { held }: Batch, { recordBytes }: Sizes): boolean {
  let nameBytes = (held.length + keys.length) * LENGTH_BYTES;
  for (const { key } of held) nameBytes += key.length;
  for (const key of keys) nameBytes += key.length;
  return nameBytes <= recordBytes;
}
