/**
 * Frames on a byte stream: [u32 length][u32 crc32][u8 kind][payload], little-endian. Length and checksum cover kind and
 * payload.
 *
 * The parser accepts the stream in pieces of any size. It returns a view where a frame lies within one piece, and
 * copies only frames that a piece boundary cuts. It never allocates memory because of an announced length: the buffer
 * for a cut frame grows with the bytes that arrived.
 */
import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { packedBuffer } from "../buffers/kept-buffers.ts";
import { assert } from "../base/assert.ts";
import { OWN_BUFFER_BYTES, type Pieces } from "../base/cursor.ts";

/** The kinds of frames. They are part of the wire format. */
export const FRAME_DATA = 0;
export const FRAME_HELLO = 1;
/** The side that connected accepts the other side's Hello: the handshake is complete. */
export const FRAME_WELCOME = 2;
/** The last frame of a connection: the reason why it ends. */
export const FRAME_GOODBYE = 3;
export const FRAME_KEEPALIVE = 4;
/** In place of a Hello: the connection is to carry several links (trunk.ts). */
export const FRAME_TRUNK = 5;
/** In place of a Hello, without a payload: the connection is that of a client of the library. The node answers with the same. */
export const FRAME_CLIENT = 6;

/** Length, checksum and kind. */
export const FRAME_OVERHEAD = 9;

const HEAD_BYTES = 8;
const FIRST_BUFFER = 64 << 10;
const GROWTH = 4;

const CHECKSUMS_OF_KINDS = Array.from({ length: 256 }, (_, kind) => crc32(Uint8Array.of(kind)));

function checksumOf(kind: number, payload: Uint8Array): number {
  const ofKind = CHECKSUMS_OF_KINDS[kind] ?? 0;
  return payload.length === 0 ? ofKind : crc32(payload, ofKind); // zlib returns 0 for an array without memory
}

/** Encodes one frame. The payload's pieces at odd indexes never change, so they are not copied (see `Pieces`). */
export function encodePieces(kind: number, payload: Pieces): Buffer[] {
  let copied = 0;
  for (let i = 0; i < payload.length; i += 2) copied += payload[i]?.length ?? 0;
  const own = packedBuffer(FRAME_OVERHEAD + copied);
  own[HEAD_BYTES] = kind;
  const frame: Buffer[] = [];
  let [from, at, length] = [0, FRAME_OVERHEAD, 1];
  for (const [i, piece] of payload.entries()) {
    length += piece.length;
    if (i % 2 === 0) {
      own.set(piece, at);
      at += piece.length;
      continue;
    }
    frame.push(own.subarray(from, at), Buffer.from(piece.buffer, piece.byteOffset, piece.length));
    from = at;
  }
  if (at > from) frame.push(own.subarray(from, at));
  own.writeUInt32LE(length, 0);
  let checksum = 0;
  for (const [i, part] of frame.entries()) checksum = crc32(i === 0 ? part.subarray(HEAD_BYTES) : part, checksum);
  own.writeUInt32LE(checksum, 4);
  return frame;
}

/** Encodes one frame at `at`, and returns its end. */
export function writeFrame(out: Buffer, at: number, kind: number, payload: Uint8Array): number {
  out.writeUInt32LE(payload.length + 1, at);
  out.writeUInt32LE(checksumOf(kind, payload), at + 4);
  out[at + HEAD_BYTES] = kind;
  out.set(payload, at + FRAME_OVERHEAD);
  return at + FRAME_OVERHEAD + payload.length;
}

/**
 * Receives the frames of a parser. `payload` is valid only during the call, unless its buffer has OWN_BUFFER_BYTES or
 * more: the receiver may keep such a buffer. The parser stops permanently when `onFrame` returns false.
 */
export interface FrameReceiver {
  onFrame(kind: number, payload: Uint8Array): boolean;
}

export class FrameParser {
  readonly #receiver: FrameReceiver;
  #maxPayload: number;
  /** The first part of a frame that was cut by the end of a piece, header included. */
  #cut: Buffer = Buffer.alloc(0);
  #cutLength = 0;
  #stopped = false;

