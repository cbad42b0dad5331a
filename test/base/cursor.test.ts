/** Byte cursors return what was written. No input makes the reader throw or read beyond its end. */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { AssertionFailed } from "../../src/base/assert.ts";
import { ByteReader, ByteWriter, joinPieces } from "../../src/base/cursor.ts";

const u53 = fc.oneof(fc.maxSafeNat(), fc.constantFrom(0, 127, 128, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER));

describe("byte cursors", () => {
  it("return what was written, in order, however the buffer grows", async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(u53, fc.uint8Array({ maxLength: 300 }), fc.string({ unit: "binary-ascii", maxLength: 20 }))),
        (items) => {
          const out = new ByteWriter(1);
          for (const [number, blob, text] of items) {
            out.u8(number % 256);
            out.u32(number % 2 ** 32);
            out.u53(number);
            out.varint(number);
            out.blob(blob);
            out.latin1(text);
          }
          const reader = new ByteReader(out.copy());
          for (const [number, blob, text] of items) {
            expect(reader.u8()).toBe(number % 256);
            expect(reader.u32()).toBe(number % 2 ** 32);
            expect(reader.u53()).toBe(number);
            expect(reader.varint()).toBe(number);
            expect(reader.blob()).toEqual(blob);
            expect(reader.latin1()).toBe(text);
          }
          expect(reader.failed).toBe(false);
          expect(reader.remaining).toBe(0);
        },
      ),
    );
  });

  it("do not copy large shared bytes, and keep them in their place", () => {
    const [large, larger] = [new Uint8Array(20_000).fill(1), new Uint8Array(50_000).fill(2)];
    const [copied, shared] = [new ByteWriter(), new ByteWriter()];
    for (let round = 0; round < 2; round++) {
      copied.reset();
      shared.reset();
      for (const bytes of [large, new Uint8Array(9), larger, large]) {
        copied.blob(bytes);
        shared.shared(bytes);
      }
      expect(shared.length).toBe(copied.length);
      const pieces = shared.pieces();
      expect([pieces[1], pieces[3], pieces[5]].map((piece) => piece === large)).toEqual([true, false, true]);
      expect(Buffer.compare(joinPieces(pieces), copied.view())).toBe(0);
      expect(() => shared.view()).toThrow(AssertionFailed);
    }
    shared.reset();
    expect(shared.view().length).toBe(0);
  });

  it("write a varint in 1 to 8 bytes", () => {
    for (const [value, length] of [
      [0, 1],
      [127, 1],
      [128, 2],
      [2 ** 28, 5],
      [Number.MAX_SAFE_INTEGER, 8],
    ] as const) {
      const out = new ByteWriter();
      out.varint(value);
      expect(out.length).toBe(length);
    }
  });

  it("refuse numbers that are no integers below 2^53, when writing and when reading", () => {
    const out = new ByteWriter();
    for (const bad of [-1, 2 ** 53, Number.POSITIVE_INFINITY]) {
      expect(() => out.varint(bad)).toThrow(AssertionFailed);
      expect(() => out.u53(bad)).toThrow(AssertionFailed);
    }
    const varint = new ByteReader(new Uint8Array(8).fill(255));
    expect(varint.varint()).toBe(0);
    expect(varint.failed).toBe(true);
    const fixed = new ByteReader(new Uint8Array(8).fill(255));
    expect(fixed.u53()).toBe(0);
    expect(fixed.failed).toBe(true);
  });

  it("never read beyond the end, and return zeros after a failure", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), fc.array(fc.nat(5), { maxLength: 30 }), (bytes, calls) => {
        const reader = new ByteReader(bytes);
        for (const call of calls) {
          const value = [
            () => reader.u8(),
            () => reader.u32(),
            () => reader.u53(),
            () => reader.varint(),
            () => reader.blob().length,
            () => reader.latin1().length,
          ][call]?.();
          if (reader.failed) expect(value).toBe(0);
          expect(reader.position).toBeLessThanOrEqual(bytes.length);
        }
      }),
    );
  });

  it("allocate nothing for a length that exceeds the input", () => {
    const out = new ByteWriter();
    out.varint(2 ** 40);
    const reader = new ByteReader(out.copy());
    expect(reader.blob().length).toBe(0);
    expect(reader.failed).toBe(true);
  });

  it("patch four bytes that were written, and no others", () => {
    const out = new ByteWriter();
    out.u32(0);
    out.u8(7);
    out.patchU32(0, 0xdeadbeef);
    const reader = new ByteReader(out.view());
    expect([reader.u32(), reader.u8()]).toEqual([0xdeadbeef, 7]);
    expect(() => out.patchU32(2, 1)).toThrow(AssertionFailed);
  });

  it("share large bytes, but copy a part of a much larger buffer", () => {
    const own = new Uint8Array(16 << 10).fill(1);
    const part = new Uint8Array(64 << 10).fill(2).subarray(100, 100 + own.length);
    for (const [value, isShared] of [
      [own, true],
      [part, false],
      [own.subarray(1), false],
    ] as const) {
      const out = new ByteWriter();
      out.shared(value);
      const pieces = out.pieces();
      expect(pieces.some((piece) => piece.buffer === value.buffer)).toBe(isShared);
      expect(new ByteReader(joinPieces(pieces)).blob()).toEqual(value);
    }
  });

  it("start again on other bytes", () => {
    const reader = new ByteReader(new Uint8Array(0));
    reader.u8();
    expect(reader.failed).toBe(true);
    reader.reset(Uint8Array.of(5));
    expect([reader.u8(), reader.failed]).toEqual([5, false]);
  });
});

it.each([255, 256, 8000, 16_385])(
  "writes and reads a name of %i bytes of any value, also within a larger buffer",
  (length) => {
    const name = String.fromCharCode(...Array.from({ length }, (_, at) => at % 256));
    const out = new ByteWriter();
    out.latin1(name);
    out.u8(7);
    const reader = new ByteReader(Uint8Array.of(1, ...out.view()).subarray(1));
    expect([reader.latin1(), reader.u8(), reader.remaining]).toEqual([name, 7, 0]);
  },
);
