/** Messages between the server and its thread for scripts. */
import type { CommandRule } from "../plans/command-rule.ts";
import type { ThreadRun } from "../../executor/call.ts";
import type { ServerLimits } from "../limits.ts";
import type { CountChanges } from "../../base/receiver-counts.ts";

/** Settings of the thread, which do not change. */
export interface WorkerSettings {
  readonly limits: ServerLimits;
  /** Of all commands and subcommands of the server. Scripts can call only some of them. */
  readonly rules: readonly CommandRule[];
  /** Those that the scripts of Redis cannot call either. */
  readonly noscript: readonly string[];
  /** The version of Redis that scripts see. */
  readonly redisVersion: string;
  /** Limit of Lua's memory: code, values and libraries. */
  readonly maxMemoryBytes: number;
  /** Random bytes for the names of new pages. */
  readonly pageSeed: Uint8Array;
  /** Shared memory, which the server reads when it stops the thread. */
  readonly progress: Int32Array;
}

/** The places in `progress`: the index of the present run in its message, 1 once it has missed a key or a page, and its keys. */
export const [RUN_INDEX, HAS_MISSED, USED_KEYS] = [0, 1, 2];

export interface Run<Program> extends Omit<ThreadRun, "bytes"> {
  readonly programs: readonly Program[];
  /** Why no expiry can be counted from the time of the run. */
  readonly clockRefusal: string | null;
}

export interface RunsMessage<Program> {
  readonly runs: readonly Run<Program>[];
  /** The subscriptions of the cluster, for PUBLISH. */
  readonly receivers: CountChanges | undefined;
}

/** What a call has thrown. An error would lose its class on the way. */
export type Thrown = { readonly limit: string } | { readonly reply: string };
