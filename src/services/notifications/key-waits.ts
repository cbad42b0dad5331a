/**
 * Waits until a key has another version than the one the caller saw last. The answer is the result of a strong read.
 * Intermediate versions are not reported. A caller can continue at any node, because only the version is needed.
 *
 * The key is read when this node learns of a change, when it may have missed one (watched-keys.ts), and when the key's
 * deadline passes.
 */
import type { Key } from "../../base/key.ts";
import type { KeyWaiter, KeyWatcher } from "../../executor/parking.ts";
import type { ServedKeys } from "../../replica/service.ts";
import type { ReplySink } from "../../values/keys.ts";
import { NO_EXPIRY, type ReadOutcome } from "../../values/operation.ts";
import type { TimerHandle, Clock } from "../../base/clock.ts";
import { ExpiringKeys } from "../common/expiring-keys.ts";

/** Most waits at one node. */
const MAX_WAITS = 100_000;
/** After a gap, all keys are read. Further ones wait. */
const MAX_READS = 1024;
/** Waits that nobody wants any more are dropped this often. */
const SWEEP_MS = 10_000;

type Answer = Extract<ReadOutcome, { status: "ok" }>;

/** Null: the key did not change in time. */
export type WaitOutcome = ReadOutcome | null;

export interface Wait {
  readonly key: Key;
  /** The version that the caller saw last; 0 = the key did not exist. */
  readonly version: number;
  readonly untilMs: number;
  readonly isWanted: () => boolean;
  readonly done: (outcome: WaitOutcome) => void;
}

/** A key with waits. It has at most one read at a time. */
interface Watched {
  readonly key: Key;
  readonly waits: Set<Wait>;
  /**
   * The waits that the present read may answer; null = no read. A wait that was added later may have seen a newer
   * version than this read returns.
   */
  reading: ReadonlySet<Wait> | null;
  /** Read again when the present read ends. */
  readAgain: boolean;
  timer: TimerHandle | null;
}

export class KeyWaits implements ReplySink, KeyWaiter {
  readonly #service: ServedKeys;
  readonly #clock: Clock;
  readonly #byKey = new Map<Key, Watched>();
  readonly #reads = new Map<number, Watched>();
  readonly #unread = new Set<Watched>();
  readonly #expiring: ExpiringKeys;
  #watcher: KeyWatcher | null = null;
  #sweepTimer: TimerHandle | null = null;
  #waiting = 0;
  #lastTag = 0;

