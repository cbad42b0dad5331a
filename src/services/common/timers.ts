/** Waits and background timers on a Clock, so that the services also run on virtual time. */
import type { Clock, TimerHandle } from "../../base/clock.ts";

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.after(ms, resolve));
}

/** Lets the node handle its input. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.defer(resolve));
}

/** The same time, but the timers end with `closed`, and no longer keep the process alive. Nobody may wait for one of them. */
export function clockUntil(clock: Clock, closed: AbortSignal): Clock {
  const running = new Set<TimerHandle>();
  closed.addEventListener("abort", () => {
    for (const timer of running) timer.cancel();
  });
  return {
    tick: () => clock.tick(),
    microseconds: () => clock.microseconds(),
    wallMs: () => clock.wallMs(),
    defer: (run) => clock.defer(run),
    after(ticks, run) {
      const timer = clock.after(ticks, () => {
        running.delete(timer);
        run();
      });
      const cancel = (): void => {
        running.delete(timer);
        timer.cancel();
      };
      running.add(timer);
      if (closed.aborted) cancel();
      return { cancel };
    },
  };
}

const CHECK_MS = 2;

/** Resolves with false if `isMet` is still false at `endTick`. */
export async function waitUntil(clock: Clock, endTick: number, isMet: () => boolean): Promise<boolean> {
  while (!isMet()) {
    if (clock.tick() >= endTick) return false;
    await sleep(clock, CHECK_MS);
  }
  return true;
}
