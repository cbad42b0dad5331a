/** Admission for callers that use promises. */
import type { Admission } from "./admission.js";

const FAILURES: ReadonlySet<unknown> = new Set(["refused", "not-applied", "unknown"]);

/** Calls `run` when the node can take an operation with `bytes` of values. Null: this did not happen in time. */
export function runAdmitted<T>(admission: Admission, bytes: number, run: () => Promise<T>): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const end = (): void => {
      admission.end();
      admission.removeBytes(bytes);
    };
    // `run` is called synchronously, not in a later microtask, so that calls on one key keep their order.
    const begin = (): void => {
      admission.begin();
      admission.addBytes(bytes);
      run().finally(end).then(onResult, reject);
    };
    const onResult = (result: T): void => {
      if (!FAILURES.has((result as { status?: unknown } | null | undefined)?.status)) admission.onServed();
      resolve(result);
    };
    const expire = (): void => resolve(null);
    const waiter = { onAdmitted: begin, expire };
    if (admission.admits(waiter, bytes)) begin();
  });
}
