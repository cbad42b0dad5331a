// The values of requests survive their way, and no bytes make the decoder do anything but return or throw.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { Decoder, Encoder, MOST_ITEMS } from "../../../src/api/calls/values.ts";

const values = fc.anything({ maxDepth: 3, withBigInt: true, stringUnit: "binary" });
const encode = (value: unknown): Buffer => new Encoder(0, "request").encode(value);
const decode = (bytes: Buffer): unknown => new Decoder(bytes, 0, "request").decode();

it("returns what was encoded", async () =>
  await fc.assert(
    fc.property(values, fc.uint8Array(), (value, bytes) => {
      const all = [value, bytes, Buffer.from(bytes), "\ud800"];
      expect(decode(encode(all))).toStrictEqual(all);
    }),
  ));

it("returns a value or throws for damaged bytes, and changes no prototype", async () =>
  await fc.assert(
    fc.property(values, fc.nat(), fc.nat(255), (value, at, byte) => {
      const bytes = encode({ ["__proto__"]: { value } });
      bytes[at % bytes.length] = byte;
      try {
        decode(bytes);
      } catch (error) {
        expect([RangeError, SyntaxError]).toContain((error as Error).constructor);
      }
      expect(Object.keys(Object.prototype)).toEqual([]);
    }),
    { numRuns: 1000 },
  ));

it.each([
  ["bytes", new Uint8Array(1), 3],
  ["arrays", [], 3],
  ["objects", { field: 1 }, 5],
  ["objects that inherit", Object.create({ field: 1 }) as object, 11],
])("counts %s by their memory, alike on both sides", { tags: "slow" }, (_name, value, items) => {
  const most = Math.floor((MOST_ITEMS - 3) / items);
  const [fitting, more] = [Array(most).fill(value), Array(most + 1).fill(value)];
  expect((decode(encode(fitting)) as unknown[]).length).toBe(most);
  expect(() => encode(more)).toThrow(expect.objectContaining({ code: "TOO_LARGE" }));
  expect(() => decode(new Encoder(0, "reply").encode(more))).toThrow("too many values");
});

it("takes a batch that changes the most keys", { tags: "slow" }, () => {
  const operation = { type: "put", key: new Uint8Array(1), value: new Uint8Array(1), ttlMs: 1 };
  expect(() => encode(["batch", [Array(262_144).fill(operation), true]])).not.toThrow();
});

it("makes no new object for a value that takes one byte", () => {
  const useless = (): unknown[] => [() => 1, Symbol("s"), new WeakMap()];
  expect(new Set(decode(encode([...useless(), ...useless()])) as unknown[]).size).toBe(3);
});
