/** Admission for callers that use promises. */
import type { Admission } from "./admission.ts";

const FAILURES: ReadonlySet<unknown> = new Set(["refused", "not-applied", "unknown"]);

/** Learns the end of a call, before its caller does. Null: it has succeeded. */
export type OnEnded = (failure: { readonly error: unknown } | null) => void;

/** Calls `run` at once, not in a later microtask, so that calls on one key keep their order. It counts until it has ended. */
export function runCounted<T>(
  admission: Admission,
  bytes: number,
  run: () => Promise<T>,
  onEnded?: OnEnded,
): Promise<T> {
  const end: OnEnded = (failure) => {
    admission.end();
    admission.removeBytes(bytes);
    onEnded?.(failure);
  };
  admission.begin();
  admission.addBytes(bytes);
  const call = begun(run);
  call.then(
    (result) => {
      if (!FAILURES.has((result as { status?: unknown } | null | undefined)?.status)) admission.onServed();
      end(null);
    },
    (error: unknown) => end({ error }),
  );
  return call;
}

/** It never throws, but rejects. */
function begun<T>(run: () => Promise<T>): Promise<T> {
  try {
    return run();
  } catch (error) {
    return new Promise(() => {
      throw error;
    });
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
