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
 *
 * An open link that is no longer needed *retires*. Each side sends a last keepalive with a mark, and no data after it. When
 * the side that began has the mark of the other, nothing is under way, and it ends the connection.
 */
import { assert } from "../base/assert.ts";
import type { Clock, TimerHandle } from "../base/clock.ts";
import type { Pieces } from "../base/cursor.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import { type AtTurnEnd, FrameQueue } from "./frame-queue.ts";
import {
  FRAME_CLIENT,
  FRAME_DATA,
  FRAME_GOODBYE,
  FRAME_HELLO,
  FRAME_KEEPALIVE,
  FRAME_OVERHEAD,
  FRAME_TRUNK,
  FRAME_WELCOME,
  FrameParser,
  type FrameReceiver,
} from "./framing.ts";
import {
  decodeGreeting,
  decodeReason,
  encodeGreeting,
  encodeReason,
  type Greeting,
  MAX_HANDSHAKE_BYTES,
} from "./handshake.ts";
import type { TcpLimits } from "./options.ts";
import type { Wire, WireSink } from "./sockets.ts";
import type { Hello } from "./transport.ts";

const NO_PAYLOAD: Pieces = [new Uint8Array(0)];
/** The mark of the last keepalive. */
const RETIRED: Pieces = [Uint8Array.of(1)];
const NOT_NEEDED = "this connection is not needed any more";
/**
 * A peer is silent until a whole frame arrives, or this many bytes of a large one. Fewer bytes prove nothing: a damaged
 * length makes all later frames look like the rest of one frame, and its checksum is tested only at its end.
 */
const PROGRESS_BYTES = 64 << 10;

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
  /** The other side asks for a trunk. After true, the owner has taken the wire, and the link makes no further call. */
  takesTrunk?(link: Link): boolean;
  /** The same for a client of the library. */
  takesClient?(link: Link): boolean;
}

interface LinkSetup {
  readonly wire: Wire;
  readonly clock: Clock;
  readonly atTurnEnd: AtTurnEnd;
  /** The replica that this node connected to; null if the other side connected. */
  readonly dialled: ReplicaId | null;
  readonly attempt: number;
  readonly limits: TcpLimits;
}

export class Link implements FrameReceiver, WireSink {
  readonly dialled: ReplicaId | null;
  readonly wire: Wire;
  #owner: LinkOwner;
  readonly #setup: LinkSetup;
  readonly #parser: FrameParser;
  readonly #queue: FrameQueue;
  #state: "dialling" | "greeting" | "welcoming" | "open" | "ended" = "dialling";
  /**
   * At first the timeout of the handshake. After a refusal, it limits the time in which the peer can read the reason.
   */
  #timer: TimerHandle | null = null;
  #greeting: Greeting | null = null;
  #hasReceived = false;
  #bytesSinceProgress = 0;
  /** Bytes have arrived since the last beat, even if they complete no frame. */
  #hasBytes = false;
  /** The wire's `sharedBytes` at the last beat. */
  #sharedBytes = 0;
  #hasSent = false;
  #silentIntervals = 0;
  #wasStable = false;
  #isRetiring = false;
  /** Keepalive intervals in which no data has arrived or waited, while the link retires. */
  #idleIntervals = 0;

  constructor(setup: LinkSetup, owner: LinkOwner) {
    this.dialled = setup.dialled;
    this.#setup = setup;
    this.wire = setup.wire;
    this.#owner = owner;
    this.#parser = new FrameParser(this, MAX_HANDSHAKE_BYTES);
    this.#queue = new FrameQueue(setup.wire, setup.atTurnEnd);
    const { handshakeMs } = setup.limits;
    this.#timer = setup.clock.after(handshakeMs, () => this.refuse(`no handshake within ${handshakeMs} ms`));
    if (setup.dialled === null) this.#state = "greeting";
    this.wire.attach(this);
  }

