/** Bounds the attempts of a node that have tasks, and so the memory of tasks. Further ones wait in order. */

const MAX_ATTEMPTS = 8;

export class TaskSlots {
  /** Each belongs to a call, which bounds their number. */
  readonly #waiting: (() => void)[] = [];
  #taken = 0;

  /** `begin` may be called at once. */
  take(begin: () => void): void {
    if (this.#taken++ < MAX_ATTEMPTS) begin();
    else this.#waiting.push(begin);
  }

  release(): void {
    this.#taken--;
    this.#waiting.shift()?.();
  }
}
