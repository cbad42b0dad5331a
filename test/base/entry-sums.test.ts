// Goal: replicas of different releases compute the same sums (F5, M6). The expected numbers are those of 0.7.0.
import { expect, it } from "vitest";
import { addEntry } from "../../src/base/entry-sums.ts";
import { rawKey } from "../../src/base/key.ts";

it("adds entries as earlier releases do", () => {
  const sums = new Uint32Array(4);
  addEntry(sums, 2 ** 40 + 7, rawKey("ukey\xff"), 2 ** 33 + 5, 2 ** 52 + 12_345, false);
  addEntry(sums, 3, rawKey("u"), 1, 99, true);
  expect([...sums]).toEqual([2_469_440_424, 1_772_156_238, 2_041_040_083, 2_603_424_690]);
});
