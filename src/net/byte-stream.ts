/**
 * Reads and writes the bytes of a socket, at a lower cost than Node's streams. Those allocate 64 KiB for each read, and
 * a request object for each write. Here all sockets read into one buffer, and a write goes straight to the kernel while
 * nothing waits before it. Closing and errors stay with `socket`.
 *
 * A TLS socket works too, through Node's streams.
 */
import { writevSync } from "node:fs";
import { connect, type LookupFunction, type OnReadOpts, Socket } from "node:net";
import { ownCopy } from "../buffers/kept-buffers.ts";

/** Taken now, because a test of the user's program may replace it by a fake. */
const nextTick = process.nextTick.bind(process);

/** `bytes` are valid only during the call, if `isBorrowed`. Otherwise the receiver may keep them. */
export type BytesReceiver = (bytes: Buffer, isBorrowed: boolean) => void;

/** The part of Node's socket that Node does not document. Where it is missing, the stream uses the documented part. */
interface HandleOwner {
  _handle?: Handle | null;
}

interface Handle {
  readonly fd?: number;
  readonly useUserBuffer?: unknown;
  /** Bytes of the present write that the kernel has not taken. */
  readonly writeQueueSize?: number;
  /** Bytes of all writes that have begun. */
  readonly bytesWritten?: number;
  /** The TCP connection below TLS. */
  readonly _parent?: Handle | null;
}

/** All sockets of a thread share it, because each read is handled completely before the next one. */
const READ_BUFFER = Buffer.allocUnsafeSlow(64 << 10);
/** Views for short reads, by their length. */
const FRONTS = new Array<Buffer | null>(1024).fill(null);
const NO_DESCRIPTOR = -1;
/** A paused stream still reads this much. Only reading shows that the other side has ended or reset the connection. */
const PAUSED_BYTES = 16 << 10;

function frontOfReadBuffer(length: number): Buffer {
  if (length >= FRONTS.length) return READ_BUFFER.subarray(0, length);
  return (FRONTS[length] ??= READ_BUFFER.subarray(0, length));
}

/** Like `Send`, for several parts. The socket does not block. */
function sendAll(descriptor: number, parts: readonly Uint8Array[]): number {
  try {
    return writevSync(descriptor, parts);
  } catch {
    return 0; // the stream waits for space, or meets an error too and reports it
  }
}

/** Writes to a socket without waiting. Returns the number of bytes that the kernel took; 0 after an error. */
type Send = (descriptor: number, bytes: Uint8Array, from: number, to: number) => number;

let send: Send = () => 0;

/** Gives all streams of this thread their way to the kernel. Until then they write through Node's streams. */
export function sendWith(direct: Send): void {
  send = direct;
}

export class ByteStream {
  readonly socket: Socket;
  /** Set it before the event loop continues. */
  onBytes: BytesReceiver = () => undefined;
  /** Called after the last bytes, when the other side has ended. */
  onEnd: () => void = () => undefined;
  /**
   * Called when no bytes wait any more, however few have waited. It need not follow a write after which `waitingBytes`
   * is 0.
   */
  onSent: () => void = () => undefined;
  #descriptor = NO_DESCRIPTOR;
  /** False if the socket's own queue is certainly empty. */
  #usesQueue = false;
  #isPaused = false;
  /** What has arrived during a pause. */
  #held: Buffer[] = [];
  #heldBytes = 0;
  #isEndHeld = false;

