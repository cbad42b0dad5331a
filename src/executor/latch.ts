/** Something that happens once, and the steps that wait for it. */
export class Latch {
  #waiting: (() => void)[] | null = [];

  static whenAll(latches: readonly Latch[], then: () => void): void {
    let left = latches.length + 1;
    const onOpen = (): void => {
      if (--left === 0) then();
    };
    for (const latch of latches) latch.whenOpen(onOpen);
    onOpen();
  }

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
