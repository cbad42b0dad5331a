/** The keys of the transactions that have recently lost a conflict at this node (C58). */
import type { Clock } from "../../../base/clock.ts";
import { Generations } from "../../../base/generations.ts";
import type { Key } from "../../../base/key.ts";

const MEMORY_MS = 2000;
/** Two generations of so many keys are kept. */
const GENERATION_KEYS = 8192;

export class RecentConflicts {
  readonly #clock: Clock;
  readonly #untilTicks = new Generations<Key, number>();
  #lastUntilTick = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(keys: readonly Key[]): void {
    this.#lastUntilTick = this.#clock.tick() + MEMORY_MS;
    for (const key of keys) {
      if (this.#untilTicks.youngSize >= GENERATION_KEYS) this.#untilTicks.age();
      this.#untilTicks.set(key, this.#lastUntilTick);
    }
  }

  hasAny(keys: readonly Key[]): boolean {
    const tick = this.#clock.tick();
    return tick < this.#lastUntilTick && keys.some((key) => tick < (this.#untilTicks.get(key) ?? 0));
  }
}
