/**
 * Limits on the work of one command. A run has its whole job in memory, so a command checks the size before it
 * begins. Tasks have no such limits. `instead` completes the advice "use ...".
 */
import { LimitError } from "../../values/errors.ts";

/** Elements that a command returns, sorts or combines. */
const MAX_ELEMENTS = 2 ** 20;
/** Elements that it makes pending in a stream. Each takes several times as long as a read. */
const MAX_CHANGES = 2 ** 18;
const MAX_MIB = 64;

export const SMALLER_COUNT = "a smaller count";

function tooMuch(work: string, instead: string): LimitError {
  return new LimitError(`the command would ${work}; use ${instead}`);
}

export function checkElements(count: number, instead: string): void {
  if (count > MAX_ELEMENTS) throw tooMuch(`process more than ${MAX_ELEMENTS} elements`, instead);
}

export function checkChanges(count: number, instead: string): void {
  if (count > MAX_CHANGES) throw tooMuch(`store or remove more than ${MAX_CHANGES} elements`, instead);
}

/** For commands that can use the same stored bytes many times. The executor limits only the bytes that they load. */
export function checkBytes(parts: readonly ({ readonly length: number } | undefined)[], instead: string): void {
  const spend = byteBudget(instead);
  for (const part of parts) spend(part?.length ?? 0);
}

/** The same for a job whose size shows step by step. The returned function takes the bytes of the next step. */
export function byteBudget(instead: string): (bytes: number) => void {
  let left = MAX_MIB * 2 ** 20;
  return (bytes) => {
    left -= bytes;
    if (left < 0) throw tooMuch(`process more than ${MAX_MIB} MiB`, instead);
  };
}
