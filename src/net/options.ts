/** Options of the TCP transport: the nodes, and its limits. The default limits allow values of the largest size. */
import type { Random } from "../base/random.ts";
import type { ReplicaId } from "../paxos/ballot.ts";
import type { SecretKey } from "./secret-tls.ts";

export interface PeerAddress {
  readonly replica: ReplicaId;
  readonly nodeId: string;
  readonly host: string;
  readonly port: number;
}

export interface TcpLimits {
  /**
   * Largest payload of a frame. A larger one is not sent (`send` returns false), and a larger one from a peer ends its
   * connection.
   */
  readonly maxFrameBytes: number;
  /** Bytes that may wait in one connection. A frame beyond this limit is dropped: `send` returns false. */
  readonly outboxBytes: number;
  /** Time from the connection to the end of the handshake. */
  readonly handshakeMs: number;
  /**
   * Limit for connections that have not completed the handshake, including refused ones whose peer may still read the
   * reason. Further connections are closed at once.
   */
  readonly halfOpen: number;
  /**
   * A keepalive is sent after one such interval without data. A peer that is silent for `silentIntervals` is
   * disconnected.
   */
  readonly keepaliveMs: number;
  readonly silentIntervals: number;
  /**
   * Pause between attempts to connect to a peer. The pause is random. Its upper bound begins at `backoffFirstMs`, and
   * doubles with each failure up to `backoffLastMs`.
   */
  readonly backoffFirstMs: number;
  readonly backoffLastMs: number;
  /** Time for a refused peer to read the reason. */
  readonly lingerMs: number;
  /**
   * Limit for the reports about unauthenticated clients in one `reportWindowMs`. Further ones are counted and reported
   * as a number.
   */
  readonly unauthenticatedReports: number;
  readonly reportWindowMs: number;
}

export const DEFAULT_LIMITS: TcpLimits = {
  maxFrameBytes: 64 << 20,
  outboxBytes: 128 << 20,
  handshakeMs: 2000,
  halfOpen: 64,
  keepaliveMs: 1000,
  silentIntervals: 5,
  backoffFirstMs: 10,
  backoffLastMs: 500,
  lingerMs: 500,
  unauthenticatedReports: 8,
  reportWindowMs: 10_000,
};

/** Contents of PEM files: this node's certificate and key, and the authority that it trusts. */
export interface PeerTls {
  readonly cert: Buffer;
  readonly key: Buffer;
  readonly ca: Buffer;
}

/** A node accepts each key, and tries each. Null stands for plain TCP, while a cluster gets its first secret. */
export interface PeerSecrets {
  readonly keys: readonly (SecretKey | null)[];
}

/** How nodes prove who they are. Null: they do not. */
export type PeerProof = PeerTls | PeerSecrets | null;

export interface GroupOptions {
  readonly self: ReplicaId;
  /** All nodes of the group, this one included. */
  readonly nodes: readonly PeerAddress[];
  readonly random: Random;
  /** True if this node has further groups in common with that node. */
  readonly sharesGroups?: (nodeId: string) => boolean;
  /** Where that node is now. It counts before the address in `nodes`. */
  readonly addressOf?: (nodeId: string) => Pick<PeerAddress, "host" | "port"> | undefined;
}
