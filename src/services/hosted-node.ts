/** An open node behind the ports of a server, as the library needs it to run its calls there. */
import type { Key } from "../base/key.ts";
import type { Wire } from "../net/sockets.ts";
import type { NameSpan } from "../replica/group-names.ts";
import type { Address } from "../config/index.ts";
import type { KeyHold } from "./backup/restore-hold.ts";
import type { Doubt } from "./common/lease.ts";
import type { ChangeFeed } from "./notifications/change-feed.ts";
import type { RunningNode } from "./replica.ts";
import type { Services } from "./services.ts";

/** Where a client of the library has come in. At the port of the peers, it has given their proof, if they need one. */
export type ClientPort = "peer" | "redis";

/** The rights of a client's user. `checkLogin` and `permit` throw a PlogError. */
export interface ClientRights {
  readonly user: string;
  checkLogin(): void;
  /** `command`: the words of a Redis command before its key. */
  permit(command: string, on: Key | NameSpan | null): void;
  /** Null: the node has each acknowledged change of the user (C53). */
  doubt(): Doubt | null;
  /** Resolves when the doubt is no longer "asking". */
  confirm(): Promise<unknown>;
  /** Calls `onChange` when the rights or the doubt may have changed, until the result is called. */
  watch(onChange: () => void): () => void;
}

/** Without credentials it is the user "default", or null for all rights after the proof of a peer. Rejects with a PlogError. */
export type LogIn = (
  credentials: { readonly user: string; readonly password: string } | null,
  address: string,
  port: ClientPort,
) => Promise<ClientRights | null>;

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
