// @ts-check
// The Redis client of tests, benchmarks and scripts. `RespSocket` calls a function for each reply and suits load
// generators; `RespClient` adds promises. Tests of histories need the outcome of each command, so replies, lost
// connections and timeouts are distinguished. Tests of ordinary clients use ioredis and node-redis.
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { decodeReply, encodeCommand, plainValue, ReplySplitter, RespFailure } from "./resp.mjs";
import { PATIENT_MS } from "./patience.mjs";

/** @import { Socket } from "node:net" */
/** @import { ConnectionOptions } from "node:tls" */
/** @import { Answer, Reply } from "./reply.ts" */

/**
 * @typedef {object} SocketOptions
 * @property {string} [host]
 * @property {ConnectionOptions | null} [tls] null or absent: plain TCP
 * @property {boolean} [allowHalfOpen]
 */

/**
 * `onReply` gets a buffer with the start and end of a reply, valid during the call.
 * @typedef {object} SocketEvents
 * @property {(bytes: Buffer, from: number, to: number) => void} onReply
 * @property {() => void} [onOpen]
 * @property {(error: Error | null) => void} onEnd called once, when no more replies will come
 */

export class RespSocket {
  /** @type {Socket} */
  socket;
  #ended = false;

  /**
   * @param {number} port
   * @param {SocketEvents} events
   * @param {SocketOptions} options
   */
  constructor(port, { onReply, onOpen, onEnd }, { host = "127.0.0.1", tls = null, allowHalfOpen = false } = {}) {
    const splitter = new ReplySplitter(onReply);
    this.socket =
      tls === null ? connect({ port, host, noDelay: true, allowHalfOpen }) : connectTls({ ...tls, port, host });
    if (onOpen !== undefined) this.socket.once(tls === null ? "connect" : "secureConnect", onOpen);
    const end = (/** @type {Error | null} */ error) => {
      if (this.#ended) return;
      this.#ended = true;
      onEnd(error);
    };
    this.socket.on("data", (/** @type {Buffer} */ chunk) => splitter.push(chunk));
    this.socket.on("end", () => end(null));
    this.socket.on("close", () => end(null));
    this.socket.on("error", end);
  }

  /** @param {Buffer} bytes */
  write(bytes) {
    this.socket.write(bytes);
  }

  close() {
    this.socket.destroy();
  }
}

/** An ended connection answers at once, so a loop that repeats a command on it would never let a timer run. */
const MAX_SENDS_AFTER_END = 1000;

export class RespClient {
  /** Why the connection failed; empty while it has not. */
  failure = "";
  /** True when no more replies will come. */
  ended = false;
  /** @type {RespSocket} */
  #socket;
  /** Replies that were not requested yet. @type {Buffer[]} */
  #unread = [];
  /** @type {((reply: Buffer | "lost") => void)[]} */
  #waiting = [];
  /** @type {(() => void)[]} */
  #onEnd = [];
  #sendsAfterEnd = 0;

  /**
   * Connects at once; commands may be sent before the connection is established.
   * @param {number} port
   * @param {SocketOptions & { onOpen?: () => void }} options
   */
  constructor(port, { onOpen = () => undefined, ...options } = {}) {
    const onReply = (/** @type {Buffer} */ bytes, /** @type {number} */ from, /** @type {number} */ to) => {
      const reply = bytes.subarray(from, to);
      const resolve = this.#waiting.shift();
      if (resolve === undefined) this.#unread.push(reply);
      else resolve(reply);
    };
    const onEnd = (/** @type {Error | null} */ error) => {
      this.failure = error?.message ?? "";
      this.#end();
    };
    this.#socket = new RespSocket(port, { onReply, onOpen, onEnd }, options);
  }

  /**
   * Null: nothing accepts connections on the port, or not in time.
   * @param {number} port
   * @param {SocketOptions} options
   * @returns {Promise<RespClient | null>}
   */
  static connect(port, options = {}, timeoutMs = 2_000) {
    return new Promise((resolve) => {
      const client = new RespClient(port, { ...options, onOpen: () => resolve(client) });
      const timer = setTimeout(() => client.close(), timeoutMs);
      client.#onEnd.push(() => resolve(null));
      client.#socket.socket.once("connect", () => clearTimeout(timer));
      client.#socket.socket.once("close", () => clearTimeout(timer));
    });
  }

  get socket() {
    return this.#socket.socket;
  }

