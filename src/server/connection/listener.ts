/**
 * Accepts connections on the RESP ports, up to the limit, and closes stalled ones. connection.ts handles what a
 * connection sends.
 */
import { createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer, type Server as TlsServer } from "node:tls";
import type { Logger } from "pino";
import type { Address, TlsFiles } from "../../config/index.ts";
import { formatAddress } from "../../config/index.ts";
import { ByteStream } from "../../net/byte-stream.ts";
import { FRAME_CLIENT, FRAME_OVERHEAD, writeFrame } from "../../net/framing.ts";
import type { Wire } from "../../net/sockets.ts";
import { type TcpSockets, TcpWire } from "../../net/tcp-sockets.ts";
import type { Audience } from "../../services/notifications/subscriptions.ts";
import type { Dispatcher } from "../commands/dispatch.ts";
import { Connection } from "./connection.ts";
import { listenError } from "../../services/common/open-error.ts";
import { standingOf } from "../state/access/peer-guard.ts";
import type { ServerContext } from "../state/server-context.ts";
import { secureOptions, serverOptions } from "../../services/common/tls.ts";
import { setTimeout as sleep } from "node:timers/promises";
import { usedBytes } from "../monitoring/info.ts";
import { listenOnPath } from "./unix-socket.ts";
import { acceptInBursts } from "./accepting.ts";

const BACKLOG = 1024;
const MAX_HANDSHAKES = 256;
const CHECK_MS = 1000;
export const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 300_000 } as const;
/** When the server stops, unfinished requests get this much time beyond their own timeout. */
const CLOSE_GRACE_MS = 1000;
/** When the server stops, it waits only briefly for clients that keep their side open. */
const CLOSING_CHECK_MS = 50;
const CLOSING_LINGER_MS = 300;
/** The time that clients get to complete a pipeline or transaction. */
const LEAVE_MS = 150;
const LEAVE_CHECK_MS = 2;

/** All that a client of the library sends before it has an answer. No command begins like that. */
const CLIENT_GREETING = Buffer.alloc(FRAME_OVERHEAD);
writeFrame(CLIENT_GREETING, 0, FRAME_CLIENT, new Uint8Array(0));

/** One of the node's ports for clients. */
interface ClientPort {
  readonly audience: Audience;
  readonly address: Address;
  /** The configuration key of the port, for error messages. */
  readonly key: string;
  readonly server: Server;
  readonly secure: TlsServer | null;
}

export class RespListener {
  /** Takes the connections of the library's clients. Null: they are closed. */
  onClient: ((wire: Wire) => void) | null = null;
  readonly #context: ServerContext;
  readonly #dispatcher: Dispatcher;
  readonly #log: Logger;
  readonly #ports: readonly ClientPort[];
  /** The TCP sockets of TLS clients, including those in a handshake. */
  readonly #secured = new Set<Socket>();
  readonly #connections = new Set<Connection>();
  #timer: NodeJS.Timeout | null = null;
  readonly #local = createServer({ allowHalfOpen: true });
  #isClosing = false;

