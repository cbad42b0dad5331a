/**
 * Gives snapshots and commits a moment at which no write is under way. The engine's threads apply writes at any time,
 * so such work first waits for the submitted writes, and new ones wait meanwhile. Without such work the gate is open,
 * and costs nothing.
 */
import type { CallBatch } from "./call-batch.ts";

/** If it returns a promise, nothing else passes until that has resolved. */
type Passage = () => Promise<void> | undefined;

export class WriteGate {
  readonly #turn: CallBatch;
  readonly #moments: (() => void)[] = [];
  readonly #writes: Passage[] = [];
  readonly #sections: (() => Promise<void>)[] = [];
  #isShut = false;
  #epoch = 0;

  constructor(turn: CallBatch) {
    this.#turn = turn;
  }

  get isShut(): boolean {
    return this.#isShut;
  }

  /** Rises when a section that is waiting may no longer follow all writes that are called from now on. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Shuts the gate, and calls `write` when it may pass, in the order of these calls. */
  hold(write: Passage): void {
    this.#writes.push(write);
    this.#shut();
  }

  /** True if `write` is waiting for the next round, and no write is behind it. */
  isLastHeld(write: Passage): boolean {
    return this.#writes.at(-1) === write;
  }

  /** Calls `run`, possibly at once, when no write is under way, and before any later write passes. */
  atRest(run: () => void): void {
    if (!this.#isShut && this.#turn.isSettled) run();
    else {
      this.#moments.push(run);
      this.#shut();
    }
  }

  /** Calls `run` when all earlier writes have passed. No other write passes until it ends. It awaits `turn.settled`. */
  exclusive<T>(run: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#sections.push(() => run().then(resolve, reject));
      this.#shut();
    });
  }

  #shut(): void {
    if (this.#isShut) return;
    this.#isShut = true;
    void this.#turn.keepOpen(() => this.#work());
  }

  /** Each round serves all waiting moments and writes, so that they share their flushes, and then one section. */
  async #work(): Promise<void> {
    while (this.#moments.length + this.#writes.length + this.#sections.length > 0) {
      await this.#turn.settled();
      for (const run of this.#moments.splice(0)) run();
      const section = this.#sections.shift();
      for (const write of this.#writes.splice(0)) {
        const passing = write();
        if (passing === undefined) continue;
        this.#epoch++;
        await passing;
      }
      await section?.();
    }
    this.#isShut = false;
  }
}
