/**
 * What a command on data does, as data. Such a command runs alike in a connection, a transaction, a script and the import of
 * an append-only file. So its handler sees only the database, the limits and the time, and changes nothing.
 */
import type { Key } from "../../base/key.ts";
import type { Now } from "../../replica/service.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import type { ReadOutcome, Operation, WriteOutcome } from "../../values/operation.ts";
import type { ServerLimits } from "../limits.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { Arguments } from "../resp/stored-arguments.ts";
import type { CommandTable } from "./command-table.ts";
import type { ManyKeys } from "./many-keys.ts";
import type { WantedBytes } from "../../executor/paged-calls.ts";

/** The client or script whose database contains the keys. */
export interface DatabaseOwner {
  readonly database: number;
  readonly isScript?: boolean;
  /** Lists have only the keys that match one of these patterns. Default: all keys. */
  readonly visibleKeys?: readonly string[] | undefined;
}

export interface DataFacts {
  readonly limits: ServerLimits;
  /** The time from which expiry times count. */
  now(): Now;
}

export type DataHandler = (args: Arguments, client: DatabaseOwner, facts: DataFacts) => DataPlan;

/**
 * Writes the reply once the outcome is known, in the order of the commands; runs exactly once. It must not read the
 * arguments: by then they are those of a later command.
 */
export type DataRenderer<Outcome> = (out: ReplyWriter, outcome: Outcome, facts: DataFacts) => void;

/** A plan whose operations the replicas evaluate, so that it needs no executor for a single key. */
export type StepPlan = ReadPlan | WritePlan | ReadManyPlan | WriteManyPlan;

export type DataPlan = ErrorPlan | HelpPlan | StepPlan | CallPlan;

/** Describes commands, and uses no key. */
export interface HelpPlan {
  readonly kind: "reply";
  readonly render: (out: ReplyWriter, host: { readonly commands: CommandTable }) => void;
}

export interface ErrorPlan {
  readonly kind: "error";
  readonly text: string;
  /** Redis does not have this reason. So it refuses a whole transaction or script (C29). */
  readonly isFailure?: true;
}

export interface ReadPlan {
  readonly kind: "read";
  readonly key: Key;
  /** Of a string in pages. Undefined: the renderer gets its root. */
  readonly wanted: WantedBytes | undefined;
  readonly render: DataRenderer<ReadOutcome>;
}

export interface WritePlan {
  readonly kind: "write";
  readonly key: Key;
  readonly operation: Operation;
  readonly render: DataRenderer<WriteOutcome>;
  /** True if the renderer alters the connection. Later commands of the client then wait for this reply. */
  readonly isBarrier: boolean;
}

/** Reads of several keys, one reply. The executor makes them atomic, within its limits. */
export interface ReadManyPlan {
  readonly kind: "read-many";
  readonly keys: readonly Key[];
  /** "existence": values are dropped as they arrive. */
  readonly keeping: "values" | "existence";
  /** See ReadPlan. */
  readonly wanted?: "all";
  readonly isWatch?: undefined;
  readonly render: DataRenderer<ManyKeys>;
}

/** One operation per key, one reply. The executor makes them atomic, within its limits. */
export interface WriteManyPlan {
  readonly kind: "write-many";
  readonly keys: readonly Key[];
  readonly operations: readonly Operation[];
  readonly render: DataRenderer<ManyKeys>;
}

/** A command that the executor runs. `run` is pure, and checks everything before its first change and its first byte. */
export interface CallPlan {
  readonly kind: "call";
  readonly keys: readonly Key[];
  /** A blocking command returns a text instead of replying. It then waits, and its later runs get the text as `note`. */
  readonly run: (keyspace: Keyspace, out: ReplyWriter, note: string | null) => unknown;
  readonly blocking: Blocking | null;
  /** The run may read other keys than `keys`, so it keeps its place among all commands of its connection. */
  readonly usesAnyKey?: boolean;
  /** Of its client, if it lists keys. Another thread or node needs them to plan the command again. */
  readonly visibleKeys?: DatabaseOwner["visibleKeys"];
}

export interface Blocking {
  /** 0 = no timeout. */
  readonly timeoutMs: number;
  readonly onTimeout: (out: ReplyWriter) => void;
  /** Replaces `onTimeout` in a transaction or script, where nothing blocks. */
  readonly atOnce?: (out: ReplyWriter) => void;
}

export function error(text: string): ErrorPlan {
  return { kind: "error", text };
}

export function failure(text: string): ErrorPlan {
  return { kind: "error", text, isFailure: true };
}

export function read(key: Key, render: DataRenderer<ReadOutcome>, wanted?: WantedBytes): ReadPlan {
  return { kind: "read", key, wanted, render };
}

export function write(key: Key, operation: Operation, render: DataRenderer<WriteOutcome>): WritePlan {
  return { kind: "write", key, operation, render, isBarrier: false };
}

export function call(keys: readonly Key[], run: (keyspace: Keyspace, out: ReplyWriter) => void): CallPlan {
  return { kind: "call", keys, run, blocking: null };
}

export function blockingCall(
  keys: readonly Key[],
  blocking: Blocking,
  run: (keyspace: Keyspace, out: ReplyWriter, note: string | null) => string | undefined,
): CallPlan {
  return { kind: "call", keys, run, blocking };
}
