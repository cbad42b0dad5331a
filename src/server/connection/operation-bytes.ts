/** Sizes of operations on their way to the node. */
import type { Operation } from "../../values/operation.ts";
import type { Plan } from "../calls/plan.ts";

/** Bytes of the values in an operation, including those of its condition. */
export function valueBytes(operation: Operation): number {
  let bytes = "value" in operation ? operation.value.length : 0;
  if ("condition" in operation && "value" in operation.condition) bytes += operation.condition.value.length;
  if (operation.kind !== "steps") return bytes;
  for (const step of operation.steps) if (step.kind !== "read") bytes += valueBytes(step);
  return bytes;
}

export function bytesOfPlan(plan: Plan): number {
  if (plan.kind === "write") return valueBytes(plan.operation);
  return plan.kind === "write-many" ? plan.operations.reduce((sum, operation) => sum + valueBytes(operation), 0) : 0;
}
