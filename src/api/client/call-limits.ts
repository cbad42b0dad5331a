/** Refuses a call that is certainly beyond the limits of the nodes. A node would need so long to refuse it that it seems dead. */
import type { Key } from "../../base/key.ts";
import { type CallLimits, tooManyBytes, tooManyKeys } from "../../executor/limits.ts";
import { keysOf, type RequestName } from "../calls/rules.ts";
import { thrownError } from "../errors.ts";

export interface Request {
  readonly name: RequestName;
  readonly values: readonly unknown[];
  /** Its length on the wire. */
  readonly bytes: number;
}

/** Throws a PlogError (TOO_LARGE), or the error of a wrong operation. */
export function checkCallLimits({ name, values, bytes }: Request, limits: CallLimits, maxValueBytes: number): void {
  const [items] = values;
  if ((name !== "batch" && name !== "getMany") || !Array.isArray(items)) return;
  const mostBytes = Math.max(limits.bytes, maxValueBytes);
  if (items.length <= limits.keys && bytes <= mostBytes) return;
  const doubt = name === "batch" ? "not-applied" : undefined;
  const keys = keysOf(name, values);
  if (new Set(keys).size > limits.keys) throw thrownError(tooManyKeys(limits), doubt);
  if (name !== "batch") return;
  const puts = lastPuts(items, keys);
  if (puts.values().reduce((sum, length) => sum + length, 0) > mostBytes)
    throw thrownError(tooManyBytes(limits), doubt);
}

/** The lengths of the values that stay. What other operations write depends on the old value. */
function lastPuts(
  operations: readonly { readonly type?: unknown; readonly value?: unknown }[],
  keys: readonly Key[],
): Map<Key, number> {
  const puts = new Map<Key, number>();
  for (const [at, key] of keys.entries()) {
    const { type, value } = operations[at] ?? {};
    if (type !== "put") puts.delete(key);
    else puts.set(key, typeof value === "string" || value instanceof Uint8Array ? Buffer.byteLength(value) : 0);
  }
  return puts;
}
