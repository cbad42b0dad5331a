/** The Lua libraries `cjson` and `bit` of Redis. Each is loaded when a script first uses its name. */
import type { LuaRuntime, LuaState } from "./lua-runtime.js";
import { numberText } from "./lua-values.js";

/** Takes its arguments from the stack and pushes its result. Throws LibraryError. */
type LibraryFunction = (lua: LuaRuntime, state: LuaState) => void;

/** Reported as an error of the script. */
class LibraryError extends Error {}

// ---- cjson

const MAX_DEPTH = 1000;
/** Largest text for `decode`. The decoded values need many times as much memory as the text. */
const MAX_JSON_BYTES = 4 * 2 ** 20;
/** Digits of a number in JSON, as in Redis. */
const JSON_DIGITS = 14;
/** `encode` refuses an array that is longer than this and has more gaps than items. */
const SPARSE_FROM = 10;

const ESCAPED = /["\\/\u0000-\u001f\u007f]/g;
const SHORT: Readonly<Record<string, string>> = {
  '"': '\\"',
  "\\": "\\\\",
  "/": "\\/",
  "\b": "\\b",
  "\f": "\\f",
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
};

/** Escapes a text that has one character per byte. So any string can be written, and UTF-8 is unchanged. */
function quoted(text: string): string {
  const escape = (one: string): string => SHORT[one] ?? `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `"${text.replaceAll(ESCAPED, escape)}"`;
}

/** Returns the value on top of the stack as JSON with one character per byte. The value stays on the stack. */
function jsonOf(lua: LuaRuntime, state: LuaState, depth: number): string {
  if (depth > MAX_DEPTH || !lua.hasStackSpace(state, 8)) {
    throw new LibraryError(`Cannot serialise, excessive depth (${depth})`);
  }
  const type = lua.typeOf(state, -1);
  switch (type) {
    case "nil":
    case "null":
      return "null";
    case "boolean":
      return String(lua.toBoolean(state, -1));
    case "number":
      return jsonNumber(lua.toNumber(state, -1));
    case "string":
      return quoted(lua.toBytes(state, -1).toString("latin1"));
    case "table":
      return jsonTable(lua, state, depth);
    default:
      throw new LibraryError(`Cannot serialise ${type}: type not supported`);
  }
}

function jsonNumber(value: number): string {
  if (!Number.isFinite(value)) throw new LibraryError("Cannot serialise number: must not be NaN or Inf");
  return numberText(value, JSON_DIGITS);
}

function jsonTable(lua: LuaRuntime, state: LuaState, depth: number): string {
  const length = arrayLength(lua, state);
  const parts: string[] = [];
  if (length > 0) {
    for (let item = 1; item <= length; item++) {
      lua.getItem(state, item);
      parts.push(jsonOf(lua, state, depth + 1));
      lua.pop(state, 1);
    }
    return `[${parts.join(",")}]`;
  }
  lua.pushNil(state);
  while (lua.next(state)) {
    const value = jsonOf(lua, state, depth + 1);
    lua.pop(state, 1);
    const type = lua.typeOf(state, -1);
    if (type === "number") parts.push(`"${jsonNumber(lua.toNumber(state, -1))}":${value}`);
    else if (type === "string") parts.push(`${quoted(lua.toBytes(state, -1).toString("latin1"))}:${value}`);
    else throw new LibraryError(`Cannot serialise ${type}: table key must be a number or string`);
  }
  return `{${parts.join(",")}}`;
}

/** The largest index of the table on top of the stack if all its keys are indexes, else 0. */
function arrayLength(lua: LuaRuntime, state: LuaState): number {
  let largest = 0;
  let items = 0;
  lua.pushNil(state);
  while (lua.next(state)) {
    lua.pop(state, 1);
    const index = lua.typeOf(state, -1) === "number" ? lua.toNumber(state, -1) : 0;
    if (index < 1 || !Number.isInteger(index)) {
      lua.pop(state, 1);
      return 0;
    }
    largest = Math.max(largest, index);
    items++;
  }
  if (largest > items * 2 && largest > SPARSE_FROM) {
    throw new LibraryError("Cannot serialise table: excessively sparse array");
  }
  return largest;
}

function pushJson(lua: LuaRuntime, state: LuaState, value: unknown, depth: number): void {
  if (depth > MAX_DEPTH || !lua.hasStackSpace(state, 8))
    throw new LibraryError("Found too many nested data structures");
  if (typeof value === "string") lua.pushBytes(state, Buffer.from(value));
  else if (typeof value === "number") lua.pushNumber(state, value);
  else if (typeof value === "boolean") lua.pushBoolean(state, value);
  else if (typeof value !== "object" || value === null) lua.pushNull(state);
  else {
    lua.pushTable(state);
    if (Array.isArray(value)) {
      for (const [index, item] of value.entries()) {
        pushJson(lua, state, item, depth + 1);
        lua.setItem(state, index + 1);
      }
    } else {
      for (const [name, field] of Object.entries(value)) {
        pushJson(lua, state, field, depth + 1);
        lua.setField(state, name);
      }
    }
  }
}

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

const CJSON: Readonly<Record<string, LibraryFunction>> = {
  encode: (lua, state) => {
    if (lua.top(state) !== 1) throw new LibraryError("bad argument #1 to 'encode' (expected 1 argument)");
    lua.pushBytes(state, Buffer.from(jsonOf(lua, state, 0), "latin1"));
  },
  decode: (lua, state) => {
    if (lua.top(state) !== 1) throw new LibraryError("bad argument #1 to 'decode' (expected 1 argument)");
    const text = lua.toBytes(state, 1);
    if (text.length > MAX_JSON_BYTES) throw new LibraryError(`the JSON has more than ${MAX_JSON_BYTES} bytes`);
    let value: unknown;
    try {
      value = JSON.parse(UTF8.decode(text));
    } catch (error) {
      throw new LibraryError(`invalid JSON: ${error instanceof Error ? error.message : String(error)}`);
    }
    pushJson(lua, state, value, 0);
  },
};

// ---- bit

const HEX_DIGITS = 8;

/** The nearest integer; halves are rounded to the even one. */
function rounded(value: number): number {
  const nearest = Math.round(value);
  return Math.abs(value % 1) === 0.5 && nearest % 2 !== 0 ? nearest - 1 : nearest;
}

/** Makes a function of 32-bit integers with at least `least` arguments. */
function bits(name: string, least: number, compute: (first: number, ...others: readonly number[]) => number | string) {
  return (lua: LuaRuntime, state: LuaState): void => {
    const values = Array.from({ length: Math.max(least, lua.top(state)) }, (_, index) => {
      if (lua.isNumber(state, index + 1)) return rounded(lua.toNumber(state, index + 1)) | 0;
      const given = index < lua.top(state) ? lua.typeOf(state, index + 1) : "no value";
      throw new LibraryError(`bad argument #${index + 1} to '${name}' (number expected, got ${given})`);
    });
    const result = compute(values[0] ?? 0, ...values.slice(1));
    if (typeof result === "string") lua.pushBytes(state, Buffer.from(result));
    else lua.pushNumber(state, result | 0);
  };
}

