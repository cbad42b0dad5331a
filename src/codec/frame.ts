/**
 * Frames between nodes: [u8 kind][u53 watermark], then the body. Kind 1 holds [u32 count] and that many messages about
 * any keys, kind 2 one control message, kind 3 one message of anti-entropy, kind 4 one message of a collection, kind 5
 * messages of joint commits up to its end. Every frame carries the watermark of the sender's disk (P29). The transport adds length and checksum.
 */
import { ByteReader, ByteWriter, type Pieces } from "../base/cursor.ts";
import type { Message } from "../paxos/message.ts";
import { type ControlMessage, decodeControl, encodeControl, type RelayMessage } from "./control.ts";
import { decodeAntiEntropy, encodeAntiEntropy, type AntiEntropyMessage } from "./anti-entropy.ts";
import { type CollectionMessage, decodeCollection, encodeCollection } from "./collection.ts";
import { decodeJoint, encodeJoint, type JointMessage } from "./joint.ts";
import { decodeMessage, encodeMessage, LEAST_MESSAGE_BYTES } from "./message.ts";

const KIND_MESSAGES = 1;
const KIND_CONTROL = 2;
const KIND_ANTI_ENTROPY = 3;
const KIND_COLLECTION = 4;
const KIND_JOINT = 5;
const COUNT_AT = 9;

/**
 * A frame of this size is sent before another message is added, so that a large value does not delay many small ones.
 * It is far below OWN_BUFFER_BYTES, so the receiver usually reuses its buffer.
 */
const FULL_BYTES = 256 << 10;
/** A buffer that has grown beyond this size is released. */
const KEPT_BYTES = 4 << 20;

/** Builds one frame at a time, in a buffer that is reused. */
export class FrameWriter {
  #out = new ByteWriter(4096);
  #count = 0;

  /** Starts a frame of messages about keys. `watermark`: the highest durable LSN of this node's disk. */
  begin(watermark: number): void {
    this.#open(KIND_MESSAGES, watermark);
    this.#out.u32(0);
  }

  add(message: Message): void {
    encodeMessage(this.next(), message);
  }

  /** Counts one message, which the caller writes. */
  next(): ByteWriter {
    this.#count++;
    return this.#out;
  }

  /** Number of messages since `begin`. */
  get count(): number {
    return this.#count;
  }

  /** True if the frame has to be sent before another message is added. */
  get isFull(): boolean {
    return this.#out.length >= FULL_BYTES;
  }

  /** The payload. Pieces with large entries stay valid. The others are valid until the next frame is started. */
  finish(): Pieces {
    this.#out.patchU32(COUNT_AT, this.#count);
    return this.#out.pieces();
  }

