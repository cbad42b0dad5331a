// Goal: the parser returns the same commands for every split of the bytes, and malformed bytes cause an error, never a
// crash or memory for announced lengths. Method: properties over random commands, splits and garbage, and a table of
// errors.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { type ParserLimits, RespParser } from "../../src/redis/resp/resp-parser.ts";
import { encodeCommand } from "../support/resp.mjs";

const LIMITS: ParserLimits = { maxArguments: 64, maxArgumentBytes: 4096, maxCommandBytes: 16_384 };

interface Parsed {
  readonly commands: string[][];
  readonly error: string;
}

function parse(chunks: readonly Uint8Array[]): Parsed {
  const parser = new RespParser(LIMITS);
  const commands: string[][] = [];
  for (const chunk of chunks) {
    parser.feed(Buffer.from(chunk));
    while (parser.next() === "command") {
      commands.push(Array.from({ length: parser.argc }, (_, index) => parser.latin1(index)));
    }
    parser.release();
  }
  return { commands, error: parser.error };
}

function cut(bytes: Buffer, places: readonly number[]): Buffer[] {
  const ends = [...places.map((place) => place % (bytes.length + 1)), bytes.length].sort((a, b) => a - b);
  let from = 0;
  return ends.map((end) => {
    const part = bytes.subarray(from, end);
    from = end;
    return part;
  });
}

const command = fc.array(fc.uint8Array({ maxLength: 300 }), { minLength: 1, maxLength: 6 });
const cuts = fc.array(fc.nat(100_000), { maxLength: 40 });

describe("the parser", () => {
  it("returns the same commands for every split of the bytes", async () => {
    await fc.assert(
      fc.property(fc.array(command, { minLength: 1, maxLength: 8 }), cuts, (commands, places) => {
        const bytes = Buffer.concat(commands.map(encodeCommand));
        const wanted = commands.map((args) => args.map((arg) => Buffer.from(arg).toString("latin1")));
        expect(parse(cut(bytes, places))).toEqual({ commands: wanted, error: "" });
      }),
      { numRuns: 300 },
    );
  });

  it("returns the same commands byte by byte, inline ones included", () => {
    const bytes = Buffer.concat([
      Buffer.from("PING\r\nset a \"x \\x41\\n\" 'it\\'s'\n\r\n"),
      encodeCommand(["GET", "a".repeat(3000)]),
    ]);
    const wanted = [["PING"], ["set", "a", "x A\n", "it's"], ["GET", "a".repeat(3000)]];
    expect(parse([...bytes].map((byte) => Uint8Array.of(byte)))).toEqual({ commands: wanted, error: "" });
    expect(parse([bytes])).toEqual({ commands: wanted, error: "" });
  });

  it("fails or waits on garbage, equally for every split of it", async () => {
    const piece = fc.oneof(
      fc.uint8Array({ maxLength: 40 }),
      fc
        .constantFrom(
          "*3\r\n",
          "$3\r\n",
          "*-1\r\n",
          "$-1\r\n",
          "*1\r\n$4\r\nPING\r\n",
          "\r\n",
          '"',
          "GET a\r\n",
          "*2\n",
        )
        .map((text) => Uint8Array.from(Buffer.from(text))),
    );
    await fc.assert(
      fc.property(fc.array(piece, { maxLength: 12 }), cuts, (pieces, places) => {
        const bytes = Buffer.concat(pieces);
        expect(parse(cut(bytes, places))).toEqual(parse([bytes]));
      }),
      { numRuns: 500 },
    );
  });

  it.each([
    ["*x\r\n", "invalid multibulk length"],
    ["*01\r\n", "invalid multibulk length"],
    ["*+1\r\n", "invalid multibulk length"],
    ["*65\r\n", "invalid multibulk length (65 arguments; the limit is 64)"],
    ["*1\n", "invalid multibulk length"],
    [`*${"1".repeat(40)}`, "too big mbulk count string"],
    ["*1\r\n+OK\r\n", "expected '$', got '+'"],
    ["*1\r\n$-1\r\n", "invalid bulk length"],
    ["*1\r\n$1e3\r\n", "invalid bulk length"],
    ["*1\r\n$999999999999\r\n", "invalid bulk length"],
    [`*1\r\n$${"1".repeat(40)}`, "too big bulk count string"],
    ["*1\r\n$2\r\nabc\r\n", "expected CRLF after a bulk string"],
    ['get "a\r\n', "unbalanced quotes in request"],
    ['get "a"b\r\n', "unbalanced quotes in request"],
    ["x".repeat(70_000), "too big inline request (the limit is 65536 bytes)"],
    ["\x16\x03\x01", "expected '*' or an inline command, got byte 0x16"],
  ])("refuses %j", (text, message) => {
    expect(parse([Buffer.from(text, "latin1")]).error).toBe(`Protocol error: ${message}`);
  });

  it("ignores empty arrays and empty lines", () => {
    expect(parse([Buffer.from("*0\r\n*-1\r\n*-20\r\n\r\nPING\r\n")])).toEqual({ commands: [["PING"]], error: "" });
  });

  it("reports an argument beyond the limit at its header, drops the rest as it arrives, and continues", () => {
    const parser = new RespParser(LIMITS);
    const bytes = encodeCommand(["SET", "a", "x".repeat(10_000), "NX"]);
    const start = bytes.indexOf("x");
    parser.feed(bytes.subarray(0, start));
    expect([parser.next(), parser.latin1(0), parser.oversized]).toEqual(["command", "SET", 10_000]);
    for (let at = start; at < bytes.length; at += 100) {
      parser.feed(bytes.subarray(at, at + 100));
      expect(parser.next()).toBe("more");
      expect(parser.pendingBytes).toBeLessThan(1000);
    }
    parser.feed(encodeCommand(["PING"]));
    expect(parser.next()).toBe("command");
    expect([parser.latin1(0), parser.oversized]).toEqual(["PING", 0]);
  });

  it("marks a command whose total length exceeds the limit", () => {
    const parser = new RespParser(LIMITS);
    parser.feed(encodeCommand(["MSET", ...Array.from({ length: 10 }, () => "x".repeat(4000))]));
    expect(parser.next()).toBe("command");
    expect(parser.oversized).toBeGreaterThan(LIMITS.maxCommandBytes);
  });

  it("holds received bytes, not announced ones", () => {
    const parser = new RespParser({ ...LIMITS, maxArgumentBytes: 2 ** 28, maxCommandBytes: 2 ** 28 });
    parser.feed(Buffer.from("*1\r\n$268435456\r\nabc"));
    expect(parser.next()).toBe("more");
    expect(parser.pendingBytes).toBe(3);
  });
});
