/**
 * Connections between machines, as links and the peer port use them: bytes arrive in order until a connection ends.
 * tcp-sockets.ts has the real ones. The simulator has its own, and runs everything above them.
 */
import type { Hello } from "./transport.ts";

export interface DialledAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * What the other side of a connection has proved. "client": a certificate of the cluster that no node could use. "foreign": one of
 * another cluster. `machine`: one that a node of this name could use.
 */
export type Proof = "none" | "secret" | "client" | "foreign" | { readonly machine: string };

export interface WireSink {
  /** Only on the side that has dialled. */
  onConnected(): void;
  /** `piece` is valid only during the call. */
  onBytes(piece: Buffer): void;
  /** No more bytes will come. May be called repeatedly. */
  onBroken(reason: string): void;
  /** The port no longer accepts what the other side has proved. A sink with this method ends the connection itself, in good order. */
  onRevoked?(): void;
  /** The last call. */
  onClosed(): void;
}

/** One end of a connection. No method calls the sink before it returns. */
export interface Wire {
  /** Bytes that were written and have not left. Wires that share a connection count them together. */
  readonly waitingBytes: number;
  /** If the wire shares its connection: all bytes that this connection has received. */
  readonly sharedBytes?: number;
  /** Call it before the event loop continues. A later call replaces the sink. */
  attach(sink: WireSink): void;
  /** Writes the first `length` bytes. They must not change afterwards, unless `waitingBytes` is 0 after the call. */
  write(bytes: Buffer, length: number): void;
  /** Sends what was written, and then ends this direction. */
  end(): void;
  destroy(): void;
  /** Why the other side is not the node that its Hello names, or null. */
  judge(hello: Hello): string | null;
  readonly remoteAddress?: string;
  readonly localAddress?: string;
  /** Only a connection that has come to the port of the peers can have proved anything. */
  proofOf?(clusterId: string): Proof;
  /** The other side is a client, so the connection no longer counts against the limit for peers. */
  exempt?(): void;
}

export interface Acceptor {
  onWire(wire: Wire): void;
  /** A connection failed before it became a wire. */
  onProblem(reason: string): void;
}

export interface Sockets {
  /** `listening` is called once, later. */
  listen(acceptor: Acceptor, listening: (error: Error | null) => void): void;
  /** Limits incoming connections, including those that are not wires yet. */
  limit(connections: number): void;
  dial(address: DialledAddress): Wire;
  /** Stops listening. */
  close(done: () => void): void;
}
