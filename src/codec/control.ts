/**
 * Messages between nodes that reach no key instance: heartbeats, bindings (P29), the cluster map, and questions about the
 * positions of many keys (P39). This file encodes and
 * validates them. The node decides what follows.
 */
import type { ByteReader } from "../base/cursor.ts";
import type { Key } from "../base/key.ts";
import { readDataKey, readOwnBytes } from "./fields.ts";
import { choice, flag, list, messages, readMessage, record, retired, text, varint } from "./format.ts";
import type { LoadReport } from "../base/load-signal.ts";
import type { UsedReserve } from "../values/purpose.ts";

/** Sent at a steady rate. The reply returns `sentTick`, so that one clock measures the round trip. */
export interface HeartbeatMessage {
  readonly type: "heartbeat";
  readonly sentTick: number;
}

/** The heartbeat while the sender's groups have clients (B1). */
export interface LoadHeartbeatMessage extends Omit<HeartbeatMessage, "type">, LoadReport {
  readonly type: "load-heartbeat";
}

export interface TimedReplyMessage {
  readonly type: "timed-reply";
  /** `sentTick` of the heartbeat. */
  readonly sentTick: number;
  /** Recent duration of a write with its flush at the sender, in microseconds, 0 = unknown (P17). */
  readonly flushUs: number;
  /**
   * The nodes that the sender can reach, one bit for each node number. 0 if all nodes are connected directly, as in a
   * cluster of one group. It is used only to advise clients which nodes to use.
   */
  readonly reaches: number;
  /** Version of the sender's cluster map, 0 = none. A node with an older map asks for the new one. */
  readonly mapVersion: number;
  /** The sender's wall clock, in ms since 1970 (P25). */
  readonly wallMs: number;
}

/**
 * The keys for which a replica votes. "most": single keys may be damaged. "some": those that were restored after a loss
 * of all state. Part of the wire format: append only.
 */
export const VOTES = ["all", "most", "some", "none"] as const;
/**
 * "low": values wait for merge. "full": merge can free nothing. Part of the wire format: append only.
 */
export const SPACES = ["enough", "low", "full", "no-memory"] as const;

/**
 * What the sender can contribute to a majority. It is advice, on which no safety rule depends (P10).
 */
export interface StandingMessage {
  readonly type: "standing";
  readonly votes: (typeof VOTES)[number];
  readonly space: (typeof SPACES)[number];
  /** The sender was cut off or restarted, and has not compared all keys with its peers since (P26). */
  readonly isBehind: boolean;
}

/** How many bytes of values each proposer may have under way to the sender's store. It is advice (D12). */
export interface WindowMessage {
  readonly type: "window";
  readonly bytes: number;
}

/** It is advice, like the window. */
export interface ReserveMessage extends UsedReserve {
  readonly type: "reserve";
}

/**
 * Whether the sender has a majority with enough space, while the receiver lacks space. The receiver may not reach that
 * majority itself. It is advice, and needs protocol 20 (D12).
 */
export interface NeedMessage {
  readonly type: "need";
  readonly decidesWithoutReceiver: boolean;
}

/** All nodes of the cluster support this level (P35). */
export interface LevelMessage {
  readonly type: "level";
  readonly level: number;
}

export interface MapQueryMessage {
  readonly type: "map-query";
}

/** The cluster map, in the bytes that the cluster-map service has stored. */
export interface MapMessage {
  readonly type: "map";
  readonly bytes: Uint8Array;
}

/**
 * What a relayed message contains: a message between the servers of the nodes, operations on keys that other nodes
 * hold, or a message about moving slots. Part of the wire format: append only.
 */
export const RELAY_CHANNELS = ["servers", "keys", "moves", "calls"] as const;
export type RelayChannel = (typeof RELAY_CHANNELS)[number];

