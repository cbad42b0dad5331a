// Goal: the keys of peers leave a full replica its second reserve, however fast they come (D37). Method: given measurements.
import { expect, it } from "vitest";
import { MemoryReserve } from "../../../src/replica/loop/memory-reserve.js";
import { UNLIMITED_MEMORY } from "../../../src/storage/memory-limit.js";
import type { StoreStats } from "../../../src/storage/store.js";
import { PURPOSE } from "../../../src/values/purpose.js";

const UNIT = 1000;
const LIMIT = 500 * UNIT;

/** The keys of peers have taken the first reserve. */
function measure(reserve: MemoryReserve, isNeeded: boolean, unitsAboveLimit: number) {
  const context = { isNeeded, spareKeyBytes: 0, openKeyBytes: 0 };
  const used = { reserveBytes: 0, usedReserve: PURPOSE.removes, leastSpareBytes: UNIT };
  reserve.onMeasured(context, {
    memory: { ...UNLIMITED_MEMORY, ...used, level: "full", keyLimitBytes: LIMIT },
    stats: () => ({ keyBytes: LIMIT + unitsAboveLimit * UNIT }) as StoreStats,
  });
  return context;
}

it("does not charge the second reserve with keys from before the replica was needed", () => {
  const reserve = new MemoryReserve();
  measure(reserve, false, 16);
  expect(measure(reserve, true, 30).spareKeyBytes).toBe(13 * UNIT);
  expect(reserve.used).toBe(PURPOSE.tolerated);
  measure(reserve, true, 39);
  expect(reserve.used).toBe(PURPOSE.consumes);
});

it("lets new keys reach the beginning of that reserve at most, until the next measurement", () => {
  expect(measure(new MemoryReserve(), false, 10).openKeyBytes).toBe(22 * UNIT);
});
