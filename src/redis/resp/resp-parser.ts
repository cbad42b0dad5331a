/**
 * Parses both request forms of the Redis protocol: arrays of bulk strings, and inline lines. Call `feed` with received
 * bytes, then `next` until it returns "more". The arguments of a command are views of the received chunks, valid until
 * the following `next`. Numbers are strict, and every length has a bound.
 */
import { prefixedText, shortText } from "../../base/cursor.ts";
import { ChunkQueue } from "./chunk-queue.ts";
import { splitInline } from "./inline.ts";
import type { Arguments } from "./stored-arguments.ts";

export interface ParserLimits {
  /** Arguments of one command, its name included. */
  readonly maxArguments: number;
  /** The header of a longer argument ends its command, which is marked `oversized`. The rest is dropped as it arrives. */
  readonly maxArgumentBytes: number;
  /** Limit for all arguments of a command together. An argument that exceeds it has the same effect. */
  readonly maxCommandBytes: number;
}

export type ParseResult = "command" | "more" | "error";

/** The longest inline line, as in Redis. */
const MAX_INLINE_BYTES = 64 * 1024;
/** The longest header line. Real ones, such as "*1048576\r\n" and "$536870912\r\n", are far shorter. */
const MAX_HEADER_BYTES = 32;
/** As Redis's proto-max-bulk-len: a longer announced argument is a protocol error, not an oversized command. */
const MAX_BULK_BYTES = 512 * 1024 * 1024;

const ASTERISK = 0x2a;
const DOLLAR = 0x24;
const CR = 0x0d;
const NEWLINE = 0x0a;
const EMPTY: Buffer = Buffer.alloc(0);
const BAD_NUMBER = -2;
/** Larger argument arrays are released after the command. */
const KEEP_ARGUMENTS = 1024;
/** Memory of an argument besides its bytes: entries in three arrays and, at worst, a chunk object. */
const ARGUMENT_OVERHEAD_BYTES = 128;

export class RespParser implements Arguments {
  /** Number of arguments of the present command, its name included. */
  argc = 0;
  /**
   * If an argument or the whole command exceeds its limit, the first such length. The command must then be refused. 0 =
   * no limit is exceeded.
   */
  oversized = 0;
  /** Why `next` returned "error", without the error code. */
  error = "";
  #limits: ParserLimits;
  readonly #queue = new ChunkQueue();
  #buffers: Buffer[] = [];
  #starts: number[] = [];
  #ends: number[] = [];
  /** Missing arguments of the present command. */
  #missing = 0;
  /** Length of the present argument; -1 = its header has not arrived. */
  #bulkBytes = -1;
  /** Bytes of the present argument, line end included, that are to be dropped. */
  #skipBytes = 0;
  #commandBytes = 0;
  /** Memory of the arguments parsed so far. */
  #heldBytes = 0;
  /** The most arguments of a command since `release`. */
  #used = 0;

  constructor(limits: ParserLimits) {
    this.#limits = limits;
  }

  /** Bytes of an incomplete command. */
  get pendingBytes(): number {
    return this.#queue.length + (this.#missing > 0 ? this.#heldBytes : 0);
  }

  /** Bytes of the arguments of the present command. */
  get commandBytes(): number {
    return this.#commandBytes;
  }

  get hasIncompleteCommand(): boolean {
    return this.#missing > 0 || this.#queue.length > 0;
  }

  /** Applies from the next command on. */
  set limits(limits: ParserLimits) {
    this.#limits = limits;
  }

  /** `chunk` is kept and must not change. */
  feed(chunk: Buffer): void {
    this.#queue.push(chunk);
  }

  /** Parses the next command. "error" is final. */
  next(): ParseResult {
    if (this.error !== "") return "error";
    while (this.oversized > 0 && this.#missing > 0) {
      const blocked = this.#skip();
      if (blocked !== null) return blocked;
    }
    while (this.#missing === 0) {
      const started = this.#start();
      if (started !== null) return started;
    }
    while (this.#missing > 0) {
      const blocked = this.#argument();
      if (blocked !== null) return blocked;
    }
    return "command";
  }