/** A message that peers pass on until it reaches its targets. */
export interface RelayMessage {
  readonly type: "relay";
  readonly channel: RelayChannel;
  /** The node that sent the message first. `origin` and `targets` are indexes into the cluster's list of nodes. */
  readonly origin: number;
  readonly targets: readonly number[];
  readonly bytes: Uint8Array;
  /** Not on the wire: the message comes from another node, which would not learn of its loss. */
  readonly isPassedOn?: boolean;
}

/**
 * A connection takes the message only while at most so many bytes wait in it. The loss of a call on keys, or of its outcome,
 * would leave a write in doubt. So those that are passed on may take half of the connection's limit.
 */
export function mostWaitingBefore({ isPassedOn, channel }: RelayMessage): number {
  return isPassedOn === true && (channel === "keys" || channel === "calls") ? 64 << 20 : 4 << 20;
}

/** What the sender durably remembers of the receiver, and whether it accepts the receiver (P29). */
export interface BindingMessage {
  readonly type: "binding";
  /** The sender has durably bound the receiver's storage id and incarnation, and acts on its messages. */
  readonly bound: boolean;
  /** The bound storage id is the first one that the sender ever bound for the receiver. */
  readonly first: boolean;
  /** The highest incarnation of the receiver that the sender remembers, 0 = none. */
  readonly remembersIncarnation: number;
  /** The fence: at the sender, all votes of the receiver from before this loss are void (P31). */
  readonly remembersLoss: number;
  /** The highest watermark that the receiver reported with this storage id, 0 = none. */
  readonly remembersWatermark: number;
  /** Why the receiver is not bound; empty if it is. */
  readonly reason: string;
}

/** Asks whether the receiver has accepted anything above these positions. */
export interface PositionsQueryMessage {
  readonly type: "positions-query";
  readonly query: number;
  readonly keys: readonly Key[];
  readonly positions: readonly number[];
}

export interface PositionsReplyMessage {
  readonly type: "positions-reply";
  readonly query: number;
  /** The indexes of the keys for which it has, or for which its state does not count. */
  readonly doubted: readonly number[];
}

export type ControlMessage =
  | PositionsQueryMessage
  | PositionsReplyMessage
  | HeartbeatMessage
  | LoadHeartbeatMessage
  | TimedReplyMessage
  | StandingMessage
  | WindowMessage
  | ReserveMessage
  | NeedMessage
  | LevelMessage
  | BindingMessage
  | MapQueryMessage
  | MapMessage
  | RelayMessage;

/** The order of the types and of their fields is part of the wire format: append only. */
const FORMAT = messages<ControlMessage>({
  heartbeat: record({ sentTick: varint }),
  "retired-1": retired,
  binding: record({
    bound: flag,
    first: flag,
    remembersIncarnation: varint,
    remembersLoss: varint,
    remembersWatermark: varint,
    reason: text,
  }),
  "map-query": record({}),
  map: record({ bytes: { write: (out, bytes) => out.blob(bytes), read: readOwnBytes } }),
  relay: record({
    channel: choice(RELAY_CHANNELS),
    origin: varint,
    targets: list(varint),
    bytes: { write: (out, bytes) => out.shared(bytes), read: readOwnBytes },
  }),
  "timed-reply": record({ sentTick: varint, flushUs: varint, reaches: varint, mapVersion: varint, wallMs: varint }),
  standing: record({ votes: choice(VOTES), space: choice(SPACES), isBehind: flag }),
  level: record({ level: varint }),
  "positions-query": record({
    query: varint,
    keys: list({ write: (out, key) => out.latin1(key), read: readDataKey }),
    positions: list(varint),
  }),
  "positions-reply": record({ query: varint, doubted: list(varint) }),
  window: record({ bytes: varint }),
  "load-heartbeat": record({ sentTick: varint, hasClients: flag, waitUs: varint }),
  reserve: record({ disk: varint, memory: varint }),
  need: record({ decidesWithoutReceiver: flag }),
});

export const encodeControl = FORMAT.write;

/** Null for a malformed message. The reader has failed then. */
export function decodeControl(reader: ByteReader): ControlMessage | null {
  return readMessage(FORMAT, reader);
}
