/**
 * One connection of two nodes: handshake, frames in both directions, and the reason for its end. A link knows only its
 * socket. Its owner decides which peers are accepted and which of two connections counts.
 *
 *   state     | waits for                | then sends | and is in state
 *   ----------|--------------------------|------------|----------------
 *   dialling  | the connection           | Hello      | greeting
 *   greeting  | the other side's Hello   | Welcome    | open, on the side that connected
 *             |                          | Hello      | welcoming, on the other side
 *   welcoming | the other side's Welcome |            | open
 *   open      | frames                   |            |
 *   ended     | nothing; the owner was informed once
 */
import type { Socket } from "node:net";
import { assert } from "../base/assert.js";
import type { Pieces } from "../base/cursor.js";
import type { ReplicaId } from "../paxos/ballot.js";
import type { ByteStream } from "./byte-stream.js";
import {
  encodeFrame,
  encodePieces,
  FRAME_DATA,
  FRAME_GOODBYE,
  FRAME_HELLO,
  FRAME_KEEPALIVE,
  FRAME_OVERHEAD,
  FRAME_WELCOME,
  FrameParser,
  type FrameReceiver,
} from "./framing.js";
import {
  decodeGreeting,
  decodeReason,
  encodeGreeting,
  encodeReason,
  type Greeting,
  MAX_HANDSHAKE_BYTES,
} from "./handshake.js";
import type { TcpLimits } from "./options.js";
import type { Hello } from "./transport.js";

const NO_PAYLOAD = new Uint8Array(0);

/** How a connection ended. `refused` is true when one side refused the other. */
export interface LinkEnd {
  readonly reason: string;
  readonly refused: boolean;
}

export interface LinkOwner {
  /** Returns why this peer is refused, or null. The owner may pass the link to another owner before it returns. */
  judge(link: Link, greeting: Greeting): string | null;
  /** This node's Hello. The side that connected sends it at once, the other side after it accepted the peer. */
  hello(): Hello;
  /** The handshake is complete. */
  onOpen(link: Link, hello: Hello): void;
  onPayload(link: Link, payload: Uint8Array): void;
  /** Called once per link, whatever its state. */
  onEnded(link: Link, end: LinkEnd): void;
  /** The socket is closed. Called once, after onEnded. */
  onGone(link: Link): void;
}

interface LinkSetup {
  readonly stream: ByteStream;
  /** The replica that this node connected to; null if the other side connected. */
  readonly dialled: ReplicaId | null;
  readonly attempt: number;
  readonly limits: TcpLimits;
  /** The socket uses TLS: it is connected when the peer's certificate was accepted. */
  readonly isSecure: boolean;
}

export class Link implements FrameReceiver {
  readonly dialled: ReplicaId | null;
  readonly #stream: ByteStream;
  readonly #socket: Socket;
  /** Frames of the present callback, which leave together at its end. */
  #queued: Buffer[] = [];
  #queuedBytes = 0;
  #owner: LinkOwner;
  readonly #setup: LinkSetup;
  readonly #parser: FrameParser;
  #state: "dialling" | "greeting" | "welcoming" | "open" | "ended" = "dialling";
  /**
   * At first the timeout of the handshake. After a refusal, it limits the time in which the peer can read the reason.
   */
  #timer: NodeJS.Timeout | null = null;
  #greeting: Greeting | null = null;
  #hasReceived = false;
  #hasSent = false;
  #silentIntervals = 0;
  #wasStable = false;

