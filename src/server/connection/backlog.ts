/**
 * Distinguishes a client that floods an overloaded node from one that is merely slowed down. Both have waiting
 * commands. A flooding client keeps sending, so its commands get older until every reply is too late. A client that is
 * slowed down waits for its replies before it sends more.
 */

/** The part of a request's timeout after which the commands of a flooding client are stale. */
const STALE_SHARE = 1 / 6;

export class Backlog {
  /** Since when commands have waited without interruption; 0 = none waits. */
  #sinceUs = 0;
  /**
   * The client sends without waiting for replies. The flag is cleared when a backlog ends during which no further input
   * arrived.
   */
  #isFlooding = false;
  /** No further input arrived since the backlog began. */
  #isFinal = true;
  readonly #staleUs: number;

  constructor(requestMs: number) {
    this.#staleUs = requestMs * 1000 * STALE_SHARE;
  }

  begin(nowUs: number): void {
    if (this.#sinceUs > 0) return;
    this.#sinceUs = nowUs;
    this.#isFinal = true;
  }

  /**
   * More input arrived. Input that arrives shortly after the backlog began belongs to the same burst, and does not
   * count as flooding.
   */
  onInput(nowUs: number): void {
    if (this.#sinceUs === 0 || nowUs - this.#sinceUs <= this.#staleUs / 2) return;
    this.#isFlooding = true;
    this.#isFinal = false;
  }

  end(): void {
    if (this.#sinceUs > 0 && this.#isFinal) this.#isFlooding = false;
    this.#sinceUs = 0;
  }

  /** True: refuse the waiting commands, so that the node can answer newer ones in time. */
  isStale(nowUs: number): boolean {
    const isStale = this.#isFlooding && nowUs - this.#sinceUs > this.#staleUs;
    if (isStale) this.#isFinal = false;
    return isStale;
  }
}
