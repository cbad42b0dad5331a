/**
 * Bounds the operations that are at the node at once, and lets clients beyond the bound wait for their turn. With a
 * fixed bound, a node that is slower than its clients has a queue so long that every request in it misses its deadline.
 * When requests wait too long, the bound therefore follows the node's throughput. It becomes the recent throughput
 * times the time that a request may spend in the queue (Little's law). More operations at once can raise the
 * throughput, because one flush serves many writes; then the bound rises again.
 *
 * Clients take turns in the order in which they began to wait (round robin), a few operations each. So a client with
 * one command waits for one short turn of each other client, however many commands they have pipelined. They wait for
 * as long as the node serves others, unless the overload does not end.
 */
import { type Clock, every, type TimerHandle } from "../../base/clock.ts";
import {
  CHECK_MS,
  Flow,
  type FlowOptions,
  type FlowReport,
  GAIN,
  LATE_SHARE,
  LEAST_BOUND,
  LOOP_SHARE_US,
  OPERATIONS_PER_TURN,
  QUEUE_SHARE,
  GROWTH,
  USUAL_BOUND,
} from "./flow.ts";

/** A connection or request that waits for its turn. */
export interface Waiter {
  /** The node can take more operations: begins them synchronously, while `admits` returns true. */
  onAdmitted(): void;
  /** No turn came within a request's timeout, and the node serves nobody or sheds load. */
  expire(): void;
}

interface Place {
  /** See `admits`. */
  bytes: number | null;
  readonly sinceUs: number;
}

export interface AdmissionOptions extends FlowOptions {
  /** The highest bound. */
  readonly most: number;
  /** Bound for the bytes of values at the node. */
  readonly maxBytes?: number;
  readonly clock: Clock;
  /** See Platform. By default it is that of Node.js. */
  readonly soon?: (run: () => void) => void;
}

export class Admission {
  /** Operations at the node. */
  inFlight = 0;
  bound: number;
  readonly flow: Flow;
  readonly #options: AdmissionOptions;
  readonly #usual: number;
  readonly #maxBytes: number;
  /** Bytes of values on their way to the node. */
  #bytes = 0;
  /** A client in the queue waits for memory. No value passes it, or a large one would wait forever. */
  #lacksBytes = false;
  /** In the order of their turns. */
  readonly #waiting = new Map<Waiter, Place>();
  #turnOf: Waiter | null = null;
  #turnLeft = 0;
  #isScheduled = false;
  #timer: TimerHandle | null = null;
  #startBound: number;
  #completed = 0;
  #peak = 0;
  #adaptedUs = 0;
  /** An operation has succeeded since the last check, and when a check last found that. */
  #hasServed = false;
  #servedUs = -Infinity;