  constructor(context: ServerContext, dispatcher: Dispatcher, log: Logger) {
    this.#context = context;
    this.#dispatcher = dispatcher;
    this.#log = log;
    const { listen, nodes, nodeId, mode, sentinelPort, standalonePort } = context.config;
    const port = nodes.find(({ id }) => id === nodeId)?.clusterClientPort;
    const further = (audience: Audience, port: number | undefined, key: string): ClientPort[] =>
      port === undefined ? [] : [this.#portFor(audience, { host: listen.host, port }, key)];
    this.#ports = [
      this.#portFor(mode === "standalone" || port !== undefined ? "single" : "any", listen, "listen"),
      ...further("cluster", port, `nodes.${nodeId}.clusterClientPort`),
      ...further("sentinel", sentinelPort, "sentinelPort"),
      ...further("single", standalonePort, "standalonePort"),
    ];
    this.applyLimit();
    for (const one of this.#ports) acceptInBursts(one.server, SOCKET_OPTIONS, (socket) => this.#adoptAt(one, socket));
  }

  /** The limit of a TLS port includes clients that are still in their handshake. They do not count towards `maxClients` yet. */
  applyLimit(): void {
    for (const { secure } of this.#ports)
      if (secure !== null) secure.maxConnections = this.#context.limits.maxClients + MAX_HANDSHAKES;
  }

  #portFor(audience: Audience, address: Address, key: string): ClientPort {
    const context = this.#context;
    const { tls } = context.config;
    if (tls === null) {
      const server = createServer({ ...SOCKET_OPTIONS, allowHalfOpen: true, pauseOnConnect: true });
      server.on("connection", (socket) => this.#accept(ByteStream.accept(socket), audience));
      return { audience, address, key, server, secure: null };
    }
    const secure = createTlsServer({ ...SOCKET_OPTIONS, ...serverOptions("tls", tls) });
    secure.on("connection", (socket: Socket) => {
      this.#secured.add(socket);
      socket.once("close", () => this.#secured.delete(socket));
    });
    secure.on("secureConnection", (socket) => {
      // Only now. Otherwise a client that leaves during the handshake would keep its descriptor until the timeout.
      socket.allowHalfOpen = true;
      this.#accept(ByteStream.over(socket), audience);
    });
    secure.on("tlsClientError", (error, socket) => {
      context.refusedClients.onHandshake(error, socket.remoteAddress);
      socket.destroy();
    });
    return { audience, address, key, server: secure, secure };
  }

  /** Serves a connection that another process has accepted, as if it had come to the port `listen`. */
  adopt(socket: Socket): void {
    this.#adoptAt(this.#ports[0], socket);
  }

  #adoptAt(port: ClientPort | undefined, socket: Socket): void {
    if (port?.server.listening !== true || this.#secured.size >= this.#context.limits.maxClients + MAX_HANDSHAKES) {
      socket.destroy();
      return;
    }
    socket.allowHalfOpen = port.secure === null;
    port.server.emit("connection", socket);
  }

  /** Uses new certificates for future connections. Throws an OpenError. */
  renewCertificates(files: TlsFiles): void {
    for (const { secure } of this.#ports) secure?.setSecureContext(secureOptions("tls", files));
  }

  /**
   * Resolves with the addresses in use: first the configured one for clients, then that for cluster clients, if there is
   * one. Rejects with an OpenError, and then listens nowhere.
   */
  async listen(): Promise<readonly Address[]> {
    const used: Address[] = [];
    try {
      for (const { server, address, key } of this.#ports) {
        const port = await listenOn(server, address, key);
        if (key !== "sentinelPort" && key !== "standalonePort") used.push({ host: address.host, port });
        server.on("error", (error) => this.#log.error({ err: error }, `accepting connections: ${error.message}`));
      }
      await this.#listenLocally();
    } catch (error) {
      this.#local.close();
      for (const { server } of this.#ports) server.close();
      throw error;
    }
    this.#checkConnectionsEvery(CHECK_MS, this.#context.limits.lingerMs);
    return used;
  }

  async #listenLocally(): Promise<void> {
    const { unixSocket } = this.#context.config;
    if (unixSocket === undefined) return;
    this.#local.on("connection", (socket) => this.#accept(ByteStream.over(socket), this.#ports[0]?.audience ?? "any"));
    await listenOnPath(this.#local, unixSocket);
    this.#local.on("error", (error) => this.#log.error({ err: error }, `accepting connections: ${error.message}`));
  }

  #checkConnectionsEvery(periodMs: number, lingerMs: number): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = setInterval(() => {
      this.#context.vitals.age();
      usedBytes(this.#context);
      this.#context.rates.update(this.#context.counters, Date.now());
      for (const connection of this.#connections) connection.closeIfStalled(lingerMs);
    }, periodMs);
    this.#timer.unref();
  }

  #accept(stream: ByteStream, audience: Audience): void {
    const { socket } = stream;
    const context = this.#context;
    context.counters.connections++;
    // Some clients try the next Sentinel only if they get no connection.
    if (
      this.#isClosing ||
      (audience === "sentinel" && !(context.users.areKnown && context.sentinel.knowsServingNode))
    ) {
      socket.destroy();
      return;
    }
    if (!context.clients.admits("redis")) {
      socket.on("error", () => undefined); // the connection is rejected, so errors do not matter
      socket.end("-ERR max number of clients reached\r\n");
      socket.destroySoon();
      return;
    }
    const connection = new Connection(context.clients.newId(), audience, stream, context, this.#dispatcher, (gone) => {
      this.#connections.delete(gone);
      context.clients.delete(gone);
      context.monitors.delete(gone);
      context.feed.subscriptions.forget(gone);
    });
    this.#connections.add(connection);
    context.clients.add(connection);
    const { onBytes } = stream;
    stream.onBytes = (first, isBorrowed) => {
      stream.onBytes = onBytes;
      if (!first.equals(CLIENT_GREETING)) onBytes(first, isBorrowed);
      else if (this.onClient === null) connection.destroy();
      else {
        connection.handOver();
        this.onClient(new TcpWire(stream, false, ({ message }) => message));
      }
    };
  }

  /** From now on, tools can also come through the port of the peers, with their proof. It needs no `listen`. */
  serveTools(sockets: Pick<TcpSockets, "onCommands"> | undefined): void {
    if (sockets === undefined) return;
    sockets.onCommands = (stream, first, wire) => {
      if (this.#timer === null && !this.#isClosing)
        this.#checkConnectionsEvery(CHECK_MS, this.#context.limits.lingerMs);
      stream.onBytes = () => undefined;
      const standing = standingOf(this.#context, wire);
      if (standing === "foreign" || standing === "needs a user") stream.socket.destroy();
      else this.#accept(stream, "single");
      stream.onBytes(first, true);
    };
  }

  /** Ends the connections at once, where `listen` was never called. */
  dropAll(): void {
    this.#isClosing = true;
    if (this.#timer !== null) clearInterval(this.#timer);
    for (const connection of this.#connections) connection.destroy();
  }

  /**
   * Sends the clients away: each command gets its reply or does not run. Subscribers go last, because a Sentinel client that
   * loses its subscription drops its other connection at once. `endWaits` is called when only waits are left.
   */
  async close(endWaits: () => void = () => undefined): Promise<void> {
    const { sentinel, gate, config } = this.#context;
    const all = (): Connection[] => [...this.#connections];
    const isWorking = (one: Connection): boolean => one.subscriptions === 0 && one.mode !== "sentinel";
    gate.endStart();
    await sentinel.stop();
    this.#isClosing = true;
    this.#local.close();
    const closed = this.#ports.map(({ server }) => new Promise<void>((resolve) => server.close(() => resolve())));
    this.#checkConnectionsEvery(CLOSING_CHECK_MS, CLOSING_LINGER_MS);
    for (const connection of all().filter(isWorking)) connection.leave();
    await this.#until(LEAVE_MS, (one) => !isWorking(one) || one.isEnding || gate.waiting.has(one));
    for (const connection of all().filter(isWorking)) connection.end();
    const graceMs = config.timeouts.requestMs + CLOSE_GRACE_MS;
    await this.#until(graceMs, (one) => !one.hasWork);
    await this.#context.node?.leave();
    endWaits();
    await this.#until(LEAVE_MS, (one) => !isWorking(one));
    for (const connection of all()) connection.end();
    await this.#until(graceMs, () => false);
    for (const connection of all()) connection.destroy();
    if (this.#timer !== null) clearInterval(this.#timer);
    // Only handshakes are left, and their clients may never complete them.
    for (const socket of this.#secured) socket.destroy();
    await Promise.all(closed);
  }

  /** Waits until each connection is gone or `isDone`, but at most for `ms`. */
  async #until(ms: number, isDone: (connection: Connection) => boolean): Promise<void> {
    const endMs = performance.now() + ms;
    while (performance.now() < endMs && ![...this.#connections].every(isDone)) await sleep(LEAVE_CHECK_MS);
  }
}

/** Resolves with the port in use. Rejects with an OpenError that names the configuration key. */
export function listenOn(server: Server, address: Address, key: string): Promise<number> {
  return new Promise((resolve, reject) => {
    const failed = (error: Error): void => reject(listenError(`${key}: ${formatAddress(address)}`, error));
    server.once("error", failed);
    server.listen({ host: address.host, port: address.port, backlog: BACKLOG }, () => {
      server.off("error", failed);
      const bound = server.address();
      resolve(typeof bound === "object" && bound !== null ? bound.port : address.port);
    });
  });
}
