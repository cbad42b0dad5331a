/** Messages between the server and its thread for scripts. */
import type { Key } from "../../base/key.js";
import type { Role } from "../../config/index.js";
import type { Now } from "../../replica/service.js";
import type { LiveValue, RefuseCode } from "../../values/operation.js";
import type { ServerLimits } from "../limits.js";

/** Settings of the thread, which do not change. */
export interface WorkerSettings {
  readonly limits: ServerLimits;
  /** The names of all commands and subcommands of the server. Scripts can call only some of them. */
  readonly commands: readonly string[];
  /** Those of them that a role does not allow. */
  readonly forbidden: Readonly<Record<Role, readonly string[]>>;
  /** The version of Redis that scripts see. */
  readonly redisVersion: string;
  /** Limit of Lua's memory: code, values and libraries. */
  readonly maxMemoryBytes: number;
}

/** A script with its arguments. */
export interface ScriptCall {
  /** The client's database, which contains the keys that the script names. */
  readonly database: number;
  readonly text: Uint8Array;
  /** The SHA-1 of the text, for errors. */
  readonly sha: string;
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  /** The error that writing commands get; null: they are allowed. */
  readonly writeRefusal: string | null;
  readonly role: Role;
  /** Some client has sent MONITOR. */
  readonly isMonitored: boolean;
  /** The client uses RESP3. */
  readonly resp3: boolean;
  /** Compiles the script without running it. */
  readonly isLoad: boolean;
}

/** Scripts to run one after the other on the value of a key. */
export interface Run {
  readonly key: Key;
  readonly live: LiveValue;
  /** The present time. It is the same for all scripts of the run. */
  readonly now: Now;
  readonly calls: readonly ScriptCall[];
}

export interface CommandCounts {
  readonly name: string;
  calls: number;
  rejected: number;
  failed: number;
}

/** The commands that a script has called. */
export interface ScriptTrace {
  readonly commands: readonly CommandCounts[];
  /** The number of their errors, by code. */
  readonly errors: Readonly<Record<string, number>>;
  /** As MONITOR shows them. */
  readonly shown: readonly string[];
}

export type ScriptReply =
  | { readonly kind: "reply"; readonly bytes: Uint8Array; readonly trace?: ScriptTrace }
  | { readonly kind: "error"; readonly text: string; readonly trace?: ScriptTrace }
  /** The node could not read or write the key, and nothing was changed. */
  | { readonly kind: "refused"; readonly code: RefuseCode; readonly message: string }
  /** The script was stopped, because the first key that it uses is `key` and not the key of the run. */
  | { readonly kind: "other-key"; readonly key: Key };

export interface ScriptLine {
  readonly level: number;
  readonly text: string;
}

export interface RunResult {
  /** One per call. */
  readonly replies: readonly ScriptReply[];
  /** For each call, whether it changed the value. */
  readonly changes: readonly boolean[];
  /** The value after the last call; null: no call changed it. */
  readonly next: LiveValue | null;
  /** From redis.log. */
  readonly lines: readonly ScriptLine[];
}