  constructor(setup: LinkSetup, owner: LinkOwner) {
    this.dialled = setup.dialled;
    this.#setup = setup;
    this.#stream = setup.stream;
    this.#socket = setup.stream.socket;
    this.#owner = owner;
    this.#parser = new FrameParser(this, MAX_HANDSHAKE_BYTES);
    const socket = this.#socket;
    socket.setNoDelay(true);
    setup.stream.onBytes = (piece) => this.#onData(piece);
    socket.on("error", (error) =>
      this.#end({ reason: error.message === "" ? error.name : error.message, refused: false }, null),
    );
    socket.on("end", () => this.#end({ reason: "the peer closed the connection", refused: false }, null));
    socket.on("close", () => {
      this.#end({ reason: "the connection closed", refused: false }, null);
      this.#stopTimer();
      this.#owner.onGone(this);
    });
    this.#timer = setTimeout(
      () => this.refuse(`no handshake within ${setup.limits.handshakeMs} ms`),
      setup.limits.handshakeMs,
    );
    if (setup.dialled === null) {
      this.#state = "greeting";
    } else {
      socket.once(setup.isSecure ? "secureConnect" : "connect", () => {
        if (this.#state !== "dialling") return;
        this.#state = "greeting";
        this.#write(encodeFrame(FRAME_HELLO, encodeGreeting(this.#owner.hello(), setup.attempt)));
      });
    }
  }

  setOwner(owner: LinkOwner): void {
    this.#owner = owner;
  }

  get socket(): Socket {
    return this.#socket;
  }

  /** The other side's greeting; null before it arrived. */
  get greeting(): Greeting | null {
    return this.#greeting;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** True once the link was open for a whole keepalive interval. */
  get wasStable(): boolean {
    return this.#wasStable;
  }

  /** True if the peer has missed a keepalive. A running peer can be silent for one whole interval, but not for two. */
  get isSilent(): boolean {
    return this.#silentIntervals >= 2 && !this.#hasReceived;
  }

  /** Queues a frame. Returns false if it was dropped: not open, too large, or too many bytes wait. */
  send(payload: Pieces, mostWaiting = Number.POSITIVE_INFINITY): boolean {
    const { limits } = this.#setup;
    let length = 0;
    for (const piece of payload) length += piece.length;
    if (this.#state !== "open" || length > limits.maxFrameBytes) return false;
    const waiting = this.#stream.waitingBytes + this.#queuedBytes;
    if (waiting > mostWaiting || waiting + length + FRAME_OVERHEAD > limits.outboxBytes) return false;
    for (const part of encodePieces(FRAME_DATA, payload)) this.#write(part);
    return true;
  }

  /** Ends the link and sends the reason to the other side. */
  refuse(reason: string): void {
    this.#end({ reason, refused: true }, encodeFrame(FRAME_GOODBYE, encodeReason(reason)));
  }

  /** Ends the link without a reason for the other side. */
  cut(reason: string): void {
    this.#end({ reason, refused: false }, null);
  }

  /** Called once per keepalive interval. An event-loop stall counts as one interval, however long it was. */
  beat(): void {
    if (this.#state !== "open") return;
    this.#wasStable = true;
    this.#silentIntervals = this.#hasReceived ? 0 : this.#silentIntervals + 1;
    if (this.#silentIntervals >= this.#setup.limits.silentIntervals) {
      this.cut(`silent for ${this.#silentIntervals * this.#setup.limits.keepaliveMs} ms`);
      return;
    }
    this.#hasReceived = false;
    if (!this.#hasSent && this.#stream.waitingBytes === 0) this.#write(encodeFrame(FRAME_KEEPALIVE, NO_PAYLOAD));
    this.#hasSent = false;
  }

  onFrame(kind: number, payload: Uint8Array): boolean {
    if (kind === FRAME_DATA && this.#state === "open") this.#owner.onPayload(this, payload);
    else this.#onOtherFrame(kind, payload);
    return this.#state !== "ended";
  }

  #onOtherFrame(kind: number, payload: Uint8Array): void {
    if (kind === FRAME_HELLO && this.#state === "greeting") this.#onHello(payload);
    else if (kind === FRAME_WELCOME && this.#state === "welcoming") this.#open();
    else if (kind === FRAME_GOODBYE)
      this.#end({ reason: `refused by the peer: ${decodeReason(payload)}`, refused: true }, null);
    else if (kind !== FRAME_KEEPALIVE || this.#state !== "open")
      this.refuse(`frame of kind ${kind} while ${this.#state}`);
  }

  #onHello(payload: Uint8Array): void {
    const greeting = decodeGreeting(payload);
    if (typeof greeting === "string") {
      this.refuse(greeting);
      return;
    }
    this.#greeting = greeting;
    const refusal = this.#owner.judge(this, greeting);
    if (refusal !== null) {
      this.refuse(refusal);
    } else if (this.dialled === null) {
      this.#state = "welcoming";
      this.#write(encodeFrame(FRAME_HELLO, encodeGreeting(this.#owner.hello(), this.#setup.attempt)));
    } else {
      this.#write(encodeFrame(FRAME_WELCOME, NO_PAYLOAD));
      this.#open();
    }
  }

  #open(): void {
    assert(this.#greeting !== null, "a link opens after the other side's hello");
    this.#stopTimer();
    this.#state = "open";
    this.#parser.setMaxPayload(this.#setup.limits.maxFrameBytes);
    this.#owner.onOpen(this, this.#greeting.hello);
  }

  #onData(piece: Buffer): void {
    if (this.#state === "ended") return;
    this.#hasReceived = true;
    const problem = this.#parser.push(piece);
    if (problem !== null) this.refuse(problem);
  }

  /** Everything that is written during one callback leaves with one system call. */
  #write(frame: Buffer): void {
    this.#hasSent = true;
    if (this.#queued.length === 0) process.nextTick(this.#flush);
    this.#queued.push(frame);
    this.#queuedBytes += frame.length;
  }

  readonly #flush = (): void => {
    const frames = this.#queued;
    this.#queued = [];
    this.#queuedBytes = 0;
    this.#stream.writeAll(frames);
  };

  #end(end: LinkEnd, goodbye: Buffer | null): void {
    if (this.#state === "ended") return;
    const connected = this.#state !== "dialling";
    this.#state = "ended";
    this.#stopTimer();
    if (goodbye === null || !connected) {
      this.#socket.destroy();
    } else {
      this.#flush();
      // Data that still arrives is read and discarded. Closing a socket with unread bytes would discard the reason.
      this.#socket.end(goodbye);
      this.#timer = setTimeout(() => this.#socket.destroy(), this.#setup.limits.lingerMs);
    }
    this.#owner.onEnded(this, end);
  }

  #stopTimer(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
  }
}
