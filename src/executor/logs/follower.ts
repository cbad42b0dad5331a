/**
 * Keeps a database current with many logs. It decides which log takes the next step (delivery.ts), and holds nothing for
 * a log at rest. Three things cause a visit of a log:
 * - a hint, which is a report of a change. Hints are quick, but can be lost;
 * - the scan, which lists all logs again and again, at a limited rate;
 * - a strong read, which no limit delays.
 */
import type { TimerHandle } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import type { CallFailure, CallOutcome } from "../call.ts";
import { Delivery, type DeliveryParts, type Progress } from "./delivery.ts";
import { type Done, ok } from "./log-calls.ts";

export interface ListedLogs {
  readonly keys: readonly Key[];
  /** 0 after the last page. */
  readonly next: number;
}

export interface FollowerParts extends DeliveryParts {
  /** Lists a page of the followed keys; the first cursor is 0. Null: the page is not available now. */
  readonly list: (cursor: number, done: (page: ListedLogs | null) => void) => void;
  readonly entriesPerSecond: number;
  readonly logsPerSecond: number;
  /** The pause between two scans. */
  readonly rescanMs: number;
}

interface Reader {
  /** The end of the log after the reader's arrival. Null: not read yet. */
  target: number | null;
  readonly done: Done<number>;
}

interface Visit {
  readers: Reader[];
  /** The log may have changed since the step began. */
  isHinted: boolean;
}

const MAX_BACKGROUND_STEPS = 16;
const MAX_STEP_ENTRIES = 4096;
/** With this many logs in the queue, hints are dropped. With twice as many, the scan waits. */
const MAX_QUEUED = 10_000;
const SCAN_STEP_MS = 100;
/** A step that the cluster has failed keeps its place this long, so an outage causes few calls. */
const RETRY_MS = 100;

const CLOSED: CallFailure = { status: "not-applied", code: "FAILED", message: "the state machine was closed" };

export class Follower {
  readonly #parts: FollowerParts;
  readonly #delivery: Delivery;
  /** The logs with a step under way. None of them is in the queue. */
  readonly #visits = new Map<Key, Visit>();
  readonly #queue = new Set<Key>();
  #backgroundSteps = 0;
  /** When the rate allows the next step in the background. */
  #nextTick = 0;
  #rateTimer: TimerHandle | null = null;
  #scanTimer: TimerHandle | null = null;
  #isClosed = false;

  constructor(parts: FollowerParts) {
    this.#parts = parts;
    this.#delivery = new Delivery(parts);
    this.#scanAfter(0, () => this.#list(0));
  }

  /** The log may have changed. */
  hint(key: Key): void {
    if (this.#queue.size < MAX_QUEUED) this.#enqueue(key);
  }

  /** Reports the applied index, once the database has every entry that was appended before this call. */
  sync(key: Key, done: Done<number>): void {
    const reader = { target: null, done };
    const visit = this.#visits.get(key);
    if (this.#isClosed) done(CLOSED);
    else if (visit === undefined) this.#step(key, [reader]);
    else visit.readers.push(reader);
  }

  /** No further step begins. */
  close(): void {
    this.#isClosed = true;
    this.#rateTimer?.cancel();
    this.#scanTimer?.cancel();
    for (const { readers } of this.#visits.values()) for (const { done } of readers.splice(0)) done(CLOSED);
  }

  #enqueue(key: Key): void {
    const visit = this.#visits.get(key);
    if (visit === undefined) this.#queue.add(key);
    else visit.isHinted = true;
    this.#beginSteps();
  }

  #beginSteps(): void {
    const { clock } = this.#parts;
    for (const key of this.#queue) {
      if (this.#isClosed || this.#rateTimer !== null || this.#backgroundSteps >= MAX_BACKGROUND_STEPS) return;
      const delay = Math.floor(this.#nextTick - clock.tick());
      if (delay <= 0) this.#step(key, []);
      else this.#rateTimer = clock.after(delay, this.#onRateTimer);
    }
  }

  readonly #onRateTimer = (): void => {
    this.#rateTimer = null;
    this.#beginSteps();
  };

  readonly #freePlace = (): void => {
    this.#backgroundSteps--;
    this.#beginSteps();
  };

  #step(key: Key, readers: readonly Reader[]): void {
    const { clock, entriesPerSecond } = this.#parts;
    const visit = { readers: [...readers], isHinted: false };
    const isBackground = readers.length === 0;
    const beganTick = clock.tick();
    this.#queue.delete(key);
    this.#visits.set(key, visit);
    if (isBackground) this.#backgroundSteps++;
    const share = isBackground ? Math.ceil(entriesPerSecond / MAX_BACKGROUND_STEPS) : Infinity;
    this.#delivery.step(key, Math.min(MAX_STEP_ENTRIES, share), (outcome) => {
      if (this.#isClosed) return;
      if (outcome.status === "ok") {
        const { last, cost } = outcome.result;
        // Readers that arrived during the step get no target from it: its read may be older than they are.
        for (const reader of readers) reader.target ??= last;
        if (isBackground) this.#nextTick = Math.max(this.#nextTick, beganTick) + (1000 * cost) / entriesPerSecond;
      }
      this.#endStep(key, visit, outcome);
      if (!isBackground) this.#beginSteps();
      else if (isFromCluster(outcome)) clock.after(RETRY_MS, this.#freePlace);
      else this.#freePlace();
    });
  }

  /** After an error of the application, the log waits for its next hint or scan. */
  #endStep(key: Key, { readers, isHinted }: Visit, outcome: CallOutcome<Progress>): void {
    this.#visits.delete(key);
    if (outcome.status !== "ok") {
      if (isFromCluster(outcome)) this.#parts.clock.after(RETRY_MS, () => this.hint(key));
      this.#parts.onFailure(key, outcome);
      for (const { done } of readers) done(outcome);
      return;
    }
    const { applied, last } = outcome.result;
    const isServed = ({ target }: Reader): boolean => target !== null && target <= applied;
    const [served, waiting] = [readers.filter(isServed), readers.filter((reader) => !isServed(reader))];
    if (waiting.length > 0) this.#step(key, waiting);
    else if (isHinted || applied !== last) this.#queue.add(key);
    for (const { done } of served) done(ok(applied));
  }

  #list(cursor: number): void {
    this.#parts.list(cursor, (page) => {
      if (page === null) this.#scanAfter(SCAN_STEP_MS, () => this.#list(cursor));
      else this.#scan(page, 0);
    });
  }

  #scan(page: ListedLogs, from: number): void {
    const { logsPerSecond, rescanMs } = this.#parts;
    const count = this.#queue.size < 2 * MAX_QUEUED ? Math.ceil((logsPerSecond * SCAN_STEP_MS) / 1000) : 0;
    const keys = page.keys.slice(from, from + count);
    for (const key of keys) this.#enqueue(key);
    const delayMs = Math.max(SCAN_STEP_MS, Math.ceil((1000 * keys.length) / logsPerSecond));
    if (from + count < page.keys.length) this.#scanAfter(delayMs, () => this.#scan(page, from + count));
    else this.#scanAfter(page.next === 0 ? Math.max(delayMs, rescanMs) : delayMs, () => this.#list(page.next));
  }

  #scanAfter(delayMs: number, run: () => void): void {
    if (!this.#isClosed) this.#scanTimer = this.#parts.clock.after(delayMs, run);
  }
}

function isFromCluster({ status }: CallOutcome): boolean {
  return status === "not-applied" || status === "unknown";
}
