// Keys and values are stored unchanged, so different ones never become equal. Everything else is a TypeError.
import { describe, expect, it } from "vitest";
import { type Bytes, bytesOf } from "../../src/callers/bytes.ts";
import { keyOf, valueOf } from "../../src/kv/values.ts";

const HALF_PAIR = "\ud83d";

describe("bytes of keys and values", () => {
  const floats = new Float32Array([0.25, -1.5, 1000.5]);

  it.each([
    ["text", "ä", Buffer.from("ä")],
    ["bytes", new Uint8Array([0, 255]), Buffer.from([0, 255])],
    ["numbers of several bytes", floats, Buffer.from(floats.buffer)],
    ["a part of a buffer", new DataView(floats.buffer, 4, 4), Buffer.from(floats.buffer, 4, 4)],
    ["a whole buffer", floats.buffer, Buffer.from(floats.buffer)],
  ])("%s are stored unchanged", (_, given, expected) => {
    expect(Buffer.from(bytesOf(given as Bytes, "value"))).toEqual(expected);
    expect(Buffer.from(valueOf(given as Bytes))).toEqual(expected);
    expect(keyOf(given as Bytes)).toBe(expected.toString("latin1"));
  });

  it.each([
    ["an array", ["user", "ann"]],
    ["half of a pair", `${HALF_PAIR}x`],
    ["a number", 7],
    ["nothing", undefined],
  ])("%s is refused", (_, given) => {
    expect(() => bytesOf(given as Bytes, "key")).toThrow(TypeError);
    expect(() => keyOf(given as Bytes)).toThrow(TypeError);
    expect(() => valueOf(given as Bytes)).toThrow(TypeError);
  });
});
