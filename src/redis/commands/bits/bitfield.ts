/** BITFIELD and BITFIELD_RO: integers of any width at any bit of a string. */
import type { DataHandler } from "../../plans/data-plan.js";
import { command, refuse, run, SYNTAX, type Words } from "../../plans/words.js";
import { bitAt, bitOffset, NO_BYTES, setBit, widened } from "./bit-string.js";

const OVERFLOWS = ["wrap", "sat", "fail"] as const;
const ARGUMENTS = { get: 2, set: 3, incrby: 3, overflow: 1 };
const BAD_TYPE = "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.";

interface Field {
  readonly isSigned: boolean;
  readonly bits: number;
  readonly offset: number;
}

interface Access extends Field {
  readonly action: "get" | "set" | "incrby";
  readonly operand: bigint;
  readonly overflow: (typeof OVERFLOWS)[number];
}

function fieldOf(type: string, place: string): Field {
  const isSigned = type.startsWith("i");
  const bits = Number(type.slice(1));
  if (!/^[iu][1-9]\d?$/.test(type) || bits > (isSigned ? 64 : 63)) refuse(BAD_TYPE);
  return { isSigned, bits, offset: place.startsWith("#") ? bitOffset(place.slice(1), bits) : bitOffset(place) };
}

function accessesOf(words: Words): Access[] {
  const accesses: Access[] = [];
  let overflow: Access["overflow"] = "wrap";
  for (let at = 2; at < words.length; at++) {
    const action = words.oneOf(at, ["get", "set", "incrby", "overflow"]);
    if (at + ARGUMENTS[action] >= words.length) refuse(SYNTAX);
    if (action === "overflow") {
      const word = words.option(++at);
      overflow = OVERFLOWS.find((one) => one === word) ?? refuse("ERR Invalid OVERFLOW type specified");
    } else {
      const field = fieldOf(words.text(++at), words.text(++at));
      accesses.push({ ...field, action, overflow, operand: action === "get" ? 0n : words.bigInteger(++at) });
    }
  }
  return accesses;
}

function wrapped({ isSigned, bits }: Field, value: bigint): bigint {
  return isSigned ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

function readField(bytes: Uint8Array, field: Field): bigint {
  let value = 0n;
  for (let at = 0; at < field.bits; at++) value = (value << 1n) | BigInt(bitAt(bytes, field.offset + at));
  return wrapped(field, value);
}

function writeField(bytes: Uint8Array, { bits, offset }: Field, value: bigint): void {
  for (let at = bits - 1, rest = value; at >= 0; at--, rest >>= 1n) setBit(bytes, offset + at, Number(rest & 1n));
}

/** Null: the value does not fit, and the access fails. */
function nextValue(access: Access, old: bigint): bigint | null {
  const { action, operand, isSigned, bits, overflow } = access;
  if (action === "get") return old;
  // For Redis, a negative value in an unsigned field is too large, not too small.
  const exact = action === "incrby" ? old + operand : wrapped({ ...access, bits: 64 }, operand);
  const fitted = wrapped(access, exact);
  if (fitted === exact || overflow === "wrap") return fitted;
  if (overflow === "fail") return null;
  const highest = (1n << BigInt(isSigned ? bits - 1 : bits)) - 1n;
  return exact > highest ? highest : wrapped(access, highest + 1n);
}

export function bitfield(mode: "read" | "write"): DataHandler {
  return command((words) => {
    const key = words.key(1);
    const accesses = accessesOf(words);
    const end = accesses.reduce(
      (most, one) => (one.action === "get" ? most : Math.max(most, one.offset + one.bits)),
      0,
    );
    if (mode === "read" && end > 0) refuse("ERR BITFIELD_RO only supports the GET subcommand");
    return run([key], (keyspace, out) => {
      const stored = keyspace.string(key) ?? NO_BYTES;
      const bytes = end === 0 ? stored : widened(stored, end, keyspace);
      let hasChanged = bytes.length > stored.length;
      out.array(accesses.length);
      for (const access of accesses) {
        const old = readField(bytes, access);
        const next = nextValue(access, old);
        if (next === null) out.null();
        else out.integerDigits(String(access.action === "set" ? old : next));
        if (next === null || next === old) continue;
        writeField(bytes, access, next);
        hasChanged = true;
      }
      if (!hasChanged) return;
      keyspace.setString(key, bytes);
      keyspace.notify(key, "$", "setbit");
    });
  });
}
