/** Admission for callers that use promises. */
import type { Admission } from "./admission.js";

const FAILURES: ReadonlySet<unknown> = new Set(["refused", "not-applied", "unknown"]);

/** Calls `run` at once, not in a later microtask, so that calls on one key keep their order. It counts until it has ended. */
export async function runCounted<T>(admission: Admission, bytes: number, run: () => Promise<T>): Promise<T> {
  admission.begin();
  admission.addBytes(bytes);
  try {
    const result = await run();
    if (!FAILURES.has((result as { status?: unknown } | null | undefined)?.status)) admission.onServed();
    return result;
  } finally {
    admission.end();
    admission.removeBytes(bytes);
  }
}

/** Calls `begin` when the node can take an operation with `bytes` of values. Null: this did not happen in time. */
export function inTurn<T>(admission: Admission, bytes: number, begin: () => Promise<T>): Promise<T | null> {
  return new Promise((resolve) => {
    const waiter = { onAdmitted: () => resolve(begin()), expire: () => resolve(null) };
    if (admission.admits(waiter, bytes)) waiter.onAdmitted();
  });
}

export function runAdmitted<T>(admission: Admission, bytes: number, run: () => Promise<T>): Promise<T | null> {
  return inTurn(admission, bytes, () => runCounted(admission, bytes, run));
}
