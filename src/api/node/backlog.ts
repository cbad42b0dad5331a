/**
 * The library as one client of the node's entrance (C52). The calls of a burst, such as one `Promise.all` over a table, begin
 * in their order, and their time limits count from then. They are never shed: they wait for as long as the node completes others.
 */
import { getHeapStatistics } from "node:v8";
import { PlogError } from "../../base/plog-error.ts";
import type { Waiter } from "../../services/common/admission.ts";
import type { OnEnded } from "../../services/common/run-admitted.ts";
import type { EnteringCall, Entrance } from "../../services/monitoring/entrance.ts";

/** What a waiting call takes besides its key and values: promises, closures and suspended functions. */
const CALL_BYTES = 2048;
/** Further calls are rejected with BUSY. */
const MAX_WAITING_BYTES = getHeapStatistics().heap_size_limit / 2;

interface Waiting {
  readonly call: EnteringCall;
  readonly run: () => Promise<unknown>;
  resolve(result: unknown): void;
  readonly sinceTick: number;
  next: Waiting | null;
}

export class Backlog implements Waiter {
  readonly #entrance: Entrance;
  readonly #requestTicks: number;
  readonly #maxBytes: number;
  #first: Waiting | null = null;
  #last: Waiting | null = null;
  #bytes = 0;
  #servedTick = 0;

  constructor(entrance: Entrance, requestTicks: number, maxBytes = MAX_WAITING_BYTES) {
    this.#entrance = entrance;
    this.#requestTicks = requestTicks;
    this.#maxBytes = maxBytes;
  }

  /** `run` must not wait for a later call. If the node does not serve it, it rejects with a PlogError. */
  pass<T>(call: EnteringCall, run: () => Promise<T>): Promise<T> {
    const { admission, clock } = this.#entrance;
    if (this.#first === null && admission.admits(this, call.bytes)) return this.#begin(call, run);
    if (this.#bytes + sizeOf(call) > this.#maxBytes) {
      const text = `waiting calls take ${Math.round(this.#bytes / 2 ** 20)} MiB; await some before you make more`;
      return this.#reject(call, "BUSY", text);
    }
    this.#bytes += sizeOf(call);
    return new Promise((resolve) => {
      const waiting: Waiting = { call, run, resolve, sinceTick: clock.tick(), next: null };
      if (this.#last === null) this.#first = waiting;
      else this.#last.next = waiting;
      this.#last = waiting;
    });
  }

  onAdmitted(): void {
    while (this.#first !== null && this.#entrance.admission.admits(this, this.#first.call.bytes)) {
      const next = this.#remove(this.#first);
      next.resolve(this.#begin(next.call, next.run));
    }
  }

  /** It asks for a further turn. */
  expire(): void {
    this.onAdmitted();
  }

  #begin<T>(call: EnteringCall, run: () => Promise<T>): Promise<T> {
    return this.#entrance.begin(call, run, this.#onEnded);
  }

  readonly #onEnded: OnEnded = (failure) => {
    if (this.#first === null) return;
    const error = failure?.error;
    if (failure === null) this.#servedTick = this.#entrance.clock.tick();
    else if (error instanceof PlogError && (error.retryable || error.code === "UNKNOWN")) this.#refuseOverdue(error);
  };

  /** Without this, a node that serves nobody would spend a time limit on each part of the backlog. */
  #refuseOverdue(cause: PlogError): void {
    const dueTick = this.#entrance.clock.tick() - this.#requestTicks;
    const text = `the call was not begun, because those before it fail: ${cause.message}`;
    while (this.#first !== null && Math.max(this.#first.sinceTick, this.#servedTick) <= dueTick) {
      const next = this.#remove(this.#first);
      next.resolve(this.#reject(next.call, cause.retryable ? cause.code : "BUSY", text));
    }
  }

  #reject({ access }: EnteringCall, code: PlogError["code"], text: string): Promise<never> {
    const error = new PlogError(code, text, access === "write" ? "not-applied" : undefined);
    this.#entrance.count(error);
    return Promise.reject(error);
  }

  #remove(first: Waiting): Waiting {
    this.#first = first.next;
    if (first.next === null) this.#last = null;
    this.#bytes -= sizeOf(first.call);
    return first;
  }
}

function sizeOf({ keys, bytes = 0 }: EnteringCall): number {
  return CALL_BYTES + (keys[0]?.length ?? 0) + bytes;
}
