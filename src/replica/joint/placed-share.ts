/** A share at its coordinator, from the moment when it can no longer abort by itself. It waits for the word of its origin (G3, G5). */
import type { Clock } from "../../base/clock.ts";
import type { Verdict } from "../../codec/joint.ts";
import type { ShareEnd } from "../../values/joint-request.ts";

export class PlacedShare {
  readonly #clock: Clock;
  readonly #propose: (verdict: Verdict) => void;
  #end: ShareEnd | null = null;
  #done: ((end: ShareEnd) => void) | null = null;

  /** `propose` asks the register. */
  constructor(clock: Clock, propose: (verdict: Verdict) => void) {
    this.#clock = clock;
    this.#propose = propose;
  }

  /** See EndShare. */
  end(isCommitted: boolean, done: (end: ShareEnd) => void): void {
    this.#done = done;
    if (this.#end === null) this.#propose(isCommitted ? "commit" : "abort");
    else this.#report();
  }

  /** The verdict can come before the word, because no hold waits for another group. */
  onEnd(end: ShareEnd): void {
    this.#end ??= end;
    this.#report();
  }

  #report(): void {
    const [end, done] = [this.#end, this.#done];
    this.#done = null;
    if (end !== null && done !== null) this.#clock.defer(() => done(end));
  }
}
