/**
 * The compact encodings in which Redis keeps small collections: listpack, intset, and the older ziplist and zipmap. Each
 * function returns the elements as byte strings, with integers in decimal, or null if the bytes are damaged.
 */
import { ByteReader } from "../../base/cursor.ts";

const END = 0xff;
/** The count of a listpack or ziplist that has too many elements to count them in 16 bits. */
const UNCOUNTED = 0xffff;
/** In a ziplist or zipmap, this byte stands for a length in the next four. */
const LONG_LENGTH = 0xfe;
/** Far more than any server packs together. A few compressed bytes could otherwise fill the memory. */
const MAX_ELEMENTS = 2 ** 22;

class PackedReader extends ByteReader {
  readonly #all: Buffer;

  constructor(all: Buffer) {
    super(all);
    this.#all = all;
  }

  u16(): number {
    return this.u8() + this.u8() * 256;
  }

  text(length: number): string {
    const from = this.position;
    this.bytes(length);
    return this.#all.toString("latin1", from, this.position);
  }

  /** `width` in bytes. Undefined: the encoding is unknown. */
  integer(width: number | undefined): string {
    const from = this.position;
    if (width === undefined) this.failed = true;
    else this.bytes(width);
    if (width === undefined || this.failed) return "";
    return String(width === 8 ? this.#all.readBigInt64LE(from) : this.#all.readIntLE(from, width));
  }

  /** Calls `read` with the first byte of each element, up to the end mark, which must be the last byte. */
  untilEnd<T>(count: number, read: (first: number) => T): T[] | null {
    const all: T[] = [];
    for (let first = this.u8(); first !== END && !this.failed; first = this.u8())
      if (all.push(read(first)) > MAX_ELEMENTS) return null;
    return this.failed || this.remaining > 0 || (count !== UNCOUNTED && count !== all.length) ? null : all;
  }
}

const LISTPACK_WIDTHS: Readonly<Record<number, number>> = { 0xf1: 2, 0xf2: 3, 0xf3: 4, 0xf4: 8 };

export function readListpack(bytes: Buffer): string[] | null {
  const reader = new PackedReader(bytes);
  if (reader.u32() !== bytes.length) return null;
  return reader.untilEnd(reader.u16(), (first) => {
    const from = reader.position - 1;
    const element = listpackElement(reader, first);
    // The element's size follows, for readers that go backwards: 7 bits in each byte, the highest first.
    const size = reader.position - from;
    let stated = reader.u8();
    while (stated < size && !reader.failed) stated = stated * 128 + (reader.u8() & 0x7f);
    reader.failed ||= stated !== size;
    return element;
  });
}

function listpackElement(reader: PackedReader, first: number): string {
  if (first < 0x80) return String(first);
  if (first < 0xc0) return reader.text(first & 0x3f);
  if (first < 0xe0) return String((((first << 8) | reader.u8()) << 19) >> 19); // 13 bits with a sign
  if (first < 0xf0) return reader.text(((first & 0x0f) << 8) | reader.u8());
  return first === 0xf0 ? reader.text(reader.u32()) : reader.integer(LISTPACK_WIDTHS[first]);
}

const ZIPLIST_WIDTHS: Readonly<Record<number, number>> = { 0xfe: 1, 0xc0: 2, 0xf0: 3, 0xd0: 4, 0xe0: 8 };

export function readZiplist(bytes: Buffer): string[] | null {
  const reader = new PackedReader(bytes);
  if (reader.u32() !== bytes.length) return null;
  reader.u32(); // where the last element begins
  return reader.untilEnd(reader.u16(), (previousSize) => {
    if (previousSize === LONG_LENGTH) reader.u32();
    const first = reader.u8();
    if (first < 0x40) return reader.text(first);
    if (first < 0x80) return reader.text(((first & 0x3f) << 8) | reader.u8());
    if (first < 0xc0) return reader.text(reader.bytes(4).reduce((length, byte) => length * 256 + byte, 0));
    return first > 0xf0 && first < 0xfe ? String(first - 0xf1) : reader.integer(ZIPLIST_WIDTHS[first]);
  });
}

export function readIntset(bytes: Buffer): string[] | null {
  const reader = new PackedReader(bytes);
  const [width, length] = [reader.u32(), reader.u32()];
  if (reader.failed || ![2, 4, 8].includes(width) || reader.remaining !== width * length) return null;
  return length > MAX_ELEMENTS ? null : Array.from({ length }, () => reader.integer(width));
}

/** Fields and values in turn. */
export function readZipmap(bytes: Buffer): string[] | null {
  const reader = new PackedReader(bytes);
  const lengthOf = (first: number): number => (first === LONG_LENGTH ? reader.u32() : first);
  const count = reader.u8();
  const pairs = reader.untilEnd(count < LONG_LENGTH ? count : UNCOUNTED, (first) => {
    const field = reader.text(lengthOf(first));
    const [length, unused] = [lengthOf(reader.u8()), reader.u8()];
    const value = reader.text(length);
    reader.bytes(unused);
    return [field, value];
  });
  return pairs?.flat() ?? null;
}
