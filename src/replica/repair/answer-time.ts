/**
 * How long repair waits for a peer's digests, sums and lists (P28). A peer drops some queries, so the wait must end. But with a fixed
 * limit, each pass would give up a slow peer at the same point. So an answer that came too late doubles the limit.
 */

const TICKS = { least: 2000, most: 32_000 } as const;
const MOST_MISSED = 256;

export class AnswerTime {
  #ticks: number = TICKS.least;
  /** The queries that were given up, each with the limit at that time. */
  readonly #missed = new Map<number, number>();

  /** True if the query is to be given up now. */
  endsWait(query: number, askedTick: number, tick: number): boolean {
    if (tick < askedTick + this.#ticks) return false;
    if (this.#missed.size >= MOST_MISSED) this.#missed.clear();
    this.#missed.set(query, this.#ticks);
    return true;
  }

  onAnswer(query: number): void {
    const tooShort = this.#missed.get(query) ?? 0;
    this.#ticks = Math.min(TICKS.most, Math.max(this.#ticks, 2 * tooShort));
  }

  /** A pass has got all its answers. */
  shorten(): void {
    this.#ticks = Math.max(TICKS.least, this.#ticks * 0.75);
    this.#missed.clear();
  }
}
