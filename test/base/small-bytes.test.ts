/** Goal: what is kept for long does not keep the shared buffers of small arrays in memory with it. */
import { expect, it } from "vitest";
import { newBytes } from "../../src/base/small-bytes.ts";
import { newHashRange, setHorizon } from "../../src/replica/gate/hash-range.ts";

const RANGES = 200;

it("keeps little memory for the horizon of a hash range", () => {
  const kept = new Set<ArrayBufferLike>();
  for (let number = 0; number < RANGES; number++) {
    const range = newHashRange(number);
    setHorizon(range, number + 1);
    kept.add(range.absent.bytes.buffer).add(range.absent.value.buffer);
    for (let i = 0; i < 20; i++) newBytes(1000); // requests between two collections
  }
  const bytes = [...kept].reduce((sum, { byteLength }) => sum + byteLength, 0);
  expect(bytes).toBeLessThan(RANGES * 100);
});
