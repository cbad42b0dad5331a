/**
 * Tells whether a node may still act on its copy of a setting (C53). A strong read of the setting is a lease, which counts
 * from the start of the read. A change that some node has not confirmed is acknowledged only when all earlier leases have ended.
 */
import type { Clock, TimerHandle } from "../../base/clock.ts";

export const LEASE_MS = 2000;
/** What a change waits for. The rest allows for clocks of different speeds. */
export const LEASE_OVER_MS = 1.25 * LEASE_MS;
const RENEW_MS = LEASE_MS / 4;
const RETRY_MS = 50;

/** "asking": a read will tell soon. "refused": none has succeeded in time. */
export type Doubt = "asking" | "refused";

export interface LeaseHost {
  readonly clock: Clock;
  /** So long, clients wait for a lease. */
  readonly patienceMs: number;
  readonly isCutOff: () => boolean;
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
  #check: TimerHandle | null = null;
  #isKept = false;
  #isReading = false;
  /** The node has been cut off since its last lease. */
  #wasCutOff = false;
  /** Null while the lease is valid, or nobody has noticed its end. */
  #doubt: Doubt | null = null;

  constructor(host: LeaseHost) {
    this.#host = host;
  }

  /** Only a lease that is kept is renewed. */
  keep(isKept: boolean): void {
    const begins = isKept && !this.#isKept;
    this.#isKept = isKept;
    if (begins && this.#doubt === "refused") this.#doubt = null;
    if (begins) this.#renew();
    else if (!isKept) this.#timer?.cancel();
  }

  /** Null: each change that has been acknowledged is in the copy. */
  get doubt(): Doubt | null {
    if (this.isValid()) return null;
    // A node that has found its peers again can get an answer now.
    if (this.#doubt === "refused" && this.#wasCutOff && !this.#host.isCutOff()) this.#doubt = null;
    if (this.#doubt === null) {
      this.#wasCutOff = false;
      this.#doubt = "asking";
      this.#await(this.#host.clock.tick() + this.#host.patienceMs);
    }
    return this.#doubt;
  }

  /** Asks until the lease is valid. A read can fail only because this node has stood still, so no single one decides. */
  #await(untilTick: number): void {
    const host = this.#host;
    this.#renew();
    this.#check = host.clock.after(RETRY_MS, () => {
      if (this.#isKept && !host.isCutOff() && host.clock.tick() < untilTick) this.#await(untilTick);
      else this.#change("refused");
    });
  }

  #change(doubt: Doubt | null): void {
    this.#wasCutOff = doubt === "refused" && this.#host.isCutOff();
    if (doubt === this.#doubt) return;
    this.#check?.cancel();
    this.#doubt = doubt;
    this.#host.onChange();
  }

  isValid(): boolean {
    const [{ clock }, { us, wallMs }] = [this.#host, this.#since];
    return clock.microseconds() - us < 1000 * LEASE_MS && clock.wallMs() - wallMs < LEASE_MS;
  }

  #renew(): void {
    if (this.#isReading) return;
    const { clock } = this.#host;
    const since = { us: clock.microseconds(), wallMs: clock.wallMs() };
    this.#timer?.cancel();
    this.#isReading = true;
    this.#host.read((hasSucceeded) => {
      this.#isReading = false;
      if (hasSucceeded) this.#since = since;
      else this.#wasCutOff ||= this.#host.isCutOff();
      if (this.#isKept)
        this.#timer = clock.after(hasSucceeded && this.isValid() ? RENEW_MS : RETRY_MS, () => this.#renew());
      if (this.isValid()) this.#change(null);
    });
  }
}
