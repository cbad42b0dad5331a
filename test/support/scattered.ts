// The places of scattered damage on a disk.
import type { Random } from "../../src/base/random.ts";

const STRETCH_BYTES = 64 << 10;

/** One byte in every third 64 KiB. */
export function scatteredOffsets(diskBytes: number, random: Random): number[] {
  const offsets: number[] = [];
  for (let at = random.below(3) * STRETCH_BYTES; at + STRETCH_BYTES <= diskBytes; at += 3 * STRETCH_BYTES) {
    offsets.push(at + random.below(STRETCH_BYTES));
  }
  return offsets;
}
