/** The public types of `node.logs`. */
import type { Bytes } from "../../../callers/bytes.ts";

export interface AppendOptions {
  /** Appends only if the entry gets this index. 1 creates the log. */
  readonly expectedIndex?: number | undefined;
  /**
   * Makes the append safe to repeat, at any node: a repetition returns the first index. At most 256 bytes. The log
   * remembers the id until the entry is trimmed, and for at least a day. A later repetition appends again, unless
   * it has `after` or `expectedIndex`.
   */
  readonly requestId?: string | undefined;
  /**
   * Any index that the log had before the first try. With it or `expectedIndex`, a repetition that comes too late
   * rejects with UNKNOWN, and does not append again. That does not hold for a log that was deleted and written again.
   */
  readonly after?: number | undefined;
  /** Trims the log to so many of its newest entries, at least 1. */
  readonly maxLength?: number | undefined;
}

/** Which entries a trim removes: all up to this index, or all but so many of the newest. */
export type TrimOptions =
  { readonly upTo: number; readonly maxLength?: undefined } | { readonly maxLength: number; readonly upTo?: undefined };

export interface LogInfo {
  /** Differs if the log was deleted and created again. */
  readonly logId: number;
  /** Entries below `first` are trimmed. */
  readonly first: number;
  readonly last: number;
  /** The index of the stored snapshot; 0 = none. */
  readonly checkpoint: number;
}

export interface LogEntry {
  readonly index: number;
  readonly value: Buffer;
}

export interface ReadLogOptions {
  /** The first index. Default: 1, and with `reverse` that of the newest entry. */
  readonly from?: number | undefined;
  /** Reads from `from` downwards. */
  readonly reverse?: boolean | undefined;
  /** Most entries. Default: 1000. */
  readonly limit?: number | undefined;
}

export interface CheckpointOptions {
  /** This many of the entries that the snapshot covers stay in the log. Default: 0. */
  readonly keep?: number | undefined;
  /** Rejects with FOREIGN if the log has another id. */
  readonly logId?: number | undefined;
}

/** An entry, or the snapshot that stands for all entries up to `index`. */
export interface LogEvent extends LogEntry {
  readonly kind: "entry" | "snapshot";
  readonly entity: string;
}

export interface FollowOptions {
  /** The first wanted index, or a function that gives it for each entity. Default: 1. */
  readonly from?: number | ((entity: string) => number | Promise<number>) | undefined;
  /** Ends the loop without an error. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * An application's database, and the pace at which it is fed. Each function may return a promise. Calls for one entity
 * never overlap; those for different entities can.
 */
export interface StateMachineOptions {
  /** The logs whose names begin with this text. */
  readonly prefix: string;
  /** The last index that the database has applied, with the `logId` that it got for that entry; 0 = none. */
  readonly appliedIndex: (entity: string) => AppliedIndex | Promise<AppliedIndex>;
  /** Applies the entry and stores `index` and `logId`, all in one transaction. It must have the same effect on every follower. */
  readonly apply: (entity: string, index: number, entry: Buffer, logId: number) => unknown;
  /** The entity's present state, at most 256 MiB. Without it, this follower makes no checkpoints. */
  readonly snapshot?: ((entity: string) => Bytes | Promise<Bytes>) | undefined;
  /** Replaces the entity's state and stores `index` and `logId`, all in one transaction. */
  readonly restore?: ((entity: string, index: number, snapshot: Buffer, logId: number) => unknown) | undefined;
  /** Gets errors that waiting does not cure. The log is tried again later. Default: a warning of the process. */
  readonly onError?: ((error: unknown, entity: string) => void) | undefined;
  /** The least number of entries between two checkpoints. Default: 10,000. */
  readonly checkpointEvery?: number | undefined;
  /** Limits the deliveries that no `sync` waits for. Default: 100,000. */
  readonly entriesPerSecond?: number | undefined;
  /** How fast the scan compares logs with the database. Default: 1,000. */
  readonly logsPerSecond?: number | undefined;
  /** The pause between two scans. Default: 5,000. */
  readonly rescanMs?: number | undefined;
}

/** The `logId` 0 stands for any log, so a log that was deleted and written again may go unnoticed. */
export type AppliedIndex = 0 | { readonly index: number; readonly logId: number };

/** Feeds logs into an application's database. `node.logs.stateMachine` starts one. */
export interface StateMachine {
  /**
   * Resolves when the database has every entry that was appended before this call, with its index. A read of the database
   * that follows is strongly consistent. Do not await it within `apply`.
   *
   * @example
   * ```js
   * let applied = 0;
   * const apply = (entity, index, entry, logId) => (applied = { index, logId });
   * const machine = node.logs.stateMachine({ prefix: "orders", appliedIndex: () => applied, apply });
   * await node.logs.append("orders", "tea");
   * await machine.sync("orders"); // => 1
   * ```
   */
  sync(entity: string): Promise<number>;
  /**
   * Stops the deliveries, and resolves when no function of the application runs any more. Closing the node stops them too.
   *
   * @example
   * ```js
   * const machine = node.logs.stateMachine({ prefix: "orders", appliedIndex: () => 0, apply: console.log });
   * await machine.close();
   * ```
   */
  close(): Promise<void>;
}
