// @ts-check
// Requests that arrive at a set rate, and wait for a free connection to any node. The time of a request counts from its
// arrival. A client whose connection ends connects to another node, and returns when its own node has settled.
import { get } from "node:http";
import { pause, until } from "../../test/support/processes.mjs";
import { RespSocket } from "../../test/support/resp-client.mjs";
import { encodeCommand, hasError } from "../../test/support/resp.mjs";
import { quantile } from "../lib/table.mjs";

/** A request without a reply after this time has failed. */
const PATIENCE_MS = 5000;
const PROBE_MS = 250;
const MINUS = 0x2d;
const PING = encodeCommand(["PING"]);

/**
 * A request yields one command at a time, as in ../calls/shapes.mjs. It returns false if a reply was wrong.
 * @typedef {Generator<(string | number)[][], boolean | void, boolean>} Steps
 */
/** @typedef {{ readonly clientPort: number, readonly httpPort: number }} Server */
/** @typedef {{ home: Server, at: Server, socket: RespSocket, request: { arrivedMs: number, steps: Steps } | null }} Line */
/**
 * `served` counts the successes that ended in this second. The other fields describe the requests that arrived in it.
 * @typedef {{ offered: number, served: number, repeated: number, tookMs: number[] }} Second
 */

/** @param {readonly Second[]} seconds */
export function figuresOf(seconds) {
  const offered = seconds.reduce((sum, second) => sum + second.offered, 0);
  const repeated = seconds.reduce((sum, second) => sum + second.repeated, 0);
  const sorted = Float64Array.from(seconds.flatMap(({ tookMs }) => tookMs)).sort();
  const p99Ms = sorted.length === 0 && offered > 0 ? PATIENCE_MS : Math.round(quantile(sorted, 0.99));
  return { offered, failed: offered - sorted.length, repeated, p99Ms };
}

/**
 * @param {Server} server
 * @returns {Promise<boolean>}
 */
export function hasSettled({ httpPort }) {
  const options = { agent: false, signal: AbortSignal.timeout(PATIENCE_MS) };
  return new Promise((resolve) => {
    const url = `http://127.0.0.1:${httpPort}/readyz?settled`;
    get(url, options, (reply) => resolve(reply.resume().statusCode === 200)).on("error", () => resolve(false));
  });
}

export class Pool {
  perSecond = 0;
  /** @type {Second[]} */
  seconds = [];
  /** The number of error replies, by their first word. @type {Record<string, number>} */
  errors = {};
  #servers;
  #newRequest;
  /** They have closed a connection, and have not passed their probe since. @type {Set<Server>} */
  #avoided = new Set();
  /** @type {Set<Line>} */
  #lines = new Set();
  /** @type {Line[]} */
  #free = [];
  /** The times of arrival. Those from `#next` on wait. @type {number[]} */
  #arrivals = [];
  #next = 0;
  #startMs = 0;
  #dueMs = 0;
  #isStopped = false;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /**
   * @param {readonly Server[]} servers
   * @param {() => Steps} newRequest
   */
  constructor(servers, newRequest) {
    this.#servers = servers;
    this.#newRequest = newRequest;
  }

