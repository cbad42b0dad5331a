/** The library `struct`: binary records, with the sizes and the default byte order of x86-64. */
import { toLong, toUnsignedLong } from "./c-numbers.ts";
import type { Library, LuaStack } from "./stack.ts";
import { StringBuilder } from "./string-builder.ts";

/** Bytes of each field, unless a number follows its letter. "s" ends with a zero byte, and "x" is padding. */
const SIZES: Readonly<Record<string, number>> = {
  ...{ b: 1, B: 1, h: 2, H: 2, i: 4, I: 4, l: 8, L: 8, T: 8 },
  ...{ f: 4, d: 8, c: 1, s: 0, x: 1 },
};
/** An integer has this many bytes that count. A wider field is filled with zeros. */
const LONG_BYTES = 8;
const MAX_INTEGER_BYTES = 32;
const DIGITS = /\d+/y;

/** A cursor over the fields of the format in the first argument. */
class Fields {
  letter = "";
  size = 0;
  isLittleEndian = true;
  readonly #lua: LuaStack;
  readonly #format: string;
  #at = 0;
  #alignment = 1;

  constructor(lua: LuaStack) {
    this.#lua = lua;
    this.#format = lua.toCText(1);
  }

  get isString(): boolean {
    return this.letter === "c" || this.letter === "s";
  }

  get isFloat(): boolean {
    return this.letter === "f" || this.letter === "d";
  }

  /** False: there are no more fields. An unknown letter is an error, unless it matches `ignored`. */
  next(ignored = / /): boolean {
    while (this.#at < this.#format.length) {
      const letter = this.#format.charAt(this.#at++);
      const size = SIZES[letter];
      if (size !== undefined) {
        this.letter = letter;
        this.size = "ciI".includes(letter) ? this.#number(size) : size;
        if (letter === "c" || this.size <= MAX_INTEGER_BYTES) return true;
        this.#lua.fail(`integral size ${this.size} is larger than limit of ${MAX_INTEGER_BYTES}`);
      }
      if (letter === "<" || letter === ">") this.isLittleEndian = letter === "<";
      else if (letter === "!") this.#align(this.#number(LONG_BYTES));
      else if (!ignored.test(letter)) this.#lua.badArgument(1, `invalid format option '${letter}'`);
    }
    return false;
  }

  /** Bytes between `offset` and the field. */
  paddingAt(offset: number): number {
    if (this.isString || this.size === 0) return 0;
    const mask = Math.min(this.size, this.#alignment) - 1;
    return ((~offset & mask) + 1) & mask;
  }

  #align(alignment: number): void {
    if (!Number.isInteger(Math.log2(alignment))) this.#lua.fail(`alignment ${alignment} is not a power of 2`);
    this.#alignment = alignment;
  }

  #number(fallback: number): number {
    DIGITS.lastIndex = this.#at;
    const digits = DIGITS.exec(this.#format)?.[0];
    if (digits === undefined) return fallback;
    this.#at += digits.length;
    return Number(digits) < 2 ** 31 ? Number(digits) : this.#lua.fail("integral size overflow");
  }
}

function pack(lua: LuaStack): number {
  const field = new Fields(lua);
  const out = new StringBuilder(lua);
  lua.pushNil(); // Redis reports a missing value as nil
  for (let index = 2; field.next();) {
    out.zeros(field.paddingAt(out.length));
    if (field.letter === "x") out.byte(0);
    else if (field.isString) {
      const bytes = lua.view(index++);
      if (bytes.length < field.size) lua.badArgument(index, "string too short");
      out.bytes(field.size === 0 ? bytes : bytes.subarray(0, field.size));
      if (field.letter === "s") out.byte(0);
    } else packNumber(out, field, lua.numberArgument(index++));
  }
  return out.push();
}

function packNumber(out: StringBuilder, { size, isFloat, isLittleEndian }: Fields, value: number): void {
  if (isFloat) out.float(value, size);
  else {
    out.zeros(Math.max(0, size - LONG_BYTES));
    out.integer(value >= 2 ** 64 ? 0 : value > 0 ? Math.trunc(value) : toLong(value), Math.min(size, LONG_BYTES));
  }
  if (isLittleEndian) out.reverseLast(size);
}

function unpack(lua: LuaStack): number {
  const field = new Fields(lua);
  const { length } = lua.view(2);
  const address = lua.addressOf(2);
  let at = lua.longArgument(3, 1) - 1;
  if (at === -1) lua.badArgument(3, "offset must be 1 or greater");
  const need = (bytes: number): void => {
    if (!(at >= 0 && at + bytes <= length)) lua.badArgument(2, "data string too short");
  };
  const top = lua.top();
  while (field.next()) {
    need(0);
    let { size } = field;
    at += field.paddingAt(at);
    if (field.letter === "c" && size === 0) {
      if (lua.top() === top || !lua.isNumber(-1)) lua.fail("format 'c0' needs a previous size");
      size = Number(toUnsignedLong(lua.toNumber(-1)));
      lua.pop();
    } else if (field.letter === "s") {
      size = lua.view(2).indexOf(0, at) + 1 - at;
      if (size <= 0) lua.fail("unfinished string in data");
    }
    need(size);
    if (!lua.hasSpace(2)) lua.fail("stack overflow (too many results)");
    if (field.isString) lua.pushPart(address + at, field.letter === "s" ? size - 1 : size);
    else if (field.letter !== "x") lua.pushNumber(numberAt(lua.memory, address + at, field));
    at += size;
  }
  if (lua.toCText(1) !== "") need(0);
  lua.pushNumber(at + 1);
  return lua.top() - top;
}

function numberAt(memory: Buffer, at: number, { letter, size, isLittleEndian }: Fields): number {
  if (letter === "f") return isLittleEndian ? memory.readFloatLE(at) : memory.readFloatBE(at);
  if (letter === "d") return isLittleEndian ? memory.readDoubleLE(at) : memory.readDoubleBE(at);
  const used = Math.min(size, LONG_BYTES);
  let bits = 0n;
  for (let i = used - 1; i >= 0; i--)
    bits = (bits << 8n) | BigInt(memory[at + (isLittleEndian ? i : size - 1 - i)] ?? 0);
  return Number("bhil".includes(letter) ? BigInt.asIntN(8 * used, bits) : bits);
}

function sizeOf(lua: LuaStack): number {
  const field = new Fields(lua);
  let total = 0;
  while (field.next(/[ a-z\d]/i)) {
    if (field.isString && field.size === 0)
      lua.badArgument(1, `option '${field.letter === "s" ? "s" : "c0"}' has no fixed size`);
    total += field.paddingAt(total) + field.size;
  }
  return lua.pushNumber(total);
}

export const STRUCT: Library = { pack, unpack, size: sizeOf };