  /** Releases the memory of consumed input, and the arguments with it. */
  release(): void {
    this.#queue.release();
    if (this.#missing > 0) return;
    if (this.#buffers.length > KEEP_ARGUMENTS) {
      this.#buffers = [];
      this.#starts = [];
      this.#ends = [];
    } else {
      for (let i = 0; i < this.#used; i++) this.#buffers[i] = EMPTY;
    }
    this.#used = 0;
    this.argc = 0;
  }

  /** Reads the start of a command. Null: its arguments follow, or it was empty. */
  #start(): ParseResult | null {
    this.argc = 0;
    this.oversized = 0;
    this.#commandBytes = 0;
    this.#heldBytes = 0;
    const queue = this.#queue;
    if (!queue.ensure(1)) return "more";
    const first = queue.front[queue.at] ?? 0;
    if (first !== ASTERISK) return this.#inline(first);
    const end = queue.lineEnd(MAX_HEADER_BYTES);
    if (end < 0) {
      return queue.length < MAX_HEADER_BYTES ? "more" : this.#fail("too big mbulk count string");
    }
    const count = parseHeader(queue.front, queue.at + 1, end);
    if (count === BAD_NUMBER) return this.#fail("invalid multibulk length");
    if (count > this.#limits.maxArguments) return this.#tooMany(count);
    queue.consume(end - queue.at);
    this.#missing = Math.max(0, count);
    this.#bulkBytes = -1;
    return null;
  }

  /** Reads one argument. Null: it is complete. */
  #argument(): ParseResult | null {
    const queue = this.#queue;
    if (this.#bulkBytes < 0) {
      const refused = this.#bulkHeader();
      if (refused !== null) return refused;
      if (this.oversized > 0) {
        this.#add(EMPTY, 0, 0);
        return "command";
      }
    }
    const bytes = this.#bulkBytes;
    if (!queue.ensure(bytes + 2)) return "more";
    const { front, at } = queue;
    const end = at + bytes;
    if (front[end] !== CR || front[end + 1] !== NEWLINE) return this.#fail("expected CRLF after a bulk string");
    this.#add(front, at, end);
    queue.consume(bytes + 2);
    this.#bulkBytes = -1;
    this.#missing--;
    return null;
  }

  #bulkHeader(): ParseResult | null {
    const queue = this.#queue;
    if (!queue.ensure(1)) return "more";
    const first = queue.front[queue.at] ?? 0;
    if (first !== DOLLAR) return this.#fail(`expected '$', got '${String.fromCharCode(first)}'`);
    const end = queue.lineEnd(MAX_HEADER_BYTES);
    if (end < 0) return queue.length < MAX_HEADER_BYTES ? "more" : this.#fail("too big bulk count string");
    const bytes = parseHeader(queue.front, queue.at + 1, end);
    const { maxArgumentBytes, maxCommandBytes } = this.#limits;
    if (bytes < 0) return this.#fail("invalid bulk length");
    if (bytes > MAX_BULK_BYTES)
      return this.#fail(`invalid bulk length (${bytes} bytes; the limit is ${maxArgumentBytes})`);
    queue.consume(end - queue.at);
    this.#commandBytes += bytes;
    this.#bulkBytes = bytes;
    // The payload of RESTORE is a whole structure, and not one value.
    if (bytes > maxArgumentBytes && !(this.argc === 3 && this.is(0, "restore"))) this.oversized = bytes;
    else if (this.#commandBytes > maxCommandBytes) this.oversized = this.#commandBytes;
    if (this.oversized > 0) this.#skipBytes = bytes + 2;
    return null;
  }

  /** Drops one argument of an oversized command. Null: it is gone. */
  #skip(): ParseResult | null {
    const blocked = this.#skipBytes === 0 ? this.#bulkHeader() : null;
    if (blocked !== null) return blocked;
    this.#skipBytes -= this.#queue.discard(this.#skipBytes);
    if (this.#skipBytes > 0) return "more";
    this.#bulkBytes = -1;
    this.#missing--;
    return null;
  }

  #inline(first: number): ParseResult | null {
    if ((first < 0x20 && first !== NEWLINE && first !== CR && first !== 0x09) || first >= 0x7f) {
      const hex = first.toString(16).padStart(2, "0");
      return this.#fail(`expected '*' or an inline command, got byte 0x${hex}`);
    }
    const queue = this.#queue;
    const end = queue.lineEnd(MAX_INLINE_BYTES);
    if (end < 0)
      return queue.length < MAX_INLINE_BYTES
        ? "more"
        : this.#fail(`too big inline request (the limit is ${MAX_INLINE_BYTES} bytes)`);
    const words = splitInline(queue.front, queue.at, end);
    queue.consume(end - queue.at);
    if (words === null) return this.#fail("unbalanced quotes in request");
    if (words.length === 0) return null;
    if (words.length > this.#limits.maxArguments) return this.#tooMany(words.length);
    for (const word of words) {
      this.#add(word, 0, word.length);
      this.#commandBytes += word.length;
    }
    return "command";
  }

  #add(buffer: Buffer, start: number, end: number): void {
    const index = this.argc++;
    if (index >= this.#used) this.#used = index + 1;
    this.#buffers[index] = buffer;
    this.#starts[index] = start;
    this.#ends[index] = end;
    this.#heldBytes += end - start + ARGUMENT_OVERHEAD_BYTES;
  }

  #tooMany(count: number): ParseResult {
    return this.#fail(`invalid multibulk length (${count} arguments; the limit is ${this.#limits.maxArguments})`);
  }

