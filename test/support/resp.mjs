// @ts-check
// Encodes commands and decodes replies of the Redis protocol, for tests, benchmarks and scripts. It shares no code with
// the server, whose parser it tests. Strings are latin1, with one character per byte.

const CR = 13;
const MINUS = 45;
const ZERO = 48;

/** @import { Reply, RespValue } from "./reply.ts" */

/** An error reply, by its text without the "-". */
export class RespFailure {
  /** @param {string} message */
  constructor(message) {
    /** @readonly */
    this.message = message;
  }

  /** The stable first word: UNKNOWN, NOQUORUM, ERR... */
  get prefix() {
    return this.message.split(" ", 1)[0] ?? "";
  }
}

/** @param {readonly (string | Uint8Array)[]} words */
export function encodeCommand(words) {
  if (words.every((word) => typeof word === "string")) {
    // One string is several times faster than many small buffers.
    return Buffer.from(
      `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`,
      "latin1",
    );
  }
  /** @type {Uint8Array[]} */
  const parts = [Buffer.from(`*${words.length}\r\n`)];
  for (const word of words) {
    const bytes = typeof word === "string" ? Buffer.from(word, "latin1") : word;
    parts.push(Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from("\r\n"));
  }
  return Buffer.concat(parts);
}

/**
 * The end of the reply at `at`. A result beyond the end of `bytes` means that the reply is incomplete, and states the
 * least necessary length. Load generators call this for each reply, so it allocates nothing.
 * @param {Uint8Array} bytes
 * @param {number} at
 * @returns {number}
 */
export function replyEnd(bytes, at) {
  let line = at + 1;
  while (line < bytes.length && bytes[line] !== CR) line++;
  const next = line + 2;
  if (next > bytes.length) return bytes.length + 1;
  const isMap = bytes[at] === 0x25;
  switch (bytes[at]) {
    case 0x24: // $
    case 0x3d: // =
    case 0x21: // !
      return bytes[at + 1] === MINUS ? next : next + numberAt(bytes, at + 1, line) + 2;
    case 0x2a: // *
    case 0x7e: // ~
    case 0x3e: // >
    case 0x25: {
      let end = next;
      const count = bytes[at + 1] === MINUS ? 0 : numberAt(bytes, at + 1, line) * (isMap ? 2 : 1);
      for (let i = 0; i < count && end <= bytes.length; i++) end = replyEnd(bytes, end);
      return end;
    }
    case 0x2b: // +
    case 0x2d: // -
    case 0x3a: // :
    case 0x5f: // _
    case 0x23: // #
    case 0x2c: // ,
    case 0x28: // (
      return next;
    default:
      throw new Error(`no reply begins with ${JSON.stringify(Buffer.from(bytes).toString("latin1", at, at + 40))}`);
  }
}

/**
 * @param {Uint8Array} bytes
 * @param {number} from
 * @param {number} to
 */
function numberAt(bytes, from, to) {
  let value = 0;
  for (let i = from; i < to; i++) value = value * 10 + (bytes[i] ?? 0) - ZERO;
  return value;
}

/**
 * True if the complete reply at `at` is an error, or an array with one, as EXEC can return.
 * @param {Uint8Array} bytes
 * @param {number} at
 * @returns {boolean}
 */
export function hasError(bytes, at) {
  if (bytes[at] !== 0x2a || bytes[at + 1] === MINUS) return bytes[at] === MINUS;
  const line = bytes.indexOf(CR, at);
  for (let left = numberAt(bytes, at + 1, line), next = line + 2; left > 0; left--, next = replyEnd(bytes, next))
    if (bytes[next] === MINUS) return true;
  return false;
}

/** Splits a stream into replies. `onReply` gets a buffer with the start and end of the reply, valid during the call. */
export class ReplySplitter {
  /** @type {Buffer[]} */
  #chunks = [];
  #held = 0;
  #wanted = 0;
  #onReply;

  /** @param {(bytes: Buffer, from: number, to: number) => void} onReply */
  constructor(onReply) {
    this.#onReply = onReply;
  }

  /** @param {Buffer} chunk */
  push(chunk) {
    let bytes = chunk;
    if (this.#held > 0) {
      this.#chunks.push(chunk);
      this.#held += chunk.length;
      if (this.#held < this.#wanted) return;
      bytes = Buffer.concat(this.#chunks, this.#held);
      this.#chunks = [];
      this.#held = 0;
    }
    let at = 0;
    while (at < bytes.length) {
      const end = replyEnd(bytes, at);
      if (end > bytes.length) {
        this.#chunks.push(bytes.subarray(at));
        this.#held = bytes.length - at;
        this.#wanted = end - at;
        return;
      }
      this.#onReply(bytes, at, end);
      at = end;
    }
  }
}

/**
 * @param {Buffer} bytes a whole reply
 * @returns {Reply}
 */
export function decodeReply(bytes) {
  return new ReplyReader(bytes).read();
}

class ReplyReader {
  #bytes;
  #at = 0;

  /** @param {Buffer} bytes */
  constructor(bytes) {
    this.#bytes = bytes;
  }

  /** @param {number} length */
  #blob(length) {
    const end = this.#at + length;
    const text = this.#bytes.toString("latin1", this.#at, end);
    if (this.#bytes.toString("latin1", end, end + 2) !== "\r\n")
      throw new Error("a bulk string does not end with CRLF");
    this.#at = end + 2;
    return text;
  }

  /**
   * @param {number} count
   * @returns {Reply[]}
   */
  #many(count) {
    return Array.from({ length: count }, () => this.read());
  }

  /** @returns {Reply} */
  read() {
    const end = this.#bytes.indexOf("\r\n", this.#at);
    const type = String.fromCharCode(this.#bytes[this.#at] ?? 0);
    const rest = this.#bytes.toString("latin1", this.#at + 1, end);
    this.#at = end + 2;
    const count = Number(rest);
    switch (type) {
      case "+":
        return { simple: rest };
      case "-":
        return { error: rest };
      case ":":
        return count;
      case "$":
        return count < 0 ? null : { bulk: this.#blob(count) };
      case "=":
        return { verbatim: this.#blob(count).replace(/^txt:/, "") };
      case "*":
        return count < 0 ? { nullArray: true } : this.#many(count);
      case ">":
        return { push: this.#many(count) };
      case "~":
        return { set: this.#many(count) };
      case "%":
        return { map: Array.from({ length: count }, () => /** @type {const} */ ([this.read(), this.read()])) };
      case "_":
        return null;
      case ",":
        return Number(rest.replace("inf", "Infinity"));
      case "#":
        return rest === "t";
      default:
        throw new Error(`no reply begins with ${JSON.stringify(type + rest)}`);
    }
  }
}

/**
 * @param {Reply} reply
 * @returns {RespValue}
 */
export function plainValue(reply) {
  if (reply === null || typeof reply === "number") return reply;
  if (typeof reply === "boolean") return reply ? 1 : 0;
  if ("length" in reply) return reply.map(plainValue);
  if ("simple" in reply) return reply.simple;
  if ("error" in reply) return new RespFailure(reply.error);
  if ("bulk" in reply) return reply.bulk;
  if ("verbatim" in reply) return reply.verbatim;
  if ("nullArray" in reply) return null;
  if ("map" in reply) return reply.map.flat().map(plainValue);
  if ("set" in reply) return reply.set.map(plainValue);
  return reply.push.map(plainValue);
}
