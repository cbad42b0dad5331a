/** Commands on the bits of strings. A change writes the whole string. */
import { NO_EXPIRY } from "../../../values/operation.js";
import { allKeys, entries, keysAt, oneKey } from "../../plans/command-entry.js";
import * as is from "../../plans/traits.js";
import type { DataPlan } from "../../plans/data-plan.js";
import { command, refuse, run, type Span, spanOf, SYNTAX, type Words } from "../../plans/words.js";
import { checkBytes } from "../../plans/work-limits.js";
import { bitAt, bitOffset, countOnes, findBit, NO_BYTES, setBit, widened } from "./bit-string.js";
import { bitfield } from "./bitfield.js";

function measuring(words: Words, ifAbsent: number, measure: (bytes: Uint8Array) => number): DataPlan {
  const key = words.key(1);
  return run([key], (keyspace, out) => {
    const bytes = keyspace.string(key);
    out.integer(bytes === null ? ifAbsent : measure(bytes));
  });
}

const getbit = command((words) => {
  const offset = bitOffset(words.text(2));
  return measuring(words, 0, (bytes) => bitAt(bytes, offset));
});

const setbit = command((words) => {
  const key = words.key(1);
  const offset = bitOffset(words.text(2));
  const bit = ["0", "1"].indexOf(words.text(3));
  if (bit < 0) refuse("ERR bit is not an integer or out of range");
  return run([key], (keyspace, out) => {
    const stored = keyspace.string(key) ?? NO_BYTES;
    const old = bitAt(stored, offset);
    if (old !== bit || offset >= 8 * stored.length) {
      const bytes = widened(stored, offset + 1, keyspace);
      setBit(bytes, offset, bit);
      keyspace.setString(key, bytes);
      keyspace.notify(key, "$", "setbit");
    }
    out.integer(old);
  });
});

function unitBitsAt(words: Words, index: number): number {
  return index < words.length && words.oneOf(index, ["bit", "byte"]) === "bit" ? 1 : 8;
}

/** In bits. As with GETRANGE, an end before the string means its first unit. */
function bitSpan(bytes: Uint8Array, first: number, last: number, unitBits: number): Span {
  const units = (8 * bytes.length) / unitBits;
  const [from, to] = spanOf(first, Math.max(last, -units), units);
  return [from * unitBits, to * unitBits];
}

const bitcount = command((words) =>
  measuring(words, 0, (bytes) => {
    if (words.length === 3 || words.length > 5) refuse(SYNTAX);
    const [first, last] = words.length === 2 ? [0n, -1n] : [words.bigInteger(2), words.bigInteger(3)];
    if (last < first && first < 0n) return 0;
    return countOnes(bytes, ...bitSpan(bytes, Number(first), Number(last), unitBitsAt(words, 4)));
  }),
);

const bitpos = command((words) => {
  const bit = words.integer(2);
  if (bit !== 0 && bit !== 1) refuse("ERR The bit argument must be 1 or 0.");
  return measuring(words, bit === 1 ? -1 : 0, (bytes) => {
    if (words.length > 6) refuse(SYNTAX);
    const first = words.length > 3 ? words.integer(3) : 0;
    const unitBits = unitBitsAt(words, 5);
    const hasEnd = words.length > 4;
    const [from, to] = bitSpan(bytes, first, hasEnd ? words.integer(4) : -1, unitBits);
    // Without an end, the search includes the first zero behind the string.
    return findBit(bytes, bit, from, hasEnd || from === to ? to : to + 1);
  });
});

const OPERATORS = ["and", "or", "xor", "not"] as const;

function combined(operator: (typeof OPERATORS)[number], sources: readonly Uint8Array[]): Uint8Array {
  const result = new Uint8Array(sources.reduce((most, { length }) => Math.max(most, length), 0));
  const shortest = sources.reduce((least, { length }) => Math.min(least, length), result.length);
  if (operator === "and" || operator === "not") result.fill(255, 0, shortest);
  for (const source of sources) {
    for (let at = 0; at < source.length; at++) {
      const a = result[at] ?? 0;
      const b = source[at] ?? 0;
      result[at] = operator === "and" ? a & b : operator === "or" ? a | b : a ^ b;
    }
  }
  return result;
}

const bitop = command((words) => {
  const operator = words.oneOf(1, OPERATORS);
  if (operator === "not" && words.length > 4) refuse("ERR BITOP NOT must be called with a single source key.");
  const target = words.key(2);
  return run(words.keys(2), (keyspace, out) => {
    const sources = words.keys(3).map((key) => keyspace.string(key) ?? NO_BYTES);
    checkBytes(sources, "BITOP with fewer keys");
    const result = combined(operator, sources);
    if (result.length === 0) keyspace.delete(target);
    else {
      keyspace.setString(target, result);
      keyspace.setExpiry(target, NO_EXPIRY);
      keyspace.notify(target, "$", "set");
    }
    out.integer(result.length);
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
