/** Notices a real timer of a scenario. It fires at a virtual time that depends on the machine, so the seed would not repeat the run. */
import { AsyncLocalStorage, createHook } from "node:async_hooks";

export class RealTimerGuard {
  /** Not null once such a timer has fired. Its stack shows where the timer was set. */
  error: Error | null = null;
  readonly #scenario = new AsyncLocalStorage<true>();
  readonly #timers = new Map<number, Error>();
  readonly #hook = createHook({
    trackPromises: false,
    init: (id, type) => {
      if (type !== "Timeout" || this.#scenario.getStore() === undefined) return;
      this.#timers.set(id, new Error("the scenario uses a real timer, so its seed cannot repeat it; use sim.sleep()"));
    },
    before: (id) => {
      this.error ??= this.#timers.get(id) ?? null;
    },
  });

  run<T>(scenario: () => T): T {
    this.#hook.enable();
    return this.#scenario.run(true, scenario);
  }

  close(): void {
    this.#hook.disable();
  }
}
