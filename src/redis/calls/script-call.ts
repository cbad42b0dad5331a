/** A script as a part of a program: its arguments, and what it reports besides its reply. */
import type { Denial } from "../access/rights.ts";
import type { StoredSelection } from "../../backup/cluster/restore-calls.ts";
import type { Key } from "../../base/key.ts";

export const NO_FUNCTION = "ERR Function not found";
export const NO_TEXT = new Uint8Array(0);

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
  /** `Rights.portable` of its user. */
  readonly rights: string | null;
  /** The keys that a restore holds. */
  readonly held?: StoredSelection | undefined;
  /** Some client has sent MONITOR. */
  readonly isMonitored: boolean;
  /** The client caches what the script reads. */
  readonly isTracked?: boolean;
  /** The client uses RESP3. */
  readonly resp3: boolean;
  /** Compiles the script without running it. */
  readonly isLoad: boolean;
  /** FCALL: the text is the library of this function. If it is empty, the run reads the library. */
  readonly function?: string;
  /** FUNCTION: there is no text, and `args` begins with the subcommand. */
  readonly isFunctionCommand?: true;
  /** Its client sends it to every master. So it is no error if another one has done it already. */
  readonly isRepeated?: boolean;
  /** FUNCTION: it is refused unless this restore or import has its right. */
  readonly job?: string;
}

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
  readonly commands: readonly CommandCounts[];
  /** The number of their errors, by code. */
  readonly errors: Readonly<Record<string, number>>;
  /** As MONITOR shows them. */
  readonly shown: readonly (readonly [database: number, text: string])[];
  readonly messages: readonly ScriptMessage[];
  readonly lines: readonly ScriptLine[];
  /** The keys of its reading commands, if it is tracked. */
  readonly read?: readonly Key[] | undefined;
  /** For ACL LOG. */
  readonly denials?: readonly Denial[] | undefined;
}
