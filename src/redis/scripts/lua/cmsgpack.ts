/** The library `cmsgpack`: MessagePack without the types bin and ext, which Redis 7.2 does not know either. */
import { toLong } from "./c-numbers.ts";
import type { Library, LuaStack } from "./stack.ts";
import { StringBuilder } from "./string-builder.ts";

/** Deeper tables are packed as nil, as in Redis. This also ends a table that contains itself. */
const MAX_DEPTH = 16;

const NIL = 0xc0;
const FALSE = 0xc2;
const TRUE = 0xc3;
const FLOAT_32 = 0xca;
const FLOAT_64 = 0xcb;
const INT_8 = 0xd0;
const NEGATIVE_FIXINT = 0xe0;

/**
 * A type that begins with a count. A count below `fixedCounts` is added to the byte `fixed`. Larger ones follow the
 * bytes `sized`, `sized` + 1 and so on, with the respective size.
 */
interface Family {
  readonly fixed: number;
  readonly fixedCounts: number;
  readonly sized: number;
  readonly sizes: readonly number[];
}

const UNSIGNED: Family = { fixed: 0x00, fixedCounts: 128, sized: 0xcc, sizes: [1, 2, 4, 8] };
const STRING: Family = { fixed: 0xa0, fixedCounts: 32, sized: 0xd9, sizes: [1, 2, 4] };
const ARRAY: Family = { fixed: 0x90, fixedCounts: 16, sized: 0xdc, sizes: [2, 4] };
const MAP: Family = { fixed: 0x80, fixedCounts: 16, sized: 0xde, sizes: [2, 4] };

/** By size in bytes: the first number that does not fit. */
const BOUNDS = Array.from({ length: 9 }, (_, size) => 256 ** size);

/** By first byte. */
const FAMILIES = Array.from({ length: 256 }, (_, byte) =>
  [UNSIGNED, STRING, ARRAY, MAP].find(
    ({ fixed, fixedCounts, sized, sizes }) =>
      (byte >= fixed && byte < fixed + fixedCounts) || (byte >= sized && byte < sized + sizes.length),
  ),
);

// ---- pack

function pack(lua: LuaStack): number {
  const count = lua.top();
  if (count === 0) lua.badArgument(0, "MessagePack pack needs input.");
  if (!lua.hasSpace(3 * MAX_DEPTH + 1)) lua.badArgument(0, "Too many arguments for MessagePack pack.");
  const out = new StringBuilder(lua);
  for (let index = 1; index <= count; index++) {
    lua.copy(index);
    packValue(lua, out, 1);
  }
  return out.push();
}

/** Writes and pops the value on top. */
function packValue(lua: LuaStack, out: StringBuilder, depth: number): void {
  const type = lua.typeOf(-1);
  if (type === "string") {
    const bytes = lua.view(-1);
    packCount(out, STRING, bytes.length);
    out.bytes(bytes);
  } else if (type === "number") packNumber(out, lua.toNumber(-1));
  else if (type === "boolean") out.byte(lua.toBoolean(-1) ? TRUE : FALSE);
  else if (type === "table" && depth <= MAX_DEPTH) packTable(lua, out, depth);
  else out.byte(NIL);
  lua.pop();
}

function packCount(out: StringBuilder, { fixed, fixedCounts, sized, sizes }: Family, count: number): void {
  if (count < fixedCounts) {
    out.byte(fixed + count);
    return;
  }
  let form = 0;
  while (count >= (BOUNDS[sizes[form] ?? 0] ?? 0)) form++;
  out.byte(sized + form);
  out.integer(count, sizes[form] ?? 0);
}

function packNumber(out: StringBuilder, value: number): void {
  if (toLong(value) !== value) {
    const isShort = Math.fround(value) === value;
    out.byte(isShort ? FLOAT_32 : FLOAT_64);
    out.float(value, isShort ? 4 : 8);
  } else if (value >= 0) packCount(out, UNSIGNED, value);
  else if (value >= NEGATIVE_FIXINT - 256) out.integer(value, 1);
  else {
    const form = UNSIGNED.sizes.findIndex((size) => -value <= 256 ** size / 2);
    out.byte(INT_8 + form);
    out.integer(value, 1 << form);
  }
}

function packTable(lua: LuaStack, out: StringBuilder, depth: number): void {
  const keys = lua.indexes();
  if (keys === null || keys.largest !== keys.count) {
    packMap(lua, out, depth);
    return;
  }
  packCount(out, ARRAY, keys.count);
  for (let item = 1; item <= keys.count; item++) {
    lua.getItem(item);
    packValue(lua, out, depth + 1);
  }
}

