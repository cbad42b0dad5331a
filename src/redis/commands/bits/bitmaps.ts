/** Commands on the bits of strings. */
import { NO_EXPIRY } from "../../../values/operation.ts";
import { allKeys, entries, keysAt, oneKey } from "../../plans/command-entry.ts";
import * as is from "../../plans/traits.ts";
import type { DataPlan } from "../../plans/data-plan.ts";
import { command, refuse, run, type Span, spanOf, SYNTAX, type Words } from "../../plans/words.ts";
import { bitAt, bitOffset, bytesAround, setBit } from "./bit-string.ts";
import { bitfield } from "./bitfield.ts";
import { measureBits, OPERATORS, storeCombined } from "./long-bitmaps.ts";
import type { Keyspace } from "../../../values/keyspace.ts";
import type { ByteRanges } from "../../../values/structures/paged-string.ts";

function measuring(
  words: Words,
  ifAbsent: number,
  measure: (bytes: ByteRanges, keyspace: Keyspace) => number,
): DataPlan {
  const key = words.key(1);
  return run([key], (keyspace, out) => {
    out.integer(keyspace.kindOf(key) === null ? ifAbsent : measure(keyspace.parts(key), keyspace));
  });
}

const getbit = command((words) => {
  const offset = bitOffset(words.text(2));
  return measuring(words, 0, (bytes) => bitAt(bytesAround(bytes, offset, 1), offset % 8));
});

const setbit = command((words) => {
  const key = words.key(1);
  const offset = bitOffset(words.text(2));
  const bit = ["0", "1"].indexOf(words.text(3));
  if (bit < 0) refuse("ERR bit is not an integer or out of range");
  return run([key], (keyspace, out) => {
    const text = keyspace.parts(key);
    const byte = bytesAround(text, offset, 1);
    const old = bitAt(byte, offset % 8);
    if (old !== bit || offset >= 8 * text.length) {
      setBit(byte, offset % 8, bit);
      text.write(offset >>> 3, byte);
      keyspace.notify(key, "$", "setbit");
    }
    out.integer(old);
  });
});

function unitBitsAt(words: Words, index: number): number {
  return index < words.length && words.oneOf(index, ["bit", "byte"]) === "bit" ? 1 : 8;
}

/** In bits. As with GETRANGE, an end before the string means its first unit. */
function bitSpan(bytes: ByteRanges, first: number, last: number, unitBits: number): Span {
  const units = (8 * bytes.length) / unitBits;
  const [from, to] = spanOf(first, Math.max(last, -units), units);
  return [from * unitBits, to * unitBits];
}

const bitcount = command((words) =>
  measuring(words, 0, (bytes, keyspace) => {
    if (words.length === 3 || words.length > 5) refuse(SYNTAX);
    const [first, last] = words.length === 2 ? [0n, -1n] : [words.bigInteger(2), words.bigInteger(3)];
    if (last < first && first < 0n) return 0;
    const bits = bitSpan(bytes, Number(first), Number(last), unitBitsAt(words, 4));
    return measureBits(keyspace, words.key(1), { bits, wanted: null });
  }),
);

const bitpos = command((words) => {
  const bit = words.integer(2);
  if (bit !== 0 && bit !== 1) refuse("ERR The bit argument must be 1 or 0.");
  return measuring(words, bit === 1 ? -1 : 0, (bytes, keyspace) => {
    if (words.length > 6) refuse(SYNTAX);
    const first = words.length > 3 ? words.integer(3) : 0;
    const unitBits = unitBitsAt(words, 5);
    const hasEnd = words.length > 4;
    const [from, to] = bitSpan(bytes, first, hasEnd ? words.integer(4) : -1, unitBits);
    const found = measureBits(keyspace, words.key(1), { bits: [from, to], wanted: bit });
    // Without an end, the search includes the first zero behind the string.
    return found < 0 && bit === 0 && !hasEnd && from < to ? to : found;
  });
});

const bitop = command((words) => {
  const operator = words.oneOf(1, OPERATORS);
  if (operator === "not" && words.length > 4) refuse("ERR BITOP NOT must be called with a single source key.");
  const target = words.key(2);
  return run(words.keys(2), (keyspace, out) => {
    const length = storeCombined(keyspace, target, operator, words.keys(3));
    keyspace.setExpiry(target, NO_EXPIRY);
    if (length > 0) keyspace.notify(target, "$", "set");
    out.integer(length);
  });
});

const COMBINED = allKeys(oneKey("OW update", 2), keysAt(3, -1, 1, "RO access"));
const OF_FIELDS = oneKey("RW access update variable_flags");

export const BITMAP_COMMANDS = [
  ...entries("bitmap", is.READS, [
    ["bitcount", -2, "2.6.0", "Counts the bits that are 1.", bitcount, is.READ],
    ["bitpos", -3, "2.8.7", "Finds the first 0 or 1.", bitpos, is.READ],
  ]),
  ...entries("bitmap", is.READS_FAST, [
    ["bitfield_ro", -2, "6.0.0", "Reads integers within the value.", bitfield("read"), is.READ],
    ["getbit", 3, "2.2.0", "Returns one bit.", getbit, is.READ],
  ]),
  ...entries("bitmap", is.GROWS, [
    ["bitfield", -2, "3.2.0", "Reads and changes integers within the value.", bitfield("write"), OF_FIELDS],
    ["bitop", -4, "2.6.0", "Stores AND, OR, XOR or NOT of values.", bitop, COMBINED],
    ["setbit", 4, "2.2.0", "Sets one bit and returns the old one.", setbit, is.COUNTED],
  ]),
];
