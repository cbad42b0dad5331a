/** fio's histogram of latencies, as `json+` and `write_hist_log` show it: 64 bins for each power of two of nanoseconds. */

const BITS = 6;
const PER_POWER = 2 ** BITS;
export const BINS = 29 * PER_POWER;

export function binOf(ns: number): number {
  const lostBits = Math.max(0, Math.floor(Math.log2(Math.max(1, ns))) - BITS);
  return Math.min(BINS - 1, lostBits * PER_POWER + Math.floor(Math.max(0, ns) / 2 ** lostBits));
}

/** The latency in the middle of a bin. */
export function middleOf(bin: number): number {
  const lostBits = Math.floor(bin / PER_POWER) - 1;
  return lostBits <= 0 ? bin : (PER_POWER + (bin % PER_POWER) + 0.5) * 2 ** lostBits;
}
