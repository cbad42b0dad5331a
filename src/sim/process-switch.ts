/**
 * All events reach a simulated process through its gate: frames, timers, completed flushes, requests. While the process
 * is stopped (SIGSTOP) or its event loop is stuck, events wait here. They run in order when it continues. Events for a
 * dead process are dropped.
 */

export class ProcessSwitch {
  #closures = 0;
  #dead = false;
  #waiting: (() => void)[] = [];

  get isOpen(): boolean {
    return this.#closures === 0 && !this.#dead;
  }

  enter(run: () => void): void {
    if (this.isOpen) run();
    else if (!this.#dead) this.#waiting.push(run);
  }

  /** Each call needs one `open`. */
  close(): void {
    this.#closures++;
  }

  /** Undoes one `close`. Returns the number of events that waited, or 0 if the gate stays closed. */
  open(): number {
    if (this.#closures > 0) this.#closures--;
    if (!this.isOpen) return 0;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const run of waiting) {
      if (this.#dead) break; // an earlier event killed the process
      run();
    }
    return waiting.length;
  }

  kill(): void {
    this.#dead = true;
    this.#waiting = [];
  }
}
