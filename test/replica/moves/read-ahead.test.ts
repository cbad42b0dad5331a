// Goal: the cost of a moved key does not grow with the store (M3). Method: the statistics of stores that no test could fill.
import { expect, it } from "vitest";
import { isWorthItsWalk } from "../../../src/replica/moves/read-ahead.ts";
import type { Store } from "../../../src/storage/store.ts";

it.each([
  { keys: 1e6, recordBytes: 4000, cacheMib: 16, readsAhead: true },
  { keys: 200e6, recordBytes: 200, cacheMib: 16, readsAhead: true },
  { keys: 200e6, recordBytes: 4000, cacheMib: 16_384, readsAhead: true },
  { keys: 200e6, recordBytes: 4000, cacheMib: 16, readsAhead: false },
  { keys: 200e6, recordBytes: 50_000, cacheMib: 1024, readsAhead: false },
])("a source walks its index only to save more time in seeks: %o", ({ keys, recordBytes, cacheMib, readsAhead }) => {
  const stats = { keys, space: { liveBytes: keys * recordBytes }, cache: { limitBytes: cacheMib * 2 ** 20 } };
  expect(isWorthItsWalk({ stats: () => stats } as Store)).toBe(readsAhead);
});