  constructor(receiver: FrameReceiver, maxPayload: number) {
    this.#receiver = receiver;
    this.#maxPayload = maxPayload;
  }

  /** The beginning of a frame has arrived, and its end has not. */
  get isInFrame(): boolean {
    return this.#cutLength > 0;
  }

  setMaxPayload(bytes: number): void {
    this.#maxPayload = bytes;
  }

  /** Parses the next piece of the stream. Returns null, or the reason why the stream cannot be continued. */
  push(piece: Buffer): string | null {
    let at = 0;
    while (at < piece.length && !this.#stopped) {
      const taken = this.#cutLength > 0 ? this.#resume(piece, at) : this.#direct(piece, at);
      if (typeof taken === "string") return this.#stop(taken);
      at += taken;
    }
    return null;
  }

  #stop(problem: string): string {
    this.#stopped = true;
    this.#cut = Buffer.alloc(0);
    this.#cutLength = 0;
    return problem;
  }

  /** Parses a frame that begins at `at`. Returns the number of bytes used, or an error. */
  #direct(piece: Buffer, at: number): number | string {
    const left = piece.length - at;
    if (left < HEAD_BYTES) return this.#hold(piece, at, left);
    const need = HEAD_BYTES + piece.readUInt32LE(at);
    const problem = this.#judgeLength(need);
    if (problem !== null) return problem;
    if (left < need) return this.#hold(piece, at, left);
    return this.#deliver(piece, at, need) ?? need;
  }

  /** Continues a frame that was cut. */
  #resume(piece: Buffer, at: number): number | string {
    let used = 0;
    if (this.#cutLength < HEAD_BYTES) {
      used = this.#hold(piece, at, Math.min(HEAD_BYTES - this.#cutLength, piece.length - at));
      if (this.#cutLength < HEAD_BYTES) return used;
    }
    const need = HEAD_BYTES + this.#cut.readUInt32LE(0);
    const problem = this.#judgeLength(need);
    if (problem !== null) return problem;
    used += this.#hold(piece, at + used, Math.min(need - this.#cutLength, piece.length - at - used), need);
    if (this.#cutLength < need) return used;
    this.#cutLength = 0;
    const bad = this.#deliver(this.#cut, 0, need);
    if (this.#cut.buffer.byteLength >= OWN_BUFFER_BYTES) this.#cut = Buffer.alloc(0);
    return bad ?? used;
  }

  #judgeLength(need: number): string | null {
    const payload = need - FRAME_OVERHEAD;
    if (payload < 0) return "empty frame";
    return payload > this.#maxPayload ? `frame of ${payload} bytes, at most ${this.#maxPayload} are allowed` : null;
  }

  /** Buffers `count` bytes of a cut frame. The buffer grows with the received bytes, up to the frame's size `need`. */
  #hold(piece: Buffer, at: number, count: number, need = FIRST_BUFFER): number {
    const length = this.#cutLength + count;
    if (length > this.#cut.length) {
      const wanted = Math.max(FIRST_BUFFER, length * GROWTH);
      const grown = Buffer.allocUnsafeSlow(Math.max(length, FIRST_BUFFER, Math.min(wanted, need)));
      this.#cut.copy(grown, 0, 0, this.#cutLength);
      this.#cut = grown;
    }
    piece.copy(this.#cut, this.#cutLength, at, at + count);
    this.#cutLength = length;
    return count;
  }

  /** Returns null, or an error. */
  #deliver(bytes: Buffer, at: number, need: number): string | null {
    assert(need >= FRAME_OVERHEAD && at + need <= bytes.length, "a frame lies within its piece");
    const kind = bytes[at + HEAD_BYTES] ?? 0;
    // A plain Uint8Array, because a receiver may use `slice` to keep a copy. On a Buffer, `slice` would return a view.
    const payload = new Uint8Array(bytes.buffer, bytes.byteOffset + at + FRAME_OVERHEAD, need - FRAME_OVERHEAD);
    if (checksumOf(kind, payload) !== bytes.readUInt32LE(at + 4)) return "frame with a wrong checksum";
    if (!this.#receiver.onFrame(kind, payload)) this.#stopped = true;
    return null;
  }
}
