/** Messages between the server and its thread for scripts. */
import type { Role } from "../../config/index.js";
import type { ThreadRun } from "../../executor/call.js";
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
  /** Random bytes for the names of new pages. */
  readonly pageSeed: Uint8Array;
  /** Shared memory, which the server reads when it stops the thread. */
  readonly progress: Int32Array;
}

/** The places in `progress`: the index of the present run in its message, and 1 once it has missed a key or a page. */
export const [RUN_INDEX, HAS_MISSED] = [0, 1];

/** A script with its arguments. */
export interface ScriptCall {
  /** The client's database, which contains the keys that the script names. */
  readonly database: number;
  readonly text: Uint8Array;
  /** The SHA-1 of the text, for errors. */
  readonly sha: string;
  readonly keys: readonly string[];
  readonly args: readonly string[];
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

export interface Run<Program> extends Omit<ThreadRun, "bytes"> {
  readonly programs: readonly Program[];
  /** Why no expiry can be counted from the time of the run. */
  readonly clockRefusal: string | null;
}

/** What a call has thrown. An error would lose its class on the way. */
export type Thrown = { readonly limit: string } | { readonly reply: string };

export type CommandCounts = [name: string, calls: number, rejected: number, failed: number];
export type ScriptMessage = readonly [command: "publish" | "spublish", channel: string, message: string];

/** From redis.log. */
export interface ScriptLine {
  readonly level: number;
  readonly text: string;
}

/** What a script has done besides changing keys. */
export interface ScriptTrace {
  readonly sha: string;
  readonly end: "ran" | "compiled" | "invalid";
  /** Others than the first of KEYS. A channel counts as one, because messages keep their order too. */
  readonly usesOtherKeys: boolean;
  readonly commands: readonly CommandCounts[];
  /** The number of their errors, by code. */
  readonly errors: Readonly<Record<string, number>>;
  /** As MONITOR shows them. */
  readonly shown: readonly (readonly [database: number, text: string])[];
  readonly messages: readonly ScriptMessage[];
  readonly lines: readonly ScriptLine[];
}

/** A message between threads carries the whole buffer of which some bytes are a part, so such bytes are copied first. */
export function ownBytes(bytes: Uint8Array): Uint8Array {
  return bytes.length === bytes.buffer.byteLength ? bytes : new Uint8Array(bytes);
}
