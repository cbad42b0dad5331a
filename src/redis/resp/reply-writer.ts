/**
 * Encodes replies in RESP2 and RESP3. One writer serves all connections of a server in turn: the replies of one
 * connection are passed to its socket before the next connection writes. Replies are encoded into a buffer, the *slab*.
 * As long as the kernel accepts everything at once, the slab is reused. Bytes that wait for a slow client keep their
 * part of the slab until they are sent.
 */
import { packedConcat } from "../../buffers/kept-buffers.ts";
import { assert } from "../../base/assert.ts";
import { type Borrower, endLoan } from "../../base/byte-pool.ts";
import { SHORT_TEXT, shortText } from "../../base/cursor.ts";
import type { ByteStream } from "../../net/byte-stream.ts";
import { LimitError } from "../../values/errors.ts";
import { doubleText } from "./double-text.ts";

/** The part of a socket that the writer needs. */
export type ByteSink = Pick<ByteStream, "write" | "writeAll" | "waitingBytes">;

const SLAB_BYTES = 64 * 1024;
/** Longer byte strings are passed to the socket without a copy. */
const COPY_BYTES = 8 * 1024;
/** Up to this length a loop copies faster than a call. */
const LOOP_BYTES = 24;
/** The type, a number of at most 20 digits, and line ends. */
const HEADER_BYTES = 32;

/** By the length of a short bulk string. */
const BULK_HEADERS = Array.from({ length: 512 }, (_, length) => ["$", length, "\r\n"].join(""));

const CR = 0x0d;
const LF = 0x0a;
const DIGIT_ZERO = 0x30;

function oneLine(text: string): string {
  return text.replace(/(?<![\r\n])[\r\n]+$/, "").replaceAll(/[\r\n]/g, " ");
}

/** Scripts can invent codes. Beyond this number, new ones are counted as ERR. */
const MAX_ERROR_CODES = 128;

/** The first word of an error; ERR if that word could not be a name in INFO. */
export function errorCode(text: string): string {
  return /^[\w.-]{1,31}(?= )/.exec(text)?.[0] ?? "ERR";
}

export function replyTooLarge(maxBytes: number): LimitError {
  return new LimitError(
    `the reply is too large (limits.maxOutput is ${maxBytes} bytes); read in parts, with HSCAN, SSCAN, ZSCAN or a shorter range`,
  );
}

export class ReplyWriter {
  /** RESP3 has types of its own for null, maps, sets, pushes and verbatim strings. */
  resp3 = false;
  /** Rises when a command is answered with an error. */
  errors = 0;
  lastError = "";
  /** The number of errors by their code, also of those within transactions and scripts. */
  readonly errorCodes = new Map<string, number>();
  /** A reply that grows far beyond this throws a LimitError. */
  maxBytes = Number.POSITIVE_INFINITY;
  #slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
  /** Start and end of the bytes in the slab that are not yet passed to a socket. */
  #from = 0;
  #at = 0;
  /** A socket still holds a part of the slab, which must not be overwritten. */
  #lent = false;
  #segments: Uint8Array[] = [];
  #segmentBytes = 0;
  /** The segments may have views of their values. */
  #borrowers: Borrower[] = [];

  /** Bytes that are written but not yet passed to a socket. */
  get length(): number {
    return this.#segmentBytes + this.#at - this.#from;
  }

  simple(text: string): void {
    this.#line(0x2b, text);
  }

  /** `text` begins with its code, as in "ERR ...". Line breaks at its end are dropped, others become spaces. */
  error(text: string): void {
    this.errors++;
    this.lastError = text;
    this.countErrors(errorCode(text), 1);
    this.#line(0x2d, /[\r\n]/.test(text) ? oneLine(text) : text);
  }

  countErrors(code: string, count: number): void {
    const codes = this.errorCodes;
    if (codes.has(code)) codes.set(code, (codes.get(code) ?? 0) + count);
    // A copy, because a part of a text keeps the whole text in memory.
    else if (codes.size < MAX_ERROR_CODES || code === "ERR") codes.set(Buffer.from(code).toString(), count);
    else this.countErrors("ERR", count);
  }

