/**
 * The port where a node listens for its peers, shared by the replicas of all its groups. The peer's Hello names the
 * group, and that group's transport owns the connection from then on. This file owns the listening socket, TLS, and the
 * limit for connections without a handshake.
 */
import { createServer, type Server, type Socket } from "node:net";
import type { Server as SecureServer } from "node:tls";
import { assert } from "../base/assert.js";
import { ByteStream } from "./byte-stream.js";
import type { Greeting } from "./handshake.js";
import { Link, type LinkEnd, type LinkOwner } from "./link.js";
import { DEFAULT_LIMITS, type PeerTls, type PortOptions, type TcpLimits } from "./options.js";
import { createSecureServer, secureContextOf } from "./peer-tls.js";
import type { Hello } from "./transport.js";

/** The transport of one group, as its port uses it. */
export interface GroupTransport extends LinkOwner {
  readonly group: number;
  /** Number of the other replicas of the group. */
  readonly peerCount: number;
  /** A client was refused before it named a group. */
  onUnauthenticated(reason: string): void;
  /** The transport owns this link from now on. */
  adopt(link: Link): void;
}

export class PeerPort implements LinkOwner {
  readonly limits: TcpLimits;
  readonly #options: PortOptions;
  readonly #server: Server;
  #secure: SecureServer | null = null;
  #tls: PeerTls | null;
  readonly #groups = new Map<number, GroupTransport>();
  /** Incoming connections whose sockets are still open, whoever owns them. */
  readonly #links = new Set<Link>();
  #listening: "no" | "soon" | "yes" = "no";
  /** Callbacks for the result of listening. */
  #waiting: ((error: Error | null) => void)[] = [];

  constructor(options: PortOptions) {
    this.#options = options;
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.#tls = options.tls ?? null;
    const onSocket = (socket: Socket): void => this.#onSocket(socket);
    if (this.#tls === null) {
      this.#server = createServer({ pauseOnConnect: true }, onSocket);
    } else {
      const secure = createSecureServer(this.#tls, this.limits.handshakeMs, onSocket);
      secure.on("tlsClientError", (error, socket) => {
        socket.destroy();
        this.#reportUnauthenticated(`TLS handshake with a client failed: ${error.message}`);
      });
      this.#server = secure;
      this.#secure = secure;
    }
    this.#server.on("error", (error) => {
      if (this.#listening === "soon") this.#reportListening(error);
      else this.#reportUnauthenticated(`listening: ${error.message}`);
    });
  }

  get tls(): PeerTls | null {
    return this.#tls;
  }

  /** Applies to new connections; open ones stay. Throws if certificate and key do not belong together. */
  renewCertificates(tls: PeerTls): void {
    assert(this.#secure !== null, "TLS cannot be enabled after the start");
    this.#secure.setSecureContext(secureContextOf(tls));
    this.#tls = tls;
  }

  /** The port number; 0 before the node listens. */
  get port(): number {
    const address = this.#server.address();
    return address === null || typeof address === "string" ? 0 : address.port;
  }

  /**
   * Adds a group's transport. The port begins to listen when the first group joins. `listening` is never called during
   * this call.
   */
  join(transport: GroupTransport, listening: (error: Error | null) => void): void {
    assert(!this.#groups.has(transport.group), "one transport per group");
    this.#groups.set(transport.group, transport);
    // `maxConnections` also counts connections in their TLS handshake, which are not links yet.
    if (this.#secure !== null) this.#secure.maxConnections = 2 * this.#mostLinks();
    if (this.#listening === "yes") {
      queueMicrotask(() => listening(null));
      return;
    }
    this.#waiting.push(listening);
    if (this.#listening === "soon") return;
    this.#listening = "soon";
    this.#server.listen(this.#options.listen, () => {
      this.#listening = "yes";
      this.#reportListening(null);
    });
  }

  #reportListening(error: Error | null): void {
    if (error !== null) this.#listening = "no";
    for (const listening of this.#waiting.splice(0)) listening(error);
  }

  /** Called by a transport that has ended its links. The port closes with the last group. */
  leave(transport: GroupTransport, done: () => void): void {
    if (this.#groups.get(transport.group) === transport) this.#groups.delete(transport.group);
    if (this.#groups.size > 0) {
      done();
      return;
    }
    for (const link of this.#links) link.cut("this node is closing");
    this.#listening = "no";
    this.#server.close(() => done());
  }

  #mostLinks(): number {
    let peers = 0;
    for (const { peerCount } of this.#groups.values()) peers += peerCount;
    return this.limits.halfOpen + peers;
  }

  #onSocket(socket: Socket): void {
    if (this.#groups.size === 0) {
      socket.destroy();
      return;
    }
    if (this.#links.size >= this.#mostLinks()) {
      socket.destroy();
      this.#reportUnauthenticated("too many connections without a handshake");
      return;
    }
    const isSecure = this.#tls !== null;
    const stream = isSecure ? ByteStream.over(socket) : ByteStream.accept(socket);
    this.#links.add(new Link({ stream, dialled: null, attempt: 0, limits: this.limits, isSecure }, this));
  }

  #reportUnauthenticated(reason: string): void {
    const [first] = this.#groups.values();
    first?.onUnauthenticated(reason);
  }

  /** Passes the link to its group's transport, which decides about the peer. */
  judge(link: Link, greeting: Greeting): string | null {
    const { group, clusterId } = greeting.hello;
    const [any] = this.#groups.values();
    const transport = this.#groups.get(group) ?? (any?.hello().clusterId === clusterId ? undefined : any);
    if (transport === undefined) return `group ${group} has no replica here`;
    link.setOwner(transport);
    transport.adopt(link);
    return transport.judge(link, greeting);
  }

  hello(): Hello {
    assert(false, "a hello is sent only after the peer was accepted");
  }

  onOpen(): void {
    assert(false, "a link that opens has a transport");
  }

  onPayload(): void {
    assert(false, "a link that is open has a transport");
  }

  onEnded(_link: Link, end: LinkEnd): void {
    if (end.refused) this.#reportUnauthenticated(end.reason);
  }

  onGone(link: Link): void {
    this.#links.delete(link);
  }
}
