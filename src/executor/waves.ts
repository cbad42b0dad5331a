/**
 * Small calls commit in waves while they need several groups (C56). Such a commit has a high fixed cost, and calls that arrive
 * one by one would each pay it. So they wait for the wave before them, and then share their commits.
 */
import type { Clock, TimerHandle } from "../base/clock.js";
import type { Batch } from "./job.js";
import { WAVE } from "./tuning.js";

export class Waves {
  readonly #clock: Clock;
  readonly #longestTicks: number;
  readonly #onEnded: () => void;
  readonly #batches = new Set<Batch>();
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
    return this.#batches.size > 0;
  }

  /** A batch that is held up, by a conflict or by a failure, must not hold up the others for long. */
  add(batch: Batch): void {
    this.#batches.add(batch);
    if (this.#timer !== null) return;
    this.#beganTick = this.#clock.tick();
    const ticks = Math.min(Math.max(WAVE.leastTicks, 2 * this.#usualTicks), this.#longestTicks);
    this.#timer = this.#clock.after(Math.ceil(ticks), () => this.#end());
  }

  onReleased(batch: Batch): void {
    if (this.#batches.delete(batch) && this.#batches.size === 0) this.#end();
  }

  #end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#batches.clear();
    this.#usualTicks += (this.#clock.tick() - this.#beganTick - this.#usualTicks) * WAVE.gain;
    this.#onEnded();
  }
}
