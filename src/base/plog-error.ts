/**
 * The base class of all operating errors that the package `plogdb` throws, with one closed list of codes. Programming
 * errors of the caller are TypeErrors and RangeErrors.
 */

/** Why a server or a node could not be opened, or had to stop. */
export type OpenErrorCode =
  /**
   * The configuration cannot be used: options contradict each other, or an address is taken or belongs to another
   * machine.
   */
  | "CONFIG"
  /** Another process uses the data. */
  | "LOCKED"
  /** The data belong to another cluster, node, version or log, or they are no data of plogdb. */
  | "FOREIGN"
  /** The data are damaged, and only an operator can decide what to do. */
  | "DAMAGED"
  /** The operating system or the device returned an error. */
  | "IO";

export type PlogErrorCode =
  /** No majority of the replicas answered in time. */
  | "NOQUORUM"
  /** The node has too many unfinished requests. */
  | "BUSY"
  | "DISKFULL"
  /** The keys have filled the memory of this node, or of too many others. */
  | "OOM"
  /** This node's record is damaged, and no other replica could help in time. */
  | "CORRUPT"
  /** The node is recovering its data, or waits for its bootstrap. */
  | "LOADING"
  /** The node's disk failed, or the node is closed. */
  | "FAILED"
  /** Other nodes of the cluster store the key: send the request to one of them. */
  | "ELSEWHERE"
  /** It is unknown whether the write was applied. */
  | "UNKNOWN"
  /** A log knows a request id of the transaction. So an earlier try was applied, and this one has written nothing. */
  | "REPEATED"
  /** A check, a fence or an expected index of a batch did not hold. `operation` and `key` name it. */
  | "CHECK_FAILED"
  /** increment: the value is not a 64-bit integer. */
  | "NOT_INTEGER"
  /** increment: the result would not fit into 64 bits. */
  | "OVERFLOW"
  /** The key holds another type of value than the call works on. */
  | "WRONG_TYPE"
  /** A checkpoint or a trim has removed these entries of a log. */
  | "TRIMMED"
  /** A key or a value exceeds its limit. */
  | "TOO_LARGE"
  /** The cluster cannot change its members as ordered, or take a restore. The message says what it needs. */
  | "REFUSED"
  /** The node is no member of its cluster any more. */
  | "REMOVED"
  /** The nodes do not accept the login of a client, or its user lacks the right. */
  | "DENIED"
  /** An argument is invalid. */
  | "INVALID"
  | OpenErrorCode;

/**
 * not-applied: the write was not applied, and never will be. unknown: it may have been applied, or may still be. applied: an earlier
 * try of the same request was applied.
 */
export type WriteDoubt = "not-applied" | "unknown" | "applied";

/** The refusals for a reason of the cluster. */
export const PROBLEM_CODES = [
  "NOQUORUM",
  "BUSY",
  "LOADING",
  "CORRUPT",
  "DISKFULL",
  "OOM",
  "ELSEWHERE",
  "FAILED",
] as const;

const RETRYABLE: ReadonlySet<PlogErrorCode> = new Set<PlogErrorCode>(["NOQUORUM", "BUSY", "LOADING"]);

export class PlogError extends Error {
  override readonly name: string = "PlogError";
  readonly code: PlogErrorCode;
  /** What became of a write. Undefined for everything else. */
  readonly outcome: WriteDoubt | undefined;
  /** The call of a node or client that has failed, such as "hash.set". Of a batch, it is the type of the operation. */
  declare readonly operation?: string;
  /** The key of that call: text, or bytes if it is no UTF-8. */
  declare readonly key?: string | Uint8Array;
  /** With REPEATED: the index that the earlier try has got in the log `key`. */
  declare readonly index?: number;

  constructor(code: PlogErrorCode, message: string, outcome?: WriteDoubt, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
    this.outcome = outcome;
  }

  /**
   * True if the same call can succeed later and is safe to repeat. False for UNKNOWN: a repeated increment could count
   * twice, and a read cannot settle the outcome. Use a request id or compareAndSet.
   *
   * @example
   * ```js
   * await node.set("name", "ann");
   * await node.increment("name").catch((error) => [error.code, error.retryable]); // => ["NOT_INTEGER", false]
   * ```
   */
  get retryable(): boolean {
    return RETRYABLE.has(this.code);
  }
}
