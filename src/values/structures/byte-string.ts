/**
 * The fields of roots and pages. A page is held as one byte string (latin1, like a key), so that reading an element is a
 * slice, and rewriting a page is a concatenation of a few slices.
 */
import { assert } from "../../base/assert.ts";
import { shortText } from "../../base/cursor.ts";

/** Stored bytes are not a valid root or page, or a page does not fit the reference to it. */
export class DamagedStructure extends Error {}

/** All that this module uses of Node. The language has no fast conversion between bytes and latin1 text. */
declare const Buffer: {
  from(text: string, encoding: "latin1"): Uint8Array;
  from(buffer: ArrayBufferLike, offset: number, length: number): { toString(encoding: "latin1"): string };
};

/** Up to this length a loop copies faster than a call. */
const LOOP_BYTES = 256;
const NOT_A_BYTE = /[\u0100-\uffff]/;

export function toByteString(bytes: Uint8Array): string {
  return (
    shortText(bytes, 0, bytes.length) ?? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1")
  );
}

/** Writes the text into `bytes`, as far as it fits. */
export function writeByteString(bytes: Uint8Array, at: number, text: string): void {
  const first = Math.max(0, -at);
  const to = Math.min(text.length, bytes.length - at);
  if (to - first > LOOP_BYTES) bytes.set(Buffer.from(text.slice(first, to), "latin1"), at + first);
  else for (let from = first; from < to; from++) bytes[at + from] = text.charCodeAt(from);
}

/** A small result shares its buffer with others. */
export function toBytes(text: string): Uint8Array {
  assert(!NOT_A_BYTE.test(text), "a tree holds byte strings");
  return Buffer.from(text, "latin1");
}

/** An integer from 0 to 2^53 - 1 in LEB128: seven bits per byte, lowest first. */
export function varint(value: number): string {
  return value < 128
    ? String.fromCharCode(value)
    : String.fromCharCode(128 + (value % 128)) + varint(Math.floor(value / 128));
}

export function withLength(text: string): string {
  return varint(text.length) + text;
}

export function check(condition: boolean, defect: string): asserts condition {
  if (!condition) throw new DamagedStructure(`the structure is damaged: ${defect}`);
}

/** Null if `decode` finds damage. */
export function unlessDamaged<T>(decode: () => T): T | null {
  try {
    return decode();
  } catch (error) {
    if (error instanceof DamagedStructure) return null;
    throw error;
  }
}

/** Reads fields in order. Throws DamagedStructure at the end of the text. */
export class FieldReader {
  text = "";
  at = 0;

  moveTo(text: string, at: number): this {
    this.text = text;
    this.at = at;
    return this;
  }

  varint(): number {
    const first = this.text.charCodeAt(this.at++);
    return first < 128 ? first : this.#longVarint(first);
  }

  withLength(): string {
    const length = this.varint();
    this.at += length;
    check(this.at <= this.text.length, "a field is cut off");
    return this.text.slice(this.at - length, this.at);
  }

  #longVarint(first: number): number {
    let value = first - 128;
    for (let scale = 128; ; scale *= 128) {
      const byte = this.text.charCodeAt(this.at++);
      value += (byte % 128) * scale;
      check(byte > 0 && Number.isSafeInteger(value), "a number is invalid");
      if (byte < 128) return value;
    }
  }
}
