/**
 * The arguments and results of requests as bytes: a tag, and then the content. An argument keeps as much of its type as the
 * checks of a node look at, so a client gets the same errors as a node's own program. The tags are part of the wire format.
 */
import { packedBuffer } from "../../buffers/kept-buffers.ts";
import { shortText } from "../../base/cursor.ts";
import { PlogError } from "../../base/plog-error.ts";
import { isOptions } from "../../config/known-options.ts";

const [UNDEFINED, NULL, FALSE, TRUE, SMALL, NUMBER, BIGINT, LATIN1, UTF16, BYTES, BUFFER] = [
  0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10,
];
const [ARRAY, ITERABLE, OBJECT, SIGNAL, FUNCTION, SYMBOL, OTHER] = [11, 12, 13, 14, 15, 16, 17];

/** No call looks deeper, so what lies below travels as an object of no use. That also ends cycles. */
const MOST_DEPTH = 8;
/** Of a request. It is above what the limits of a transaction allow, and bounds the objects that a node makes of it. */
export const MOST_ITEMS = 4 << 20;
/** A value counts as one item, which stands for about 64 bytes of a node's heap. These count so many more. */
const MORE_ITEMS = { object: 2, field: 1, prototype: 6 } as const;
export const MOST_REQUEST_BYTES = 288 << 20;
const MOST_DIGITS = 1000;
/** Up to this length a loop copies faster than a call. */
const LOOP_BYTES = 32;
const WIDE = /[^\0-\xff]/;
const FIRST_BYTES = 256;
/** What arrives for values of no use. They are shared, because each takes only one byte of a request. */
const STAND_INS = {
  function: Object.freeze(() => undefined),
  symbol: Symbol("of a client"),
  other: Object.freeze(new WeakSet()),
} as const;

export class Encoder {
  /** The signal among the values. */
  signal: AbortSignal | undefined;
  #out: Buffer = packedBuffer(FIRST_BYTES);
  #at: number;
  #itemsLeft: number;
  readonly #mostBytes: number;
  /** A reply has only plain bytes, of which each client makes the type of its own release. */
  readonly #bufferTag: number;

  /** The first `headBytes` are left to the caller. */
  constructor(headBytes: number, kind: "request" | "reply") {
    this.#at = headBytes;
    this.#itemsLeft = kind === "request" ? MOST_ITEMS : Infinity;
    this.#mostBytes = kind === "request" ? MOST_REQUEST_BYTES : Infinity;
    this.#bufferTag = kind === "request" ? BUFFER : BYTES;
  }

  /** Throws a PlogError (TOO_LARGE), and what getters and iterators throw. */
  encode(value: unknown): Buffer {
    this.#value(value, 0);
    return this.#out.subarray(0, this.#at);
  }

