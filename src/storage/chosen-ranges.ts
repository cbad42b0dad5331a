/**
 * Ranges of LSNs in which no newest record is undecided (D32). A list of *bounds* has two numbers for each range, rising:
 * its first LSN, and the one after its last. Leaving a range out is always safe.
 */
import { ByteReader, ByteWriter } from "../base/cursor.ts";

/** So many fit into a value that a nearly full store still accepts (D12). */
const MOST_RANGES = 60;

/** Begins with all LSNs up to a watermark, and takes the undecided ones out. */
export class ChosenRanges {
  #bounds: number[];

  constructor(watermark: number) {
    this.#bounds = watermark > 0 ? [1, watermark + 1] : [];
  }

  get bounds(): readonly number[] {
    return this.#bounds;
  }

  /** Keeps the widest ranges. */
  exclude(lsns: Iterable<number>): void {
    const sorted = Float64Array.from(lsns).sort();
    if (sorted.length === 0) return;
    const ranges: (readonly [first: number, end: number])[] = [];
    let next = 0;
    for (let at = 0; at < this.#bounds.length; at += 2) {
      let first = this.#bounds[at] ?? 0;
      const end = this.#bounds[at + 1] ?? 0;
      for (let lsn = sorted[next]; lsn !== undefined && lsn < end; lsn = sorted[++next]) {
        if (lsn > first) ranges.push([first, lsn]);
        first = Math.max(first, lsn + 1);
      }
      if (first < end) ranges.push([first, end]);
    }
    const widest = ranges.sort((a, b) => b[1] - b[0] - (a[1] - a[0])).slice(0, MOST_RANGES);
    this.#bounds = widest.flat().sort((a, b) => a - b);
  }
}

/** Each bound is a varint: its distance from the one before. */
export function encodeBounds(bounds: readonly number[]): Uint8Array {
  const out = new ByteWriter();
  for (const [at, bound] of bounds.entries()) out.varint(bound - (bounds[at - 1] ?? 0));
  return out.view();
}

/** Malformed bytes give no range. */
export function decodeBounds(bytes: Uint8Array): number[] {
  const reader = new ByteReader(bytes);
  const bounds: number[] = [];
  while (reader.remaining > 0 && !reader.failed) bounds.push((bounds.at(-1) ?? 0) + reader.varint());
  return reader.failed || bounds.length % 2 !== 0 || !bounds.every(Number.isSafeInteger) ? [] : bounds;
}
