// Goal: a small buffer that outlives a turn keeps no pool of Node in memory. Method: the size of the memory behind it.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { bufferOf } from "../../src/api/calls/logs/arguments.ts";
import { valueOf } from "../../src/api/calls/arguments.ts";
import { nameOf } from "../../src/api/calls/keys.ts";
import {
  ownBytesOf,
  ownCopy,
  packedBytesOf,
  packedConcat,
  packedCopy,
  SLAB_BYTES,
} from "../../src/buffers/kept-buffers.ts";
import { rawKey, userKey } from "../../src/base/key.ts";
import { bytesOf } from "../../src/callers/bytes.ts";
import { copied } from "../../src/callers/context.ts";
import { keyBytes } from "../../src/kv/values.ts";
import { ReplyWriter } from "../../src/redis/resp/reply-writer.ts";
import { RespParser } from "../../src/redis/resp/resp-parser.ts";
import { StoredArguments } from "../../src/redis/resp/stored-arguments.ts";
import { encodeMessage } from "../../src/services/common/node-message.ts";

type Maker = (text: string) => Uint8Array;

const LENGTHS = [1, 48, 49, 200, 4000, 5000, 30_000];
const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

function reply(text: string): Uint8Array {
  const out = new ReplyWriter();
  out.rawText(text);
  return out.take();
}

describe("a buffer that is kept", () => {
  it.each<[string, Maker]>([
    ["a copy", (text) => ownCopy(Buffer.from(text, "latin1"))],
    ["a text", ownBytesOf],
    ["a key that a node returns", (text) => nameOf(userKey(text))],
    ["a key that a store returns", (text) => keyBytes(rawKey(text))],
    ["an entry of a log", bufferOf],
  ])("has memory of its own: %s", (_, make) => {
    for (const length of LENGTHS) {
      const bytes = make("\xe4".repeat(length));
      expect([latin1(bytes), bytes.buffer.byteLength]).toEqual(["\xe4".repeat(length), length]);
    }
  });

  it.each<[string, Maker]>([
    ["a caller's text", (text) => bytesOf(text, "value")],
    ["a caller's buffer", (text) => copied(Buffer.from(text))],
    ["a value for a node", (text) => valueOf(Buffer.from(text), Infinity)],
    ["a message for a peer", encodeMessage],
    ["output that waits", reply],
  ])("keeps at most a slab: %s", (_, make) => {
    for (const length of LENGTHS) {
      const bytes = make("x".repeat(length));
      expect(latin1(bytes)).toContain("x".repeat(length));
      expect(bytes.buffer.byteLength).toBeLessThanOrEqual(Math.max(SLAB_BYTES, bytes.length));
    }
  });

  it.each([5, 200, 5000])("shares nothing with the input, as a queued argument of %i bytes", (length) => {
    const parser = new RespParser({ maxArguments: 8, maxArgumentBytes: 8192, maxCommandBytes: 16_384 });
    const input = Buffer.from(`*2\r\n$4\r\nECHO\r\n$${length}\r\n${"x".repeat(length)}\r\n`);
    parser.feed(input);
    expect(parser.next()).toBe("command");
    const queued = StoredArguments.copyOf(parser);
    input.fill(0);
    expect([queued.latin1(0), latin1(queued.bytes(1))]).toEqual(["ECHO", "x".repeat(length)]);
    if (queued instanceof StoredArguments) expect(queued.bytes(1).buffer.byteLength).toBe(length);
  });

  it("is not changed by its neighbours in a slab", async () => {
    const texts = fc.array(fc.tuple(fc.string({ unit: "grapheme" }), fc.nat(200)), { minLength: 20, maxLength: 40 });
    const holds = fc.property(texts, (all) => {
      const given = all.map(([text, times]) => text.repeat(times));
      const made = given.map((text) => {
        const bytes = packedBytesOf(text, "utf8");
        return [bytes, packedCopy(bytes), packedConcat([bytes.subarray(0, 3), bytes.subarray(3)])];
      });
      expect(made.map((three) => three.map(String))).toEqual(given.map((text) => [text, text, text]));
    });
    await fc.assert(holds, { numRuns: 30 });
  });

  it("cannot take its slab away from the others", () => {
    const [one, other] = [packedBytesOf("one", "utf8"), packedBytesOf("other", "utf8")];
    expect(() => structuredClone(one, { transfer: [one.buffer as ArrayBuffer] })).toThrow(/transfer/);
    expect(other.toString()).toBe("other");
  });
});
