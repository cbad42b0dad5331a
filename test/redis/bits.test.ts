// Goal: the functions that work on stored bytes give the results of those that take everything apart.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { bitAt, countOnes } from "../../src/redis/commands/bits/bit-string.ts";
import { addedToDense, estimateOfDense, isDense, Sketch } from "../../src/redis/commands/bits/sketch.ts";
import { LocalCommands } from "../support/local-commands.ts";

it("adds to a dense sketch as the unpacked sketch does", async () => {
  const sketch = new Sketch();
  for (let element = 0; element < 5000; element++) sketch.add(String(element));
  expect(isDense(sketch.encode())).toBe(true);
  const isAlike = fc.property(fc.array(fc.nat(10_000).map(String)), (elements) => {
    const stored = Buffer.from(sketch.encode());
    const before = Buffer.from(stored);
    const added = addedToDense(stored, elements);
    expect(added !== null).toBe(elements.map((element) => sketch.add(element)).includes(true));
    expect(Buffer.compare(added ?? stored, sketch.encode())).toBe(0);
    expect(stored.equals(before)).toBe(true);
  });
  await fc.assert(isAlike);
});

it("estimates a sketch without empty or full registers by their harmonic mean", async () => {
  const isAlike = fc.property(fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 4, maxLength: 4 }), (ranks) => {
    const four = ranks.reduce((bits, rank) => bits * 64 + rank);
    const bytes = Buffer.concat([Buffer.alloc(16), Buffer.alloc(12_288, Buffer.of(four, four >> 8, four >> 16))]);
    const mean = 4 / ranks.reduce((sum, rank) => sum + 2 ** -rank, 0);
    expect(estimateOfDense(bytes)).toBe(Math.round((16_384 * mean) / (2 * Math.LN2)));
  });
  await fc.assert(isAlike);
});

it("counts the ones of any range of bits", async () => {
  const isAlike = fc.property(fc.uint8Array({ minLength: 20 }), fc.nat(80), fc.nat(300), (all, from, length) => {
    const bytes = all.subarray(1);
    const ones = Array.from({ length }, (_, at) => bitAt(bytes, from + at)).filter(Boolean);
    expect(countOnes(bytes, from, from + length)).toBe(ones.length);
  });
  await fc.assert(isAlike);
});

it.each([0, 8191, 8192, 8200, 799_999])("BITPOS finds the bit %i of a long bitmap", (offset) => {
  const local = new LocalCommands();
  local.run("SETBIT", "b", 800_000, 0);
  local.run("SETBIT", "b", offset, 1);
  const found = [0, offset + 1].map((from) => local.run("BITPOS", "b", 1, from, -1, "BIT"));
  expect(found).toEqual([offset, -1]);
});

it("reads and combines long strings that have gaps", () => {
  const local = new LocalCommands();
  const [dense, gap, last] = ["abc".repeat(20_001), "\0".repeat(1000), "end"];
  local.run("SETRANGE", "b", 0, dense);
  local.run("SETRANGE", "b", dense.length + gap.length, last);
  local.run("SET", "spaces", " ".repeat(dense.length));
  local.run("BITOP", "XOR", "upper", "b", "spaces");
  expect(local.run("GETRANGE", "b", 5, -2)).toBe((dense + gap + last).slice(5, -1));
  expect(local.run("GET", "upper")).toBe(dense.toUpperCase() + gap + last);
});
