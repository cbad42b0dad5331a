/** An open node behind the ports of a server, as the library needs it to run its calls there. */
import type { Key } from "../base/key.ts";
import type { Wire } from "../net/sockets.ts";
import type { NameSpan } from "../replica/group-names.ts";
import type { Address } from "../config/index.ts";
import type { KeyHold } from "./backup/restore-hold.ts";
import type { Doubt } from "./common/lease.ts";
import type { Counts } from "./monitoring/traffic.ts";
import type { ChangeFeed } from "./notifications/change-feed.ts";
import type { RunningNode } from "./replica.ts";
import type { Services } from "./services.ts";

/** Where a client of the library has come in. It decides which addresses the client learns, and never its rights. */
export type ClientPort = "peer" | "redis";

/** A connection that does not speak the protocol of Redis, as its server can use it. */
export interface ClientLine {
  readonly remoteAddress: string;
  readonly localAddress: string;
  /** The rules of its user, or the doubt about them, may have changed. */
  onRightsChanged(): void;
  /** Ends its waits, and closes when the requests under way have their answers. */
  dismiss(): void;
  destroy(): void;
}

/** The place of a client of the library at the gate of its server. `command`: the words of a Redis command before its key. */
export interface ClientRights {
  /** Undefined: it has the proof of a peer. */
  readonly user: string | undefined;
  /** True if `permit` would allow everything now. */
  isFree(): boolean;
  /** True for a short time while the node starts and lacks the rules of the user. Calls should wait then. */
  isEarly(): boolean;
  /** Throws a PlogError unless the command may run now. */
  permit(command: string, on: Key | NameSpan | null): void;
  /** Throws a PlogError if the rules forbid the command. The result lasts until `rules` returns another value. */
  permitByRules(command: string, on: Key | NameSpan | null): void;
  rules(): unknown;
  /** False if the login has ended, or the cluster may have other rules for it than this node. */
  areRulesCertain(): boolean;
  /** Null: the node has each acknowledged change of the user (C53). */
  doubt(): Doubt | null;
  /** Resolves when the doubt is no longer "asking". */
  confirm(): Promise<unknown>;
  /** Counts a call for operators. */
  count(name: string, keys: () => readonly Key[]): void;
  /** The session adds its requests and bytes, also those that are refused. */
  readonly traffic: Counts;
  /** The connection has ended. */
  leave(): void;
}

export interface ClientArrival {
  readonly credentials: { readonly user: string; readonly password: string } | null;
  readonly port: ClientPort;
  readonly wire: Pick<Wire, "proofOf">;
  readonly line: ClientLine;
}

/** Without credentials, a client is a peer if it has proved that, and otherwise the user "default". Rejects with a PlogError. */
export type LogIn = (arrival: ClientArrival) => Promise<ClientRights>;

export interface HostedNode extends Pick<RunningNode, "failed"> {
  /** From now on, `accept` gets the connections of the library's clients. */
  readonly serveClients: (accept: (wire: Wire, port: ClientPort) => void) => void;
  /** Null: the node knows no users. */
  readonly logIn: LogIn | null;
  readonly services: Services;
  readonly feed: ChangeFeed;
  readonly restoreHold: KeyHold;
  readonly requestMs: number;
  readonly maxValueBytes: () => number;
  /** The address in use of the HTTP port. */
  readonly http: Address | null;
  /** Leaves the cluster as planned, and closes the ports, the services and the node. */
  close(): Promise<void>;
}