  /** A complete frame with one control message, valid until the next frame is started. */
  control(watermark: number, message: ControlMessage): Uint8Array {
    this.#open(KIND_CONTROL, watermark);
    encodeControl(this.#out, message);
    return this.#out.view();
  }

  /** A complete frame with one relayed message, which can be large. See `finish` for how long the pieces are valid. */
  relay(watermark: number, message: RelayMessage): Pieces {
    this.#open(KIND_CONTROL, watermark);
    encodeControl(this.#out, message);
    return this.#out.pieces();
  }

  /** A complete frame with one message of anti-entropy, valid until the next frame is started. */
  antiEntropy(watermark: number, message: AntiEntropyMessage): Pieces {
    this.#open(KIND_ANTI_ENTROPY, watermark);
    encodeAntiEntropy(this.#out, message);
    return this.#out.pieces();
  }

  /** A complete frame with one message of a collection, valid until the next frame is started. */
  collection(watermark: number, message: CollectionMessage): Uint8Array {
    this.#open(KIND_COLLECTION, watermark);
    encodeCollection(this.#out, message);
    return this.#out.view();
  }

  /** Starts a frame of messages about joint commits. */
  beginJoint(watermark: number): void {
    this.#open(KIND_JOINT, watermark);
  }

  addJoint(message: JointMessage): void {
    encodeJoint(this.#out, message);
  }

  /** Like `finish`. */
  finishJoint(): Pieces {
    return this.#out.pieces();
  }

  #open(kind: number, watermark: number): void {
    if (this.#out.length > KEPT_BYTES) this.#out = new ByteWriter(4096);
    this.#out.reset();
    this.#count = 0;
    this.#out.u8(kind);
    this.#out.u53(watermark);
  }
}

/** Receives the parts of a frame in their order. */
export interface FrameVisitor {
  /** Called once, first. */
  onWatermark(watermark: number): void;
  /** May read the next message itself. After false, the message is decoded for `onMessage`. */
  takeMessage?(reader: ByteReader): boolean;
  onMessage(message: Message): void;
  onControl(message: ControlMessage): void;
  onAntiEntropy(message: AntiEntropyMessage): void;
  onCollection(message: CollectionMessage): void;
  onJoint(message: JointMessage): void;
  /** The rest of the frame is malformed and is dropped. The messages before it were valid. */
  onBad(reason: string): void;
}

/** Reads a frame of a group of `replicas`. It never throws, and all bytes that it passes on stay valid. */
export function readFrame(payload: Uint8Array, replicas: number, visitor: FrameVisitor): void {
  const reader = new ByteReader(payload);
  const kind = reader.u8();
  const watermark = reader.u53();
  if (reader.failed) {
    visitor.onBad("the frame is too short");
    return;
  }
  if (kind < KIND_MESSAGES || kind > KIND_JOINT) {
    visitor.onBad(`unknown kind of frame ${kind}`);
    return;
  }
  visitor.onWatermark(watermark);
  if (kind === KIND_MESSAGES) readMessages(reader, replicas, visitor);
  else if (kind === KIND_CONTROL) readControl(reader, visitor);
  else if (kind === KIND_ANTI_ENTROPY) readAntiEntropy(reader, visitor);
  else if (kind === KIND_COLLECTION) readCollection(reader, visitor);
  else readJoint(reader, replicas, visitor);
}

function readJoint(reader: ByteReader, replicas: number, visitor: FrameVisitor): void {
  while (reader.remaining > 0) {
    const message = decodeJoint(reader, replicas);
    if (message === null) {
      visitor.onBad("malformed message of a joint commit");
      return;
    }
    visitor.onJoint(message);
  }
}

function readMessages(reader: ByteReader, replicas: number, visitor: FrameVisitor): void {
  const count = reader.u32();
  if (reader.failed || count > reader.remaining / LEAST_MESSAGE_BYTES) {
    visitor.onBad("the frame announces more messages than it can hold");
    return;
  }
  for (let i = 0; i < count; i++) {
    const at = reader.position;
    if (visitor.takeMessage?.(reader) === true) continue;
    reader.rewind(at);
    const message = decodeMessage(reader, replicas);
    if (message === null) {
      visitor.onBad(`message ${i + 1} of ${count}, at byte ${at}, is malformed`);
      return;
    }
    visitor.onMessage(message);
  }
  if (reader.remaining > 0) visitor.onBad("bytes follow the last message of the frame");
}

function readAntiEntropy(reader: ByteReader, visitor: FrameVisitor): void {
  const message = decodeAntiEntropy(reader);
  if (message === null || reader.remaining > 0) visitor.onBad("malformed message of anti-entropy");
  else visitor.onAntiEntropy(message);
}

function readCollection(reader: ByteReader, visitor: FrameVisitor): void {
  const message = decodeCollection(reader);
  if (message === null || reader.remaining > 0) visitor.onBad("malformed message of a collection");
  else visitor.onCollection(message);
}

function readControl(reader: ByteReader, visitor: FrameVisitor): void {
  const message = decodeControl(reader);
  if (message === null || reader.remaining > 0) visitor.onBad("malformed control message");
  else visitor.onControl(message);
}