  #fail(message: string): ParseResult {
    this.error = `Protocol error: ${message}`;
    return "error";
  }

  /** Length in bytes of argument `index`. */
  bytesOf(index: number): number {
    return (this.#ends[index] ?? 0) - (this.#starts[index] ?? 0);
  }

  /** A read-only view of argument `index`; it keeps the received chunk in memory. */
  bytes(index: number): Buffer {
    return (this.#buffers[index] ?? EMPTY).subarray(this.#starts[index], this.#ends[index]);
  }

  /** Argument `index`, one character per byte. */
  latin1(index: number): string {
    const [buffer, start, end] = [this.#buffers[index] ?? EMPTY, this.#starts[index] ?? 0, this.#ends[index] ?? 0];
    return shortText(buffer, start, end) ?? buffer.toString("latin1", start, end);
  }

  prefixed(first: string, index: number): string {
    const short = prefixedText(first, this.#buffers[index] ?? EMPTY, this.#starts[index] ?? 0, this.#ends[index] ?? 0);
    return short ?? first + this.latin1(index);
  }

  /** Argument `index` is `word`, in upper or lower case. `word` is lower-case ASCII. */
  is(index: number, word: string): boolean {
    const buffer = this.#buffers[index] ?? EMPTY;
    const start = this.#starts[index] ?? 0;
    if ((this.#ends[index] ?? 0) - start !== word.length) return false;
    for (let i = 0; i < word.length; i++) {
      if (lowerCase(buffer[start + i] ?? 0) !== word.charCodeAt(i)) return false;
    }
    return true;
  }

  /** The value of hashName for argument `index` in lower case. */
  nameHash(index: number): number {
    const buffer = this.#buffers[index] ?? EMPTY;
    const end = this.#ends[index] ?? 0;
    let hash = 0;
    for (let i = this.#starts[index] ?? 0; i < end; i++) hash = (Math.imul(hash, 31) + lowerCase(buffer[i] ?? 0)) | 0;
    return hash;
  }
}

function lowerCase(byte: number): number {
  return byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
}

/** The integer of a header line, from `at` to the CRLF before `end`; -1 for every negative one. */
function parseHeader(line: Buffer, at: number, end: number): number {
  const stop = end - 2;
  if (stop <= at || line[stop] !== CR) return BAD_NUMBER;
  const first = line[at] ?? 0;
  if (first === 0x2d) return line[at + 1] !== 0x30 && parseHeader(line, at + 1, end) > 0 ? -1 : BAD_NUMBER;
  if (first === 0x30 && stop > at + 1) return BAD_NUMBER;
  if (stop - at > 10) return BAD_NUMBER;
  let value = 0;
  for (let i = at; i < stop; i++) {
    const digit = (line[i] ?? 0) - 0x30;
    if (digit < 0 || digit > 9) return BAD_NUMBER;
    value = value * 10 + digit;
  }
  return value;
}
