/**
 * A connection as commands see it, in two views. The code that makes a plan gets the read-only `ClientFacts`. The code
 * that executes a plan gets the `Client`, but no access to the node. `AnyClient` is what the connections of all entrances share.
 */
import type { Key } from "../../base/key.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { Arguments } from "../../redis/resp/stored-arguments.ts";
import type { Subscriber, Audience } from "../../services/notifications/subscriptions.ts";
import type { Tracker } from "./tracker.ts";
import type { WrittenKeys } from "./written-keys.ts";
import type { Login, User } from "./users.ts";
import type { CommandOrderName } from "../../config/server-config.ts";

/** CLIENT REPLY: "skip" becomes "skipping" for the next command, and "on" after it. */
export type ReplyMode = "on" | "off" | "skip" | "skipping";

export type RedisMode = "cluster" | "standalone" | "sentinel";

/** The keys of WATCH. */
export interface Watch {
  /** `version` is 0 for an absent key. */
  readonly keys: Map<Key, { readonly version: number; readonly stamp: number }>;
  /** Of their names. */
  bytes: number;
  readonly hasFailed: boolean;
}

/** The ways into a server. "library" is that of `connect`, at a Redis port or at the port of the peers. */
export const ENTRANCES = ["redis", "http", "library"] as const;
export type EntranceName = (typeof ENTRANCES)[number];

export interface AnyClientFacts {
  readonly entrance: EntranceName;
  readonly id: number;
  /** Null: it has not logged in. At a Redis port, only AUTH, HELLO, QUIT and RESET run then. */
  readonly user: User | null;
  /** It has proved what a peer proves, and has named no user. So it has all rights. */
  readonly isPeer: boolean;
  readonly name: string;
  readonly libName: string;
  readonly libVersion: string;
  readonly lastCommand: string;
  /** The selected database (SELECT). */
  readonly database: number;
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly ageMs: number;
  readonly connectedTick: number;
  /** Since its last input. */
  readonly idleMs: number;
}

export interface AnyClient extends AnyClientFacts {
  /** Closes the connection if its user is gone, or may no longer receive what it waits for. */
  onUsersChanged(): void;
  /** Continues if its user is confirmed. Otherwise its waits for messages or data end. */
  onUsersDoubt(): void;
  /** Closes because the client has lost its rights. It gets no further message, but the replies of the commands under way. */
  dismiss(): void;
  /** Closes at once. */
  destroy(): void;
}

export function speaksRedis(client: AnyClient): client is Client;
export function speaksRedis(client: AnyClientFacts): client is ClientFacts;
export function speaksRedis({ entrance }: AnyClientFacts): boolean {
  return entrance === "redis";
}

export interface ClientFacts extends AnyClientFacts {
  readonly audience: Audience;
  /** What its port presents. Some clients refuse commands on several keys by themselves if they see a cluster. */
  readonly mode: RedisMode;
  /**
   * The client can follow redirections: it uses the port for cluster clients, or has sent a command that only cluster
   * clients send.
   */
  readonly knowsCluster: boolean;
  /** If its masters had changed before this tick, its last commands could have got -MOVED. At first `connectedTick`. */
  readonly routedTick: number;
  /** True after HELLO 3. */
  readonly resp3: boolean;
  /** CLIENT ORDER. */
  readonly order: CommandOrderName;
  /** The patterns of the keys that lists show in the selected database. Undefined: all. */
  readonly visibleKeys: readonly string[] | undefined;
  readonly watch: Watch | null;
  /** Commands queued since MULTI; null outside of a transaction. */
  readonly queuedCommands: number | null;
  /** Number of subscribed channels and patterns. */
  readonly subscriptions: number;
  readonly patterns: number;
  readonly shardChannels: number;
  readonly isMonitor: boolean;
  /** Null: CLIENT TRACKING is off. */
  readonly tracker: Tracker | null;
  readonly writtenKeys: WrittenKeys;
  /** It takes no further commands. */
  readonly isEnding: boolean;
  /** A command on data has begun, and more input has arrived together with it. */
  readonly isInPipeline: boolean;
  /** A command is under way, or the rest of its pipeline is. Blocked commands do not count. */
  readonly isInRequest: boolean;
  /** A blocking command has found nothing, and waits. */
  readonly isBlocked: boolean;
  /** The keys of the blocking commands that are accepted, and have not ended. */
  readonly awaitedKeys: readonly Key[];
  /** The commands since MULTI. */
  readonly queued: readonly { readonly command: Command; readonly args: Arguments; readonly database: number }[];
  /** Bytes of commands that are not complete. */
  readonly pendingInputBytes: number;
  readonly pendingOutputBytes: number;
  readonly pendingReplies: number;
  /** Those that were ever pending. */
  readonly queuedReplies: number;
}

export interface Client extends ClientFacts, AnyClient, Subscriber {
  resp3: boolean;
  replyMode: ReplyMode;
  /** By CLIENT ORDER. It counts before the order of the user. */
  chosenOrder: CommandOrderName | null;
  name: string;
  libName: string;
  libVersion: string;
  database: number;
  watch: Watch | null;
  tracker: Tracker | null;
  authenticateAs(user: User | null, password?: Login["password"]): void;
  beginTransaction(): void;
  /** Drops the queued commands and the watched keys. */
  endTransaction(): void;
  /** Sends a message that is not a reply. False: the connection ends instead, for example because too much is unread. */
  push(bytes: Uint8Array): boolean;
  /** Sends what is ready. No reply of another connection may be half written. */
  flush(): void;
  /** Tries the command again that had to wait. */
  wake(): void;
  /** Ends a blocking command as its timeout does, or with an error. */
  unblock(reply: "timeout" | "error"): void;
  /** Reads no further command, answers the pending ones, then closes. */
  quit(): void;
  /** Closes when the client is between two requests, and has all its replies. */
  leave(): void;
  /** Closes because the node cannot serve. Writes under way get -UNKNOWN. A command without a reply has changed nothing. */
  abandon(): void;
}
