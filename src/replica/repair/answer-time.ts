/**
 * How long a pass waits for a peer's lists and sums (P28). A peer drops some queries, so the wait must end. But with a fixed
 * limit, each pass would give up a slow peer at the same point. So an answer that came too late raises the limit.
 */

const TICKS = { least: 2000, most: 60_000 } as const;
const MOST_MISSED = 256;

export class AnswerTime {
  #ticks: number = TICKS.least;
  /** The queries that were given up, and since when they had waited. */
  readonly #missed = new Map<number, number>();

  /** True if the query is to be given up now. */
  endsWait(query: number, askedTick: number, tick: number): boolean {
    if (tick < askedTick + this.#ticks) return false;
    if (this.#missed.size >= MOST_MISSED) this.#missed.clear();
    this.#missed.set(query, askedTick);
    return true;
  }

  onAnswer(query: number, tick: number): void {
    const askedTick = this.#missed.get(query);
    if (askedTick !== undefined) this.#ticks = Math.min(TICKS.most, Math.max(this.#ticks, 2 * (tick - askedTick)));
  }

  /** A pass has got all its answers. */
  reset(): void {
    this.#ticks = TICKS.least;
    this.#missed.clear();
  }
}
