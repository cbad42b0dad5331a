/** The bounds of calls and batches. docs/internals/executor.md says what happens beyond each. */
import { LimitError } from "../values/errors.ts";

const MIB = 1024 * 1024;

export interface CallLimits {
  readonly keys: number;
  /** Of the values and pages that a call loads, and of those that it writes. The names of its keys may have a quarter. */
  readonly bytes: number;
}

/** The defaults of the settings. */
export const MAX_CALL_KEYS = 1_000_000;
export const MAX_CALL_BYTES = 256 * MIB;
export const DEFAULT_CALL_LIMITS: CallLimits = { keys: MAX_CALL_KEYS, bytes: MAX_CALL_BYTES };

export function callLimitsOf(limits?: { readonly maxCallKeys?: number; readonly maxCallBytes?: number }): CallLimits {
  return { keys: limits?.maxCallKeys ?? MAX_CALL_KEYS, bytes: limits?.maxCallBytes ?? MAX_CALL_BYTES };
}

/** A run begins no further call beyond this number of keys. */
export const MAX_RUN_KEYS = 8192;
/** A batch takes no further call beyond this size of its arguments or results. */
export const MAX_BATCH_BYTES = 4 * MIB;
export const MAX_WAITING_CALLS = 10_000;

export function tooManyKeys({ keys } = DEFAULT_CALL_LIMITS): LimitError {
  return new LimitError(`a command, transaction or script may use at most ${keys} keys (limits.maxCallKeys)`);
}

/** A changed key takes about three times the memory of one that is only read. */
export function maxChangedKeys({ keys }: CallLimits): number {
  return Math.max(2 ** 18, Math.floor(keys / 4));
}

export function tooManyChanges(limits: CallLimits): LimitError {
  return new LimitError(
    `a transaction or script may change at most ${maxChangedKeys(limits)} keys (about a quarter of limits.maxCallKeys)`,
  );
}

export function tooManyNames({ bytes }: CallLimits): LimitError {
  return new LimitError(
    `the keys of a command, transaction or script may have at most ${bytes / 4 / MIB} MiB (a quarter of limits.maxCallSize)`,
  );
}

export function tooManyBytes({ bytes } = DEFAULT_CALL_LIMITS): LimitError {
  return new LimitError(
    `a command, transaction or script may read or write at most ${bytes / MIB} MiB (limits.maxCallSize); ` +
      "work in parts, with HSCAN, SSCAN, ZSCAN, or a shorter LRANGE or XRANGE",
  );
}
