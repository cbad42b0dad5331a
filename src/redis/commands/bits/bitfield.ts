/** BITFIELD and BITFIELD_RO: integers of any width at any bit of a string. */
import type { DataHandler } from "../../plans/data-plan.ts";
import { command, refuse, run, SYNTAX, type Words } from "../../plans/words.ts";
import { bitAt, bitOffset, bytesAround, NO_BYTES, setBit } from "./bit-string.ts";
import { readEach } from "../../../values/structures/elements.ts";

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

/** `bytes` begin with the first byte of the field. */
function readField(bytes: Uint8Array, field: Field): bigint {
  let value = 0n;
  for (let at = 0; at < field.bits; at++) value = (value << 1n) | BigInt(bitAt(bytes, (field.offset % 8) + at));
  return wrapped(field, value);
}

function writeField(bytes: Uint8Array, { bits, offset }: Field, value: bigint): void {
  for (let at = bits - 1, rest = value; at >= 0; at--, rest >>= 1n) setBit(bytes, (offset % 8) + at, Number(rest & 1n));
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
      const text = keyspace.parts(key);
      if (text.plain === null) readEach(accesses, ({ offset, bits }) => bytesAround(text, offset, bits));
      let hasChanged = end > 8 * text.length;
      if (hasChanged) text.write(Math.ceil(end / 8), NO_BYTES);
      out.array(accesses.length);
      for (const access of accesses) {
        const bytes = bytesAround(text, access.offset, access.bits);
        const old = readField(bytes, access);
        const next = nextValue(access, old);
        if (next === null) out.null();
        else out.integerDigits(String(access.action === "set" ? old : next));
        if (next === null || next === old) continue;
        writeField(bytes, access, next);
        text.write(access.offset >>> 3, bytes);
        hasChanged = true;
      }
      if (hasChanged) keyspace.notify(key, "$", "setbit");
    });
  });
}
