/**
 * The network as a node uses it. Each frame arrives at most once, in order per connection, and connections come and go.
 * Keys and ballots are unknown here. There are two implementations: TCP and the simulator's.
 */
import type { Pieces } from "../base/cursor.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { PeerAddress } from "./options.ts";

/**
 * Sent by both sides before anything else. A peer is refused if cluster, placement or epoch differ, if its protocol
 * version is too low, or if it is not the expected node (P32).
 */
export interface Hello {
  /** The newest version that the sender supports. */
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly epoch: number;
  /** Number of the group within the cluster, from 0. Replica numbers are those of the group. */
  readonly group: number;
  /** 32 bits that differ when groups, their members or their slots differ. */
  readonly placement: number;
  readonly nodeId: string;
  readonly replica: ReplicaId;
  readonly incarnation: number;
  /** 32 hex digits (P29). */
  readonly storageId: string;
  /**
   * Random number of this start. It distinguishes two processes with the same incarnation, such as a restored copy
   * (P29).
   */
  readonly nonce: number;
  /** Number of the disk's last loss, and of its last loss of all state; 0 = none (P31). */
  readonly loss: number;
  readonly lossAll: number;
}

export interface TransportSink {
  /** A connection passed the handshake. The node decides whether it acts on the peer's messages (P29). */
  onConnected(peer: ReplicaId, hello: Hello): void;
  onClosed(peer: ReplicaId, reason: string): void;
  /** One whole frame with a correct checksum. `payload` is valid only during the call. */
  onFrame(peer: ReplicaId, payload: Uint8Array): void;
  /** This node refused a peer or was refused by one. -1: an unauthenticated client. */
  onRefused(peer: ReplicaId | -1, reason: string): void;
  /** True if the node refuses to bind the connected peer, such as an old copy of a disk (P29). */
  distrusts(peer: ReplicaId): boolean;
}

export interface Transport {
  /** Starts to listen and to connect. Errors are reported through `listening`. */
  start(sink: TransportSink, hello: Hello, listening: (error: Error | null) => void): void;
  /** Sends another Hello from now on: all connections end and are opened again. */
  changeHello(hello: Hello): void;
  /** From now on refuses peers that support only older versions. May be called before the start (P35). */
  requireVersion(version: number): void;
  /**
   * Queues one frame. The pieces at odd indexes never change and are not copied. The other pieces are copied before the
   * call returns. Returns false if the frame was dropped: the peer is not connected, or its bounded queue is full. The
   * frame is also dropped if more than `mostWaiting` bytes wait for the peer.
   */
  send(peer: ReplicaId, payload: Pieces, mostWaiting?: number): boolean;
  /**
   * From now on the replica number `by.replica` belongs to the node and address in `by`. If the number belonged to
   * another node, the connection with that node ends (P33).
   */
  replacePeer(by: PeerAddress): void;
  /** Ends the connection with `peer`. A later one may follow. */
  disconnect(peer: ReplicaId, reason: string): void;
  close(done: () => void): void;
}
