// Goal: operations for another node arrive unchanged, and malformed messages have no effect. Method: random messages,
// and random changes of their bytes.
import * as fc from "fast-check";
import { expect, it } from "vitest";
import { ByteReader, ByteWriter } from "../../src/base/cursor.ts";
import { decodeKeyCalls, encodeKeyCall, type KeyCall } from "../../src/codec/key-call.ts";
import { key, operation, outcome } from "./arbitraries.ts";
import { plainRead } from "../support/read-outcome.ts";

const number = fc.maxSafeNat();
const refused = fc.record({
  status: fc.constant("refused" as const),
  code: fc.constantFrom("NOQUORUM" as const, "LOADING" as const, "CORRUPT" as const),
  message: fc.string({ maxLength: 40 }),
});
const found = fc
  .record({
    status: fc.constant("ok" as const),
    found: fc.boolean(),
    value: fc.uint8Array({ maxLength: 60 }),
    version: number,
    expiryMs: number,
    position: number,
  })
  .map(plainRead);
const anyCall: fc.Arbitrary<KeyCall> = fc.oneof(
  fc.record({ type: fc.constantFrom("read-entry" as const, "read-past" as const), number, key }),
  fc.record({ type: fc.constant("write" as const), number, key, operation }),
  fc.record({ type: fc.constant("entry-outcome" as const), number, outcome: fc.oneof(found, refused) }),
  fc.record({ type: fc.constant("write-outcome" as const), number, outcome }),
);

function encoded(call: KeyCall): Uint8Array {
  const out = new ByteWriter();
  encodeKeyCall(out, call);
  return out.copy();
}

it("an operation on a key of another node, and its outcome, arrive unchanged", async () => {
  await fc.assert(
    fc.property(fc.array(anyCall, { minLength: 1, maxLength: 4 }), (calls) => {
      const message = new Uint8Array(Buffer.concat(calls.map(encoded)));
      expect(decodeKeyCalls(new ByteReader(message))).toEqual(calls);
    }),
  );
});

it("a changed message never throws, and can name only keys of clients", async () => {
  await fc.assert(
    fc.property(anyCall, fc.nat(), fc.nat(255), fc.nat(), (call, at, byte, length) => {
      const bytes = encoded(call);
      bytes[at % bytes.length] = byte;
      for (const decoded of decodeKeyCalls(new ByteReader(bytes.subarray(0, 1 + (length % bytes.length))))) {
        if ("key" in decoded) expect(decoded.key).toMatch(/^[u\0-\x0f]/u);
      }
    }),
  );
});
