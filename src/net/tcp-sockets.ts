/** The sockets of a node towards its peers: TCP, with or without TLS. */
import { createServer, type LookupFunction, type Server, type Socket } from "node:net";
import { type Server as SecureServer, TLSSocket } from "node:tls";
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/clock.ts";
import { ByteStream } from "./byte-stream.ts";
import type { Target } from "./dial.ts";
import { DialledWire } from "./dialled-wire.ts";
import { DEFAULT_LIMITS, type PeerProof, type PeerSecrets, type PeerTls } from "./options.ts";
import { beginsTls, createSecureServer, dialProofsOf, judgeCertificate, proofOf, secureContextOf } from "./peer-tls.ts";
import { type Proved, ProvedConnections } from "./proved-connections.ts";
import { identityOf, type SecretKey } from "./secret-tls.ts";
import type { Acceptor, DialledAddress, Proof, Sockets, Wire, WireSink } from "./sockets.ts";
import type { Hello } from "./transport.ts";

export class TcpSockets implements Sockets {
  /** Undefined: each attempt asks the system. */
  lookup: LookupFunction | undefined;
  /** Why the node takes no peers for now, or null. Clients still come in. */
  whyClosed: () => string | null = () => null;
  /** Takes a connection that begins with a Redis command, as those of an operator's tools do. Null: it is refused. */
  onCommands: ((stream: ByteStream, first: Buffer, wire: Wire) => void) | null = null;
  #mostPeers = Infinity;
  /** The open connections of clients and tools. */
  #exempt = 0;
  readonly #address: DialledAddress;
  readonly #server: Server;
  readonly #secure: SecureServer | null;
  #proof: PeerProof;
  /** Null: the node has no secret. */
  readonly #proved: ProvedConnections | null;
  #acceptor: Acceptor | null = null;
  #listening: ((error: Error | null) => void) | null = null;

