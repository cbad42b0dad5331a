/** fio's histogram of latencies, as `json+` and `write_hist_log` show it: 64 bins for each power of two of nanoseconds. */

const BITS = 6;
const PER_POWER = 2 ** BITS;
export const BINS = 29 * PER_POWER;
/** The last bin also has all that is longer. */
const MOST_NS = 2 ** 34 - 1;

export function binOf(latencyNs: number): number {
  const ns = Math.min(MOST_NS, Math.max(0, latencyNs));
  const lostBits = Math.max(0, 31 - Math.clz32(ns / PER_POWER));
  return lostBits * PER_POWER + Math.floor(ns / (1 << lostBits));
}

/** The latency in the middle of a bin. */
export function middleOf(bin: number): number {
  const lostBits = Math.floor(bin / PER_POWER) - 1;
  return lostBits <= 0 ? bin : (PER_POWER + (bin % PER_POWER) + 0.5) * 2 ** lostBits;
}
