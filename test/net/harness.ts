/** Transports on loopback for the tests of src/net. A test waits for reported events, never for a time. */
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { Random } from "../../src/base/random.ts";
import type { PeerAddress, PeerProof, TcpLimits } from "../../src/net/options.ts";
import { PeerPort } from "../../src/net/peer-port.ts";
import { TcpSockets } from "../../src/net/tcp-sockets.ts";
import { TcpTransport } from "../../src/net/tcp-transport.ts";
import type { Hello, TransportSink } from "../../src/net/transport.ts";
import { PROTOCOL_VERSION } from "../../src/base/levels.ts";
import { SystemClock } from "../../src/node/system-clock.ts";

export function helloOf(replica: number, changes: Partial<Hello> = {}): Hello {
  return {
    protocolVersion: PROTOCOL_VERSION,
    clusterId: "test",
    epoch: 1,
    group: 0,
    placement: 0,
    nodeId: `n${replica}`,
    replica,
    incarnation: 1,
    storageId: "0123456789abcdef0123456789abcdef",
    nonce: 1000 + replica,
    loss: 0,
    lossAll: 0,
    ...changes,
  };
}

/** Lets a test wait for a condition, which is checked after every event. */
class Waits {
  #waiting: { readonly done: () => boolean; readonly resolve: () => void }[] = [];

  /** Resolves as soon as `done` returns true. */
  until(done: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push({ done, resolve });
      this.wake();
    });
  }

  protected wake(): void {
    const ready = this.#waiting.filter((one) => one.done());
    this.#waiting = this.#waiting.filter((one) => !ready.includes(one));
    for (const one of ready) one.resolve();
  }
}

/** Records what a transport reports to its sink. */
class SinkRecorder extends Waits implements TransportSink {
  readonly distrusted = new Set<number>();
  readonly events: string[] = [];
  readonly frames: { readonly peer: number; readonly payload: Buffer }[] = [];
  readonly hellos: Hello[] = [];
  /** Called with every frame before it is recorded. */
  onEachFrame: ((peer: number, payload: Uint8Array) => void) | null = null;

  onConnected(peer: number, hello: Hello): void {
    this.hellos.push(hello);
    this.#note(`connected ${peer}`);
  }

  onClosed(peer: number, reason: string): void {
    this.#note(`closed ${peer}: ${reason}`);
  }

  onFrame(peer: number, payload: Uint8Array): void {
    this.onEachFrame?.(peer, payload);
    this.frames.push({ peer, payload: Buffer.from(payload) });
    this.wake();
  }

  distrusts(peer: number): boolean {
    return this.distrusted.has(peer);
  }

  onRefused(peer: number, reason: string): void {
    this.#note(`refused ${peer}: ${reason}`);
  }

  count(start: string): number {
    return this.events.filter((event) => event.startsWith(start)).length;
  }

  /** Resolves with the first event that starts with `start`. */
  async event(start: string): Promise<string> {
    await this.until(() => this.count(start) > 0);
    return this.events.find((event) => event.startsWith(start)) ?? "";
  }

  #note(event: string): void {
    this.events.push(event);
    this.wake();
  }
}

export interface Running {
  readonly transport: TcpTransport;
  readonly sink: SinkRecorder;
  readonly port: number;
  readonly sockets: TcpSockets;
  readonly peerPort: PeerPort;
  /** Also called at the end of each test. */
  stop(): Promise<void>;
}

/** Short pauses, and no limit for silence unless a test sets one. */
const QUICK: Partial<TcpLimits> = { backoffFirstMs: 1, backoffLastMs: 20, keepaliveMs: 60_000, lingerMs: 100 };

interface StartOptions {
  readonly hello?: Partial<Hello>;
  readonly limits?: Partial<TcpLimits>;
  readonly port?: number;
  readonly nodes?: readonly PeerAddress[];
  readonly tls?: PeerProof;
  /** The port of a node that is in several groups. */
  readonly on?: Running;
  /** The links of these groups use a trunk. */
  readonly isShared?: boolean;
}

/** Starts replica `self` of a group of three. `ports` are those of the peers that it connects to. */
export async function start(
  self: number,
  ports: Readonly<Record<number, number>> = {},
  options: StartOptions = {},
): Promise<Running> {
  // The transport does not connect to a replica without a known port.
  const known = [0, 1, 2].filter((replica) => replica >= self || ports[replica] !== undefined);
  const nodes =
    options.nodes ??
    known.map((replica) => ({ replica, nodeId: `n${replica}`, host: "127.0.0.1", port: ports[replica] ?? 1 }));
  const limits = { ...QUICK, ...options.limits };
  const sockets = new TcpSockets(
    { host: "127.0.0.1", port: options.port ?? 0 },
    new SystemClock(),
    options.tls,
    limits.handshakeMs,
  );
  const peerPort = options.on?.peerPort ?? new PeerPort(sockets, new SystemClock(), limits);
  const sharesGroups = (): boolean => options.isShared === true;
  const transport = new TcpTransport({ self, nodes, random: new Random(self + 1), sharesGroups }, peerPort);
  const sink = new SinkRecorder();
  await new Promise<void>((resolve, reject) => {
    transport.start(sink, helloOf(self, options.hello), (error) => {
      if (error === null) resolve();
      else reject(error);
    });
  });
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => (stopped ??= new Promise((resolve) => transport.close(resolve)));
  onTestFinished(stop);
  return { transport, sink, port: options.on?.port ?? sockets.port, sockets, peerPort, stop };
}

/** A plain connection to a transport, for a client or a peer whose bytes the test writes. */
export async function connectRaw(port: number): Promise<RawPeer> {
  const socket = connect({ host: "127.0.0.1", port });
  const raw = new RawPeer(socket);
  onTestFinished(() => void socket.destroy());
  await new Promise<void>((resolve) => socket.once("connect", resolve));
  return raw;
}

/** One end of a connection whose bytes the test writes. */
export class RawPeer extends Waits {
  readonly socket: Socket;
  received = Buffer.alloc(0);
  ended = false;

  constructor(socket: Socket) {
    super();
    this.socket = socket;
    socket.on("data", (piece: Buffer) => {
      this.received = Buffer.concat([this.received, piece]);
      this.wake();
    });
    socket.on("error", () => this.wake());
    socket.on("close", () => {
      this.ended = true;
      this.wake();
    });
  }

  /** Resolves with all received bytes when the other side has closed the connection. */
  async end(): Promise<Buffer> {
    await this.until(() => this.ended);
    return this.received;
  }
}