  /** `address`: where the node listens. */
  constructor(
    address: DialledAddress,
    clock: Clock,
    proof: PeerProof = null,
    handshakeMs = DEFAULT_LIMITS.handshakeMs,
  ) {
    this.#address = address;
    this.#proof = proof;
    this.#proved = proof !== null && "keys" in proof ? new ProvedConnections(proof, clock) : null;
    const findKey = (identity: string): SecretKey | undefined => this.#proved?.keyNamed(identity);
    const onSocket = (socket: Socket): void => this.#accept(ByteStream.over(socket));
    const secure = proof && createSecureServer("keys" in proof ? { findKey } : proof, handshakeMs, onSocket);
    secure?.on("tlsClientError", (error, socket) => {
      socket.destroy();
      this.#acceptor?.onProblem(`TLS handshake with a client failed: ${this.#explain(error)}`);
    });
    this.#secure = secure;
    if (secure === null)
      this.#server = createServer({ pauseOnConnect: true }, (socket) => this.#accept(ByteStream.accept(socket)));
    else this.#server = this.#proved !== null ? createServer((socket) => this.#sort(socket, handshakeMs)) : secure;
    this.#server.on("error", (error) => {
      if (this.#listening === null) this.#acceptor?.onProblem(`listening: ${error.message}`);
      else this.#reportListening(error);
    });
  }

  #accept(stream: ByteStream): void {
    const identity = stream.socket instanceof TLSSocket ? (identityOf(stream.socket) ?? "") : null;
    if (this.#proved?.takes(identity) !== false) this.#acceptor?.onWire(this.#incoming(stream, identity));
    else {
      stream.socket.destroy();
      this.#acceptor?.onProblem("the other side has not proved a secret that counts now");
    }
  }

  /** Its first bytes show whether a connection uses TLS. */
  #sort(socket: Socket, handshakeMs: number): void {
    if (this.#proved?.takes(null) !== true) {
      this.#secure?.emit("connection", socket);
      return;
    }
    socket.on("error", () => socket.destroy()).setTimeout(handshakeMs, () => socket.destroy());
    socket.once("data", (bytes: Buffer) => {
      socket.setTimeout(0).pause().unshift(bytes);
      if (beginsTls(bytes)) this.#secure?.emit("connection", socket);
      else this.#accept(ByteStream.over(socket.resume()));
    });
  }

  #incoming(stream: ByteStream, identity: Proved): Wire {
    const wire = this.#wireOf(stream, identity);
    wire.whyNoPeer = () => this.whyClosed();
    wire.proofOf = (clusterId) => proofOf(stream.socket, this.#proof, clusterId);
    const count = (change: number): void => {
      this.#exempt += change;
      this.limit(this.#mostPeers);
    };
    wire.exempt = () => {
      count(1);
      stream.socket.once("close", () => count(-1));
    };
    const { onBytes } = stream;
    stream.onBytes = (first, isBorrowed) => {
      stream.onBytes = onBytes;
      const answer = this.#proved?.answer(first, identity) ?? null;
      if (answer !== null) {
        wire.release();
        stream.socket.end(answer, () => stream.socket.destroy());
        return;
      }
      // The second byte of a peer belongs to the length of a short frame.
      if (this.onCommands === null || !/^\*\d/.test(first.toString("latin1", 0, 2))) {
        onBytes(first, isBorrowed);
        return;
      }
      wire.exempt();
      wire.release();
      this.onCommands(stream, first, wire);
    };
    return wire;
  }

  #wireOf(stream: ByteStream, identity: Proved, target?: Target): TcpWire {
    const hasCertificates = this.#proof !== null && "cert" in this.#proof;
    const wire = new TcpWire(stream, hasCertificates, (error) => this.#explain(error));
    this.#proved?.add({ socket: stream.socket, target, sendAway: () => wire.sendAway() }, identity);
    return wire;
  }

  /** OpenSSL reports another secret as a missing certificate, or as a bare alert. */
  #explain({ name, message, code }: NodeJS.ErrnoException): string {
    const isSecret = this.#proved !== null && code?.startsWith("ERR_SSL_") === true;
    return isSecret ? `the other side does not have the same secret and cluster name (${code})` : message || name;
  }

  /** The port number; 0 before the node listens. */
  get port(): number {
    const address = this.#server.address();
    return address === null || typeof address === "string" ? 0 : address.port;
  }

  listen(acceptor: Acceptor, listening: (error: Error | null) => void): void {
    this.#acceptor = acceptor;
    this.#listening = listening;
    this.#server.listen(this.#address, () => this.#reportListening(null));
  }

  #reportListening(error: Error | null): void {
    const listening = this.#listening;
    this.#listening = null;
    listening?.(error);
  }

  /** Without TLS, each connection is a wire at once, so the acceptor's own limit is enough. */
  limit(connections: number): void {
    this.#mostPeers = connections;
    if (this.#secure !== null) this.#server.maxConnections = connections + this.#exempt;
  }

  dial({ host, port }: DialledAddress): Wire {
    const target = { host, port, lookup: this.lookup };
    return new DialledWire(target, dialProofsOf(this.#proof), {
      wireOf: (stream, proof) => this.#wireOf(stream, proof !== null && "psk" in proof ? proof.identity : null, target),
      explain: (error) => this.#explain(error),
    });
  }

  /** Ends the connections that have proved none of these secrets. A caller with one of them connects again. */
  renewSecrets(secrets: PeerSecrets): void {
    assert(this.#proved !== null, "a node gets its first secret at a start");
    this.#proof = secrets;
    this.#proved.renew(secrets);
  }

  /** Applies to new connections; open ones stay, also for new channels. Throws if certificate and key do not belong together. */
  renewCertificates(tls: PeerTls): void {
    assert(this.#secure !== null, "TLS cannot be enabled after the start");
    this.#secure.setSecureContext(secureContextOf(tls));
    this.#proof = tls;
  }

  close(done: () => void): void {
    this.#proved?.close();
    this.#server.close(() => done());
  }
}

export class TcpWire implements Wire {
  exempt = (): void => undefined;
  whyNoPeer = (): string | null => null;
  proofOf: (clusterId: string) => Proof = () => "none";
  #isReleased = false;
  readonly #stream: ByteStream;
  readonly #hasCertificates: boolean;
  #sink: WireSink | null = null;

  constructor(stream: ByteStream, hasCertificates: boolean, explain: (error: Error) => string) {
    this.#stream = stream;
    this.#hasCertificates = hasCertificates;
    const { socket } = stream;
    socket.setNoDelay(true);
    stream.onBytes = (piece) => this.#sink?.onBytes(piece);
    socket.on("error", (error) => this.#sink?.onBroken(explain(error)));
    socket.on("end", () => this.#sink?.onBroken("the peer closed the connection"));
    socket.on("close", () => this.#sink?.onClosed());
  }

  get waitingBytes(): number {
    return this.#stream.waitingBytes;
  }

  get remoteAddress(): string {
    const { remoteAddress = "?", remotePort = 0 } = this.#stream.socket;
    return `${remoteAddress}:${remotePort}`;
  }

  get localAddress(): string {
    const { localAddress = "?", localPort = 0 } = this.#stream.socket;
    return `${localAddress}:${localPort}`;
  }

  /** Its sink takes it for closed, and the stream stays open. */
  release(): void {
    this.#isReleased = true;
    this.#sink?.onClosed();
    this.#sink = null;
  }

  /** False: its sink cannot end it in good order. */
  sendAway(): boolean {
    if (this.#sink?.onRevoked === undefined) return false;
    this.#sink.onRevoked();
    return true;
  }

  attach(sink: WireSink): void {
    this.#sink = sink;
  }

  write(bytes: Buffer, length: number): void {
    this.#stream.write(bytes, 0, length);
  }

  end(): void {
    this.#stream.socket.end();
  }

  destroy(): void {
    if (!this.#isReleased) this.#stream.socket.destroy();
  }

  judge(hello: Hello): string | null {
    return this.#hasCertificates ? judgeCertificate(this.#stream.socket, hello) : this.whyNoPeer();
  }
}
