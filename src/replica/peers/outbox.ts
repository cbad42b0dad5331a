/**
 * Collects the messages for one peer and sends them as one frame at the end of a turn. A notice of a chosen entry waits up
 * to two ticks, so that it can be piggybacked on another message (P13).
 */
import type { ByteWriter } from "../../base/cursor.ts";
import { empty } from "../../base/lists.ts";
import type { AntiEntropyMessage } from "../../codec/anti-entropy.ts";
import type { CollectionMessage } from "../../codec/collection.ts";
import { type ControlMessage, mostWaitingBefore, type RelayMessage } from "../../codec/control.ts";
import { FrameWriter } from "../../codec/frame.ts";
import type { JointMessage } from "../../codec/joint.ts";
import type { Transport } from "../../net/transport.ts";
import type { ReplicaId } from "../../paxos/ballot.ts";
import type { Message, Notice } from "../../paxos/message.ts";

/** How long a notice waits for another message, in ticks. */
export const NOTICE_DELAY_TICKS = 2;
/** With this many notices, the frame leaves in the same turn. */
const MAX_WAITING_NOTICES = 256;

/** While more bytes than this wait for a peer, no page is added. A single page may be larger. */
const MOST_WAITING_BYTES = 4 << 20;

export interface OutboxCounters {
  messagesSent: number;
  framesSent: number;
  /** Frames that the transport refused: there is no connection, or its bounded queue is full. */
  framesDropped: number;
  /** Times that frames to a peer began or ceased to be lost. */
  interruptions: number;
}

export class Outbox {
  readonly #transport: Transport;
  readonly #peer: ReplicaId;
  readonly #counters: OutboxCounters;
  readonly #writer = new FrameWriter();
  readonly #jointWriter = new FrameWriter();
  readonly #notices: Notice[] = [];
  #noticesSinceTick = 0;
  #open = false;
  #hasJoint = false;
  #isFlowing = true;

  constructor(transport: Transport, peer: ReplicaId, counters: OutboxCounters) {
    this.#transport = transport;
    this.#peer = peer;
    this.#counters = counters;
  }

  /** True if only notices wait. `flush` must be called again after NOTICE_DELAY_TICKS. */
  get hasWaitingNotices(): boolean {
    return this.#notices.length > 0;
  }

  add(message: Message, watermark: number): void {
    this.#counters.messagesSent++;
    this.#append(message, watermark);
  }

  /** Adds a message that need not leave before the next other one. */
  addNotice(message: Notice, watermark: number, tick: number): void {
    this.#counters.messagesSent++;
    if (this.#open || this.#notices.length + 1 >= MAX_WAITING_NOTICES) this.#append(message, watermark);
    else if (this.#notices.push(message) === 1) this.#noticesSinceTick = tick;
  }

  /** The frame to which the caller adds one message. */
  next(watermark: number): ByteWriter {
    this.#counters.messagesSent++;
    if (this.#open && this.#writer.isFull) this.#send();
    return this.#opened(watermark).next();
  }

  #append(message: Message, watermark: number): void {
    this.#opened(watermark).add(message);
    if (this.#writer.isFull) this.#send();
  }

  /** Waiting notices come first, because later messages about their keys build on them. */
  #opened(watermark: number): FrameWriter {
    if (this.#open) return this.#writer;
    this.#open = true;
    this.#writer.begin(watermark);
    for (const notice of this.#notices) this.#writer.add(notice);
    empty(this.#notices);
    return this.#writer;
  }

  /** The messages about joint commits share a frame of their own. */
  addJoint(message: JointMessage, watermark: number): void {
    this.#counters.messagesSent++;
    if (!this.#hasJoint) this.#jointWriter.beginJoint(watermark);
    this.#hasJoint = true;
    this.#jointWriter.addJoint(message);
    if (this.#jointWriter.isFull) this.#sendJoint();
  }

  /** Messages about keys come first. Otherwise a hold would overtake what was sent before it, and keep that waiting. */
  #sendJoint(): void {
    if (this.#open) this.#send();
    this.#hasJoint = false;
    this.#count(this.#transport.send(this.#peer, this.#jointWriter.finishJoint()));
  }

  /** Sends what is due at the end of a turn. */
  flush(watermark: number, tick: number): void {
    if (this.#notices.length > 0 && tick >= this.#noticesSinceTick + NOTICE_DELAY_TICKS) this.#opened(watermark);
    if (this.#hasJoint) this.#sendJoint();
    else if (this.#open) this.#send();
  }

  control(message: ControlMessage, watermark: number): void {
    if (this.#open) this.#send();
    this.#count(this.#transport.send(this.#peer, [this.#writer.control(watermark, message)]));
  }

  /** Returns false if the message was dropped: the peer is not connected, or too many bytes wait for it. */
  relay(message: RelayMessage, watermark: number): boolean {
    if (this.#open) this.#send();
    return this.#transport.send(this.#peer, this.#writer.relay(watermark, message), mostWaitingBefore(message));
  }

  /** Sends an anti-entropy message at once. Returns false if the transport refused it. */
  antiEntropy(message: AntiEntropyMessage, watermark: number): boolean {
    if (this.#open) this.#send();
    const frame = this.#writer.antiEntropy(watermark, message);
    // Votes must not wait behind many pages. Their sender keeps them, and tries again.
    if (message.type === "page") return this.#transport.send(this.#peer, frame, MOST_WAITING_BYTES);
    const taken = this.#transport.send(this.#peer, frame);
    this.#count(taken);
    return taken;
  }

  /** Sends a message of a collection at once. */
  collection(message: CollectionMessage, watermark: number): void {
    if (this.#open) this.#send();
    this.#count(this.#transport.send(this.#peer, [this.#writer.collection(watermark, message)]));
  }

  /** Drops everything that was not sent, because the connection ended. */
  reset(): void {
    empty(this.#notices);
    this.#open = this.#hasJoint = false;
    this.#noteFlow(false);
  }

  #send(): void {
    this.#open = false;
    this.#count(this.#transport.send(this.#peer, this.#writer.finish()));
  }

  #count(taken: boolean): void {
    if (taken) this.#counters.framesSent++;
    else this.#counters.framesDropped++;
    this.#noteFlow(taken);
  }

  #noteFlow(isFlowing: boolean): void {
    if (isFlowing !== this.#isFlowing) this.#counters.interruptions++;
    this.#isFlowing = isFlowing;
  }
}