function toHex(value: number, digits = HEX_DIGITS): string {
  const count = Math.min(HEX_DIGITS, Math.abs(digits));
  const text = (value >>> 0)
    .toString(16)
    .padStart(HEX_DIGITS, "0")
    .slice(HEX_DIGITS - count);
  return digits < 0 ? text.toUpperCase() : text;
}

const swapped = (value: number): number =>
  (value >>> 24) | ((value >>> 8) & 0xff00) | ((value << 8) & 0xff0000) | (value << 24);

const BIT: Readonly<Record<string, LibraryFunction>> = {
  tobit: bits("tobit", 1, (value) => value),
  bnot: bits("bnot", 1, (value) => ~value),
  band: bits("band", 1, (first, ...others) => others.reduce((all, one) => all & one, first)),
  bor: bits("bor", 1, (first, ...others) => others.reduce((all, one) => all | one, first)),
  bxor: bits("bxor", 1, (first, ...others) => others.reduce((all, one) => all ^ one, first)),
  lshift: bits("lshift", 2, (value, by = 0) => value << by),
  rshift: bits("rshift", 2, (value, by = 0) => value >>> by),
  arshift: bits("arshift", 2, (value, by = 0) => value >> by),
  rol: bits("rol", 2, (value, by = 0) => (value << by) | (value >>> (-by & 31))),
  ror: bits("ror", 2, (value, by = 0) => (value >>> by) | (value << (-by & 31))),
  bswap: bits("bswap", 1, swapped),
  tohex: bits("tohex", 1, toHex),
};

const LIBRARIES = new Map([
  ["cjson", CJSON],
  ["bit", BIT],
]);

/** The libraries of one runtime. */
export class Libraries {
  readonly #lua: LuaRuntime;
  readonly #registered = new Map<LibraryFunction, number>();

  constructor(lua: LuaRuntime) {
    this.#lua = lua;
  }

  /** Pushes the library with this name, or nil. */
  push(state: LuaState, name: string): void {
    const lua = this.#lua;
    const library = LIBRARIES.get(name);
    if (library === undefined) {
      lua.pushNil(state);
      return;
    }
    lua.pushTable(state);
    for (const [field, fn] of Object.entries(library)) {
      lua.pushFunction(state, this.#register(fn));
      lua.setField(state, field);
    }
    if (name !== "cjson") return;
    lua.pushNull(state);
    lua.setField(state, "null");
  }

  #register(fn: LibraryFunction): number {
    const lua = this.#lua;
    const present = this.#registered.get(fn);
    if (present !== undefined) return present;
    const index = lua.register((state) => {
      try {
        fn(lua, state);
      } catch (error) {
        if (!(error instanceof LibraryError)) throw error;
        return lua.fail(state, error.message);
      }
      return 1;
    });
    this.#registered.set(fn, index);
    return index;
  }
}
