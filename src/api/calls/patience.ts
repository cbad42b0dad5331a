/** Ends the waits of a transaction at its time limit, or when its signal is aborted. */
import type { Clock } from "../../base/clock.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { TransactionLimits } from "./backend.ts";
import { onAbort } from "./signals.ts";

const DEFAULT_TIMEOUT_MS = 10_000;
/** Timers cannot be longer than 2^31 ms. */
const LONGEST_TIMER_MS = 2 ** 30;

export class Patience {
  readonly #clock: Clock;
  readonly #limits: TransactionLimits;
  #sinceTick: number;

  constructor(clock: Clock, limits: TransactionLimits) {
    this.#clock = clock;
    this.#limits = limits;
    this.#sinceTick = clock.tick();
  }

  get ageMs(): number {
    return Math.floor(this.#clock.tick() - this.#sinceTick);
  }

  /** What is left of a limit that the caller has given. */
  get leftMs(): number | undefined {
    const { timeoutMs } = this.#limits;
    return timeoutMs === undefined ? undefined : Math.max(0, timeoutMs - this.ageMs);
  }

  /** This time does not count against the default limit, which is for conflicts. */
  excuse(ms: number): void {
    if (this.#limits.timeoutMs === undefined) this.#sinceTick += Math.max(0, ms);
  }

  /** Throws BUSY if no further run may begin. */
  check(): void {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = this.#limits;
    if (signal?.aborted === true || this.ageMs > timeoutMs) throw this.#error();
  }

  /** Rejects with BUSY before `awaited` has settled, if a limit of the caller says so. */
  async wait<T>(awaited: Promise<T>): Promise<T> {
    const { signal } = this.#limits;
    const { leftMs = Infinity } = this;
    if (signal === undefined && leftMs > LONGEST_TIMER_MS) return awaited;
    const ended = Promise.withResolvers<never>();
    const end = (): void => ended.reject(this.#error());
    const timer = leftMs > LONGEST_TIMER_MS ? null : this.#clock.after(Math.ceil(leftMs) + 1, end);
    const unlisten = signal && onAbort(signal, end);
    if (signal?.aborted === true) end();
    try {
      return await Promise.race([ended.promise, awaited]);
    } finally {
      timer?.cancel();
      unlisten?.();
    }
  }

  #error(): PlogError {
    const { timeoutMs = DEFAULT_TIMEOUT_MS, signal } = this.#limits;
    const text =
      signal?.aborted === true
        ? "the transaction was aborted"
        : `other writers have changed or held the keys of the transaction for ${timeoutMs} ms`;
    return new PlogError("BUSY", text, "not-applied");
  }
}
