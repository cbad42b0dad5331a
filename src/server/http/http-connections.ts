/**
 * Bounds the connections of an HTTP port that are no clients yet, so that probes and metrics always find a place. The oldest one
 * makes room for a new one.
 */
import type { Socket } from "node:net";

/** Places beyond the limit, for probes and for clients that are about to be refused. */
const SPARE_CONNECTIONS = 256;

export class HttpConnections {
  readonly #freePlaces: () => number;
  readonly #onRefused: () => void;
  /** The oldest first. */
  readonly #sockets = new Map<string, Socket>();

  /** `freePlaces`: for how many further clients the port has room. */
  constructor(freePlaces: () => number, onRefused: () => void) {
    this.#freePlaces = freePlaces;
    this.#onRefused = onRefused;
  }

  /** Takes a new TCP connection. */
  add(socket: Socket): void {
    const name = nameOf(socket);
    this.#sockets.set(name, socket);
    socket.once("close", () => {
      if (this.#sockets.get(name) === socket) this.#sockets.delete(name);
    });
    if (this.#sockets.size <= this.#freePlaces() + SPARE_CONNECTIONS) return;
    const [oldest] = this.#sockets;
    if (oldest === undefined) return;
    this.#sockets.delete(oldest[0]);
    oldest[1].destroy();
    this.#onRefused();
  }

  /** The connection of a request has become a client. */
  release(socket: Socket): void {
    this.#sockets.delete(nameOf(socket));
  }
}

/** A TLS socket and the TCP socket below it have only their addresses in common. */
function nameOf({ localAddress = "", remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}
