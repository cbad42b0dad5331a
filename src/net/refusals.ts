/**
 * Limits reports about refused connections, because anybody can connect to a port. Reports are bounded per peer and
 * time window, and a peer's repeated refusal is reported once. The number of omitted reports is reported at the end of
 * a window.
 */
import { assert } from "../base/assert.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { ReplicaId } from "../paxos/ballot.ts";

type Report = (peer: ReplicaId | -1, reason: string) => void;

export class Refusals {
  readonly #report: Report;
  readonly #clock: Clock;
  readonly #bound: number;
  readonly #windowMs: number;
  /** Indexed by replica + 1; unauthenticated clients are at 0. */
  readonly #counts: number[] = [];
  readonly #last: string[] = [];
  #leftOut = 0;
  #timer: TimerHandle | null = null;

  constructor(report: Report, clock: Clock, bound: number, windowMs: number) {
    assert(bound >= 1, "at least one report in a window");
    this.#report = report;
    this.#clock = clock;
    this.#bound = bound;
    this.#windowMs = windowMs;
  }

  add(peer: ReplicaId | -1, reason: string): void {
    const at = peer + 1;
    if (peer !== -1 && this.#last[at] === reason) return;
    this.#last[at] = reason;
    this.#timer ??= this.#clock.after(this.#windowMs, () => this.#endWindow());
    const count = (this.#counts[at] ?? 0) + 1;
    this.#counts[at] = count;
    if (count > this.#bound) this.#leftOut++;
    else this.#report(peer, reason);
  }

  /** A connection with `peer` is open, so its next refusal is reported again. */
  forget(peer: ReplicaId): void {
    this.#last[peer + 1] = "";
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #endWindow(): void {
    this.#timer = null;
    this.#counts.length = 0;
    const leftOut = this.#leftOut;
    this.#leftOut = 0;
    if (leftOut > 0) this.#report(-1, `${leftOut} more refusals were not reported in detail`);
  }
}
