/**
 * The clock of a node that shares its thread with a program. Its ticks pause while the event loop is blocked, so no time limit
 * ends because the program has computed, or stood at a breakpoint. Microseconds go on: the cluster's time follows them (P25).
 */
import type { Clock, TimerHandle } from "../base/clock.ts";

/** The interval of the timer that proves that the loop runs. A stall costs one and a half intervals at most. */
const WATCH_TICKS = 100;
const LEAST_WATCHES_PER_REQUEST = 10;

export class EmbeddedClock implements Clock {
  readonly #real: Clock;
  readonly #watchTicks: number;
  #watch: TimerHandle | null = null;
  /** The real tick at which a pause begins, unless the timer fires before. */
  #pausesAt = Infinity;
  /** The sum of the pauses that have ended. */
  #pausedTicks = 0;

  constructor(real: Clock, requestTicks: number) {
    this.#real = real;
    this.#watchTicks = Math.min(WATCH_TICKS, Math.ceil(requestTicks / LEAST_WATCHES_PER_REQUEST));
    this.#onWatch();
  }

  readonly #onWatch = (): void => {
    const tick = this.#real.tick();
    this.#pausedTicks += Math.max(0, tick - this.#pausesAt);
    this.#pausesAt = tick + Math.ceil(1.5 * this.#watchTicks);
    this.#watch = this.#real.after(this.#watchTicks, this.#onWatch);
  };

  /** From now on the clock never pauses, and does not keep the process alive. */
  close(): void {
    this.#watch?.cancel();
    this.#pausesAt = Infinity;
  }

  readonly pausedTicks = (): number => this.#pausedTicks + Math.max(0, this.#real.tick() - this.#pausesAt);

  tick(): number {
    return Math.min(this.#real.tick(), this.#pausesAt) - this.#pausedTicks;
  }

  microseconds(): number {
    return this.#real.microseconds();
  }

  wallMs(): number {
    return this.#real.wallMs();
  }

  defer(run: () => void): void {
    this.#real.defer(run);
  }

  after(ticks: number, run: () => void): TimerHandle {
    const dueTick = this.tick() + ticks;
    const onTimer = (): void => {
      const leftTicks = dueTick - this.tick();
      // Timers of Node.js can also be one tick early without a pause.
      if (leftTicks > 1) timer = this.#real.after(leftTicks, onTimer);
      else run();
    };
    let timer = this.#real.after(ticks, onTimer);
    return { cancel: () => timer.cancel() };
  }
}

/** The same clock for a part that counts its time limits in microseconds: these pause too. */
export function pausingMicroseconds(clock: Clock): Clock {
  return {
    tick: () => clock.tick(),
    microseconds: () => clock.tick() * 1000,
    wallMs: () => clock.wallMs(),
    defer: (run) => clock.defer(run),
    after: (ticks, run) => clock.after(ticks, run),
  };
}
