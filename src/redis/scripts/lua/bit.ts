/** The library `bit`: operations on the low 32 bits of numbers, with signed results. */
import type { Library, LuaFunction, LuaStack } from "./stack.ts";

const HEX_DIGITS = 8;
/** A sum with this number has the nearest integer in its low bits. Redis rounds so, also beyond 2^51. */
const ROUNDER = 2 ** 52 + 2 ** 51;
const SUM = new DataView(new ArrayBuffer(8));

function bitsAt(lua: LuaStack, index: number): number {
  SUM.setFloat64(0, lua.numberArgument(index) + ROUNDER);
  return SUM.getInt32(4);
}

function unary(compute: (value: number) => number): LuaFunction {
  return (lua) => lua.pushNumber(compute(bitsAt(lua, 1)));
}

function shift(compute: (value: number, by: number) => number): LuaFunction {
  return (lua) => lua.pushNumber(compute(bitsAt(lua, 1), bitsAt(lua, 2)) | 0);
}

function fold(combine: (all: number, one: number) => number): LuaFunction {
  return (lua) => {
    let all = bitsAt(lua, 1);
    for (let index = lua.top(); index > 1; index--) all = combine(all, bitsAt(lua, index));
    return lua.pushNumber(all);
  };
}

function toHex(lua: LuaStack): number {
  const all = (bitsAt(lua, 1) >>> 0).toString(16).padStart(HEX_DIGITS, "0");
  const digits = lua.top() < 2 ? HEX_DIGITS : bitsAt(lua, 2);
  const text = all.slice(Math.max(0, HEX_DIGITS - Math.abs(digits)));
  return lua.pushText(digits < 0 ? text.toUpperCase() : text);
}

export const BIT: Library = {
  tobit: unary((value) => value),
  bnot: unary((value) => ~value),
  band: fold((all, one) => all & one),
  bor: fold((all, one) => all | one),
  bxor: fold((all, one) => all ^ one),
  lshift: shift((value, by) => value << by),
  rshift: shift((value, by) => value >>> by),
  arshift: shift((value, by) => value >> by),
  rol: shift((value, by) => (value << by) | (value >>> -by)),
  ror: shift((value, by) => (value >>> by) | (value << -by)),
  bswap: unary((value) => (value >>> 24) | ((value >>> 8) & 0xff00) | ((value << 8) & 0xff0000) | (value << 24)),
  tohex: toHex,
};
