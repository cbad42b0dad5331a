/** Something that happens once, and the steps that wait for it. */
export class Latch {
  #waiting: (() => void)[] | null = [];

  /** `then` may be called at once. */
  whenOpen(then: () => void): void {
    if (this.#waiting === null) then();
    else this.#waiting.push(then);
  }

  open(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = null;
    for (const then of waiting) then();
  }
}