  integer(value: number): void {
    this.#header(0x3a, value);
  }

  /** A 64-bit integer given as decimal digits. */
  integerDigits(digits: string): void {
    this.#line(0x3a, digits);
  }

  null(): void {
    if (this.resp3) this.#line(0x5f, "");
    else this.#line(0x24, "-1");
  }

  /** RESP2 has a separate null for arrays. */
  nullArray(): void {
    if (this.resp3) this.#line(0x5f, "");
    else this.#line(0x2a, "-1");
  }

  /** A message that answers no command; an array in RESP2. */
  push(length: number): void {
    this.#header(this.resp3 ? 0x3e : 0x2a, length);
  }

  bulk(bytes: Uint8Array): void {
    const { length } = bytes;
    this.#header(0x24, length);
    if (length > COPY_BYTES) {
      this.#cut();
      this.#segments.push(bytes);
      this.#segmentBytes += length;
    } else {
      this.#reserve(length + 2);
      const slab = this.#slab;
      let at = this.#at;
      if (length <= LOOP_BYTES) {
        for (let i = 0; i < length; i++) slab[at++] = bytes[i] ?? 0;
      } else {
        slab.set(bytes, at);
        at += length;
      }
      this.#at = at;
    }
    this.#end();
  }

  /** A bulk string of text, as UTF-8. */
  text(text: string): void {
    this.bulk(Buffer.from(text, "utf8"));
  }

  /** A bulk string with one byte per character. */
  latin1(text: string): void {
    if (text.length > COPY_BYTES) {
      this.bulk(Buffer.from(text, "latin1"));
      return;
    }
    this.#header(0x24, text.length);
    this.#reserve(text.length);
    this.#characters(text);
  }

  /** Like `latin1` for each text. Short ones are joined first, because a call for each costs more than its copy. */
  latin1Each(texts: readonly string[]): void {
    let joined = "";
    for (const text of texts) {
      const header = BULK_HEADERS[text.length];
      if (header === undefined || joined.length > COPY_BYTES) {
        this.rawText(joined);
        joined = "";
      }
      if (header === undefined) this.latin1(text);
      else joined = `${joined}${header}${text}\r\n`;
    }
    this.rawText(joined);
  }

  /** A bulk string in RESP2. */
  double(value: number): void {
    if (this.resp3) this.#line(0x2c, doubleText(value));
    else this.latin1(doubleText(value));
  }

  /** Text for people (INFO); a bulk string in RESP2. */
  verbatim(text: string): void {
    if (!this.resp3) {
      this.text(text);
      return;
    }
    const bytes = Buffer.from(`txt:${text}`, "utf8");
    this.#header(0x3d, bytes.length);
    this.raw(bytes);
    this.#end();
  }

  array(count: number): void {
    this.#header(0x2a, count);
  }

  /** A map of `count` pairs; a flat array in RESP2. */
  map(count: number): void {
    if (this.resp3) this.#header(0x25, count);
    else this.#header(0x2a, count * 2);
  }

  set(count: number): void {
    this.#header(this.resp3 ? 0x7e : 0x2a, count);
  }

