/** One connection of a client to a node: its handshake, its windows, and whether the node still answers. It repeats nothing. */
import { type Clock, every, type TimerHandle } from "../../base/clock.ts";
import { PlogError } from "../../base/plog-error.ts";
import { FrameQueue } from "../../net/frame-queue.ts";
import { FRAME_CLIENT, FRAME_DATA, FRAME_GOODBYE, FrameParser, type FrameReceiver } from "../../net/framing.ts";
import { decodeReason, MAX_HANDSHAKE_BYTES } from "../../net/handshake.ts";
import type { Wire, WireSink } from "../../net/sockets.ts";
import {
  type AnyRequest,
  Fifo,
  fits,
  type Flow,
  type Hello,
  type NodeState,
  NOTICE,
  type Notice,
  receivedError,
  type Reply,
  REPLY_HEAD,
  REQUEST_HEAD,
} from "./protocol.ts";
import { Decoder, Encoder } from "../calls/values.ts";

export const BEAT_MS = 250;
/** An idle connection asks for the state of its node after so many beats. */
const IDLE_BEATS = 4;
/** After so many beats without an answer, other nodes are preferred. */
const SUSPECT_BEATS = 2;
/** A process that has missed its beats for so long was frozen. The node may have closed the connection meanwhile. */
const FROZEN_MS = 1000;
/** An answer that took longer does not show that the connection is still open. */
const MOST_PROOF_US = 10_000_000;
const MOST_REPLY_BYTES = 2 ** 31;

export interface Exchange {
  /** With room for the head. */
  readonly bytes: Buffer;
  readonly flow: Flow;
  /** It may be dropped unanswered, and asked elsewhere. */
  readonly isRepeatable: boolean;
  onResult(result: unknown): void;
  onError(error: Error): void;
  /** It gets no answer. `mayHaveRun` is false if the node certainly has not begun it. */
  onLost(reason: string, mayHaveRun: boolean): void;
}

export interface ConnectionOwner {
  readonly clock: Clock;
  readonly hello: Hello;
  /** A node that is silent for so long is given up. */
  readonly requestMs: number;
  routesVersion(): number;
  /** `sentUs`: when the state was asked for. */
  onState(connection: Connection, state: NodeState, sentUs: number): void;
  onNotice(connection: Connection, notice: Notice): void;
  onSuspect(connection: Connection): void;
  /** Called once, before its exchanges are told. */
  onEnded(connection: Connection, error: PlogError): void;
}

export function encodeRequest(name: AnyRequest, values: readonly unknown[]): Buffer {
  return new Encoder(REQUEST_HEAD, "request").encode([name, values]).fill(0, 0, REQUEST_HEAD);
}

interface Window {
  requests: number;
  bytes: number;
  readonly waiting: Fifo<Exchange>;
}

const newWindow = (): Window => ({ requests: 0, bytes: 0, waiting: new Fifo() });

export class Connection implements WireSink, FrameReceiver {
  /** Null until the node has accepted the client. */
  state: NodeState | null = null;
  isLeaving = false;
  hasEnded = false;
  readonly #owner: ConnectionOwner;
  readonly #wire: Wire;
  readonly #parser = new FrameParser(this, MAX_HANDSHAKE_BYTES);
  readonly #frames: FrameQueue;
  readonly #timer: TimerHandle;
  readonly #sent = new Map<number, Exchange>();
  readonly #windows = { calls: newWindow(), transactions: newWindow() };
  #lastId = NOTICE;
  #isGreeted = false;
  #isPinging = true;
  /** Counted in beats, so that a stall of this process is no silence of the node. */
  #silentBeats = 0;
  #beatsSincePing = 0;
  /** When the process last ran, by both clocks: the steady one stands still while a machine sleeps. */
  #awakeTick: number;
  #awakeWallMs: number;
  /** From a freeze until the node answers a question that was asked after it. What is to be sent waits here (R7). */
  #thaw: { readonly sinceUs: number; held: Exchange[] } | null = null;

  constructor(wire: Wire, owner: ConnectionOwner) {
    this.#wire = wire;
    this.#owner = owner;
    this.#awakeTick = owner.clock.tick();
    this.#awakeWallMs = owner.clock.wallMs();
    this.#frames = new FrameQueue(wire, (run) => owner.clock.defer(run));
    this.#timer = every(owner.clock, BEAT_MS, () => this.#beat());
    wire.attach(this);
  }

  get isOpen(): boolean {
    return this.state !== null && !this.hasEnded && !this.isLeaving;
  }

  get isHealthy(): boolean {
    return this.isOpen && this.state?.isReady === true && this.#silentBeats < SUSPECT_BEATS;
  }

  /** The node has not answered since the process was frozen. */
  get isThawing(): boolean {
    return this.#thaw !== null;
  }

