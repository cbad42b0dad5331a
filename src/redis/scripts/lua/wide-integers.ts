/**
 * In WebAssembly, `long` and `ptrdiff_t` have 32 bits; in Redis they have 64. This file corrects each function of Lua's
 * library that converts a number to one of these types. Arithmetic needs no correction: all numbers are doubles.
 */
import { toInt, toLong, toUnsignedLong, wholeText } from "./c-numbers.ts";
import type { LuaFunction, LuaStack } from "./stack.ts";

const MAX_INT = 2 ** 31 - 1;
/** Beyond the end of every string. */
const FAR = 2 ** 30;
const ALL = Number.POSITIVE_INFINITY;

const toPosition = (value: number): number => Math.max(-FAR, Math.min(FAR, toLong(value)));

/** A function, its first and last integer argument, and the number of 32 bits that acts as a larger one does. */
const INTEGER_ARGUMENTS: readonly (readonly [string, number, number, (value: number) => number])[] = [
  ["string.sub", 2, 3, toPosition],
  ["string.byte", 2, 3, toPosition],
  ["string.find", 3, 3, toPosition],
  ["string.match", 3, 3, toPosition],
  ["string.char", 1, ALL, toInt],
  ["string.rep", 2, 2, toInt],
  ["string.gsub", 4, 4, toInt],
  ["table.concat", 3, 4, toInt],
  ["table.remove", 2, 2, toInt],
  ["math.ldexp", 2, 2, toInt],
  ["select", 1, 1, toInt],
  ["unpack", 2, 3, toInt],
  ["error", 2, 2, toInt],
];

export function widenIntegers(state: LuaStack): void {
  state.override("unpack", boundedUnpack);
  for (const [path, first, last, convert] of INTEGER_ARGUMENTS) {
    state.override(path, (original) => (lua) => {
      for (let index = Math.min(last, lua.top()); index >= first; index--) narrow(lua, index, convert);
      return original(lua);
    });
  }
  state.override("table.insert", (original) => (lua) => {
    if (lua.top() === 3) narrow(lua, 2, toInt);
    return original(lua);
  });
  state.override("string.format", (original) => (lua) => {
    if (hasWideArgument(lua)) formatIntegers(lua);
    return original(lua);
  });
  state.override("tonumber", (original) => (lua) => {
    if (lua.top() < 2) return original(lua);
    narrow(lua, 2, toInt);
    const base = lua.intArgument(2, 10);
    if (base === 10 || base < 2 || base > 36) return original(lua);
    const value = parseUnsigned(lua.toCText(1), base);
    return value === null ? lua.pushNil() : lua.pushNumber(value);
  });
}

function narrow(lua: LuaStack, index: number, convert: (value: number) => number): void {
  const value = lua.toNumber(index);
  if (Math.abs(value) <= FAR) return;
  lua.pushNumber(convert(value));
  lua.replace(index);
}

/** Lua's own count of the results overflows. */
function boundedUnpack(original: LuaFunction): LuaFunction {
  return (lua) => {
    if (lua.top() < 2 || lua.typeOf(1) !== "table") return original(lua);
    const first = lua.intArgument(2, 1);
    return lua.intArgument(3, 0) - first > FAR ? lua.fail("too many results to unpack") : original(lua);
  };
}

// ---- string.format

const CONVERSION = /%%|%([-+ #0]{0,5})([1-9]\d?)?(?:\.(\d{0,2}))?(.)/gs;
const BASES: Readonly<Record<string, number>> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 };

/** `(int) value` of too large a number ends in a byte of zeros on x86-64, and in one of ones in WebAssembly. */
const toCharacter = (value: number): number => (value < 2 ** 31 ? value : 0);

function hasWideArgument(lua: LuaStack): boolean {
  for (let index = lua.top(); index > 1; index--) {
    const value = lua.toNumber(index);
    if (!(value >= 0 && value <= MAX_INT)) return true;
  }
  return false;
}

/** Replaces each integer argument by its text, and its conversion by %s. Lua does the rest, and finds the errors. */
function formatIntegers(lua: LuaStack): void {
  const top = lua.top();
  let index = 1;
  const convert = (whole: string, flags = "", width = "0", precision?: string, letter = ""): string => {
    if (whole === "%%") return whole;
    index++;
    if (letter === "c" && index <= top) narrow(lua, index, toCharacter);
    if (BASES[letter] === undefined || index > top || !lua.isNumber(index)) return whole;
    const least = precision === undefined ? null : Number(precision);
    lua.pushText(integerText(lua.toNumber(index), letter, flags, Number(width), least));
    lua.replace(index);
    return "%s";
  };
  lua.pushText(lua.toText(1).replace(CONVERSION, convert));
  lua.replace(1);
}

/** One conversion of printf. */
function integerText(value: number, letter: string, flags: string, width: number, precision: number | null): string {
  const isSigned = letter === "d" || letter === "i";
  const plain = isSigned ? wholeText(Math.abs(toLong(value))) : toUnsignedLong(value).toString(BASES[letter]);
  const digits = (plain === "0" ? "" : plain).padStart(precision ?? 1, "0");
  let prefix = "";
  if (isSigned) prefix = toLong(value) < 0 ? "-" : (["+", " "].find((sign) => flags.includes(sign)) ?? "");
  else if (flags.includes("#") && letter === "o" && !digits.startsWith("0")) prefix = "0";
  else if (flags.includes("#") && BASES[letter] === 16 && plain !== "0") prefix = "0x";
  const isLeft = flags.includes("-");
  const hasZeros = flags.includes("0") && !isLeft && precision === null;
  const text = prefix + (hasZeros ? digits.padStart(width - prefix.length, "0") : digits);
  const padded = isLeft ? text.padEnd(width) : text.padStart(width);
  return letter === "X" ? padded.toUpperCase() : padded;
}

// ---- tonumber

const MAX_UNSIGNED = 2n ** 64n - 1n;

/** As strtoul, for a whole text. Null: it is no number. */
function parseUnsigned(text: string, base: number): number | null {
  const [, sign, word] = /^[ \t-\r]*([+-]?)([0-9a-z]+)[ \t-\r]*$/i.exec(text) ?? [];
  if (word === undefined) return null;
  let value = 0n;
  for (const character of base === 16 ? word.replace(/^0x(?=.)/i, "") : word) {
    const digit = Number.parseInt(character, base);
    if (Number.isNaN(digit)) return null;
    if (value <= MAX_UNSIGNED) value = value * BigInt(base) + BigInt(digit);
  }
  return Number(value > MAX_UNSIGNED ? MAX_UNSIGNED : BigInt.asUintN(64, sign === "-" ? -value : value));
}
