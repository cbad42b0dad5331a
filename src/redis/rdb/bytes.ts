/**
 * Reads the basic elements of an RDB file: lengths, strings with their encodings, and the checksum at the end. It reads
 * the file in pieces, so memory is bounded by the longest string that is not skipped.
 */
import { Checksum, CHECKSUM_BYTES } from "./checksum.ts";

/** The bytes are not in Redis's format. A tool that meets this error ends with the code for bad data. */
export class DamagedRdb extends Error {
  readonly code = "DATA";
  readonly exitCode = 3;
}

const CHUNK_BYTES = 1 << 20;

/** Special encodings of a string, in place of its length. */
const INT8 = 0;
const INT16 = 1;
const INT32 = 2;
const LZF = 3;
/** Three bytes of LZF stand for at most 264 bytes. */
const MAX_LZF_GROWTH = 88;
const MAX_UNPACKED_BYTES = 2 ** 30;

/** A file, or bytes in memory. */
export interface ByteSource {
  /** For messages. */
  readonly name: string;
  readonly size: number;
  /** Fills the beginning of `into`, and returns the number of bytes. */
  read(into: Buffer, position: number): number;
}

export function sourceOfBytes(name: string, bytes: Buffer): ByteSource {
  return { name, size: bytes.length, read: (into, position) => bytes.copy(into, 0, position) };
}

export class RdbBytes {
  readonly #source: ByteSource;
  #buffer = Buffer.alloc(0);
  #at = 0;
  readonly #checksum = new Checksum();
  /** Bytes read so far. */
  position: number;
  /** Learns the size of each compressed string before it is unpacked, and may throw. */
  onUnpack: (bytes: number) => void = () => undefined;

  constructor(source: ByteSource, position = 0) {
    this.#source = source;
    this.position = position;
  }

  get remaining(): number {
    return this.#source.size - this.position;
  }

  damaged(why: string, position = this.position): DamagedRdb {
    return new DamagedRdb(`${this.#source.name}: ${why} at byte ${position}`);
  }

  /** Returns the next bytes. They stay valid after later calls. */
  take(count: number): Buffer {
    const at = this.#pass(count);
    return this.#buffer.subarray(at, at + count);
  }

  skip(count: number): void {
    for (let left = count; left > 0;) {
      const part = Math.min(left, CHUNK_BYTES);
      this.#pass(part);
      left -= part;
    }
  }

