/**
 * Jobs that wait for a change of their keys (C21, C22). A job is registered before its first run, so a change between
 * that run and its parking is not missed. A watcher says when a key may have changed without a report.
 * A few keys are also read each second, in turn, because a key can become unreadable without any change.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { Key } from "../base/key.ts";
import type { Job } from "./job.ts";
import type { Commits } from "./transactions/commits.ts";

const POLL_MS = 1000;
/** So the cost of idle jobs does not grow with their number. Without a watcher, all keys are read. */
const POLLED_KEYS = 32;
/**
 * Of the consumers that wait for a key to exist, this many are woken at first. Their number doubles while the key still
 * exists. So one element does not cost a run of every consumer.
 */
const FIRST_WOKEN = 4;

export interface KeyWaiter {
  /** The key may have changed. `version` is 0 if it is unknown. */
  check(key: Key, version: number): void;
}

/** Lets a waiter check its key after each change that no replica of this node reports. */
export interface KeyWatcher {
  add(key: Key, waiter: KeyWaiter): void;
  delete(key: Key, waiter: KeyWaiter): void;
}

/** A state of a key, without its value. */
export interface Sighting {
  readonly stamp: number;
  readonly exists: boolean;
}

interface Watched {
  /** In the order of arrival, each with what it saw of the key; null while it is not parked. */
  readonly jobs: Map<Job, Sighting | null>;
  newest: Sighting;
  quota: number;
  /** The jobs that were woken, and have neither ended nor been parked again. */
  readonly woken: Set<Job>;
  read: "none" | "pending" | "again";
}

export interface ParkingParts {
  readonly clock: Clock;
  readonly commits: Pick<Commits, "load">;
  readonly wake: (job: Job) => void;
}

export class Parking implements KeyWaiter {
  readonly #parts: ParkingParts;
  readonly #watched = new Map<Key, Watched>();
  readonly #keysOf = new Map<Job, Map<Key, Watched>>();
  readonly #parked = new Set<Job>();
  #watcher: KeyWatcher | null = null;
  #timer: TimerHandle | null = null;

  constructor(parts: ParkingParts) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#keysOf.size;
  }

  get jobs(): readonly Job[] {
    return [...this.#keysOf.keys()];
  }

  connect(watcher: KeyWatcher): void {
    this.#watcher = watcher;
    for (const key of this.#watched.keys()) watcher.add(key, this);
  }

  has(key: Key): boolean {
    return this.#watched.has(key);
  }

  isParked(job: Job): boolean {
    return this.#parked.has(job);
  }

  hasWoken(key: Key): boolean {
    return this.#watched.size > 0 && (this.#watched.get(key)?.woken.size ?? 0) > 0;
  }

  register(job: Job, keys: Iterable<Key>): void {
    const own = this.#keysOf.getOrInsertComputed(job, () => new Map<Key, Watched>());
    for (const key of keys) {
      const watched = this.#watched.get(key) ?? this.#watch(key);
      own.set(key, watched);
      watched.jobs.set(job, null);
    }
    this.#timer ??= this.#parts.clock.after(POLL_MS, () => this.#poll());
  }

  park(job: Job, seen: ReadonlyMap<Key, Sighting>): void {
    this.register(job, seen.keys());
    this.#parked.add(job);
    const own = this.#keysOf.get(job) ?? [];
    for (const [key, watched] of own) watched.jobs.set(job, seen.get(key) ?? null);
    if ([...own].some(([, { jobs, newest }]) => isOutdated(jobs.get(job) ?? null, newest))) this.#wake(job);
    else for (const [, watched] of own) this.#onReturned(job, watched);
  }

  remove(job: Job): void {
    const own = this.#keysOf.get(job) ?? [];
    this.#keysOf.delete(job);
    this.#parked.delete(job);
    for (const [, watched] of own) watched.jobs.delete(job);
    for (const [key, watched] of own) {
      if (watched.jobs.size > 0) this.#onReturned(job, watched);
      else if (this.#watched.delete(key)) this.#watcher?.delete(key, this);
    }
    if (this.#keysOf.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  /** The key has or had this state. */
  observe(key: Key, stamp: number, exists: boolean): void {
    const watched = this.#watched.size === 0 ? undefined : this.#watched.get(key);
    if (watched === undefined || stamp <= watched.newest.stamp) return;
    watched.newest = { stamp, exists };
    if (!exists) watched.quota = FIRST_WOKEN;
    this.#wakeOutdated(watched);
  }

  check(key: Key, version = 0): void {
    const watched = this.#watched.get(key);
    if (watched === undefined || (version > 0 && version <= watched.newest.stamp)) return;
    const isPending = watched.read !== "none";
    watched.read = isPending ? "again" : "pending";
    if (isPending) return;
    const before = watched.newest;
    this.#parts.commits.load([key], "strong", ([loaded]) => {
      const isOld = watched.read === "again";
      watched.read = "none";
      if (loaded?.status === "ok" && loaded.stamp >= before.stamp)
        this.observe(key, loaded.stamp, loaded.content !== null);
      else {
        // The jobs get the refusal themselves. Or the stamp has fallen, as after an accepted loss (P31).
        watched.newest = UNSEEN;
        for (const job of watched.jobs.keys()) this.#wake(job);
      }
      if (isOld) this.check(key);
    });
  }

  #watch(key: Key): Watched {
    const watched: Watched = { jobs: new Map(), newest: UNSEEN, quota: FIRST_WOKEN, woken: new Set(), read: "none" };
    this.#watched.set(key, watched);
    this.#watcher?.add(key, this);
    return watched;
  }

  #onReturned(job: Job, watched: Watched): void {
    if (watched.woken.delete(job) && watched.woken.size === 0) this.#wakeOutdated(watched);
  }

  #wakeOutdated(watched: Watched): void {
    let left = watched.quota;
    for (const [job, seen] of watched.jobs) {
      if (!isOutdated(seen, watched.newest)) continue;
      const isConsumer = seen?.exists === false && job.call.access === "write";
      if (!isConsumer || left-- > 0) this.#wake(job);
    }
    if (left < 0) watched.quota *= 2;
  }

  #wake(job: Job): void {
    if (!this.#parked.delete(job)) return;
    for (const { jobs, woken } of this.#keysOf.get(job)?.values() ?? []) {
      jobs.set(job, null);
      woken.add(job);
    }
    this.#parts.wake(job);
  }

  #poll(): void {
    this.#timer = this.#parts.clock.after(POLL_MS, () => this.#poll());
    const most = Math.min(this.#watched.size, this.#watcher === null ? Infinity : POLLED_KEYS);
    const oldest: [Key, Watched][] = [];
    for (const entry of this.#watched) if (oldest.push(entry) >= most) break;
    for (const [key, watched] of oldest) {
      this.#watched.delete(key);
      this.#watched.set(key, watched); // to the end of the order
      this.check(key);
    }
  }
}

const UNSEEN: Sighting = { stamp: -1, exists: false };

/** A key that was absent and is absent again gives a job the same result. */
function isOutdated(seen: Sighting | null, newest: Sighting): boolean {
  return seen !== null && newest.stamp > seen.stamp && (seen.exists || newest.exists);
}
