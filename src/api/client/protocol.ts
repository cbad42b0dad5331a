/** What a client and a node say to each other. docs/internals/client.md describes it. */
import type { Key } from "../../base/key.ts";
import { PlogError, type PlogErrorCode, type WriteDoubt } from "../../base/plog-error.ts";
import type { CallLimits } from "../../executor/limits.ts";
import type { DialledAddress } from "../../net/sockets.ts";
import type { RequestName } from "../calls/rules.ts";
import { Encoder } from "../calls/values.ts";

/** It is independent of the protocol of peers. A node answers an unknown request with an error, so new ones need no new version. */
export const CLIENT_PROTOCOL = 1;

/** A request begins with its id and the milliseconds that it has waited at other nodes. A reply begins with the id. */
export const REQUEST_HEAD = 8;
export const REPLY_HEAD = 4;
/** The id of a notice, which answers no request. */
export const NOTICE = 0;

/** The requests of a connection itself. */
export type SessionRequest =
  "hello" | "ping" | "cancel" | "follow" | "unfollow" | "tx.begin" | "tx.call" | "tx.end" | "tx.cancel";
export type AnyRequest = RequestName | SessionRequest;

/**
 * Requests of one flow keep their order, and have a window: a client sends no more of them before it has answers. The "free" ones
 * wait for others, or must not wait behind a burst.
 */
export type Flow = "calls" | "transactions" | "free";
export const WINDOW = { requests: 256, bytes: 16 << 20 } as const;
/** The free requests, the transactions, and the followed prefixes of one connection: each has this limit. Further ones get BUSY. */
export const MOST_OPEN = 10_000;

export function tooManyPrefixes(): PlogError {
  return new PlogError(
    "BUSY",
    `a client watches at most ${MOST_OPEN} prefixes; watch a shorter one, or use a further client`,
  );
}

/**
 * What a "tx.call" or "tx.end" brings along, so that it needs no request of its own. Only a node that names its `protocol` takes it.
 */
export type Preface = readonly [
  /** Null: the transaction has begun. */
  begin: readonly [timeoutMs: number | undefined] | null,
  /** The unconditional writes since the last request, each as an encoded `[name, arguments]`. */
  writes: readonly Uint8Array[],
  /** The number of such writes before them in this run. A run that misses one does not commit. */
  earlier: number,
];

/** A large request goes alone. */
export function fits(window: { readonly requests: number; readonly bytes: number }, bytes: number): boolean {
  return window.requests === 0 || (window.requests < WINDOW.requests && window.bytes + bytes <= WINDOW.bytes);
}

export function flowOf(name: string, waits: boolean): Flow {
  if (name === "tx.call") return "transactions";
  return waits || FREE.has(name) ? "free" : "calls";
}

const FREE: ReadonlySet<string> = new Set<AnyRequest>([
  ...(["hello", "ping", "cancel", "follow", "unfollow", "tx.begin", "tx.end", "tx.cancel"] as const),
  ...(["lock.renew", "lock.release", "lock.withdraw"] as const),
]);

export interface Hello {
  readonly protocol: number;
  readonly cluster: string;
  readonly user?: string | undefined;
  readonly password?: string | undefined;
}

export interface Routes {
  readonly version: number;
  /** The members, each with its address for the kind of port that the client has come through. */
  readonly nodes: readonly { readonly id: string; readonly address: DialledAddress; readonly isDrained: boolean }[];
  readonly ranges: readonly { readonly first: number; readonly last: number; readonly nodes: readonly string[] }[];
}

/** The answer to "hello" and "ping". */
export interface NodeState {
  readonly node: string;
  readonly isReady: boolean;
  /** The time of the cluster. Null: the node does not know it. */
  readonly wallMs: number | null;
  readonly maxValueBytes: number;
  /** Null: the client has them. */
  readonly routes: Routes | null;
  /** The random name of this very cluster. Null: the node does not know it yet. */
  readonly lineage: string | null;
  readonly callLimits: CallLimits;
  /** The version of the node's program, as its peers know it. A node of 0.11.0 sends none. */
  readonly protocol?: number;
}

export type Notice =
  /** The node is alive, and receives a long request. */
  | readonly ["alive"]
  | readonly ["changes", keys: readonly Key[], versions: readonly number[]]
  | readonly ["gap"]
  /** The node begins to close. */
  | readonly ["leaving"]
  /** The last one. The node has begun none of the requests that it has not answered. */
  | readonly ["closed"];

/** The answer to "tx.end". "again": a new run has begun. "failed": the error of the run is confirmed. */
export type RunEnd = "again" | "failed" | { readonly strings: readonly Key[] };

interface SentError {
  readonly kind: "PlogError" | "TypeError" | "RangeError" | "Error";
  readonly message: string;
  readonly code?: PlogErrorCode;
  readonly outcome?: WriteDoubt | undefined;
  readonly operation?: string | undefined;
  readonly key?: string | Uint8Array | undefined;
  readonly index?: number | undefined;
}

export type Reply = readonly [isError: false, result: unknown] | readonly [isError: true, error: SentError];

export function encodeReply(id: number, message: Reply | Notice): Buffer {
  const bytes = new Encoder(REPLY_HEAD, "reply").encode(message);
  bytes.writeUInt32LE(id, 0);
  return bytes;
}

export function sentError(error: unknown): SentError {
  if (error instanceof PlogError) {
    const { message, code, outcome, operation, key, index } = error;
    return { kind: "PlogError", message, code, outcome, operation, key, index };
  }
  const kind = error instanceof TypeError ? "TypeError" : error instanceof RangeError ? "RangeError" : "Error";
  return { kind, message: error instanceof Error ? error.message : String(error) };
}

export function receivedError({ kind, message, code = "FAILED", outcome, operation, key, index }: SentError): Error {
  if (kind !== "PlogError") return new { TypeError, RangeError, Error }[kind](message);
  const error = new PlogError(code, message, outcome);
  return operation === undefined ? error : Object.assign(error, { operation, key }, index !== undefined && { index });
}

/** A queue whose `shift` takes constant time. */
export class Fifo<Item> {
  #items: (Item | undefined)[] = [];
  #head = 0;

  get length(): number {
    return this.#items.length - this.#head;
  }

  get first(): Item | undefined {
    return this.#items[this.#head];
  }

  push(item: Item): void {
    this.#items.push(item);
  }

  shift(): Item | undefined {
    if (this.length === 0) return undefined;
    const item = this.#items[this.#head];
    this.#items[this.#head++] = undefined;
    if (2 * this.#head >= this.#items.length) [this.#items, this.#head] = [this.#items.slice(this.#head), 0];
    return item;
  }

  takeAll(): Item[] {
    const all = this.#items.filter((item) => item !== undefined);
    [this.#items, this.#head] = [[], 0];
    return all;
  }
}