  constructor(service: ServedKeys, clock: Clock) {
    this.#clock = clock;
    this.#service = service;
    this.#expiring = new ExpiringKeys(
      clock,
      () => service.now().wallMs,
      (key) => this.check(key, 0),
    );
  }

  get waiting(): number {
    return this.#waiting;
  }

  get isFull(): boolean {
    return this.#waiting >= MAX_WAITS;
  }

  /**
   * Calls `done` once, later: with the result of a strong read if the version differs from `version`, with a refusal if
   * the read fails, or with null after `timeoutMs`. When `isWanted` returns false, the wait is dropped without a call.
   */
  add(
    key: Key,
    version: number,
    timeoutMs: number,
    isWanted: () => boolean,
    done: (outcome: WaitOutcome) => void,
  ): Wait {
    const wait: Wait = { key, version, untilMs: this.#clock.microseconds() / 1000 + timeoutMs, isWanted, done };
    let watched = this.#byKey.get(key);
    if (watched === undefined) {
      watched = { key, waits: new Set(), reading: null, readAgain: false, timer: null };
      this.#byKey.set(key, watched);
      this.#watcher?.add(key, this);
    }
    watched.waits.add(wait);
    this.#waiting++;
    this.#sweepTimer ??= this.#clock.after(SWEEP_MS, this.#sweep);
    this.#read(watched);
    return wait;
  }

  /** Like `add`, as a promise without a timeout. Null: `signal` or `close` ended the wait. */
  changed(key: Key, version: number, signal?: AbortSignal): Promise<WaitOutcome> {
    return new Promise((resolve) => {
      const abort = (): void => this.#finish(wait, null);
      const isWanted = (): boolean => signal?.aborted !== true;
      const wait = this.add(key, version, Number.POSITIVE_INFINITY, isWanted, (outcome) => {
        signal?.removeEventListener("abort", abort);
        resolve(outcome);
      });
      signal?.addEventListener("abort", abort, { once: true });
    });
  }

  /** A simulated node has a new watcher after each start. */
  connect(watcher: KeyWatcher): void {
    this.#watcher = watcher;
    for (const key of this.#byKey.keys()) watcher.add(key, this);
  }

  /** Called by the node during a turn. A read that begins here runs in the next turn. */
  onChange(key: Key, version: number, live: boolean): void {
    const watched = this.#byKey.size === 0 ? undefined : this.#byKey.get(key);
    if (watched === undefined) return;
    const present = live ? version : 0;
    if ([...watched.waits].some((wait) => wait.version !== present)) this.#read(watched);
  }

  check(key: Key, version: number): void {
    const watched = this.#byKey.get(key);
    if (watched === undefined) return;
    if (version === 0 || [...watched.waits].some((wait) => wait.version !== version)) this.#read(watched);
  }

  /** Reads all keys now. A read that is under way may wait for a majority that is gone, so it no longer counts. */
  readAll(): void {
    this.#reads.clear();
    for (const watched of this.#byKey.values()) watched.reading = null;
    for (const watched of [...this.#byKey.values()]) this.#read(watched);
  }

  onRead(tag: number, outcome: ReadOutcome): void {
    const watched = this.#reads.get(tag);
    this.#reads.delete(tag);
    if (watched === undefined) return;
    for (const next of this.#unread) {
      if (this.#reads.size >= MAX_READS) break;
      this.#read(next);
    }
    const waits = watched.reading ?? new Set();
    watched.reading = null;
    const nowMs = this.#clock.microseconds() / 1000;
    const shared = { ...outcome }; // a copy cannot end the loan of the value, which all waits need (byte-pool.ts)
    for (const wait of waits) {
      if (!wait.isWanted()) this.#end(wait);
      else if (outcome.status === "refused" || versionOf(outcome) !== wait.version) this.#finish(wait, shared);
      else if (nowMs >= wait.untilMs) this.#finish(wait, null);
    }
    if (this.#byKey.get(watched.key) !== watched) return;
    if (watched.readAgain || outcome.status === "refused") this.#read(watched);
    else this.#scheduleRead(watched, outcome);
  }

  onWrite(): void {
    // This class never writes.
  }

  /** Ends all waits with null. */
  close(): void {
    for (const { waits } of [...this.#byKey.values()]) for (const wait of [...waits]) this.#finish(wait, null);
  }

  #read(watched: Watched): void {
    if (watched.reading !== null) {
      watched.readAgain = true;
      return;
    }
    watched.timer?.cancel();
    watched.timer = null;
    if (this.#reads.size >= MAX_READS) {
      this.#unread.add(watched);
      return;
    }
    this.#unread.delete(watched);
    watched.reading = new Set(watched.waits);
    watched.readAgain = false;
    const tag = ++this.#lastTag;
    this.#reads.set(tag, watched);
    this.#service.read(watched.key, this, tag);
  }

  /** Schedules the next read: at the first timeout, or at the key's deadline. */
  #scheduleRead(watched: Watched, { found, expiryMs }: Answer): void {
    this.#expiring.set(watched.key, found ? expiryMs : NO_EXPIRY);
    let firstMs = Infinity;
    for (const { untilMs } of watched.waits) firstMs = Math.min(firstMs, untilMs);
    if (firstMs === Infinity) return;
    const delayMs = Math.max(1, firstMs - this.#clock.microseconds() / 1000);
    watched.timer = this.#clock.after(delayMs, () => this.#read(watched));
  }

  readonly #sweep = (): void => {
    this.#sweepTimer = this.#clock.after(SWEEP_MS, this.#sweep);
    for (const { waits } of this.#byKey.values()) for (const wait of waits) if (!wait.isWanted()) this.#end(wait);
  };

  #finish(wait: Wait, outcome: WaitOutcome): void {
    if (this.#end(wait)) wait.done(outcome);
  }

  /** Removes a wait. False: it was removed before. */
  #end(wait: Wait): boolean {
    const watched = this.#byKey.get(wait.key);
    if (watched?.waits.delete(wait) !== true) return false;
    this.#waiting--;
    if (watched.waits.size > 0) return true;
    watched.timer?.cancel();
    this.#byKey.delete(wait.key);
    this.#unread.delete(watched);
    this.#expiring.set(wait.key, NO_EXPIRY);
    this.#watcher?.delete(wait.key, this);
    if (this.#waiting > 0) return true;
    this.#sweepTimer?.cancel();
    this.#sweepTimer = null;
    return true;
  }
}

function versionOf({ found, version }: Answer): number {
  return found ? version : 0;
}