  #value(value: unknown, depth: number): void {
    this.#spend(1);
    if (typeof value === "string") this.#text(value);
    else if (typeof value === "number") this.#number(value);
    else if (typeof value === "object" && value !== null) this.#object(value, depth + 1);
    else if (typeof value === "bigint") this.#bigint(value);
    else if (typeof value === "boolean") this.#tag(value ? TRUE : FALSE);
    else if (value === null || value === undefined) this.#tag(value === null ? NULL : UNDEFINED);
    else this.#tag(typeof value === "function" ? FUNCTION : SYMBOL);
  }

  #spend(items: number): void {
    this.#itemsLeft -= items;
    if (this.#itemsLeft < 0) throw tooLarge(`${MOST_ITEMS} parts`);
  }

  #object(value: object, depth: number): void {
    this.#spend(MORE_ITEMS.object);
    if (value instanceof Uint8Array) this.#bytes(Buffer.isBuffer(value) ? this.#bufferTag : BYTES, value);
    else if (depth > MOST_DEPTH) this.#tag(OTHER);
    else if (Array.isArray(value)) this.#items(ARRAY, value, depth);
    else if (Object.getPrototypeOf(value) === Object.prototype && !(Symbol.iterator in value) && !isSignal(value))
      this.#fields(value, Object.keys(value), depth);
    else if (ArrayBuffer.isView(value))
      this.#bytes(BYTES, new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
    else if (value instanceof ArrayBuffer || value instanceof SharedArrayBuffer)
      this.#bytes(BYTES, new Uint8Array(value));
    else if (isSignal(value)) {
      this.signal = value;
      this.#tag(SIGNAL);
    } else if (Symbol.iterator in value) this.#items(ITERABLE, value as Iterable<unknown>, depth);
    else if (isOptions(value)) this.#instance(value, depth);
    else this.#tag(OTHER);
  }

  #items(tag: number, items: Iterable<unknown>, depth: number): void {
    const at = this.#head(tag, 0);
    let count = 0;
    for (const item of items) {
      this.#value(item, depth);
      count++;
    }
    this.#out.writeUInt32LE(count, at - 4);
  }

  #fields(value: object, names: readonly string[], depth: number, inherited: readonly string[] = []): void {
    this.#spend(itemsOfFields(names.length, inherited.length));
    this.#head(OBJECT, names.length);
    this.#number(inherited.length);
    for (const list of [names, inherited]) {
      for (const name of list) {
        this.#text(name);
        this.#value(Reflect.get(value, name), depth);
      }
    }
  }

  /** Options can be inherited, or be the getters of a class. */
  #instance(value: object, depth: number): void {
    const inherited = new Set<string>();
    for (
      let from: unknown = Object.getPrototypeOf(value);
      from !== null && from !== Object.prototype;
      from = Object.getPrototypeOf(from)
    ) {
      for (const [name, field] of Object.entries(Object.getOwnPropertyDescriptors(from)))
        if ((field.enumerable === true || "get" in field) && !Object.hasOwn(value, name)) inherited.add(name);
    }
    this.#fields(value, Object.keys(value), depth, [...inherited]);
  }

  #number(value: number): void {
    if (Object.is(value & 0xff, value)) {
      const at = this.#tag(SMALL, 1);
      this.#out[at] = value;
    } else {
      const at = this.#tag(NUMBER, 8);
      this.#out.writeDoubleLE(value, at);
    }
  }

  #bigint(value: bigint): void {
    const digits = String(value);
    if (digits.length > MOST_DIGITS) throw tooLarge(`${MOST_DIGITS} digits in a number`);
    const at = this.#head(BIGINT, digits.length, digits.length);
    this.#out.write(digits, at, "latin1");
  }

  /** UTF-16 keeps half of a surrogate pair, which a node must refuse. */
  #text(text: string): void {
    const isWide = WIDE.test(text);
    const length = isWide ? 2 * text.length : text.length;
    const at = this.#head(isWide ? UTF16 : LATIN1, length, length);
    if (isWide || length > LOOP_BYTES) this.#out.write(text, at, isWide ? "utf16le" : "latin1");
    else for (let i = 0; i < length; i++) this.#out[at + i] = text.charCodeAt(i);
  }

  #bytes(tag: number, bytes: Uint8Array): void {
    const at = this.#head(tag, bytes.length, bytes.length);
    this.#out.set(bytes, at);
  }

  /** Writes a tag and a count. Returns where the `bytes` behind them begin. */
  #head(tag: number, count: number, bytes = 0): number {
    const at = this.#tag(tag, 4 + bytes);
    return this.#out.writeUInt32LE(count, at);
  }

  #tag(tag: number, bytes = 0): number {
    const [at, end] = [this.#at, this.#at + 1 + bytes];
    if (end > this.#mostBytes) throw tooLarge(`${this.#mostBytes >> 20} MiB`);
    if (end > this.#out.length) {
      const grown = packedBuffer(Math.max(end + FIRST_BYTES, 2 * this.#out.length));
      this.#out.copy(grown, 0, 0, at);
      this.#out = grown;
    }
    this.#out[at] = tag;
    this.#at = end;
    return at + 1;
  }
}

/** Arguments as a node would get them. They share no memory with those of the caller. */
export function copyOfValues(values: readonly unknown[]): unknown[] {
  return new Decoder(new Encoder(0, "request").encode(values), 0, "request").decode() as unknown[]; // an array stays one
}

function itemsOfFields(own: number, inherited: number): number {
  return (own + inherited) * MORE_ITEMS.field + (inherited === 0 ? 0 : MORE_ITEMS.prototype);
}

function isSignal(value: object): value is AbortSignal {
  return "aborted" in value && "addEventListener" in value;
}

function tooLarge(limit: string): PlogError {
  return new PlogError("TOO_LARGE", `the arguments of a call have at most ${limit}`, "not-applied");
}

export class Decoder {
  /** It aborts the signal among the values. */
  abort: AbortController | undefined;
  readonly #bytes: Buffer;
  readonly #isReply: boolean;
  #at: number;
  #itemsLeft: number;

  constructor(bytes: Buffer, headBytes: number, kind: "request" | "reply") {
    this.#bytes = bytes;
    this.#isReply = kind === "reply";
    this.#at = headBytes;
    this.#itemsLeft = kind === "request" ? MOST_ITEMS : Infinity;
  }

  /** The result shares no memory with the bytes. Throws a RangeError or a SyntaxError if they are malformed. */
  decode(): unknown {
    const value = this.#value(0);
    if (this.#at !== this.#bytes.length) throw new RangeError("bytes follow the value");
    return value;
  }

  #value(depth: number): unknown {
    if (depth > MOST_DEPTH) throw new RangeError("values are nested too deeply");
    const bytes = this.#bytes;
    const tag = bytes[this.#take(1)] ?? UNDEFINED;
    this.#spend(tag >= BYTES && tag <= OBJECT ? 1 + MORE_ITEMS.object : 1);
    switch (tag) {
      case UNDEFINED:
        return undefined;
      case NULL:
        return null;
      case FALSE:
      case TRUE:
        return tag === TRUE;
      case SMALL:
        return bytes[this.#take(1)];
      case NUMBER:
        return bytes.readDoubleLE(this.#take(8));
      case BIGINT:
        return BigInt(bytes.toString("latin1", this.#take(this.#count(MOST_DIGITS)), this.#at));
      case LATIN1:
        return this.#latin1();
      case UTF16:
        return bytes.toString("utf16le", this.#take(this.#count()), this.#at);
      case BYTES:
      case BUFFER:
        return this.#copy(tag);
      case ARRAY:
        return this.#items(depth);
      case ITERABLE:
        return this.#items(depth).values();
      case OBJECT:
        return this.#object(depth);
      case SIGNAL:
        return (this.abort ??= new AbortController()).signal;
      case FUNCTION:
        return STAND_INS.function;
      case SYMBOL:
        return STAND_INS.symbol;
      case OTHER:
        return STAND_INS.other;
      default:
        throw new RangeError("an unknown tag");
    }
  }

  #spend(items: number): void {
    this.#itemsLeft -= items;
    if (this.#itemsLeft < 0) throw new RangeError("too many values");
  }

  #latin1(): string {
    const from = this.#take(this.#count());
    return shortText(this.#bytes, from, this.#at) ?? this.#bytes.toString("latin1", from, this.#at);
  }

  #copy(tag: number): Uint8Array {
    const [bytes, length] = [this.#bytes, this.#count()];
    const from = this.#take(length);
    const copy = this.#isReply || tag === BUFFER ? Buffer.allocUnsafeSlow(length) : new Uint8Array(length);
    if (length > LOOP_BYTES) copy.set(bytes.subarray(from, this.#at));
    else for (let at = 0; at < length; at++) copy[at] = bytes[from + at] ?? 0;
    return copy;
  }

  #items(depth: number): unknown[] {
    const items: unknown[] = [];
    for (let left = this.#count(this.#itemsLeft); left > 0; left--) items.push(this.#value(depth + 1));
    return items;
  }

  #object(depth: number): object {
    const [own, inherited, object] = [this.#count(), Number(this.#field(depth)), {}];
    if (!Number.isInteger(inherited) || inherited < 0) throw new RangeError("a malformed object");
    this.#spend(itemsOfFields(own, inherited));
    this.#fields(object, own, depth);
    if (inherited !== 0) Object.setPrototypeOf(object, this.#fields({}, inherited, depth));
    return object;
  }

  #fields(object: Record<string, unknown>, count: number, depth: number): object {
    for (let left = count; left > 0; left--) {
      const [name, value] = [String(this.#field(depth)), this.#value(depth + 1)];
      if (name === "__proto__") Object.defineProperty(object, name, { value, enumerable: true, configurable: true });
      else object[name] = value;
    }
    return object;
  }

  /** A name or a count, which is no value. */
  #field(depth: number): string | number {
    this.#itemsLeft++;
    const tag = this.#bytes[this.#at];
    if (tag !== LATIN1 && tag !== UTF16 && tag !== SMALL && tag !== NUMBER) throw new RangeError("a malformed object");
    return this.#value(depth) as string | number; // by its tag
  }

  #count(most = Infinity): number {
    const count = this.#bytes.readUInt32LE(this.#take(4));
    if (count > most) throw new RangeError("a value is too long");
    return count;
  }

  #take(length: number): number {
    const at = this.#at;
    if (at + length > this.#bytes.length) throw new RangeError("a value is cut off");
    this.#at += length;
    return at;
  }
}
