/**
 * Time as a node sees it. In the modules below the server, only this file reads clocks and sets timers, so the
 * simulator can replace it. A tick is a millisecond of a monotonic clock. That clock also counts while the machine is
 * suspended, so that the deadlines of requests pass. The wall clock decides expiry and nothing else (P25).
 */
import { loadAddon } from "../storage/native/addon.js";

export interface TimerHandle {
  cancel(): void;
}

export interface Clock {
  /** Monotonic milliseconds, an integer from 1. */
  tick(): number;
  /** Monotonic microseconds, for measurements. */
  microseconds(): number;
  /** Wall clock in ms since 1970. */
  wallMs(): number;
  /** Runs `run` at the end of the turn: after all input of this poll of the event loop was delivered. */
  defer(run: () => void): void;
  /** Runs `run` once after about `ticks`. */
  after(ticks: number, run: () => void): TimerHandle;
}

/** Returns the engine's clock, or that of Node.js if the engine is missing. */
function findClock(): () => number {
  try {
    const addon = loadAddon();
    if ("elapsedMicroseconds" in addon) return () => addon.elapsedMicroseconds();
  } catch {
    // Opening the store reports the same error.
  }
  return () => performance.now() * 1000;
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
