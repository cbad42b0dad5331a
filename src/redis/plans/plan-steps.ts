/**
 * Converts the plan of a command in a transaction or script to steps on its key. Also writes the command's reply from
 * the answers to these steps. So a command means the same alone, in a transaction and in a script.
 */
import { assert } from "../../base/assert.js";
import type { ReadOutcome, Step, WriteOutcome } from "../../values/operation.js";
import type { StepAnswer } from "../../values/steps.js";
import type { ReplyWriter } from "../resp/reply-writer.js";
import type { ReadManyPlan, WriteManyPlan, DataFacts, StepPlan } from "./data-plan.js";
import { ManyKeys } from "./many-keys.js";
import { LOST_READ, LOST_WRITE } from "./replies.js";
import { NO_FIELDS } from "../../values/transaction-fields.js";

export function stepsOf(plan: StepPlan): readonly Step[] {
  switch (plan.kind) {
    case "read":
      return [{ kind: "read" }];
    case "read-many":
      return plan.keys.map(() => ({ kind: "read" }));
    case "write":
      return [asStep(plan.operation)];
    case "write-many":
      return plan.operations.map(asStep);
  }
}

function asStep(operation: WriteManyPlan["operations"][number]): Step {
  assert(operation.kind !== "steps" && operation.kind !== "expire-due", "a queued command is a step");
  return operation;
}

/** Writes the reply of a plan that consists of steps. */
export function renderSteps(
  out: ReplyWriter,
  plan: StepPlan,
  answers: readonly StepAnswer[],
  position: number,
  facts: DataFacts,
): void {
  switch (plan.kind) {
    case "read":
      plan.render(out, readOutcome(answers[0], position), facts);
      return;
    case "write":
      plan.render(out, writeOutcome(answers[0], position), facts);
      return;
    case "read-many":
    case "write-many":
      plan.render(out, manyOutcome(plan, answers, position), facts);
  }
}

// An answer of the wrong kind may come from a peer, so nothing is asserted.

function readOutcome(answer: StepAnswer | undefined, position: number): ReadOutcome {
  if (answer?.kind !== "read") return LOST_READ;
  const { exists: found, kind, value, version, expiryMs } = answer.live;
  return { status: "ok", found, kind, value, version, expiryMs, position, stamp: version, transactions: NO_FIELDS };
}

function writeOutcome(answer: StepAnswer | undefined, position: number): WriteOutcome {
  if (answer?.kind !== "write") return LOST_WRITE;
  const { refusal: reason, result, version } = answer;
  if (reason === null) return { status: "ok", position, version, result };
  return { status: "failed", reason, version, result };
}

function manyOutcome(plan: ReadManyPlan | WriteManyPlan, answers: readonly StepAnswer[], position: number): ManyKeys {
  const many = new ManyKeys(plan.keys, plan.kind === "write-many" ? plan.operations : null);
  answers.forEach((answer, at) => {
    if (plan.kind === "write-many") many.addWrite(writeOutcome(answer, position));
    else many.addRead(at, readOutcome(answer, position));
  });
  return many;
}
