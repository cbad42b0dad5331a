/** Turns the plans of commands into the plan of a program, and the outcome of a program into a reply. */
import type { CallFailure, CallOutcome } from "../../executor/call.ts";
import type { Blocking } from "../../redis/plans/data-plan.ts";
import type { Command } from "../../redis/plans/command-table.ts";
import type { KeyPlan, Part, ProgramPlan, ServerState } from "./plan.ts";
import { refusal } from "../../redis/plans/replies.ts";
import type { ReplyWriter } from "../../redis/resp/reply-writer.ts";
import { type Arguments, StoredArguments } from "../../redis/resp/stored-arguments.ts";
import { keysOf } from "../../redis/calls/command-runner.ts";
import { type CommandReply, type ProgramResult, showsVersion, thrownText } from "../../redis/calls/program.ts";
import { NO_TEXT } from "../../redis/calls/script-call.ts";
import { purposeOfCommand } from "../../redis/calls/purposes.ts";
import { isOutOfSpace } from "../../values/operation.ts";

export const NO_SCRIPT = "NOSCRIPT No matching script. Please use EVAL.";
const NONE: readonly never[] = [];

export type ProgramHost = Pick<ServerState, "scripts" | "monitors">;

export interface Planned {
  readonly plan: KeyPlan;
  readonly command: Command;
  readonly args: Arguments;
  readonly database: number;
}

/** Finds the text of a script in the cache, or adds it there. */
export function partOf({ plan, command, args, database }: Planned, { scripts, monitors }: ProgramHost): Part {
  if (plan.kind !== "script")
    return { plan, args: StoredArguments.viewOf(args), database, purpose: purposeOfCommand(command) };
  const { call, given } = plan;
  const { sha, isLoad: isLoaded } = call;
  const isMonitored = monitors.size > 0;
  if (call.isFunctionCommand === true) return { script: { text: NO_TEXT, isMonitored, ...call } };
  const text =
    given === null ? scripts.cache.get(sha) : scripts.cache.add({ sha, text: given, isLoaded, isShared: false });
  return text === null ? { missing: { isMonitored, ...call } } : { script: { text, isMonitored, ...call } };
}

export function lacksScript({ parts }: ProgramPlan): boolean {
  return parts.some((part) => "missing" in part);
}

/** The program with the texts that other nodes had, and with NOSCRIPT for its other missing scripts. */
export function withScripts(program: ProgramPlan, texts: ReadonlyMap<string, Uint8Array>): ProgramPlan {
  const parts = program.parts.map((part): Part => {
    if (!("missing" in part)) return part;
    const text = texts.get(part.missing.sha);
    return text === undefined ? { error: NO_SCRIPT } : { script: { text, ...part.missing } };
  });
  return { ...program, parts };
}

export function missingScripts({ parts }: ProgramPlan): readonly string[] {
  return parts.flatMap((part) => ("missing" in part ? [part.missing.sha] : []));
}

export function mayWrite({ plan, command }: Planned): boolean {
  return plan.kind === "script" ? plan.call.writeRefusal === null : command.spec.flags.includes("write");
}

export function mayUseAnyKey({ plan }: Planned): boolean {
  return plan.kind === "script" || (plan.kind === "call" && plan.usesAnyKey === true);
}

export function declaresKeys(planned: Planned): boolean {
  return planned.plan.kind === "script" ? planned.plan.keys.length > 0 : !mayUseAnyKey(planned);
}

export function bytesOfArguments(args: Arguments): number {
  let bytes = 0;
  for (let index = 0; index < args.argc; index++) bytes += args.bytesOf(index);
  return bytes;
}

/** The program of a single command or script. */
export function programOf(planned: Planned, host: ProgramHost): ProgramPlan {
  const { plan, command, args } = planned;
  const keys = keysOf(plan);
  const writes = mayWrite(planned);
  const blocking = plan.kind === "call" ? plan.blocking : null;
  return {
    kind: "program",
    keys,
    parts: [partOf(planned, host)],
    watches: NONE,
    versioned: showsVersion(command) ? keys : NONE,
    access: writes ? "write" : "read",
    counted: writes || plan.kind === "script" ? NONE : keys,
    bytes: bytesOfArguments(args),
    usesAnyKey: mayUseAnyKey(planned),
    declaresKeys: declaresKeys(planned),
    isBarrier: blocking !== null,
    timeoutMs: blocking?.timeoutMs ?? null,
    render: (out, outcome) => renderOne(out, isDeletion(plan) ? withAdvice(outcome) : outcome, blocking),
  };
}

function isDeletion(plan: KeyPlan): boolean {
  return plan.kind === "write-many" && plan.keys.length > 1 && plan.operations[0]?.kind === "delete";
}

/** The deletion of one key needs less space than a transaction, and does not read the value. */
function withAdvice(outcome: CallOutcome<ProgramResult>): CallOutcome<ProgramResult> {
  if (outcome.status !== "not-applied" || !(isOutOfSpace(outcome.code) || outcome.code === "CORRUPT")) return outcome;
  return { ...outcome, message: `${outcome.message}. No key was deleted: send a DEL for each` };
}

function renderOne(out: ReplyWriter, outcome: CallOutcome<ProgramResult>, blocking: Blocking | null): void {
  if (outcome.status !== "ok") out.error(failureText(outcome));
  else if (outcome.result.blocked !== null && blocking !== null) blocking.onTimeout(out);
  else writeReply(out, outcome.result.replies?.[0]);
}

export function writeReply(out: ReplyWriter, reply: CommandReply | undefined): void {
  if (typeof reply === "string") out.rawText(reply);
  else out.error(reply?.error ?? "UNKNOWN the reply was lost");
}

export function failureText(failure: CallFailure): string {
  if (failure.status === "unknown") return `UNKNOWN ${failure.message}`;
  return failure.status === "thrown" ? thrownText(failure.error) : refusal(failure.code, failure.message);
}
