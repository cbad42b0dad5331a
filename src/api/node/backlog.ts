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
const NOT_BEGUN = "the call was not begun, because those before it fail: ";

/** The calls before a waiting one end with `cause`. None of them has succeeded since `servedTick`. */
export interface Trouble {
  readonly cause: PlogError;
  readonly servedTick: number;
}

/** Ends the wait of a call outside the queue. */
export type Resume = (trouble: Trouble | null) => void;

/** True if the calls behind one with this error would probably end the same way. */
export function isTrouble(error: unknown): error is PlogError {
  return error instanceof PlogError && (error.retryable || error.code === "UNKNOWN");
}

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
    if (!this.hasRoomFor(call)) return this.refuse(call);
    this.#bytes += sizeOf(call);
    return new Promise((resolve) => {
      const waiting: Waiting = { call, run, resolve, sinceTick: clock.tick(), next: null };
      if (this.#last === null) this.#first = waiting;
      else this.#last.next = waiting;
      this.#last = waiting;
    });
  }

  hasRoomFor(call: EnteringCall): boolean {
    return this.#bytes + sizeOf(call) <= this.#maxBytes;
  }

  /** For a call that has no room. */
  refuse(call: EnteringCall): Promise<never> {
    const text = `waiting calls take ${Math.round(this.#bytes / 2 ** 20)} MiB; await some before you make more`;
    return this.#reject(call, "BUSY", text);
  }

  /** Lets a call that has room wait in another line, under the same limits of memory and time. */
  waitIn<T>(line: Resume[], call: EnteringCall, run: () => Promise<T>): Promise<T> {
    const sinceTick = this.tick();
    this.#bytes += sizeOf(call);
    return new Promise((resolve) =>
      line.push((trouble) => {
        this.#bytes -= sizeOf(call);
        const isOverdue = trouble !== null && this.#isOverdue(sinceTick, trouble.servedTick);
        resolve(isOverdue ? this.#rejectBehind(call, trouble.cause) : Promise.try(run));
      }),
    );
  }

  tick(): number {
    return this.#entrance.clock.tick();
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
    if (failure === null) this.#servedTick = this.tick();
    else if (isTrouble(error)) this.#refuseOverdue(error);
  };

  /** Without this, a node that serves nobody would spend a time limit on each part of the backlog. */
  #refuseOverdue(cause: PlogError): void {
    while (this.#first !== null && this.#isOverdue(this.#first.sinceTick, this.#servedTick)) {
      const next = this.#remove(this.#first);
      next.resolve(this.#rejectBehind(next.call, cause));
    }
  }

  #isOverdue(sinceTick: number, servedTick: number): boolean {
    return Math.max(sinceTick, servedTick) <= this.tick() - this.#requestTicks;
  }

  #rejectBehind(call: EnteringCall, { retryable, code, message }: PlogError): Promise<never> {
    return this.#reject(call, retryable ? code : "BUSY", message.startsWith(NOT_BEGUN) ? message : NOT_BEGUN + message);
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
