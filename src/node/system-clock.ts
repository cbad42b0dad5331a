/** The clocks and timers of a real process. */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { loadAddon } from "../storage/native/addon.ts";
import { clearTimeout, elapsedMs, setImmediate, setTimeout } from "../storage/real-timers.ts";

/** Returns the engine's clock, or that of Node.js if the engine is missing. */
function findClock(): () => number {
  try {
    const addon = loadAddon();
    if ("elapsedMicroseconds" in addon) return () => addon.elapsedMicroseconds();
  } catch {
    // Opening the store reports the same error.
  }
  return () => elapsedMs() * 1000;
}

export class SystemClock implements Clock {
  readonly #elapsed = findClock();
  readonly #start = this.#elapsed();

  tick(): number {
    return Math.floor(this.microseconds() / 1000) + 1;
  }

  microseconds(): number {
    return Math.floor(this.#elapsed() - this.#start);
  }

  wallMs(): number {
    return Date.now();
  }

  defer(run: () => void): void {
    setImmediate(run);
  }

  after(ticks: number, run: () => void): TimerHandle {
    const timer = setTimeout(run, ticks);
    return {
      cancel: () => clearTimeout(timer),
    };
  }
}
