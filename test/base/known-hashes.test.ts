// Goal: the table of known hashes changes no result, whatever the bytes and the expected hash are.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { hashBytes } from "../../src/base/hash.ts";
import { KnownHashes, LEAST_KNOWN_BYTES } from "../../src/base/known-hashes.ts";
import { loadAddon } from "../../src/storage/native/addon.ts";

const { crc32c = () => 0 } = loadAddon();

it("the engine computes the CRC32C of exactly the given view", () => {
  expect(crc32c(Buffer.from("<123456789>").subarray(1, 10))).toBe(0xe3069283);
  expect(crc32c(new Uint8Array(0))).toBe(0);
  expect(() => crc32c("text" as never)).toThrow(TypeError);
});

it("notices a changed bit of the bytes or of their stored hash", async () => {
  const known = Object.assign(new KnownHashes(), { checksumOf: crc32c });
  const lengths = fc.integer({ min: LEAST_KNOWN_BYTES - 2, max: 20_000 });
  const isExact = fc.property(lengths, fc.uint8Array({ minLength: 1 }), fc.nat(), (length, pattern, bit) => {
    const bytes = Buffer.alloc(length, pattern);
    const hash = hashBytes(bytes);
    const otherHash = Number(BigInt(hash) ^ (1n << BigInt(bit % 53)));
    for (const expected of [0, hash, otherHash]) expect(known.hashOf(bytes, expected)).toBe(hash);
    const at = (bit >> 3) % length;
    bytes[at] = bytes.readUInt8(at) ^ (1 << (bit & 7));
    expect(known.hashOf(bytes, hash)).toBe(hashBytes(bytes));
  });
  await fc.assert(isExact);
});
