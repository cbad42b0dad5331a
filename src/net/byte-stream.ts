/**
 * Reads and writes the bytes of a socket, at a lower cost than Node's streams. Those allocate 64 KiB for each read, and
 * a request object for each write. Here all sockets read into one buffer, and a write goes straight to the kernel while
 * nothing waits before it. Everything else, such as pausing, ending and errors, stays with `socket`.
 *
 * A TLS socket works too, through Node's streams.
 */
import { writeSync } from "node:fs";
import { connect, type OnReadOpts, Socket, type SocketConstructorOpts } from "node:net";

/** `bytes` are valid only during the call, if `isBorrowed`. Otherwise the receiver may keep them. */
export type BytesReceiver = (bytes: Buffer, isBorrowed: boolean) => void;

/** The part of Node's socket that Node does not document. Where it is missing, the stream uses the documented part. */
interface HandleOwner {
  _handle?: { readonly fd?: number; readonly useUserBuffer?: unknown } | null;
}

/** All sockets of a thread share it, because each read is handled completely before the next one. */
const READ_BUFFER = Buffer.allocUnsafeSlow(64 << 10);
const NO_DESCRIPTOR = -1;

export class ByteStream {
  readonly socket: Socket;
  /** Set it before the event loop continues. */
  onBytes: BytesReceiver = () => undefined;
  #descriptor = NO_DESCRIPTOR;

  private constructor(open: (onread: OnReadOpts) => Socket) {
    const callback = (length: number): boolean => {
      this.onBytes(READ_BUFFER.subarray(0, length), true);
      return !this.socket.isPaused();
    };
    this.socket = open({ buffer: READ_BUFFER, callback });
  }

  /** Connects without TLS. */
  static dial(host: string, port: number): ByteStream {
    const stream = new ByteStream((onread) => connect({ host, port, onread }));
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
    const { allowHalfOpen } = accepted;
    const stream = new ByteStream((onread) => new Socket({ handle, onread, allowHalfOpen } as SocketConstructorOpts));
    // The server counts the connection until the accepted socket is destroyed.
    stream.socket.once("close", () => accepted.destroy());
    stream.#findDescriptor();
    return stream;
  }

  /** Uses any socket through Node's streams. */
  static over(socket: Socket): ByteStream {
    const stream = new ByteStream(() => socket);
    socket.on("data", (bytes: Buffer) => stream.onBytes(bytes, false));
    return stream;
  }

  #findDescriptor(): void {
    this.#descriptor = (this.socket as HandleOwner)._handle?.fd ?? NO_DESCRIPTOR;
  }

  /** Bytes that the kernel has not taken yet. */
  get waitingBytes(): number {
    return this.socket.writableLength;
  }

  /** `bytes` must not change while `waitingBytes` is above 0. Has no effect on a socket that was ended or destroyed. */
  write(bytes: Uint8Array): void {
    const { socket } = this;
    // This check also protects the descriptor: after the socket is destroyed, its number may belong to another file.
    if (!socket.writable) return;
    const written = this.#descriptor >= 0 && socket.writableLength === 0 ? this.#writeNow(bytes) : 0;
    if (written < bytes.length) socket.write(written === 0 ? bytes : bytes.subarray(written));
  }

  /** Like `write`, with one system call for all parts. */
  writeAll(parts: readonly Uint8Array[]): void {
    const { socket } = this;
    const first = parts[0];
    if (parts.length === 1 && first !== undefined) this.write(first);
    else if (socket.writable) {
      socket.cork();
      for (const part of parts) socket.write(part);
      socket.uncork();
    }
  }

  /** Returns the number of bytes that the kernel took. */
  #writeNow(bytes: Uint8Array): number {
    try {
      return writeSync(this.#descriptor, bytes, 0, bytes.length);
    } catch {
      // The kernel's buffer is full, or the connection is broken. The socket waits for space, or reports the error.
      return 0;
    }
  }
}
