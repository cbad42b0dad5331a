/**
 * Tells whether a node may still act on its copy of a setting (C53). A strong read of the setting is a lease, which counts
 * from the start of the read. A change that some node has not confirmed is acknowledged only when all earlier leases have ended.
 */
import type { Clock, TimerHandle } from "../../base/clock.js";

export const LEASE_MS = 2000;
/** What a change waits for. The rest allows for clocks of different speeds. */
export const LEASE_OVER_MS = 1.25 * LEASE_MS;
const RENEW_MS = LEASE_MS / 4;
const RETRY_MS = 50;

/** "asking": a read will tell soon. "refused": that has failed. */
export type Doubt = "asking" | "refused";

export interface LeaseHost {
  readonly clock: Clock;
  /** Reads the setting, and adopts it before it calls `done`. */
  read(done: (hasSucceeded: boolean) => void): void;
  /** `doubt` has changed, other than by the passing of time. */
  onChange(): void;
}

export class Lease {
  readonly #host: LeaseHost;
  /** When the last successful read began. The monotonic clock can stand still while a machine is suspended. */
  #since = { us: -Infinity, wallMs: -Infinity };
  #timer: TimerHandle | null = null;
  #isKept = false;
  #isReading = false;
  #isRefused = false;
  #isAwaited = false;

  constructor(host: LeaseHost) {
    this.#host = host;
  }

  /** Only a lease that is kept is renewed. */
  keep(isKept: boolean): void {
    const begins = isKept && !this.#isKept;
    this.#isKept = isKept;
    if (begins) this.#renew();
    else if (!isKept) this.#timer?.cancel();
  }

  /** Null: each change that has been acknowledged is in the copy. */
  get doubt(): Doubt | null {
    if (this.isValid()) return null;
    this.#isAwaited = true;
    if (this.#isRefused) return "refused";
    this.#renew();
    return "asking";
  }

  isValid(): boolean {
    const [{ clock }, { us, wallMs }] = [this.#host, this.#since];
    return clock.microseconds() - us < 1000 * LEASE_MS && clock.wallMs() - wallMs < LEASE_MS;
  }

  #renew(): void {
    if (this.#isReading) return;
    const { clock } = this.#host;
    const [since, wasValid] = [{ us: clock.microseconds(), wallMs: clock.wallMs() }, this.isValid()];
    this.#timer?.cancel();
    this.#isReading = true;
    this.#host.read((hasSucceeded) => {
      this.#isReading = false;
      if (hasSucceeded) this.#since = since;
      const [isValid, wasRefused] = [this.isValid(), this.#isRefused];
      // A read that began under the lease may have failed only because this node stood still.
      this.#isRefused = !isValid && !wasValid;
      const hasNews = this.#isRefused ? !wasRefused : this.#isAwaited && (isValid || !this.#isKept);
      if (isValid) this.#isAwaited = false;
      if (this.#isKept) this.#timer = clock.after(hasSucceeded && isValid ? RENEW_MS : RETRY_MS, () => this.#renew());
      if (hasNews) this.#host.onChange();
    });
  }
}
