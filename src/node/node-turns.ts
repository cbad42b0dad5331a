/**
 * The clock of a node, which gives all its parts one common turn. Everything that they have deferred runs in one callback
 * of the event loop. So what its groups and its router send to one connection leaves with one system call.
 */
import type { Clock, TimerHandle } from "../base/clock.ts";

export class NodeTurns implements Clock {
  readonly pausedTicks: Clock["pausedTicks"];
  readonly #clock: Clock;
  #deferred: (() => void)[] = [];
  readonly #last: (() => void)[] = [];
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.pausedTicks = clock.pausedTicks;
  }

  tick(): number {
    return this.#clock.tick();
  }

  microseconds(): number {
    return this.#clock.microseconds();
  }

  wallMs(): number {
    return this.#clock.wallMs();
  }

  after(ticks: number, run: () => void): TimerHandle {
    return this.#clock.after(ticks, run);
  }

  defer(run: () => void): void {
    this.#deferred.push(run);
    this.#schedule();
  }

  /** Runs `run` after all deferred callbacks of the present turn. Between turns, that is the next one. */
  readonly atTurnEnd = (run: () => void): void => {
    this.#last.push(run);
    this.#schedule();
  };

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(this.#run);
  }

  readonly #run = (): void => {
    const due = this.#deferred;
    this.#deferred = [];
    let at = 0;
    try {
      while (at < due.length) due[at++]?.();
      while (this.#last.length > 0) this.#last.shift()?.();
    } finally {
      // A program may survive an exception of its own callback. The other callbacks must still run then.
      if (at < due.length) this.#deferred = due.slice(at).concat(this.#deferred);
      this.#isScheduled = false;
      if (this.#deferred.length + this.#last.length > 0) this.#schedule();
    }
  };
}
