// Goal: packed data arrive as V8 would have copied them. Method: seeded series of random values through one pair.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Packer, Unpacker } from "../../src/redis/scripts/packing.ts";

function expectCopies(messages: readonly unknown[]): void {
  const [packer, unpacker] = [new Packer(), new Unpacker()];
  for (const message of messages)
    expect(unpacker.unpack(structuredClone(packer.pack(message)))).toEqual(structuredClone(message));
}

it("copies any values, also under odd names", async () => {
  const key = fc.constantFrom("a", "b", "0", "", '"', "__proto__", "constructor", "toString");
  const any = fc.anything({ key, withMap: true, withSet: true, withTypedArray: true, withBigInt: true });
  await fc.assert(fc.property(fc.array(any), expectCopies), { numRuns: 300 });
});

it("copies long messages, and more kinds of objects than it keeps", () => {
  const long = Array.from({ length: 6000 }, (_, at) => [{ [`n${at}`]: -at }, Uint8Array.of(at, 1, 2, 3), 2 ** 28 - at]);
  expectCopies([long, { n1: true }, { other: -0 }]);
});

it("sends a part of a large buffer once, and without the rest", () => {
  const part = new Uint8Array(1 << 20).subarray(100, 5100);
  const [first, second] = new Packer().pack([part, part]).others as Uint8Array[];
  expect(first?.buffer.byteLength).toBe(5000);
  expect(second).toBe(first);
});

it("sends a short text once in each message", () => {
  const packer = new Packer();
  expect(packer.pack(["a", { name: "b" }, "a", "b"]).others).toEqual(["a", "b"]);
  expect(packer.pack(["b", "b"]).others).toEqual(["b"]);
});
