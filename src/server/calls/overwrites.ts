/** Finds the programs that consist of plain SETs and MSETs. The executor commits them without a run (C54). */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import type { Overwrites } from "../../executor/call.js";
import { isOverwrite } from "../../paxos/outline.js";
import type { CommandReply, ProgramResult } from "../../redis/calls/program.js";
import type { WriteManyPlan, WritePlan } from "../../redis/plans/data-plan.js";
import type { Operation, SetOperation } from "../../values/operation.js";
import type { Part, ProgramPlan } from "./plan.js";

type OverwritingPlan = WritePlan | WriteManyPlan;

const NO_TRACES: ProgramResult["traces"] = [];

function planOf(part: Part): OverwritingPlan | null {
  if (!("plan" in part)) return null;
  const { plan } = part;
  if (plan.kind === "write") return isOverwrite(plan.operation) ? plan : null;
  return plan.kind === "write-many" && plan.operations.every(isOverwrite) ? plan : null;
}

export function onlyOverwrites({ parts, watches, versioned, counted }: ProgramPlan): boolean {
  return watches.length + versioned.length + counted.length === 0 && parts.every((part) => planOf(part) !== null);
}

/** For programs that only overwrite. */
export function overwritesOf(
  programs: readonly ProgramPlan[],
  replyTo: (plan: OverwritingPlan) => CommandReply,
): Overwrites<readonly ProgramResult[]> {
  const keys: Key[] = [];
  const steps: SetOperation[] = [];
  const add = (key: Key, operation: Operation | undefined): void => {
    assert(operation !== undefined && isOverwrite(operation), "each key is overwritten");
    keys.push(key);
    steps.push(operation);
  };
  const result = programs.map(({ parts }): ProgramResult => {
    let replyBytes = 0;
    const replies = parts.map((part) => {
      const plan = planOf(part);
      assert(plan !== null, "each part overwrites");
      if (plan.kind === "write") add(plan.key, plan.operation);
      else plan.keys.forEach((key, at) => add(key, plan.operations[at]));
      const reply = replyTo(plan);
      replyBytes += (typeof reply === "string" ? reply : reply.error).length;
      return reply;
    });
    return { replies, blocked: null, traces: NO_TRACES, replyBytes, hits: 0 };
  });
  return { keys, steps, result };
}