/** The count is written last and moved to the front, because a second walk over the table would cost more. */
function packMap(lua: LuaStack, out: StringBuilder, depth: number): void {
  const start = out.length;
  let count = 0;
  for (lua.pushNil(); lua.next(); count++) {
    lua.copy(-2);
    packValue(lua, out, depth + 1);
    packValue(lua, out, depth + 1);
  }
  const end = out.length;
  packCount(out, MAP, count);
  out.moveLast(out.length - end, start);
}

// ---- unpack

/** Reads values from the first argument. */
class Unpacker {
  at: number;
  readonly length: number;
  readonly #lua: LuaStack;
  readonly #address: number;

  constructor(lua: LuaStack, offset: number) {
    this.#lua = lua;
    this.length = lua.view(1).length;
    this.#address = lua.addressOf(1);
    this.at = offset;
  }

  pushValue(): void {
    const lua = this.#lua;
    const first = this.#unsigned(1);
    if (!lua.hasSpace(1)) {
      lua.fail("stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)");
    }
    const family = FAMILIES[first];
    if (family !== undefined) this.#pushCounted(family, first);
    else if (first >= NEGATIVE_FIXINT) lua.pushNumber(first - 256);
    else if (first >= INT_8 && first < INT_8 + 4) lua.pushNumber(this.#signed(1 << (first - INT_8)));
    else if (first === FLOAT_64) lua.pushNumber(lua.memory.readDoubleBE(this.#take(8)));
    else if (first === FLOAT_32) lua.pushNumber(lua.memory.readFloatBE(this.#take(4)));
    else if (first === TRUE || first === FALSE) lua.pushBoolean(first === TRUE);
    else if (first === NIL) lua.pushNil();
    else lua.fail("Bad data format in input.");
  }

  #pushCounted(family: Family, first: number): void {
    const lua = this.#lua;
    const count = first < family.sized ? first - family.fixed : this.#unsigned(family.sizes[first - family.sized] ?? 0);
    if (family === UNSIGNED) lua.pushNumber(count);
    else if (family === STRING) lua.pushPart(this.#take(count), count);
    else {
      lua.pushTable();
      for (let item = 1; item <= count; item++) {
        this.pushValue();
        if (family === ARRAY) lua.setItem(item);
        else {
          this.pushValue();
          lua.setPair();
        }
      }
    }
  }

  /** As in Redis, a number from 2^63 on becomes negative. */
  #unsigned(size: number): number {
    if (size === 8) return this.#signed(size);
    const { memory } = this.#lua;
    const at = this.#take(size);
    let value = 0;
    for (let i = 0; i < size; i++) value = value * 256 + (memory[at + i] ?? 0);
    return value;
  }

  #signed(size: number): number {
    return size === 8
      ? this.#signed(4) * 2 ** 32 + this.#unsigned(4)
      : this.#lua.memory.readIntBE(this.#take(size), size);
  }

  /** Returns the address of the next `count` bytes. */
  #take(count: number): number {
    if (count > this.length - this.at) this.#lua.fail("Missing bytes in input.");
    this.at += count;
    return this.#address + this.at - count;
  }
}

/** Returns the next offset (-1 at the end) and `limit` values. With neither limit nor offset: only the values, all. */
function unpack(lua: LuaStack, limit: number, offset: number): number {
  const input = new Unpacker(lua, offset);
  const { length } = input;
  // The messages are those of Redis: they show 32 bits of the offset, and the length as the limit.
  if (offset < 0 || limit < 0)
    lua.fail(`Invalid request to unpack with offset of ${offset | 0} and limit of ${length}.`);
  if (offset > length) lua.fail(`Start offset ${offset | 0} greater than input length ${length}.`);
  const isAll = limit === 0 && offset === 0;
  lua.setTop(1);
  let count = 0;
  for (; input.at < length && (isAll || count < limit); count++) input.pushValue();
  if (isAll) return count;
  lua.pushNumber(input.at === length ? -1 : input.at);
  lua.replace(1);
  return count + 1;
}

export const CMSGPACK: Library = {
  pack,
  unpack: (lua) => unpack(lua, 0, 0),
  unpack_one: (lua) => unpack(lua, 1, lua.longArgument(2, 0)),
  unpack_limit: (lua) => unpack(lua, lua.longArgument(2), lua.longArgument(3, 0)),
  _NAME: "cmsgpack",
  _VERSION: "lua-cmsgpack 0.4.0",
};