  /** Encoded bytes. */
  raw(bytes: Uint8Array): void {
    if (bytes.length > COPY_BYTES) {
      this.#cut();
      this.#segments.push(bytes);
      this.#segmentBytes += bytes.length;
      return;
    }
    this.#reserve(bytes.length);
    this.#slab.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** Encoded bytes, with one character per byte. */
  rawText(text: string): void {
    this.#reserve(text.length);
    if (text.length > SHORT_TEXT) this.#at += this.#slab.write(text, this.#at, "latin1");
    else for (let index = 0; index < text.length; index++) this.#slab[this.#at++] = text.charCodeAt(index);
  }

  /** The reply with this value is written. Its loan ends, unless its bytes have to wait for a slow client. */
  endLoanWhenSent(borrower: Borrower): void {
    if (this.#segments.length === 0) endLoan(borrower);
    else this.#borrowers.push(borrower);
  }

  /** Passes everything to the socket. */
  sendTo(socket: ByteSink): void {
    if (this.#segments.length === 0) {
      if (this.#at === this.#from) return;
      socket.write(this.#slab, this.#from, this.#at);
    } else {
      this.#cut();
      socket.writeAll(this.#segments);
      if (socket.waitingBytes === 0) for (const borrower of this.#borrowers) endLoan(borrower);
      this.#borrowers = [];
      this.#segments = [];
      this.#segmentBytes = 0;
    }
    // If nothing is pending in this socket, the kernel has copied its bytes. Sockets that were served earlier may still
    // hold their parts of the slab.
    if (socket.waitingBytes > 0) this.#lent = true;
    this.#from = this.#lent ? this.#at : 0;
    this.#at = this.#from;
  }

  /** Removes the bytes that are not yet passed to a socket, and returns a copy of them. */
  take(): Buffer {
    this.#cut();
    const copy = packedConcat(this.#segments);
    this.discard();
    return copy;
  }

  /** Like `take`, with one character per byte. */
  takeText(): string {
    if (this.#segments.length > 0) return this.take().toString("latin1");
    const text = shortText(this.#slab, this.#from, this.#at) ?? this.#slab.toString("latin1", this.#from, this.#at);
    this.#at = this.#from;
    return text;
  }

  /** Drops the bytes that are not yet passed to a socket. */
  discard(): void {
    if (this.#borrowers.length > 0) this.#borrowers = [];
    this.#segments = [];
    this.#segmentBytes = 0;
    if (!this.#lent) this.#from = 0;
    this.#at = this.#from;
  }

  #line(type: number, text: string): void {
    this.#reserve(text.length + HEADER_BYTES);
    this.#slab[this.#at++] = type;
    this.#characters(text);
  }

  /** Writes the text and a line end. The space for the text is reserved. */
  #characters(text: string): void {
    const { length } = text;
    const slab = this.#slab;
    let at = this.#at;
    if (length <= LOOP_BYTES) for (let i = 0; i < length; i++) slab[at++] = text.charCodeAt(i);
    else at += slab.write(text, at, "latin1");
    this.#at = at;
    this.#end();
  }

  #header(type: number, value: number): void {
    assert(Number.isSafeInteger(value), "a number in a reply is a safe integer");
    this.#reserve(HEADER_BYTES);
    const slab = this.#slab;
    let at = this.#at;
    slab[at++] = type;
    if (value >= 0 && value < 10) {
      slab[at++] = DIGIT_ZERO + value;
    } else if (value > 0 && value < 0x7fff_ffff) {
      let digits = 1;
      for (let rest = value; rest >= 10; rest = (rest / 10) | 0) digits++;
      let rest = value;
      for (let i = at + digits - 1; i >= at; i--) {
        const tenth = (rest / 10) | 0;
        slab[i] = DIGIT_ZERO + rest - tenth * 10;
        rest = tenth;
      }
      at += digits;
    } else {
      at += slab.write(String(value), at, "latin1");
    }
    slab[at++] = CR;
    slab[at++] = LF;
    this.#at = at;
  }

  #end(): void {
    this.#reserve(2);
    this.#slab[this.#at++] = CR;
    this.#slab[this.#at++] = LF;
  }

  #reserve(count: number): void {
    if (this.#at + count > this.#slab.length) this.#renew(count);
  }

  /** Continues in a new slab; the written bytes become a segment. */
  #renew(count: number): void {
    this.#cut();
    this.#slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, count));
    this.#from = 0;
    this.#at = 0;
    this.#lent = false;
  }

  #cut(): void {
    if (this.#segmentBytes > this.maxBytes) throw replyTooLarge(this.maxBytes);
    if (this.#at === this.#from) return;
    const part = this.#slab.subarray(this.#from, this.#at);
    this.#segments.push(part);
    this.#segmentBytes += part.length;
    this.#from = this.#at;
  }
}
