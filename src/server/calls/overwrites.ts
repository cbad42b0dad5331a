/** Finds the programs that consist of plain SETs and MSETs, or of one GET. The executor commits them without a run (C54). */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import type { Overwrites } from "../../executor/call.ts";
import { isOverwrite } from "../../paxos/outline.ts";
import type { CommandReply, ProgramResult } from "../../redis/calls/program.ts";
import type { ReadPlan, WriteManyPlan, WritePlan } from "../../redis/plans/data-plan.ts";
import type { Content } from "../../values/content.ts";
import type { Operation, SetOperation } from "../../values/operation.ts";
import type { Part, ProgramPlan } from "./plan.ts";

export type PlainPlan = ReadPlan | WritePlan | WriteManyPlan;

const NO_TRACES: ProgramResult["traces"] = [];

function planOf(part: Part): PlainPlan | null {
  if (!("plan" in part)) return null;
  const { plan } = part;
  if (plan.kind === "read") return plan.wanted === "all" ? plan : null;
  if (plan.kind === "write") return isOverwrite(plan.operation) ? plan : null;
  return plan.kind === "write-many" && plan.operations.every(isOverwrite) ? plan : null;
}

/**
 * The value of a GET can be lost with the answer of the commit. So a GET must not share its reply with a SET (G4). VGET needs
 * a run, because the commit shows no versions.
 */
export function needsNoRun({ parts, watches, versioned, counted, access }: ProgramPlan): boolean {
  if (watches.length + versioned.length > 0) return false;
  if (access === "read") return parts.length === 1 && parts.every((part) => planOf(part)?.kind === "read");
  return counted.length === 0 && parts.every((part) => (planOf(part)?.kind ?? "read") !== "read");
}

/** For programs that need no run. `replyTo` gets the value of a GET. */
export function overwritesOf(
  programs: readonly ProgramPlan[],
  replyBytes: number,
  replyTo: (plan: PlainPlan, value: Content | null) => CommandReply,
): Overwrites<readonly ProgramResult[]> {
  const keys: Key[] = [];
  const steps: (SetOperation | "get")[] = [];
  const add = (key: Key, operation: Operation | "get" | undefined): void => {
    assert(operation === "get" || (operation !== undefined && isOverwrite(operation)), "no key needs a run");
    keys.push(key);
    steps.push(operation);
  };
  for (const { parts } of programs) {
    for (const part of parts) {
      const plan = plainPlanOf(part);
      if (plan.kind === "write-many") plan.keys.forEach((key, at) => add(key, plan.operations[at]));
      else add(plan.key, plan.kind === "read" ? "get" : plan.operation);
    }
  }
  const resultOf = (values: readonly (Content | null)[]): ProgramResult[] => {
    let gets = 0;
    return programs.map(({ parts, access, counted }) => {
      const value = access === "read" ? (values[gets++] ?? null) : null;
      const replies = parts.map((part) => replyTo(plainPlanOf(part), value));
      const bytes = replies.reduce((sum, reply) => sum + (typeof reply === "string" ? reply : reply.error).length, 0);
      return {
        replies,
        blocked: null,
        traces: NO_TRACES,
        replyBytes: bytes,
        hits: value === null ? 0 : counted.length,
      };
    });
  };
  return { keys, steps, replyBytes, resultOf };
}

function plainPlanOf(part: Part): PlainPlan {
  const plan = planOf(part);
  assert(plan !== null, "no part needs a run");
  return plan;
}
