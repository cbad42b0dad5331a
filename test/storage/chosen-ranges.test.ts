// Goal: the note of D32 never covers a record that is undecided, or newer than its survey. Method: seeded properties.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ChosenRanges, decodeBounds, encodeBounds } from "../../src/storage/chosen-ranges.ts";

const RUNS = { numRuns: 200 };

it("leaves out every undecided LSN, and no other while they are few", async () => {
  const steps = fc.array(fc.array(fc.integer({ min: 1, max: 500 }), { maxLength: 40, size: "max" }));
  const property = fc.property(fc.nat(400), steps, (watermark, all) => {
    const ranges = new ChosenRanges(watermark);
    for (const lsns of all) ranges.exclude(lsns);
    const bounds = decodeBounds(encodeBounds(ranges.bounds));
    const undecided = new Set(all.flat());
    const lsns = Array.from({ length: 500 }, (_, at) => at + 1);
    const covered = lsns.filter((lsn) => bounds.filter((bound) => bound <= lsn).length % 2 === 1);
    const decided = lsns.filter((lsn) => lsn <= watermark && !undecided.has(lsn));
    expect(covered.filter((lsn) => !decided.includes(lsn))).toEqual([]);
    if (undecided.size < 60) expect(covered).toEqual(decided);
  });
  await fc.assert(property, RUNS);
});

it("reads any bytes as whole, rising ranges", async () => {
  const property = fc.property(fc.uint8Array({ maxLength: 30 }), (bytes) => {
    const bounds = decodeBounds(bytes);
    expect(bounds.length % 2).toBe(0);
    expect(bounds).toEqual(bounds.toSorted((a, b) => a - b));
  });
  await fc.assert(property, RUNS);
});
