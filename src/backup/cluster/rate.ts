/** Limits a transfer to a number of bytes per second. Several readers share one limit. */
import { elapsedMs, sleep } from "../../storage/real-timers.ts";

/** Time without transfers counts as credit for later transfers, up to this much. */
const SAVED_MS = 200;

export class Rate {
  readonly #bytesPerSecond: number;
  #nextMs = elapsedMs();

  /** 0 = no limit. */
  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond;
  }

  /** Called after a transfer; resolves when the next one may begin. */
  async took(bytes: number, signal?: AbortSignal): Promise<void> {
    if (this.#bytesPerSecond === 0) return;
    const nowMs = elapsedMs();
    this.#nextMs = Math.max(this.#nextMs, nowMs - SAVED_MS) + (bytes * 1000) / this.#bytesPerSecond;
    if (this.#nextMs > nowMs) await sleep(this.#nextMs - nowMs, signal);
  }
}