  /** The text before the next CR LF, for the commands that can follow a snapshot. Null: there is none within `most` bytes. */
  line(most: number): string | null {
    const count = Math.min(most, this.remaining);
    if (count > this.#buffer.length - this.#at) this.#fill(count);
    const [buffer, at] = [this.#buffer, this.#at];
    const end = buffer.indexOf(0x0d, at);
    if (end < 0 || end + 2 > at + count || buffer[end + 1] !== 0x0a) return null;
    this.#at = end + 2;
    this.position += this.#at - at;
    return buffer.toString("latin1", at, end);
  }

  #fill(count: number): void {
    // Checked first, so that a damaged length cannot cause a huge allocation.
    if (count > this.remaining) throw this.damaged("the file is cut off");
    const rest = this.#buffer.subarray(this.#at);
    const grown = Buffer.allocUnsafeSlow(Math.max(count, Math.min(this.remaining, rest.length + CHUNK_BYTES)));
    rest.copy(grown);
    let length = rest.length;
    while (length < count) {
      const read = this.#source.read(grown.subarray(length), this.position + length);
      if (read === 0) throw this.damaged("the file is cut off");
      length += read;
    }
    this.#buffer = grown.subarray(0, length);
    this.#at = 0;
  }

  /** Adds the next bytes to the checksum, and returns where they begin in the buffer. */
  #pass(count: number): number {
    if (count > this.#buffer.length - this.#at) this.#fill(count);
    const at = this.#at;
    this.#checksum.add(this.#buffer, at, at + count);
    this.position += count;
    this.#at += count;
    return at;
  }

  /**
   * Reads the stored checksum, and compares it with the CRC of all bytes before it. A stored zero means no checksum.
   */
  checksum(): void {
    const [computed, stored] = [this.#checksum.bytes(), this.take(CHECKSUM_BYTES)];
    if (stored.some((byte) => byte !== 0) && !stored.equals(computed))
      throw this.damaged("the checksum of the file is wrong");
  }

  u8(): number {
    const at = this.#pass(1);
    return this.#buffer[at] ?? 0;
  }

  /** A length, or -1 - N for the special encoding N. */
  #lengthOrEncoding(): number {
    const first = this.u8();
    switch (first >> 6) {
      case 0:
        return first;
      case 1:
        return ((first & 0x3f) << 8) | this.u8();
      case 2:
        if (first === 0x80) return this.take(4).readUInt32BE();
        if (first === 0x81) return Number(this.take(8).readBigUInt64BE());
        throw this.damaged("a length has an unknown form");
      default:
        return -1 - (first & 0x3f);
    }
  }

  length(): number {
    const length = this.#lengthOrEncoding();
    if (length < 0) throw this.damaged("a length is missing");
    return length;
  }

  /** A length with all its 64 bits. */
  uint64(): bigint {
    const length = this.length();
    return Number.isSafeInteger(length) ? BigInt(length) : this.#buffer.readBigUInt64BE(this.#at - 8);
  }

  skipLengths(count: number): void {
    for (let left = count; left > 0; left--) this.length();
  }

  /** Reads a count, and calls `read` that often. */
  each(read: () => void): void {
    for (let left = this.length(); left > 0; left--) read();
  }

  timeMs(): number {
    return Number(this.take(8).readBigInt64LE());
  }

  /** A string with one character per byte. */
  text(): string {
    return this.string().toString("latin1");
  }

  string(): Buffer {
    const length = this.#lengthOrEncoding();
    if (length >= 0) return this.take(length);
    switch (-1 - length) {
      case INT8:
        return Buffer.from(String(this.take(1).readInt8()));
      case INT16:
        return Buffer.from(String(this.take(2).readInt16LE()));
      case INT32:
        return Buffer.from(String(this.take(4).readInt32LE()));
      case LZF: {
        const packed = this.length();
        const size = this.length();
        const input = this.take(packed);
        this.onUnpack(Math.min(size, packed * MAX_LZF_GROWTH));
        const bytes = unpack(input, size);
        if (bytes === null) throw this.damaged("a compressed string is damaged");
        return bytes;
      }
      default:
        throw this.damaged("a string has an unknown form");
    }
  }

  skipString(): void {
    const length = this.#lengthOrEncoding();
    if (length >= 0) this.skip(length);
    else if (-1 - length === LZF) {
      const packed = this.length();
      this.length();
      this.skip(packed);
    } else if (-1 - length <= INT32) this.skip(2 ** (-1 - length));
    else throw this.damaged("a string has an unknown form");
  }
}

/** LZF: literal runs, and references to earlier output. Null: the input is damaged. */
function unpack(input: Buffer, size: number): Buffer | null {
  if (size > Math.min(MAX_UNPACKED_BYTES, input.length * MAX_LZF_GROWTH)) return null;
  const output = Buffer.alloc(size);
  let [from, to] = [0, 0];
  while (from < input.length) {
    const control = input[from++] ?? 0;
    if (control < 32) {
      const count = control + 1;
      if (from + count > input.length || to + count > size) return null;
      input.copy(output, to, from, from + count);
      from += count;
      to += count;
      continue;
    }
    let count = control >> 5;
    if (count === 7) count += input[from++] ?? 0;
    count += 2;
    let back = to - ((control & 0x1f) << 8) - (input[from++] ?? 0) - 1;
    if (back < 0 || to + count > size) return null;
    while (count-- > 0) output[to++] = output[back++] ?? 0; // source and target can overlap
  }
  return to === size ? output : null;
}
