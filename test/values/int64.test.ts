// Goal: sums of integers as text are exact, also where doubles are not. Method: bigints as the model.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { addInt64, fitsInt64 } from "../../src/values/int64.ts";

const anyLength = fc.nat(63).chain((bits) => fc.bigInt(-(1n << BigInt(bits)), (1n << BigInt(bits)) - 1n));

it("adds integers of any length, and reports an overflow", async () => {
  const isExact = fc.property(anyLength, anyLength, (a, b) => {
    expect(addInt64(String(a), String(b))).toBe(fitsInt64(a + b) ? String(a + b) : null);
  });
  const examples: [bigint, bigint][] = [
    [-5n, 5n],
    [2n ** 53n - 1n, 2n],
    [2n ** 63n - 1n, 1n],
  ];
  await fc.assert(isExact, { numRuns: 2000, examples });
});
