/** Collects the bytes of a string for Lua. It cannot grow beyond Lua's own memory. */
import { LuaBroken } from "./runtime.ts";
import type { LuaStack } from "./stack.ts";

/** All builders begin in this buffer. No code of a script runs while a builder is in use, so they never overlap. */
const FIRST = Buffer.allocUnsafeSlow(64 * 1024);

export class StringBuilder {
  length = 0;
  #bytes = FIRST;
  readonly #lua: LuaStack;

  constructor(lua: LuaStack) {
    this.#lua = lua;
  }

  byte(value: number): void {
    const at = this.#extend(1);
    this.#bytes[at] = value;
  }

  bytes(bytes: Uint8Array): void {
    const at = this.#extend(bytes.length);
    this.#bytes.set(bytes, at);
  }

  /** A short text with one character per byte. */
  text(text: string): void {
    const at = this.#extend(text.length);
    for (let i = 0; i < text.length; i++) this.#bytes[at + i] = text.charCodeAt(i);
  }

  zeros(count: number): void {
    if (count === 0) return;
    const at = this.#extend(count);
    this.#bytes.fill(0, at, this.length);
  }

  /** The low `size` bytes of a whole number in two's complement, the most significant one first. */
  integer(whole: number, size: number): void {
    const at = this.#extend(size);
    for (let i = size - 1, rest = whole; i >= 0; i--, rest = Math.floor(rest / 256)) this.#bytes[at + i] = rest & 0xff;
  }

  /** IEEE 754 in 4 or 8 bytes, the most significant one first. */
  float(value: number, size: number): void {
    const at = this.#extend(size);
    if (size === 4) this.#bytes.writeFloatBE(value, at);
    else this.#bytes.writeDoubleBE(value, at);
  }

  /** Moves the last `count` bytes to the position `to`. */
  moveLast(count: number, to: number): void {
    const end = this.#extend(count);
    this.#bytes.copyWithin(to + count, to, end).copyWithin(to, end, end + count);
    this.length = end;
  }

  reverseLast(count: number): void {
    this.#bytes.subarray(this.length - count, this.length).reverse();
  }

  push(): 1 {
    return this.#lua.pushBytes(this.#bytes.subarray(0, this.length));
  }

  /** Returns the position of the new bytes. */
  #extend(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length > this.#bytes.length) {
      // `push` needs the memory twice.
      const most = this.#lua.maxBytes / 2;
      if (this.length > most) throw new LuaBroken("no memory for a string");
      const larger = Buffer.allocUnsafeSlow(Math.min(most, 2 * this.length));
      this.#bytes.copy(larger, 0, 0, at);
      this.#bytes = larger;
    }
    return at;
  }
}
