/** Parses replies of RESP2 from pieces of any size, with their bytes unchanged. */

/** An error reply of a node. */
export class ReplyError extends Error {
  override readonly name = "ReplyError";

  /** The first word, such as BUSY or MOVED. */
  get code(): string {
    return this.message.split(" ", 1)[0] ?? "";
  }
}

export type Reply = string | number | Buffer | null | ReplyError | readonly Reply[];

/** The items of an array. Any other reply has none. */
export function listOf(reply: Reply | undefined): readonly Reply[] {
  return Array.isArray(reply) ? (reply as readonly Reply[]) : []; // isArray does not narrow a readonly array
}

const INCOMPLETE = Symbol("incomplete");
const CR = 0x0d;
/** Most lines are shorter. A loop reads them faster than two calls of Node.js do. */
const SHORT_LINE = 6;

export class ReplyParser {
  #chunks: Buffer[] = [];
  #length = 0;
  /** The next reply has at least this many bytes. */
  #needed = 1;
  #bytes: Buffer = Buffer.alloc(0);
  #at = 0;

  add(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#length += chunk.length;
  }

  /** The next reply; undefined: it is not complete. */
  next(): Reply | undefined {
    if (this.#bytes.length - this.#at + this.#length < this.#needed) return undefined;
    if (this.#length > 0) {
      const rest = this.#bytes.subarray(this.#at);
      this.#bytes = Buffer.concat([rest, ...this.#chunks], rest.length + this.#length);
      this.#chunks = [];
      this.#length = 0;
      this.#at = 0;
    }
    const start = this.#at;
    const reply = this.#read(start);
    if (reply === INCOMPLETE) {
      this.#at = start;
      return undefined;
    }
    this.#needed = 1;
    return reply;
  }

  #read(start: number): Reply | typeof INCOMPLETE {
    const bytes = this.#bytes;
    let end = this.#at + 1;
    let line = "";
    while (end < bytes.length && bytes[end] !== CR && line.length < SHORT_LINE)
      line += String.fromCharCode(bytes[end++] ?? 0);
    if (line.length === SHORT_LINE) end = bytes.indexOf(CR, end);
    if (end < 0 || end + 2 > bytes.length) return this.#miss(start, bytes.length + 1);
    if (line.length === SHORT_LINE) line = bytes.toString("latin1", this.#at + 1, end);
    const type = String.fromCharCode(bytes[this.#at] ?? 0);
    this.#at = end + 2;
    switch (type) {
      case "+":
        return line;
      case "-":
        return new ReplyError(line);
      case ":":
        return Number(line);
      case "$":
        return this.#bulk(start, Number(line));
      case "*":
        return this.#array(start, Number(line));
      default:
        throw new Error(`the other side does not speak the Redis protocol (${JSON.stringify(type)})`);
    }
  }

  #bulk(start: number, length: number): Buffer | null | typeof INCOMPLETE {
    if (length < 0) return null;
    const at = this.#at;
    if (at + length + 2 > this.#bytes.length) return this.#miss(start, at + length + 2);
    this.#at = at + length + 2;
    return this.#bytes.subarray(at, at + length);
  }

  #array(start: number, count: number): readonly Reply[] | null | typeof INCOMPLETE {
    if (count < 0) return null;
    const items: Reply[] = [];
    for (let i = 0; i < count; i++) {
      const item = this.#read(start);
      if (item === INCOMPLETE) return INCOMPLETE;
      items.push(item);
    }
    return items;
  }

  #miss(start: number, end: number): typeof INCOMPLETE {
    this.#needed = end - start;
    return INCOMPLETE;
  }
}
