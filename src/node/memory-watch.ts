/** Measures the memory of a node periodically, and passes the verdict of storage/memory-limit.ts to its store (D37). */
import type { Clock, TimerHandle } from "../base/clock.ts";
import { judgeMemory, type MemoryUse, UNLIMITED_MEMORY } from "../storage/memory-limit.ts";
import type { Store } from "../storage/store.ts";

/** Measures the process, and names the limit that it has now. */
export type MachineMemory = () => MemoryUse & { readonly limitBytes: number };

/** The next measurement comes before a process that grows at this rate reaches a limit. */
const GROWTH_BYTES_PER_TICK = 2 ** 20;
const PAUSE_TICKS = { least: 50, most: 2000 } as const;

/** Measures for the first time at once. */
export function watchMemory(store: Store, clock: Clock, measure: MachineMemory): TimerHandle {
  let state = UNLIMITED_MEMORY;
  let timer: TimerHandle | undefined;
  const check = (): void => {
    const stats = store.stats();
    const { limitBytes, ...use } = measure();
    state = judgeMemory({ ...state, limitBytes }, use, stats);
    store.limitMemory(state);
    const engineLeft = state.engineLimitBytes - stats.indexBytes - stats.cache.bytes;
    const ticks = Math.floor(Math.min(engineLeft, state.keyLimitBytes - stats.keyBytes) / GROWTH_BYTES_PER_TICK);
    timer = clock.after(Math.min(PAUSE_TICKS.most, Math.max(PAUSE_TICKS.least, ticks)), check);
  };
  check();
  return { cancel: () => timer?.cancel() };
}