  /** @param {readonly (readonly (string | Uint8Array)[])[]} commands */
  send(...commands) {
    if (this.ended && ++this.#sendsAfterEnd > MAX_SENDS_AFTER_END) throw new Error("the connection has ended");
    this.#socket.write(Buffer.concat(commands.map(encodeCommand)));
  }

  /** @param {string | Uint8Array} bytes */
  raw(bytes) {
    this.#socket.write(typeof bytes === "string" ? Buffer.from(bytes, "latin1") : Buffer.from(bytes));
  }

  /**
   * The next reply's own bytes.
   * @param {number} timeoutMs after which the reply is no longer waited for; the connection stays
   * @returns {Promise<Buffer | "lost" | "timeout">}
   */
  receiveBytes(timeoutMs = Number.POSITIVE_INFINITY) {
    const first = this.#unread.shift();
    if (first !== undefined) return Promise.resolve(first);
    if (this.ended) return Promise.resolve("lost");
    return new Promise((resolve) => {
      if (timeoutMs === Number.POSITIVE_INFINITY) {
        this.#waiting.push(resolve);
        return;
      }
      const receive = (/** @type {Buffer | "lost"} */ reply) => {
        clearTimeout(timer);
        resolve(reply);
      };
      const timer = setTimeout(() => {
        this.#waiting.splice(this.#waiting.indexOf(receive), 1);
        resolve("timeout");
      }, timeoutMs);
      this.#waiting.push(receive);
    });
  }

  /**
   * The next reply with its type; undefined when the connection ended instead.
   * @returns {Promise<Reply | undefined>}
   */
  async receive() {
    const bytes = await this.receiveBytes();
    return typeof bytes === "string" ? undefined : decodeReply(bytes);
  }

  /** @param {number} count */
  async receiveMany(count) {
    /** @type {(Reply | undefined)[]} */
    const replies = [];
    while (replies.length < count) replies.push(await this.receive());
    return replies;
  }

  /**
   * The typed reply to one command.
   * @param {readonly (string | Uint8Array)[]} words
   */
  ask(...words) {
    this.send(words);
    return this.receive();
  }

  /**
   * What became of one command. After a timeout the connection is closed.
   * @param {readonly (string | Uint8Array)[]} words
   * @returns {Promise<Answer>}
   */
  async call(words, timeoutMs = 2 * PATIENT_MS) {
    if (this.ended) return { status: "lost" };
    this.send(words);
    const bytes = await this.receiveBytes(timeoutMs);
    if (bytes === "timeout") this.close();
    return typeof bytes === "string" ? { status: bytes } : { status: "reply", value: plainValue(decodeReply(bytes)) };
  }

  /**
   * The value of a command that must succeed; anything else throws.
   * @param {readonly string[]} words
   */
  async must(...words) {
    return valueOf(words, await this.call(words, 60_000));
  }

  /**
   * The value of a reading command. It is repeated while the nodes answer NOQUORUM, which is a valid answer directly
   * after kills.
   * @param {readonly string[]} words
   */
  async readInTime(...words) {
    const untilMs = performance.now() + 30_000;
    for (;;) {
      const answer = await this.call(words, 60_000);
      const refused =
        answer.status === "reply" &&
        answer.value instanceof RespFailure &&
        answer.value.prefix === "NOQUORUM" &&
        performance.now() < untilMs;
      if (!refused) return valueOf(words, answer);
    }
  }

  /** The value of the next pushed message. Null: the connection has ended. */
  async next() {
    const reply = await this.receive();
    return reply === undefined ? null : plainValue(reply);
  }

  /** Resolves when the server has closed its side. */
  async untilEnded() {
    if (!this.ended) await new Promise((/** @type {(nothing: void) => void} */ resolve) => this.#onEnd.push(resolve));
  }

  close() {
    this.#socket.close();
    this.#end();
  }

  #end() {
    this.ended = true;
    for (const resolve of this.#waiting.splice(0)) resolve("lost");
    for (const resolve of this.#onEnd.splice(0)) resolve();
  }
}

/**
 * The value of an answer; an error or a missing answer throws.
 * @param {readonly string[]} words
 * @param {Answer} answer
 */
export function valueOf(words, answer) {
  const what = words.join(" ").slice(0, 200);
  if (answer.status !== "reply") throw new Error(`${what}: ${answer.status}`);
  if (answer.value instanceof RespFailure) throw new Error(`${what}: ${answer.value.message}`);
  return answer.value;
}
