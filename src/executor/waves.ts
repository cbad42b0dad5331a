/**
 * Small calls commit in waves while they need other groups (C56). Such a commit has a high fixed cost, and calls that arrive
 * one by one would each pay it. So they wait for the wave before them, and briefly for its callers to come back.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { Batch } from "./job.ts";
import { WAVE } from "./tuning.ts";

export class Waves {
  readonly #clock: Clock;
  readonly #longestTicks: number;
  readonly #onEnded: () => void;
  /** Those of the present wave that have not ended. */
  readonly #batches = new Set<Batch>();
  /** The calls of the present wave, less those that have arrived since it began to answer. */
  #awaited = 0;
  #beganTick = 0;
  /** A moving average of the times of waves. */
  #usualTicks = 0;
  #timer: TimerHandle | null = null;

  constructor(clock: Clock, requestTicks: number, onEnded: () => void) {
    this.#clock = clock;
    this.#longestTicks = requestTicks * WAVE.longestShare;
    this.#onEnded = onEnded;
  }

  get isUnderWay(): boolean {
    return this.#timer !== null;
  }

  /** A batch that is held up, by a conflict or by a failure, must not hold up the others for long. */
  add(batch: Batch): void {
    this.#batches.add(batch);
    if (this.#timer !== null) return;
    this.#beganTick = this.#clock.tick();
    this.#endAfter(Math.min(Math.max(WAVE.leastTicks, 2 * this.#usualTicks), this.#longestTicks));
  }

  onReleased(batch: Batch): void {
    if (!this.#batches.delete(batch)) return;
    this.#awaited += batch.jobs.length;
    if (this.#batches.size > 0) return;
    this.#measure();
    this.#endAfter(this.#usualTicks * WAVE.lingerShare);
  }

  /** A small call has arrived. */
  onCall(): void {
    if (this.#awaited > 0 && --this.#awaited === 0 && this.#batches.size === 0) this.#end();
  }

  #measure(): void {
    this.#usualTicks += (this.#clock.tick() - this.#beganTick - this.#usualTicks) * WAVE.gain;
  }

  #endAfter(ticks: number): void {
    this.#timer?.cancel();
    this.#timer = this.#clock.after(Math.ceil(ticks), () => this.#end());
  }

  #end(): void {
    if (this.#batches.size > 0) this.#measure();
    this.#timer?.cancel();
    this.#timer = null;
    this.#batches.clear();
    this.#awaited = 0;
    this.#onEnded();
  }
}
