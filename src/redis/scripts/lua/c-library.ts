/**
 * The module contains the C library musl, and most Redis servers use glibc. This file hides their differences. It also
 * converts ordinary numbers from and to text, because musl does that slowly, with 128 bits in software.
 */
import { generalText, LUA_DIGITS } from "./c-numbers.ts";
import type { LuaStack } from "./stack.ts";

const PLAIN_NUMBER = /^-?\d+(\.\d+)?$/;
const ONLY_HEX_PREFIX = /^\s*[+-]?0x\s*$/i;

export function matchCLibrary(state: LuaStack): void {
  state.override("tostring", (original) => (lua) => {
    const type = lua.typeOf(1);
    if (type === "userdata") return lua.pushText("userdata: (nil)");
    const value = type === "number" ? lua.toNumber(1) : Number.NaN;
    return Number.isNaN(value) ? original(lua) : lua.pushText(generalText(value, LUA_DIGITS));
  });
  state.override("tonumber", (original) => (lua) => {
    const text = lua.typeOf(1) === "string" && lua.intArgument(2, 10) === 10 ? lua.toCText(1) : "";
    if (PLAIN_NUMBER.test(text)) return lua.pushNumber(Number(text));
    return ONLY_HEX_PREFIX.test(text) ? lua.pushNil() : original(lua);
  });
  state.override("math.frexp", (original) => (lua) => {
    const value = lua.numberArgument(1);
    return Number.isFinite(value) ? original(lua) : lua.pushNumber(value) + lua.pushNumber(0);
  });
}