  onConnected(): void {
    if (this.#state !== "dialling") return;
    this.#state = "greeting";
    this.#write(FRAME_HELLO, [encodeGreeting(this.#owner.hello(), this.#setup.attempt)]);
  }

  onBroken(reason: string): void {
    this.cut(reason);
  }

  onClosed(): void {
    this.cut("the connection closed");
    this.#timer?.cancel();
    this.#owner.onGone(this);
  }

  setOwner(owner: LinkOwner): void {
    this.#owner = owner;
  }

  /** The other side's greeting; null before it arrived. */
  get greeting(): Greeting | null {
    return this.#greeting;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** It takes no frames any more, but still delivers those of the peer. */
  get isRetiring(): boolean {
    return this.#isRetiring;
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
    if (this.#state !== "open" || this.#isRetiring || length > limits.maxFrameBytes) return false;
    const waiting = this.wire.waitingBytes + this.#queue.length;
    if (waiting > mostWaiting || waiting + length + FRAME_OVERHEAD > limits.outboxBytes) return false;
    this.#write(FRAME_DATA, payload);
    return true;
  }

  /**
   * Ends the link when all frames of both sides have arrived, or none has been under way for long.
   * Only the side that connected begins this. Until that side is open, the other one is not, and has sent no data.
   */
  retire(): void {
    if (this.#state !== "open") this.cut(NOT_NEEDED);
    else if (!this.#isRetiring) this.#write(FRAME_KEEPALIVE, RETIRED);
    this.#isRetiring = true;
  }

  /** Ends the link and sends the reason to the other side. */
  refuse(reason: string): void {
    this.#end({ reason, refused: true }, encodeReason(reason));
  }

  /** Ends the link without a reason for the other side. */
  cut(reason: string): void {
    this.#end({ reason, refused: false }, null);
  }

  /** Called once per keepalive interval. An event-loop stall counts as one interval, however long it was. */
  beat(): void {
    if (this.#state !== "open") return;
    this.#wasStable = true;
    // The peer's frames may wait behind those of other links on the same connection.
    const { sharedBytes = 0 } = this.wire;
    const isBehindOthers = !this.#hasBytes && sharedBytes - this.#sharedBytes >= PROGRESS_BYTES;
    this.#sharedBytes = sharedBytes;
    this.#hasBytes = false;
    if (this.#hasReceived) this.#silentIntervals = 0;
    else if (!isBehindOthers) this.#silentIntervals++;
    if (this.#silentIntervals >= this.#setup.limits.silentIntervals) {
      this.cut(`silent for ${this.#silentIntervals * this.#setup.limits.keepaliveMs} ms`);
      return;
    }
    if (this.wire.waitingBytes > 0 || isBehindOthers) this.#idleIntervals = 0;
    if (this.#isRetiring && ++this.#idleIntervals > this.#setup.limits.silentIntervals) {
      this.cut(NOT_NEEDED);
      return;
    }
    this.#hasReceived = false;
    if (!this.#hasSent) this.#write(FRAME_KEEPALIVE, NO_PAYLOAD);
    this.#hasSent = false;
  }

  onFrame(kind: number, payload: Uint8Array): boolean {
    this.#noteProgress();
    if (kind === FRAME_DATA && this.#state === "open") {
      this.#idleIntervals = 0;
      this.#owner.onPayload(this, payload);
    } else this.#onOtherFrame(kind, payload);
    return this.#state !== "ended";
  }

  #onOtherFrame(kind: number, payload: Uint8Array): void {
    if (kind === FRAME_HELLO && this.#state === "greeting") this.#onHello(payload);
    else if (kind === FRAME_WELCOME && this.#state === "welcoming") this.#open();
    else if (this.#state === "greeting" && this.#isTaken(kind)) {
      this.#state = "ended";
      this.#timer?.cancel();
    } else if (kind === FRAME_GOODBYE)
      this.#end({ reason: `refused by the peer: ${decodeReason(payload)}`, refused: true }, null);
    else if (kind !== FRAME_KEEPALIVE || this.#state !== "open")
      this.refuse(`frame of kind ${kind} while ${this.#state}`);
    else if (payload.length > 0) this.#onPeerRetired();
  }

  #isTaken(kind: number): boolean {
    if (kind === FRAME_TRUNK) return this.#owner.takesTrunk?.(this) === true;
    return kind === FRAME_CLIENT && this.#owner.takesClient?.(this) === true;
  }

  #onPeerRetired(): void {
    if (this.#isRetiring) this.cut(NOT_NEEDED);
    else this.retire();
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
      this.#write(FRAME_HELLO, [encodeGreeting(this.#owner.hello(), this.#setup.attempt)]);
    } else {
      this.#write(FRAME_WELCOME, NO_PAYLOAD);
      this.#open();
    }
  }

  #open(): void {
    assert(this.#greeting !== null, "a link opens after the other side's hello");
    this.#timer?.cancel();
    this.#state = "open";
    this.#parser.setMaxPayload(this.#setup.limits.maxFrameBytes);
    this.#owner.onOpen(this, this.#greeting.hello);
  }

  onBytes(piece: Buffer): void {
    if (this.#state === "ended") return;
    this.#hasBytes = true;
    this.#bytesSinceProgress += piece.length;
    if (this.#bytesSinceProgress >= PROGRESS_BYTES) {
      this.#noteProgress();
      this.#idleIntervals = 0;
    }
    const problem = this.#parser.push(piece);
    if (problem !== null) this.refuse(problem);
  }

  #noteProgress(): void {
    this.#hasReceived = true;
    this.#bytesSinceProgress = 0;
  }

  #write(kind: number, payload: Pieces): void {
    this.#hasSent = true;
    this.#queue.add(kind, payload);
  }

  #end(end: LinkEnd, goodbye: Uint8Array | null): void {
    if (this.#state === "ended") return;
    const connected = this.#state !== "dialling";
    this.#state = "ended";
    this.#timer?.cancel();
    if (goodbye !== null && connected) this.#write(FRAME_GOODBYE, [goodbye]);
    this.#queue.flush();
    if (goodbye === null || !connected) {
      this.wire.destroy();
    } else {
      // Data that still arrives is read and discarded. Closing a socket with unread bytes would discard the reason.
      this.wire.end();
      this.#timer = this.#setup.clock.after(this.#setup.limits.lingerMs, () => this.wire.destroy());
    }
    this.#owner.onEnded(this, end);
  }
}
