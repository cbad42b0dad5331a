// A mechanical disk that writes a log: one write with its flush at a time. What arrives meanwhile shares the next one.

/** Moving the head to the log, in microseconds. */
const SEEK_US = 2000;
/** One turn at 7,200 per minute. The sector passes the head at any moment of it. */
const TURN_US = 8333;

export class DiskHead {
  /** Recent time of a flush: the same moving average as the engine reports. 0 = none yet. */
  flushUs = 0;
  #after;
  #random;
  #waiting = [];
  #isBusy = false;

  /**
   * @param {(delayUs: number, run: () => void) => void} after
   * @param {{ below(bound: number): number }} random
   */
  constructor(after, random) {
    this.#after = after;
    this.#random = random;
  }

  /** Calls `done` when everything that was written before this call is durable. */
  flush(done) {
    this.#waiting.push(done);
    if (!this.#isBusy) this.#next();
  }

  #next() {
    const served = this.#waiting;
    this.#waiting = [];
    this.#isBusy = served.length > 0;
    if (!this.#isBusy) return;
    const tookUs = SEEK_US + this.#random.below(TURN_US);
    this.#after(tookUs, () => {
      this.flushUs = this.flushUs === 0 ? tookUs : (this.flushUs * 15 + tookUs) / 16;
      for (const done of served) done();
      this.#next();
    });
  }
}
