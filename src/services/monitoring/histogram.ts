/**
 * A histogram of durations. The bounds of its buckets double, from 64 us to 8 s, so recording is cheap. Cumulative
 * counts are computed on request.
 */

const FIRST_BOUND_US = 64;
const BUCKETS = 18;

export class Histogram {
  count = 0;
  sumUs = 0;
  readonly #counts = new Float64Array(BUCKETS + 1);

  record(durationUs: number): void {
    this.count++;
    this.sumUs += durationUs;
    let bucket = 0;
    let bound = FIRST_BOUND_US;
    while (bucket < BUCKETS && durationUs > bound) {
      bucket++;
      bound *= 2;
    }
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
  }

  /** Calls `visit` with the upper bound of each bucket, and with the number of durations up to that bound. */
  cumulative(visit: (boundUs: number, count: number) => void): void {
    let total = 0;
    let bound = FIRST_BOUND_US;
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      total += this.#counts[bucket] ?? 0;
      visit(bound, total);
      bound *= 2;
    }
  }

  /** Upper bound of the bucket that contains the given quantile (0 to 1). 0: there are no durations. */
  quantileUs(share: number): number {
    let answer = 0;
    this.cumulative((bound, count) => {
      if (answer === 0 && this.count > 0 && count >= share * this.count) answer = bound;
    });
    return answer;
  }
}
