/**
 * Bounds the connections of the HTTP port, so that probes and metrics always find a place. A connection is a client from
 * its first request for data, and only clients count towards the limit. Of the other connections, the oldest one makes
 * room for a new one.
 */
import type { Socket } from "node:net";

/** Places beyond the limit, for probes and for clients that are about to be refused. */
const SPARE_CONNECTIONS = 256;

export class HttpConnections {
  readonly #maxClients: () => number;
  readonly #onRefused: () => void;
  readonly #clients = new Map<string, Socket>();
  /** The oldest first. */
  readonly #others = new Map<string, Socket>();

  constructor(maxClients: () => number, onRefused: () => void) {
    this.#maxClients = maxClients;
    this.#onRefused = onRefused;
  }

  /** Takes a new TCP connection. */
  add(socket: Socket): void {
    const name = nameOf(socket);
    this.#others.set(name, socket);
    socket.once("close", () => {
      for (const all of [this.#clients, this.#others]) if (all.get(name) === socket) all.delete(name);
    });
    if (this.#clients.size + this.#others.size <= this.#maxClients() + SPARE_CONNECTIONS) return;
    const [oldest] = this.#others;
    if (oldest === undefined) return;
    this.#others.delete(oldest[0]);
    oldest[1].destroy();
    this.#onRefused();
  }

  /** Makes the connection of a request a client. False: there are too many. */
  admit(socket: Socket): boolean {
    const name = nameOf(socket);
    const tcp = this.#others.get(name);
    if (tcp === undefined) return true; // a client already, or closed
    if (this.#clients.size >= this.#maxClients()) {
      this.#onRefused();
      return false;
    }
    this.#others.delete(name);
    this.#clients.set(name, tcp);
    return true;
  }
}

/** A TLS socket and the TCP socket below it have only their addresses in common. */
function nameOf({ localAddress = "", remoteAddress = "", remotePort = 0 }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}
