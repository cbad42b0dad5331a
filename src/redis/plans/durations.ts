/** The durations of one command, for INFO latencystats. A percentile is at most a sixteenth too high. */

/** Each doubling of the duration has 2^STEP_BITS buckets. */
const STEP_BITS = 4;
const STEPS = 2 ** STEP_BITS;
const MAX_US = 2 ** 31 - 1;

export class Durations {
  #total = 0;
  readonly #counts = new Float64Array((32 - STEP_BITS) * STEPS);

  record(durationUs: number): void {
    const whole = Math.min(durationUs, MAX_US);
    const shift = Math.max(0, 31 - STEP_BITS - Math.clz32(whole));
    const bucket = shift * STEPS + (whole >> shift);
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + 1;
    this.#total++;
  }

  /** `percent`: 0 to 100. At least one duration must be recorded. */
  percentileUs(percent: number): number {
    let missing = Math.max(1, Math.ceil((this.#total * percent) / 100));
    const bucket = this.#counts.findIndex((count) => (missing -= count) <= 0);
    const shift = Math.max(0, Math.floor(bucket / STEPS) - 1);
    return (bucket - shift * STEPS + 1) * 2 ** shift - 1;
  }
}
