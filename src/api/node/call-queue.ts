/**
 * Holds the calls of a burst, such as one `Promise.all` over a table, and begins them in their order as earlier ones end. The
 * time limit of a call counts from then. So a call waits for as long as the node completes others.
 */
import { getHeapStatistics } from "node:v8";
import type { Clock } from "../../base/clock.js";
import { PlogError, type WriteDoubt } from "../../base/plog-error.js";
import type { Vitals } from "../../services/monitoring/vitals.js";
import { PROBLEM_CODES } from "../errors.js";

export interface QueueLimits {
  /** Calls that have begun and not ended. */
  readonly running: number;
  /** Memory of the calls that wait. Further ones are rejected with BUSY. */
  readonly waitingBytes: number;
}

/** What a waiting call takes besides its key and value: promises, closures and suspended functions. */
const CALL_BYTES = 2048;
const LIMITS: QueueLimits = { running: 4096, waitingBytes: getHeapStatistics().heap_size_limit / 2 };

interface Waiting {
  readonly run: () => Promise<unknown>;
  resolve(result: unknown): void;
  readonly doubt: WriteDoubt | undefined;
  readonly bytes: number;
  readonly sinceTick: number;
  next: Waiting | null;
}

export class CallQueue {
  /** Calls that were rejected with BUSY, by the queue or by the node. */
  refusedBusy = 0;
  readonly #failures = { refused: 0, unknown: 0 };
  #vitals: Vitals | null = null;
  readonly #clock: Clock;
  readonly #requestTicks: number;
  readonly #limits: QueueLimits;
  #first: Waiting | null = null;
  #last: Waiting | null = null;
  #waitingBytes = 0;
  #running = 0;
  #servedTick = 0;

  constructor(clock: Clock, requestTicks: number, limits = LIMITS) {
    this.#clock = clock;
    this.#requestTicks = requestTicks;
    this.#limits = limits;
  }

  /** Adds the latencies and failures of the calls to what the node reports. */
  reportTo(vitals: Vitals): void {
    const { countClients, countFailures } = (this.#vitals = vitals);
    vitals.countClients = () => {
      const ofPorts = countClients();
      return { ...ofPorts, refusedBusy: ofPorts.refusedBusy + this.refusedBusy };
    };
    vitals.countFailures = () => {
      const { refused, unknown } = countFailures();
      return { refused: refused + this.#failures.refused, unknown: unknown + this.#failures.unknown };
    };
  }

  /** `run` must not wait for a later call. If the node does not serve it, it rejects with a PlogError. */
  pass<T>(doubt: WriteDoubt | undefined, dataBytes: number, run: () => Promise<T>): Promise<T> {
    if (this.#first === null && this.#running < this.#limits.running) return this.#run(run, doubt);
    const bytes = CALL_BYTES + dataBytes;
    if (this.#waitingBytes + bytes > this.#limits.waitingBytes) {
      const text = `waiting calls take ${Math.round(this.#waitingBytes / 2 ** 20)} MiB; await some before you make more`;
      return this.#reject(new PlogError("BUSY", text, doubt));
    }
    this.#waitingBytes += bytes;
    return new Promise((resolve) => {
      const call: Waiting = { run, resolve, doubt, bytes, sinceTick: this.#clock.tick(), next: null };
      if (this.#last === null) this.#first = call;
      else this.#last.next = call;
      this.#last = call;
    });
  }

  async #run<T>(run: () => Promise<T>, doubt: WriteDoubt | undefined): Promise<T> {
    const sinceUs = this.#clock.microseconds();
    this.#running++;
    try {
      // A `run` that throws must end later too, or a queue of such calls would overflow the stack.
      const result = await new Promise<T>((resolve) => resolve(run()));
      if (this.#first !== null) this.#servedTick = this.#clock.tick();
      return result;
    } catch (error) {
      if (error instanceof PlogError && (error.retryable || error.code === "UNKNOWN")) this.#refuseOverdue(error);
      if (error instanceof PlogError) this.#count(error);
      throw error;
    } finally {
      this.#running--;
      this.#vitals?.[doubt === undefined ? "readLatency" : "writeLatency"].record(this.#clock.microseconds() - sinceUs);
      const next = this.#first;
      if (next !== null) this.#remove(next).resolve(this.#run(next.run, next.doubt));
    }
  }

  /** Without this, a node that serves nobody would spend a time limit on each part of the queue. */
  #refuseOverdue(cause: PlogError): void {
    const dueTick = this.#clock.tick() - this.#requestTicks;
    const text = `the call was not begun, because those before it fail: ${cause.message}`;
    while (this.#first !== null && Math.max(this.#first.sinceTick, this.#servedTick) <= dueTick) {
      const call = this.#remove(this.#first);
      call.resolve(this.#reject(new PlogError(cause.retryable ? cause.code : "BUSY", text, call.doubt)));
    }
  }

  #reject(error: PlogError): Promise<never> {
    this.#count(error);
    return Promise.reject(error);
  }

  #count({ code }: PlogError): void {
    if (code === "BUSY") this.refusedBusy++;
    if (code === "UNKNOWN") this.#failures.unknown++;
    else if (PROBLEM_CODES.some((one) => one === code)) this.#failures.refused++;
  }

  #remove(first: Waiting): Waiting {
    this.#first = first.next;
    if (first.next === null) this.#last = null;
    this.#waitingBytes -= first.bytes;
    return first;
  }
}
