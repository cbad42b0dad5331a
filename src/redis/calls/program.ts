/**
 * A program: what one command of a client asks the executor to run. It is a single command, a script, or the commands and
 * scripts of an EXEC. Programs and their results are plain data, so they also run in the thread for scripts.
 */
import type { Key } from "../../base/key.js";
import { NeedsUpgrade } from "../../executor/call.js";
import { LimitError } from "../../values/errors.js";
import type { Keyspace } from "../../values/keyspace.js";
import { PAGE_MISS, DamagedStructure } from "../../values/structures/tree.js";
import type { Command } from "../plans/command-table.js";
import { replyTooLarge } from "../resp/reply-writer.js";
import type { ScriptCall, ScriptTrace } from "./script-call.js";

/** Encoded, with one character per byte. Errors stay apart, because they are counted. */
export type CommandReply = string | { readonly error: string };

/** A blocking command has found nothing. */
export interface Blocked {
  readonly note: string;
}

export interface Program<Part> {
  readonly parts: readonly Part[];
  /** The keys of WATCH with their stamps. */
  readonly watches: readonly (readonly [Key, number])[];
  /** Keys whose versions appear in replies. */
  readonly versioned: readonly Key[];
  readonly resp3: boolean;
  /** See RunOptions. */
  readonly note: string | null | undefined;
}

/** A part as the thread gets it. It plans commands again, because plans contain functions. */
export type PortablePart =
  | { readonly words: readonly string[]; readonly database: number }
  | { readonly script: ScriptCall }
  | { readonly error: string };

export interface ProgramResult {
  /** One per part; null if a watched key has changed, or if the command is blocked. */
  readonly replies: readonly CommandReply[] | null;
  readonly blocked: Blocked | null;
  readonly traces: readonly ScriptTrace[];
  readonly replyBytes: number;
}

/** Ends a call without a change. Its message is the whole error reply. */
export class CallStopped extends Error {}

export type RunPart<Part> = (part: Part, traces: ScriptTrace[]) => CommandReply | Blocked;

export function runProgram<Part>(
  { parts, watches, versioned }: Program<Part>,
  keyspace: Keyspace,
  maxReplyBytes: number,
  runPart: RunPart<Part>,
): ProgramResult {
  const traces: ScriptTrace[] = [];
  const replies: CommandReply[] = [];
  let replyBytes = 0;
  if (!watches.every(([key, stamp]) => keyspace.isUnchanged(key, stamp))) {
    return { replies: null, blocked: null, traces, replyBytes };
  }
  for (const key of versioned) keyspace.stampOf(key);
  for (const part of parts) {
    try {
      const reply = runPart(part, traces);
      if (typeof reply !== "string" && "note" in reply) return { replies: null, blocked: reply, traces, replyBytes };
      replies.push(reply);
      replyBytes += (typeof reply === "string" ? reply : reply.error).length;
    } catch (error) {
      // The run is void. The other parts still run, so that the next run has their pages too (C8).
      if (error !== PAGE_MISS) throw error;
    }
    if (replyBytes > maxReplyBytes) throw replyTooLarge(maxReplyBytes);
  }
  keyspace.hold(replyBytes);
  return { replies, blocked: null, traces, replyBytes };
}

export function showsVersion({ spec }: Command): boolean {
  return spec.name === "vget" || spec.name === "vset";
}

export function thrownText(error: unknown): string {
  if (error instanceof CallStopped) return error.message;
  if (error instanceof NeedsUpgrade) return `CROSSKEY ${error.message}`;
  if (error instanceof LimitError) return `ERR ${error.message}; nothing was changed`;
  if (error instanceof DamagedStructure) return `CORRUPT ${error.message}; nothing was changed`;
  return `ERR internal error, nothing was changed: ${String(error)}`;
}