  get elapsedSeconds() {
    return (performance.now() - this.#startMs) / 1000;
  }

  get waiting() {
    return this.#arrivals.length - this.#next;
  }

  get areAllHome() {
    return this.#avoided.size === 0 && [...this.#lines].every(({ home, at }) => home === at);
  }

  /** @param {number} connectionsPerNode */
  async open(connectionsPerNode) {
    for (let count = 0; count < connectionsPerNode; count++) for (const home of this.#servers) this.#connect(home);
    await until("all clients are connected", () => this.#free.length === connectionsPerNode * this.#servers.length);
  }

  /** @param {number} perSecond */
  start(perSecond) {
    this.perSecond = perSecond;
    this.#startMs = this.#dueMs = performance.now();
    this.#timer = setInterval(() => {
      for (const nowMs = performance.now(); this.#dueMs <= nowMs; this.#dueMs += 1000 / this.perSecond) {
        this.#secondAt(this.#dueMs).offered++;
        this.#arrivals.push(this.#dueMs);
      }
      this.#sendWaiting();
    }, 1);
  }

  async stop() {
    clearInterval(this.#timer);
    const endMs = performance.now() + PATIENCE_MS;
    await until("the last replies", () => this.#free.length === this.#lines.size || performance.now() > endMs);
    this.#isStopped = true;
    for (const line of this.#lines) this.#close(line);
  }

  /** @param {Server} home */
  #connect(home) {
    if (this.#isStopped) return;
    const usable = this.#servers.filter((server) => !this.#avoided.has(server));
    const at = usable.includes(home) ? home : usable[Math.floor(Math.random() * usable.length)];
    if (at === undefined) {
      setTimeout(() => this.#connect(home), PROBE_MS);
      return;
    }
    const socket = new RespSocket(at.clientPort, {
      onOpen: () => socket.write(PING), // the kernel completes a connection before the node has accepted it
      onReply: (bytes, from, to) => this.#onReply(line, bytes.subarray(from, to)),
      onEnd: () => this.#onEnd(line),
    });
    /** @type {Line} */
    const line = { home, at, socket, request: null };
    this.#lines.add(line);
  }

  /** @param {Line} line */
  #close(line) {
    this.#lines.delete(line);
    this.#free = this.#free.filter((other) => other !== line);
    line.socket.close();
  }

  /** The open request begins again, and keeps its time of arrival. @param {Line} line */
  #onEnd(line) {
    if (!this.#lines.has(line)) return;
    this.#close(line);
    if (line.request !== null) {
      this.#arrivals[--this.#next] = line.request.arrivedMs;
      this.#secondAt(line.request.arrivedMs).repeated++;
    }
    if (!this.#avoided.has(line.at)) void this.#avoid(line.at);
    this.#connect(line.home);
  }

  /** @param {Server} server */
  async #avoid(server) {
    this.#avoided.add(server);
    do await pause(PROBE_MS);
    while (!this.#isStopped && !(await hasSettled(server)));
    this.#avoided.delete(server);
  }

  /** @param {Line} line */
  #release(line) {
    line.request = null;
    if (line.at === line.home || this.#avoided.has(line.home)) {
      this.#free.push(line);
      this.#sendWaiting();
    } else {
      this.#close(line);
      this.#connect(line.home);
    }
  }

  /** @param {number} ms */
  #secondAt(ms) {
    const at = Math.floor((ms - this.#startMs) / 1000);
    while (this.seconds.length <= at) this.seconds.push({ offered: 0, served: 0, repeated: 0, tookMs: [] });
    return /** @type {Second} */ (this.seconds[at]);
  }

  #sendWaiting() {
    while (this.waiting > 0 && this.#free.length > 0) {
      const arrivedMs = this.#arrivals[this.#next++] ?? 0;
      const line = performance.now() - arrivedMs < PATIENCE_MS ? this.#free.shift() : undefined;
      if (line === undefined) continue;
      line.request = { arrivedMs, steps: this.#newRequest() };
      this.#step(line, false);
    }
  }

  /**
   * @param {Line} line
   * @param {Buffer} reply
   */
  #onReply(line, reply) {
    if (line.request === null) this.#release(line);
    else if (hasError(reply, 0)) {
      const [word = ""] = reply.toString("latin1", 1).split(/\s/, 1);
      this.errors[word] = (this.errors[word] ?? 0) + 1;
      this.#release(line);
    } else this.#step(line, reply[1] === MINUS);
  }

  /**
   * @param {Line} line
   * @param {boolean} wasNull the last reply
   */
  #step(line, wasNull) {
    if (line.request === null) return;
    const { arrivedMs, steps } = line.request;
    const step = steps.next(wasNull);
    if (!step.done) {
      line.socket.write(encodeCommand(step.value.flat().map(String)));
      return;
    }
    const nowMs = performance.now();
    if (step.value !== false && nowMs - arrivedMs < PATIENCE_MS) {
      this.#secondAt(arrivedMs).tookMs.push(nowMs - arrivedMs);
      this.#secondAt(nowMs).served++;
    }
    this.#release(line);
  }
}
