/** The limit on the operations of a batch. A node applies them in one turn of its event loop, and serves nobody else meanwhile. */
import { PlogError } from "../../base/plog-error.ts";

type Operation = { readonly type?: unknown } | null;

/** Either number takes about half a second of CPU time. */
export const MOST_OPERATIONS = 100_000;
export const MOST_PART_OPERATIONS = 16_384;

const ON_WHOLE_KEYS: readonly unknown[] = ["check", "put", "delete"];

/** Throws a PlogError (TOO_LARGE). */
export function checkBatchSize(operations: readonly Operation[]): void {
  if (operations.length <= MOST_PART_OPERATIONS) return;
  if (operations.length <= MOST_OPERATIONS && operations.filter(isOnPart).length <= MOST_PART_OPERATIONS) return;
  const text =
    `a batch has at most ${MOST_OPERATIONS} operations, and at most ${MOST_PART_OPERATIONS} of them ` +
    "of other types than check, put and delete; nothing was changed. Use several batches";
  throw new PlogError("TOO_LARGE", text, "not-applied");
}

/** The operations are not checked yet, so one can be null. */
function isOnPart(operation: Operation): boolean {
  return !ON_WHOLE_KEYS.includes(operation?.type);
}
