/**
 * Converts the plan of a command in a transaction or script to steps on its key. Also writes the command's reply from
 * the answers to these steps. So a command means the same alone, in a transaction and in a script.
 */
import { assert } from "../../base/assert.ts";
import type { Step } from "../../values/operation.ts";
import { readOutcomeOf, type StepAnswer, writeOutcomeOf } from "../../values/steps.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import type { ReadManyPlan, WriteManyPlan, DataFacts, StepPlan } from "./data-plan.ts";
import { ManyKeys } from "./many-keys.ts";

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

export function asStep(operation: WriteManyPlan["operations"][number]): Step {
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
      plan.render(out, readOutcomeOf(answers[0], position), facts);
      return;
    case "write":
      plan.render(out, writeOutcomeOf(answers[0], position), facts);
      return;
    case "read-many":
    case "write-many":
      plan.render(out, manyOutcome(plan, answers, position), facts);
  }
}

function manyOutcome(plan: ReadManyPlan | WriteManyPlan, answers: readonly StepAnswer[], position: number): ManyKeys {
  const many = new ManyKeys(plan.keys);
  answers.forEach((answer, at) => {
    if (plan.kind === "write-many") many.addWrite(writeOutcomeOf(answer, position));
    else many.addRead(at, readOutcomeOf(answer, position));
  });
  return many;
}