  constructor(options: AdmissionOptions) {
    const { most, maxBytes } = options;
    this.#options = options;
    this.#usual = Math.min(most, USUAL_BOUND);
    this.#maxBytes = maxBytes ?? Number.POSITIVE_INFINITY;
    this.bound = this.#usual;
    this.#startBound = options.first ?? Infinity;
    this.flow = new Flow(options, this.#waiting);
  }

  get inFlightBytes(): number {
    return this.#bytes;
  }

  /** Clients that wait for a turn. */
  get waiting(): number {
    return this.#waiting.size;
  }

  report(): FlowReport {
    return this.flow.report(this.#options.clock.microseconds());
  }

  /** True while `waiter` uses its turn. */
  hasTurn(waiter: Waiter): boolean {
    return this.#turnOf === waiter;
  }

  isWaiting(waiter: Waiter): boolean {
    return this.#waiting.size > 0 && this.#waiting.has(waiter);
  }

  /**
   * Returns true if `waiter` may begin one more operation with `bytes` of values. Otherwise it is queued until
   * `onAdmitted` or `expire` is called. Null: its values are counted already. Then it passes clients that wait for memory,
   * which only it may be able to free.
   */
  admits(waiter: Waiter, bytes: number | null = 0): boolean {
    const isNext = this.#turnOf === waiter ? this.#turnLeft > 0 : this.#waiting.size === 0;
    if (isNext && this.#hasRoom() && this.hasMemory(bytes ?? 0)) return true;
    const place = this.#waiting.get(waiter);
    if (place === undefined) this.#enqueue(waiter, bytes);
    else if (bytes === null) place.bytes = null;
    if (bytes === null && this.#hasRoom()) this.#schedule();
    return false;
  }

  #enqueue(waiter: Waiter, bytes: number | null): void {
    const { clock } = this.#options;
    const sinceUs = clock.microseconds();
    if (this.#timer === null) this.#hasServed = false;
    this.#timer ??= every(clock, CHECK_MS, this.#expire);
    this.flow.onWaiting(this.#waiting.set(waiter, { bytes, sinceUs }).size, sinceUs);
  }

  leave(waiter: Waiter): void {
    if (this.#waiting.delete(waiter)) this.#schedule();
  }

  begin(operations = 1): void {
    this.inFlight += operations;
    this.#turnLeft -= operations;
    // One call on many keys leaves room for others.
    if (operations >= this.#startBound) this.#startBound = operations + OPERATIONS_PER_TURN;
    if (this.inFlight > this.#peak) this.#peak = this.inFlight;
  }

  end(operations = 1): void {
    this.inFlight -= operations;
    this.#completed += operations;
    this.#startBound += operations * GROWTH;
    this.#schedule();
  }

  addBytes(bytes: number): void {
    this.#bytes += bytes;
  }

  removeBytes(bytes: number): void {
    this.#bytes -= bytes;
    this.#schedule();
  }

  /** While no other values are in flight, a value of any size is admitted. So no value waits forever. */
  hasMemory(bytes: number): boolean {
    if (bytes === 0 || this.#bytes === 0) return true;
    return this.#bytes + bytes <= this.#maxBytes && !(this.#lacksBytes && this.#waiting.size > 0);
  }

  #hasRoom(): boolean {
    return this.inFlight < this.bound && this.inFlight < this.#startBound;
  }

  /**
   * Gives turns to the waiting clients after the present callback. So one round of turns follows all outcomes that the
   * node reports together.
   */
  #schedule(): void {
    if (this.#isScheduled || this.#waiting.size === 0) return;
    this.#isScheduled = true;
    if (this.#options.soon === undefined) process.nextTick(this.#giveTurns);
    else this.#options.soon(this.#giveTurns);
  }

  readonly #giveTurns = (): void => {
    const startUs = this.#options.clock.microseconds();
    this.adapt(startUs);
    this.#lacksBytes = false;
    for (const [waiter, { bytes }] of this.#waiting) {
      this.#lacksBytes ||= !this.hasMemory(bytes ?? 0);
      if (!this.#hasRoom()) break;
      if (this.#lacksBytes && bytes !== null) continue;
      if (this.#options.clock.microseconds() - startUs > LOOP_SHARE_US) {
        this.#options.clock.defer(this.#giveTurns);
        return;
      }
      this.#waiting.delete(waiter);
      this.#turnOf = waiter;
      this.#turnLeft = OPERATIONS_PER_TURN;
      waiter.onAdmitted();
      this.#turnOf = null;
    }
    this.#isScheduled = false;
  };

  onServed(): void {
    this.#hasServed = true;
  }

  /**
   * An operation that began at this time has failed. If it has used up its whole time, the next ones probably will too. So
   * clients that have waited behind it are refused now, and not after a second timeout (C31).
   */
  onFailed(sinceUs: number): void {
    const { clock, requestMs } = this.#options;
    if (clock.microseconds() - sinceUs >= requestMs * 1000 * (1 - LATE_SHARE)) this.#expire(requestMs * LATE_SHARE);
  }

  readonly #expire = (afterMs = this.#options.requestMs): void => {
    const nowUs = this.#options.clock.microseconds();
    if (this.#hasServed) this.#servedUs = nowUs;
    this.#hasServed = false;
    const oldestUs = nowUs - afterMs * 1000;
    for (const [waiter, { sinceUs }] of this.#waiting) {
      if (sinceUs > oldestUs || !this.flow.shedsOverdue(this.#servedUs > oldestUs, nowUs)) break;
      this.#waiting.delete(waiter);
      waiter.expire();
    }
    this.#schedule();
    if (this.#waiting.size > 0 || this.#timer === null) return;
    this.#timer.cancel();
    this.#timer = null;
  };

  /** Lets the bound follow the throughput. Called before each batch of commands. */
  adapt(nowUs: number): void {
    const passedMs = (nowUs - this.#adaptedUs) / 1000;
    if (passedMs < CHECK_MS) return;
    const { most, requestMs } = this.#options;
    // A few outcomes say little about the throughput.
    if (this.inFlight > 0 && this.#completed < LEAST_BOUND / 2 && passedMs < requestMs * LATE_SHARE) return;
    const perTimeout = (this.#completed * requestMs) / passedMs;
    // Below the usual bound only if that makes commands late. With slow disks or distant peers, it would save no time.
    const timely = Math.max(LEAST_BOUND, perTimeout * LATE_SHARE);
    const least = this.#peak < timely ? this.#usual : Math.min(this.#usual, timely);
    const bound = this.bound + (perTimeout * QUEUE_SHARE - this.bound) * GAIN;
    this.bound = Math.min(most, Math.round(Math.max(least, bound)));
    this.#adaptedUs = nowUs;
    this.#completed = 0;
    this.#peak = this.inFlight;
  }
}