  private constructor(open: (onread: OnReadOpts) => Socket) {
    const callback = (length: number): boolean => {
      this.#receive(frontOfReadBuffer(length), true);
      return this.#held.length === 0 || !this.socket.isPaused();
    };
    this.socket = open({ buffer: READ_BUFFER, callback });
    this.socket.on("end", () => {
      this.#isEndHeld = this.#held.length > 0;
      if (!this.#isEndHeld) this.onEnd();
    });
  }

  /** Connects without TLS. */
  static dial(host: string, port: number, lookup?: LookupFunction): ByteStream {
    const stream = new ByteStream((onread) => connect({ host, port, onread, lookup }));
    stream.socket.once("connect", () => stream.#findDescriptor());
    return stream;
  }

  /**
   * Takes over a connection without TLS that a server with `pauseOnConnect` has accepted. A server cannot give its
   * sockets a read buffer, so the connection moves to a new socket. Use only that one from now on.
   */
  static accept(accepted: Socket): ByteStream {
    const owner = accepted as HandleOwner;
    const handle = owner._handle;
    if (typeof handle?.useUserBuffer !== "function") return ByteStream.over(accepted.resume());
    owner._handle = null;
    const options: object = { handle, allowHalfOpen: accepted.allowHalfOpen }; // the types know only public handles
    const stream = new ByteStream((onread) => new Socket({ ...options, onread }));
    // The server counts the connection until the accepted socket is destroyed.
    stream.socket.once("close", () => accepted.destroy());
    stream.#findDescriptor();
    return stream;
  }

  /** Uses any socket through Node's streams. */
  static over(socket: Socket): ByteStream {
    const stream = new ByteStream(() => socket);
    socket.on("data", (bytes: Buffer) => stream.#receive(bytes, false));
    return stream;
  }

  #findDescriptor(): void {
    this.#descriptor = (this.socket as HandleOwner)._handle?.fd ?? NO_DESCRIPTOR;
  }

  #receive(bytes: Buffer, isBorrowed: boolean): void {
    if (!this.#isPaused && this.#held.length === 0) {
      this.onBytes(bytes, isBorrowed);
      return;
    }
    const own = ownCopy(bytes);
    this.#held.push(own);
    this.#heldBytes += own.length;
    if (this.#heldBytes >= PAUSED_BYTES) this.socket.pause();
  }

  /** `onBytes` is not called until `resume`. */
  pause(): void {
    this.#isPaused = true;
  }

  /** What has arrived meanwhile is delivered after the present callback. */
  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    if (this.#held.length > 0) nextTick(() => this.#deliverHeld());
  }

  /** Removes what has arrived during a pause. */
  takeHeld(): readonly Buffer[] {
    this.#heldBytes = 0;
    return this.#held.splice(0);
  }

  #deliverHeld(): void {
    while (!this.#isPaused) {
      const bytes = this.#held.shift();
      if (bytes === undefined) break;
      this.#heldBytes -= bytes.length;
      this.onBytes(bytes, false);
    }
    if (this.#held.length > 0) return;
    if (this.socket.isPaused()) this.socket.resume();
    if (!this.#isEndHeld) return;
    this.#isEndHeld = false;
    this.onEnd();
  }

  /** Bytes that the kernel has not taken yet. */
  get waitingBytes(): number {
    return this.#usesQueue && !this.socket.destroyed ? this.socket.writableLength : 0;
  }

  /** A number that changes whenever the kernel takes waiting bytes. `waitingBytes` falls only after a whole write. */
  get progress(): number {
    const { socket } = this;
    const handle = (socket as HandleOwner)._handle;
    const { bytesWritten, writeQueueSize } = handle?._parent ?? handle ?? {};
    if (bytesWritten === undefined || writeQueueSize === undefined) return socket.bytesWritten - socket.writableLength;
    return bytesWritten - writeQueueSize;
  }

  /** `bytes` must not change while `waitingBytes` is above 0. Has no effect on a socket that was ended or destroyed. */
  write(bytes: Uint8Array, from = 0, to = bytes.length): void {
    const { socket } = this;
    // This check also protects the descriptor: after the socket is destroyed, its number may belong to another file.
    if (!socket.writable) return;
    const at = this.#isDirect() ? from + send(this.#descriptor, bytes, from, to) : from;
    if (at === to) return;
    // The kernel's buffer is full, or the connection is broken. The socket waits for space, or reports the error.
    this.#usesQueue = true;
    socket.write(bytes.subarray(at, to), this.#afterWrite);
  }

  /** Like `write`, with one system call for all parts. */
  writeAll(parts: readonly Uint8Array[]): void {
    const { socket } = this;
    const first = parts[0];
    if (parts.length === 1 && first !== undefined) this.write(first);
    else if (socket.writable) {
      let sent = this.#isDirect() ? sendAll(this.#descriptor, parts) : 0;
      if (sent === parts.reduce((sum, part) => sum + part.length, 0)) return;
      this.#usesQueue = true;
      socket.cork();
      for (const [i, part] of parts.entries()) {
        if (i === parts.length - 1) socket.write(part.subarray(sent), this.#afterWrite);
        else if (sent < part.length) socket.write(part.subarray(sent));
        sent = Math.max(0, sent - part.length);
      }
      socket.uncork();
    }
  }

  #isDirect(): boolean {
    return this.#descriptor >= 0 && this.waitingBytes === 0;
  }

  readonly #afterWrite = (): void => {
    if (this.socket.writable && this.socket.writableLength === 0) this.onSent();
  };
}
