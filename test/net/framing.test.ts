/**
 * Goal: the parser returns exactly the frames that were sent, however the stream is cut. Method: random payloads and
 * cuts, changed bytes, wrong lengths.
 */
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { encodePieces, FRAME_DATA, FRAME_OVERHEAD, FrameParser } from "../../src/net/framing.ts";
import { encodeFrame } from "../support/frames.ts";

const MAX = 1 << 20;

function parserOf(maxPayload = MAX, stopAfter = Infinity): { parser: FrameParser; frames: Buffer[]; kinds: number[] } {
  const frames: Buffer[] = [];
  const kinds: number[] = [];
  const receiver = {
    onFrame(kind: number, payload: Uint8Array): boolean {
      expect(payload.constructor).toBe(Uint8Array);
      kinds.push(kind);
      frames.push(Buffer.from(payload));
      return frames.length < stopAfter;
    },
  };
  return { parser: new FrameParser(receiver, maxPayload), frames, kinds };
}

/** Cuts `stream` at the given offsets. */
function cutAt(stream: Buffer, cuts: readonly number[]): Buffer[] {
  const places = [0, ...cuts.map((cut) => cut % (stream.length + 1)), stream.length].sort((a, b) => a - b);
  return places.slice(1).map((end, i) => Buffer.from(stream.subarray(places[i] ?? 0, end)));
}

describe("the frame parser", () => {
  it("yields the frames of a stream, however it is cut", async () => {
    const frame = fc.record({ kind: fc.nat(255), payload: fc.uint8Array({ maxLength: 100 }) });
    await fc.assert(
      fc.property(fc.array(frame, { maxLength: 8 }), fc.array(fc.nat(), { maxLength: 12 }), (sent, cuts) => {
        const stream = Buffer.concat(sent.map(({ kind, payload }) => encodeFrame(kind, payload)));
        const { parser, frames, kinds } = parserOf();
        for (const piece of cutAt(stream, cuts)) expect(parser.push(piece)).toBeNull();
        expect(kinds).toEqual(sent.map(({ kind }) => kind));
        expect(frames.map((bytes) => bytes.toString("hex"))).toEqual(
          sent.map(({ payload }) => Buffer.from(payload).toString("hex")),
        );
      }),
      { numRuns: 300 },
    );
  });

  it("parses a frame that was sent in pieces, and copies only the pieces that may change", () => {
    const pieces = ["a", "large", "b", "larger", ""].map((text) => new TextEncoder().encode(text));
    const parts = encodePieces(FRAME_DATA, pieces);
    pieces[0]?.fill(120);
    pieces[2]?.fill(120);
    expect(parts[1]?.buffer).toBe(pieces[1]?.buffer);
    const { parser, frames } = parserOf();
    expect(parser.push(Buffer.concat(parts))).toBeNull();
    expect(frames.map(String)).toEqual(["alargeblarger"]);
    expect(Buffer.concat(encodePieces(FRAME_DATA, [Buffer.from("one")]))).toEqual(
      encodeFrame(FRAME_DATA, Buffer.from("one")),
    );
  });

  it("leaves a large cut frame to the receiver, in a buffer of its size", () => {
    const kept: Uint8Array[] = [];
    const parser = new FrameParser({ onFrame: (_kind, payload) => kept.push(payload) > 0 }, 8 * MAX);
    const sizes = [3 * MAX, 10, 2 * MAX, 3 * MAX];
    for (const [i, size] of sizes.entries()) {
      const frame = encodeFrame(FRAME_DATA, new Uint8Array(size).fill(i + 1));
      for (let at = 0; at < frame.length; at += 60_000) parser.push(Buffer.from(frame.subarray(at, at + 60_000)));
    }
    for (const i of [0, 2, 3]) {
      expect(kept[i]?.every((byte) => byte === i + 1)).toBe(true);
      expect(kept[i]?.buffer.byteLength).toBe((sizes[i] ?? 0) + FRAME_OVERHEAD);
    }
  });

  it("parses frames that arrive byte by byte", () => {
    const { parser, frames } = parserOf();
    const stream = Buffer.concat([
      encodeFrame(FRAME_DATA, Buffer.from("one")),
      encodeFrame(FRAME_DATA, Buffer.from("two")),
    ]);
    for (const byte of stream) expect(parser.push(Buffer.from([byte]))).toBeNull();
    expect(frames.map(String)).toEqual(["one", "two"]);
  });

  it("never returns a frame with a changed byte", async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 1, maxLength: 50 }),
        fc.nat(),
        fc.integer({ min: 1, max: 255 }),
        (payload, at, flip) => {
          const stream = encodeFrame(FRAME_DATA, payload);
          const place = at % stream.length;
          stream[place] = (stream[place] ?? 0) ^ flip;
          const { parser, frames } = parserOf();
          parser.push(stream);
          expect(frames).toEqual([]);
        },
      ),
      { numRuns: 500 },
    );
  });

  it("never throws on random bytes and returns no frame", async () => {
    await fc.assert(
      fc.property(fc.array(fc.uint8Array({ maxLength: 60 }), { maxLength: 6 }), (pieces) => {
        const { parser, frames } = parserOf();
        for (const piece of pieces) parser.push(Buffer.from(piece));
        expect(frames).toEqual([]);
      }),
      { numRuns: 500 },
    );
  });

  it("accepts the largest payload and refuses a larger one before it arrives", () => {
    const { parser, frames } = parserOf(1000);
    expect(parser.push(encodeFrame(FRAME_DATA, new Uint8Array(1000)))).toBeNull();
    expect(frames).toHaveLength(1);
    const larger = encodeFrame(FRAME_DATA, new Uint8Array(1001));
    expect(parser.push(larger.subarray(0, 8))).toContain("at most 1000");
  });

  it("refuses a frame without a kind", () => {
    expect(parserOf().parser.push(Buffer.alloc(8))).toBe("empty frame");
  });

  it("does not allocate memory for an announced length", () => {
    const before = process.memoryUsage().arrayBuffers;
    const parsers = Array.from({ length: 20 }, () => parserOf(64 << 20).parser);
    const head = encodeFrame(FRAME_DATA, new Uint8Array(0)).subarray(0, FRAME_OVERHEAD);
    head.writeUInt32LE(60 << 20, 0);
    for (const parser of parsers) expect(parser.push(head)).toBeNull();
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(20 << 20);
  });

  it("stops when its receiver returns false, also within a piece", () => {
    const { parser, frames } = parserOf(MAX, 1);
    const frame = encodeFrame(FRAME_DATA, Buffer.from("x"));
    expect(parser.push(Buffer.concat([frame, frame]))).toBeNull();
    expect(parser.push(frame)).toBeNull();
    expect(frames).toHaveLength(1);
  });
});
