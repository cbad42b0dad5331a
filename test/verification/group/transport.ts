/**
 * The Transport of one simulated process. Its callbacks go through the switch of the process. The two ends of a
 * connection can disagree about whether it is open.
 */
import { joinPieces, type Pieces } from "../../../src/base/cursor.ts";
import type { Hello, Transport, TransportSink } from "../../../src/net/transport.ts";
import { OLDEST_PROTOCOL_VERSION } from "../../../src/base/levels.ts";
import type { PeerAddress } from "../../../src/net/options.ts";
import type { ReplicaId } from "../../../src/paxos/ballot.ts";
import type { Connection } from "./connection.ts";
import type { ProcessSwitch } from "../../../src/sim/process-switch.ts";
import type { Trace } from "../../../src/sim/trace.ts";
import type { VirtualTime } from "../../../src/sim/virtual-time.ts";

export type TransportConnection = Connection<SimulatedTransport>;

/** The part of the network that a transport uses. */
export interface NetworkAccess {
  readonly time: VirtualTime;
  readonly trace: Trace;
  /** One item per replica; null if no process runs. */
  ends(): readonly (SimulatedTransport | null)[];
  connect(from: SimulatedTransport, to: ReplicaId): void;
  carry(connection: TransportConnection, from: SimulatedTransport, payload: Uint8Array): boolean;
  disconnect(from: SimulatedTransport, connection: TransportConnection, reason: string): void;
  detach(replica: ReplicaId): void;
}

/**
 * The network addresses machines by number, while the node addresses replicas. A machine has the number of the replica
 * that runs on it, unless it has replaced another machine.
 */
export class SimulatedTransport implements Transport {
  /** Number of this machine. */
  readonly replica: ReplicaId;
  readonly gate: ProcessSwitch;
  readonly #network: NetworkAccess;
  /** By machine. */
  readonly #connections = new Map<ReplicaId, TransportConnection>();
  /** The machine of each replica of the group, as this process knows it. */
  readonly #machines: ReplicaId[];
  #sink: TransportSink | null = null;
  #hello: Hello | null = null;
  /** Time that this process needs to read a frame. */
  #readUs = 0;
  #busyUntilUs = 0;
  isDead = false;
  requiredVersion = OLDEST_PROTOCOL_VERSION;

  constructor(network: NetworkAccess, replica: ReplicaId, gate: ProcessSwitch, machines: readonly ReplicaId[]) {
    this.#network = network;
    this.replica = replica;
    this.gate = gate;
    this.#machines = [...machines];
  }

  /** The machine belongs to the group, as far as this process knows. */
  expects(machine: ReplicaId): boolean {
    return this.#machines.includes(machine);
  }

  get hello(): Hello | null {
    return this.#hello;
  }

  get isListening(): boolean {
    return this.#sink !== null && !this.isDead;
  }

  connectionWith(peer: ReplicaId): TransportConnection | null {
    return this.#connections.get(peer) ?? null;
  }

  start(sink: TransportSink, hello: Hello, listening: (error: Error | null) => void): void {
    this.#sink = sink;
    this.#hello = hello;
    listening(null);
    for (const machine of this.#machines) if (machine !== this.replica) this.#network.connect(this, machine);
  }

  /** In the simulation, `port` holds the number of the new machine. */
  replacePeer({ replica, port }: PeerAddress): void {
    if (this.#machines[replica] === port) return;
    this.disconnect(replica, "another machine has replaced this one");
    this.#machines[replica] = port;
    if (this.isListening) this.#network.connect(this, port);
  }

  changeHello(hello: Hello): void {
    this.#hello = hello;
    for (const machine of [...this.#connections.keys()]) this.#cut(machine, "the identity of this node changed");
  }

  requireVersion(version: number): void {
    this.requiredVersion = version;
  }

  send(peer: ReplicaId, payload: Pieces): boolean {
    const connection = this.#connections.get(this.#machines[peer] ?? -1);
    if (connection === undefined || this.isDead) return false;
    return this.#network.carry(connection, this, joinPieces(payload));
  }

  disconnect(peer: ReplicaId, reason: string): void {
    this.#cut(this.#machines[peer] ?? -1, reason);
  }

  #cut(machine: ReplicaId | -1, reason: string): void {
    const connection = this.#connections.get(machine);
    if (connection !== undefined) this.#network.disconnect(this, connection, reason);
  }

  close(done: () => void): void {
    if (!this.isDead) this.#network.detach(this.replica);
    done();
  }

  /** Ends the transport without closing its connections, and returns the connections. */
  kill(): TransportConnection[] {
    this.isDead = true;
    const ended = [...this.#connections.values()];
    this.#connections.clear();
    return ended;
  }

  /** Makes the process read at most one frame in this time. 0 = no limit. */
  readSlowly(usPerFrame: number): void {
    this.#readUs = usPerFrame;
  }

  /** The time until the process reads a frame that arrives now. Each call counts as one frame. */
  reserveReadUs(): number {
    const { nowUs } = this.#network.time;
    if (this.#readUs === 0 && this.#busyUntilUs <= nowUs) return 0;
    const atUs = Math.max(nowUs, this.#busyUntilUs);
    this.#busyUntilUs = atUs + this.#readUs;
    return atUs - nowUs;
  }

  openWith(connection: TransportConnection): void {
    const peer = connection.otherEnd(this);
    const present = this.#connections.get(peer.replica);
    this.#connections.set(peer.replica, connection);
    const place = this.#machines.indexOf(peer.replica);
    if (present !== undefined) this.#sink?.onClosed(place, "replaced");
    // onClosed may have ended this process or its connection.
    if (this.#connections.get(peer.replica) !== connection || peer.#hello === null) return;
    this.#sink?.onConnected(place, peer.#hello);
  }

  closeWith(connection: TransportConnection, reason: string): void {
    this.gate.enter(() => {
      const peer = connection.otherEnd(this).replica;
      if (this.isDead || this.#connections.get(peer) !== connection) return;
      this.#connections.delete(peer);
      this.#network.trace.note("disconnect", (this.replica << 4) | peer, 0);
      this.#sink?.onClosed(this.#machines.indexOf(peer), reason);
      if (!this.isDead) this.#network.connect(this, peer);
    });
  }

  deliver(from: ReplicaId, payload: Uint8Array): void {
    this.#sink?.onFrame(this.#machines.indexOf(from), payload);
  }

  refused(peer: ReplicaId, reason: string): void {
    this.gate.enter(() => this.#sink?.onRefused(this.#machines.indexOf(peer), reason));
  }
}
