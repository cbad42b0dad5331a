// A clock on the global timers, which `vi.useFakeTimers` controls.
import type { Clock } from "../../src/base/clock.ts";

export const CLOCK: Clock = {
  tick: () => Date.now(),
  microseconds: () => performance.now() * 1000,
  wallMs: () => Date.now(),
  defer: (run) => void setImmediate(run),
  after(ticks, run) {
    const timer = setTimeout(run, ticks);
    return { cancel: () => clearTimeout(timer) };
  },
};
