/** The bounds of calls and batches. docs/internals/executor.md says what happens beyond each. */
import { LimitError } from "../values/errors.js";

const MIB = 1024 * 1024;

export const MAX_CALL_KEYS = 16_384;
/** Of the values and pages that a call loads, and of those that it writes. */
export const MAX_CALL_BYTES = 64 * MIB;
export const MAX_BATCH_CALLS = 256;
/** A batch takes no further call beyond these, for its keys and for its arguments or results. */
export const MAX_BATCH_KEYS = 1024;
export const MAX_BATCH_BYTES = 4 * MIB;
export const MAX_WAITING_CALLS = 10_000;

export function tooManyKeys(): LimitError {
  return new LimitError(`a command, transaction or script may use at most ${MAX_CALL_KEYS} keys`);
}

export function tooManyBytes(): LimitError {
  return new LimitError(
    `a command, transaction or script may read or write at most ${MAX_CALL_BYTES / MIB} MiB; ` +
      "work in parts, with HSCAN, SSCAN, ZSCAN, or a shorter LRANGE or XRANGE",
  );
}