  #noticeFreeze(): void {
    const { clock } = this.#owner;
    const tick = clock.tick();
    const wallMs = clock.wallMs();
    const wasFrozen = tick - this.#awakeTick > FROZEN_MS || wallMs - this.#awakeWallMs > FROZEN_MS;
    this.#awakeTick = tick;
    this.#awakeWallMs = wallMs;
    if (!wasFrozen || this.state === null) return;
    this.#thaw ??= { sinceUs: clock.microseconds(), held: [] };
    this.ping();
  }

  /** The node has answered a question of this time. */
  #endThaw(sentUs: number): void {
    if (this.#thaw === null) return;
    const { sinceUs, held } = this.#thaw;
    if (sentUs < sinceUs || this.#owner.clock.microseconds() - sentUs > MOST_PROOF_US) this.ping();
    else {
      this.#thaw = null;
      for (const exchange of held) this.#pass(exchange);
    }
  }

  /** Takes exchanges out of those that wait for the end of a thaw. */
  #takeHeld(isTaken: (exchange: Exchange) => boolean): Exchange[] {
    if (this.#thaw === null) return [];
    const { held } = this.#thaw;
    this.#thaw.held = held.filter((exchange) => !isTaken(exchange));
    return held.filter(isTaken);
  }

  /** The connection has not ended. */
  send(exchange: Exchange): void {
    this.#noticeFreeze();
    if (this.#thaw === null) this.#pass(exchange);
    else this.#thaw.held.push(exchange);
  }

  #pass(exchange: Exchange): void {
    if (exchange.flow === "free") {
      this.#write(exchange);
      return;
    }
    const window = this.#windows[exchange.flow];
    if (window.waiting.length === 0 && fits(window, exchange.bytes.length)) this.#write(exchange);
    else window.waiting.push(exchange);
  }

  /** Rejects with NOQUORUM if the connection is lost, or with UNKNOWN if a request that `writes` may have run. */
  request(name: AnyRequest, values: readonly unknown[], flow: Flow = "free", writes = false): Promise<unknown> {
    return new Promise((onResult, onError) => {
      const onLost = (reason: string, mayHaveRun: boolean): void => onError(lostError(reason, writes, mayHaveRun));
      const bytes = encodeRequest(name, values);
      if (this.hasEnded) onLost("it has ended", false);
      else this.send({ bytes, flow, isRepeatable: false, onResult, onError, onLost });
    });
  }

  /** Sends a request whose answer is of no use. */
  tell(name: AnyRequest, values: readonly unknown[]): void {
    this.request(name, values).catch(() => undefined);
  }

  /** Ends the wait of an exchange that was sent. It still gets its answer. */
  cancel(exchange: Exchange): void {
    if (this.#takeHeld((one) => one === exchange).length > 0) exchange.onLost("the wait was ended", false);
    else this.tell("cancel", [exchange.bytes.readUInt32LE(0)]);
  }

  /** Gives back what was not sent, and what can be asked elsewhere. */
  abandon(reason: string): void {
    const sent = [...this.#sent.values()].filter(({ isRepeatable }) => isRepeatable);
    const held = this.#takeHeld(({ flow, isRepeatable }) => flow === "calls" || isRepeatable);
    const unsent = [...this.#windows.calls.waiting.takeAll(), ...held];
    for (const exchange of sent) {
      // It keeps its room in the window, because the node still counts it.
      const { bytes, flow } = exchange;
      this.#sent.set(bytes.readUInt32LE(0), {
        bytes,
        flow,
        isRepeatable: false,
        onResult: ignore,
        onError: ignore,
        onLost: ignore,
      });
      if (flow === "free") this.cancel(exchange);
    }
    for (const exchange of [...sent, ...unsent]) exchange.onLost(reason, false);
  }

  end(error: PlogError, mayHaveRun = true): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.#timer.cancel();
    this.#wire.destroy();
    const sent = [...this.#sent.values()];
    this.#sent.clear();
    this.#owner.onEnded(this, error);
    for (const exchange of sent) exchange.onLost(error.message, mayHaveRun);
    for (const { waiting } of Object.values(this.#windows))
      for (const exchange of waiting.takeAll()) exchange.onLost(error.message, false);
    for (const exchange of this.#takeHeld(() => true)) exchange.onLost(error.message, false);
  }

  #write(exchange: Exchange): void {
    const { bytes, flow } = exchange;
    do this.#lastId = (this.#lastId % 0xffff_ffff) + 1;
    while (this.#sent.has(this.#lastId));
    this.#sent.set(this.#lastId, exchange);
    if (flow !== "free") {
      this.#windows[flow].requests++;
      this.#windows[flow].bytes += bytes.length;
    }
    bytes.writeUInt32LE(this.#lastId, 0);
    this.#frames.add(FRAME_DATA, [bytes]);
  }

  onConnected(): void {
    this.#frames.add(FRAME_CLIENT, [new Uint8Array(0)]);
  }

  onBytes(piece: Buffer): void {
    if (this.hasEnded) return;
    this.#silentBeats = 0;
    const problem = this.#parser.push(piece);
    if (problem !== null) this.onBroken(this.#isGreeted ? problem : NO_NODE);
  }

  onBroken(reason: string): void {
    this.end(new PlogError("NOQUORUM", reason));
  }

  onClosed(): void {
    this.onBroken("the connection closed");
  }

  onFrame(kind: number, payload: Uint8Array): boolean {
    if (kind === FRAME_DATA && this.#isGreeted)
      this.#onMessage(Buffer.from(payload.buffer, payload.byteOffset, payload.length));
    else if (kind === FRAME_CLIENT && !this.#isGreeted) this.#greet();
    else
      this.onBroken(
        kind === FRAME_GOODBYE
          ? `it is starting, or runs a release without clients (${decodeReason(payload)})`
          : NO_NODE,
      );
    return !this.hasEnded;
  }

  #greet(): void {
    this.#isGreeted = true;
    this.#parser.setMaxPayload(MOST_REPLY_BYTES);
    this.#askState("hello", [{ ...this.#owner.hello, patienceMs: this.#patienceMs() }]);
  }

  /** The node is given up after so long a silence. */
  #patienceMs(): number {
    return Math.max(this.#owner.requestMs, (SUSPECT_BEATS + 1) * BEAT_MS);
  }

  #askState(name: "hello" | "ping", values: readonly unknown[]): void {
    const sentUs = this.#owner.clock.microseconds();
    [this.#isPinging, this.#beatsSincePing] = [true, 0];
    const onResult = (result: unknown): void => {
      [this.#isPinging, this.state] = [false, result as NodeState]; // the form of this request
      this.#endThaw(sentUs);
      this.#owner.onState(this, this.state, sentUs);
    };
    const onError = (error: Error): void =>
      this.end(error instanceof PlogError ? error : new PlogError("NOQUORUM", error.message));
    this.#write({
      bytes: encodeRequest(name, values),
      flow: "free",
      isRepeatable: false,
      onResult,
      onError,
      onLost: ignore,
    });
  }

  /** Asks for the state of the node, unless that is under way. */
  ping(): void {
    if (!this.#isPinging && !this.hasEnded) this.#askState("ping", [this.#owner.routesVersion()]);
  }

  #onMessage(bytes: Buffer): void {
    let message: unknown;
    try {
      message = new Decoder(bytes, REPLY_HEAD, "reply").decode();
    } catch {
      this.onBroken("its reply cannot be read");
      return;
    }
    // A node that has proved itself is trusted to keep the forms of the protocol.
    const id = bytes.readUInt32LE(0);
    if (id === NOTICE) this.#onNotice(message as Notice);
    else this.#onReply(id, message as Reply);
  }

  #onNotice(notice: Notice): void {
    if (notice[0] === "closed") this.end(new PlogError("NOQUORUM", "the node was closed"), false);
    else {
      this.isLeaving ||= notice[0] === "leaving";
      this.#owner.onNotice(this, notice);
    }
  }

  #onReply(id: number, [isError, value]: Reply): void {
    const exchange = this.#sent.get(id);
    if (exchange === undefined) return;
    this.#sent.delete(id);
    if (exchange.flow !== "free") {
      const window = this.#windows[exchange.flow];
      window.requests--;
      window.bytes -= exchange.bytes.length;
      for (
        let next = window.waiting.first;
        next !== undefined && fits(window, next.bytes.length);
        next = window.waiting.first
      ) {
        window.waiting.shift();
        this.#write(next);
      }
    }
    if (isError) exchange.onError(receivedError(value));
    else exchange.onResult(value);
  }

  #beat(): void {
    this.#noticeFreeze();
    this.#beatsSincePing++;
    if (this.#isPinging) this.#silentBeats++;
    const isAwaited =
      this.#windows.calls.requests + this.#windows.transactions.requests > 0 ||
      this.state?.isReady !== true ||
      this.state.lineage === null;
    const silentMs = this.#silentBeats * BEAT_MS;
    if (silentMs > this.#patienceMs()) this.onBroken(`no answer within ${silentMs} ms`);
    else if (this.#silentBeats >= SUSPECT_BEATS && this.state !== null) this.#owner.onSuspect(this);
    else if (isAwaited || this.#beatsSincePing >= IDLE_BEATS) this.ping();
  }
}

const NO_NODE = "it does not answer like a node that takes clients";

function ignore(): void {
  // Nobody waits for the answer.
}

export function lostError(reason: string, writes: boolean, mayHaveRun: boolean): PlogError {
  const text = `the connection to the node was lost: ${reason}`;
  if (writes && mayHaveRun) return new PlogError("UNKNOWN", `${text}; the write may have been applied`, "unknown");
  return new PlogError("NOQUORUM", text, writes ? "not-applied" : undefined);
}
