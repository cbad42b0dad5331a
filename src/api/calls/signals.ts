/** Ends calls by signals. That of a read ends only the wait of its caller: a read has no effect, so its node needs no notice. */
import { isOptions } from "../../config/known-options.ts";
import { ownError } from "../errors.ts";
import { signalOf } from "./arguments.ts";

export interface ReadOptions {
  /** Rejects the call at once, with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** In `keys.map(read)`, a read of one key gets an index in place of its options. It ignores that. */
export type ReadArgument = ReadOptions | number;

/** A signal searches its listeners for each new one, so all calls on it share one. */
const listeners = new WeakMap<AbortSignal, { readonly all: Set<() => void>; readonly callAll: () => void }>();

/** Returns the function that removes the listener. */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const { all, callAll } = listeners.getOrInsertComputed(signal, () => {
    const all = new Set<() => void>();
    return { all, callAll: () => all.forEach((one) => one()) };
  });
  if (all.size === 0) signal.addEventListener("abort", callAll);
  all.add(listener);
  return () => {
    if (all.delete(listener) && all.size === 0) signal.removeEventListener("abort", callAll);
  };
}

/** Aborts the result when one of the signals is aborted. Aborting the result removes its listeners from them. */
export function abortedBy(...signals: readonly (AbortSignal | undefined)[]): AbortController {
  const result = new AbortController();
  for (const signal of signals) {
    if (signal === undefined || result.signal.aborted) continue;
    const abort = (): void => result.abort(signal.reason);
    if (signal.aborted) abort();
    else result.signal.addEventListener("abort", onAbort(signal, abort));
  }
  return result;
}

/** The reason reaches the caller unchanged, also if it is a PlogError, as that of a lock is. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) ownError(signal.reason);
}

/** With `mayEnd`, an abort counts only if that returns true at its moment. */
export function unlessAborted<Result>(
  signal: AbortSignal | undefined,
  run: () => Promise<Result>,
  mayEnd = (): boolean => true,
): Promise<Result> {
  return signal === undefined ? run() : race(signal, run, mayEnd);
}

async function race<Result>(signal: AbortSignal, run: () => Promise<Result>, mayEnd: () => boolean): Promise<Result> {
  throwIfAborted(signal);
  const { promise: aborted, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
  const unlisten = onAbort(signal, () => {
    if (mayEnd()) resolve();
  });
  try {
    return await Promise.race([aborted.then(() => ownError(signal.reason)), run()]);
  } finally {
    unlisten();
  }
}

/** Runs a read without the `signal` of its last argument. If that has no other option, the read does not get it. */
export function readWithSignal<Result>(
  values: unknown[],
  read: (values: unknown[]) => Promise<Result>,
): Promise<Result> {
  const last = values.at(-1);
  if (typeof last !== "object" || last === null || !("signal" in last) || !isOptions(last)) return read(values);
  return Promise.try(() => {
    const others: Record<string, unknown> = {};
    for (const name in last) if (name !== "signal") others[name] = Reflect.get(last, name);
    const rest = Object.keys(others).length === 0 ? values.slice(0, -1) : values.with(-1, others);
    return unlessAborted(signalOf(last.signal), () => read(rest));
  });
}
