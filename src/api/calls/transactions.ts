/**
 * The caller's side of a transaction. It runs the function as often as the backend asks, and lets a run commit only if none of its
 * calls has failed unnoticed. It also ends a transaction whose function conflicts with itself.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { Bytes } from "../../callers/bytes.ts";
import type { NameSpan } from "../../replica/group-names.ts";
import { nextTurn } from "../../services/common/timers.ts";
import { describeCall, namedError, ownError, shownName } from "../errors.ts";
import { invalid } from "./arguments.ts";
import { NodeTransaction } from "./transaction.ts";
import type { Ask, Backend, Committed, RunRequests, RunBody } from "./backend.ts";
import { type Caller, isTraced, traced, tracedCall } from "./caller.ts";
import { keysOf, type RequestName, ruleOf } from "./rules.ts";
import { throwIfAborted, unlessAborted } from "./signals.ts";

export type Body<Result> = (transaction: NodeTransaction) => Promise<Result> | Result;

/** Following the async context slows all promises of the process. Turns make a third run rare (C58). */
const FIRST_WATCHED_RUN = 3;
const MOST_SPOILED_RUNS = 8;

/** Has the keys that the function of a watched run writes outside of its transaction. */
const outsideWrites = new AsyncLocalStorage<Set<Key>>();
let watchedRuns = 0;

/** For each request of the program itself. */
export function noteOutside(name: RequestName, values: readonly unknown[]): void {
  if (watchedRuns > 0) note(outsideWrites.getStore(), name, values);
}

function note(written: Set<Key> | undefined, name: RequestName, values: readonly unknown[]): void {
  try {
    if (written !== undefined && ruleOf(name).writes(values)) for (const key of keysOf(name, values)) written.add(key);
  } catch {
    // The request is wrong, so it writes nothing, and its answer says why.
  }
}

export async function runTransaction<Result>(
  backend: Backend,
  body: Body<Result>,
  timeoutMs: number | undefined,
  signal: AbortSignal | undefined,
): Promise<Committed<Result>> {
  const outer = watchedRuns > 0 ? outsideWrites.getStore() : undefined;
  let runs = 0;
  let mistake: PlogError | null = null;
  const runOnce = async (ask: Ask<RunRequests>): Promise<Result> => {
    if (mistake !== null && runs >= MOST_SPOILED_RUNS) throw mistake;
    const run = new Run(backend, ask, outer, ++runs);
    const end = (): Promise<Result> =>
      traced({ operation: "transaction.run", key: undefined, run: runs }, () => run.end(body, signal));
    if (runs < FIRST_WATCHED_RUN) return end();
    const written = new Set<Key>();
    watchedRuns++;
    try {
      return await outsideWrites.run(written, end);
    } finally {
      if (--watchedRuns === 0) outsideWrites.disable();
      const key = written.values().find((one) => run.hasUsed(one));
      mistake = key === undefined ? null : selfConflict(key, runs);
    }
  };
  const begin = (run: RunBody<Result>): Promise<Committed<Result>> =>
    backend.transaction(run, { timeoutMs, signal }).catch((error: unknown) => {
      if (!(error instanceof PlogError && error.retryable)) throw error;
      throwIfAborted(signal);
      throw mistake ?? error;
    });
  return signal === undefined ? begin(runOnce) : untilCommit(signal, runOnce, begin);
}

/** An abort rejects at once, unless the last run has returned and may be committing: then the backend decides. No run returns after an abort. */
function untilCommit<Result>(
  signal: AbortSignal,
  runOnce: (ask: Ask<RunRequests>) => Promise<Result>,
  begin: (run: RunBody<Result>) => Promise<Committed<Result>>,
): Promise<Committed<Result>> {
  let mayCommit = false;
  const run: RunBody<Result> = async (ask) => {
    mayCommit = false;
    const result = await runOnce(ask);
    throwIfAborted(signal);
    mayCommit = true;
    return result;
  };
  return unlessAborted(
    signal,
    () => begin(run),
    () => !mayCommit,
  );
}

/** A repetition would apply the writes outside of the transaction again. */
class SelfConflict extends PlogError {
  override get retryable(): boolean {
    return false;
  }
}

function selfConflict(key: Key, runs: number): PlogError {
  const [operation, name] = ["transaction", shownName(key)];
  const text =
    `the function of the ${describeCall(operation, name)} also changes this key through the node or a second transaction, ` +
    `and not through \`tx\`. So it conflicts with itself. It has run ${runs} times, and those writes were applied each time`;
  return Object.assign(new SelfConflict("BUSY", text, "not-applied"), { operation, key: name });
}

interface Outcome {
  /** The function has given it a handler for errors, as `await` does. */
  isHandled: boolean;
}

interface Failure {
  readonly error: unknown;
  readonly outcome: Outcome;
}

interface CallEnds {
  onEnded(failure?: Failure): void;
}

/** The result of a call in a transaction. It knows whether its error can reach the function. */
class CallPromise<T> extends Promise<T> {
  #outcome: Outcome = { isHandled: false };

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  /** `run` learns of the end first. The rejection is no unhandled one, because the transaction reports it. */
  static of<T>(
    result: Promise<T>,
    outcome: Outcome,
    run: CallEnds,
    named: (error: unknown) => unknown,
  ): CallPromise<T> {
    const promise = new CallPromise<T>((resolve, reject) => {
      const onValue = (value: T): void => {
        run.onEnded();
        resolve(value);
      };
      const onError = (cause: unknown): void => {
        const error = named(cause);
        run.onEnded({ error, outcome });
        void Promise.prototype.then.call(promise, undefined, () => undefined);
        reject(error);
      };
      result.then(onValue, onError);
    });
    promise.#outcome = outcome;
    return promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<Fulfilled = T, Rejected = never>(
    onFulfilled?: ((value: T) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.#outcome.isHandled ||= typeof onRejected === "function";
    return this.#passOn(super.then(onFulfilled, onRejected));
  }

  override finally(onFinally?: (() => void) | null): Promise<T> {
    return this.#passOn(super.then((value) => value).finally(onFinally));
  }

  /** The error of the call continues in `next`. Errors of the function's own handlers stay its own. */
  #passOn<Next>(next: Promise<Next>): Promise<Next> {
    if (this.#outcome.isHandled) return next;
    const derived = new CallPromise<Next>((resolve, reject) => void next.then(resolve, reject));
    derived.#outcome = this.#outcome;
    void super.then(undefined, () => void Promise.prototype.then.call(derived, undefined, () => undefined));
    return derived;
  }
}

class Run implements Caller, CallEnds {
  readonly #backend: Backend;
  readonly #ask: Ask<RunRequests>;
  readonly #outer: Set<Key> | undefined;
  readonly #number: number;
  /** Only a watched run fills these two. */
  readonly #keys = new Set<Key>();
  readonly #spans: NameSpan[] = [];
  /** The number of calls that have not ended. */
  #pending = 0;
  #onIdle: (() => void) | null = null;
  readonly #failures: Failure[] = [];
  #state: "running" | "returned" | "over" = "running";

  constructor(backend: Backend, ask: Ask<RunRequests>, outer: Set<Key> | undefined, number: number) {
    this.#number = number;
    this.#backend = backend;
    this.#ask = ask;
    this.#outer = outer;
  }

  readonly ask: Ask<RunRequests> = (name, ...values) => {
    if (this.#state === "over") return Promise.reject(invalid("the transaction has ended"));
    if (watchedRuns > 0) {
      for (const [, on] of name === "batch" ? [] : ruleOf(name).needs(values)) {
        if (typeof on === "string") this.#keys.add(on);
        else if (on !== null) this.#spans.push(on);
      }
      note(this.#outer, name, values);
    }
    return this.#ask(name, ...values);
  };

  call<Result>(operation: string, key: Bytes | undefined, run: () => Promise<Result>): Promise<Result> {
    return this.track(operation, key, isTraced() ? () => tracedCall(operation, key, run, this.#number) : run);
  }

  track<Result>(operation: string, key: Bytes | undefined, run: () => Promise<Result>): Promise<Result> {
    const named = (error: unknown): unknown => namedError(error, operation, key);
    if (this.#state === "over")
      return run().catch((error: unknown) => {
        throw named(error);
      });
    const result = run();
    this.#pending++;
    return CallPromise.of(result, { isHandled: false }, this, named);
  }

  hasUsed(key: Key): boolean {
    return this.#keys.has(key) || this.#spans.some(({ low, high }) => low <= key && key < high);
  }

  onEnded(failure?: Failure): void {
    // The result of the function cannot depend on an error that comes after it.
    if (failure !== undefined)
      this.#failures.push(this.#state === "running" ? failure : { ...failure, outcome: { isHandled: false } });
    if (--this.#pending === 0) this.#onIdle?.();
  }

  checkOpen(): void {
    if (this.#state === "over") throw invalid("the transaction has ended");
  }

  shown(): void {
    // The commit reports the keys of the run that counts.
  }

  async end<Result>(body: Body<Result>, signal: AbortSignal | undefined): Promise<Result> {
    try {
      const begin = (): Promise<Result> | Result => body(new NodeTransaction(this));
      const result = await (signal === undefined ? begin() : unlessAborted(signal, () => Promise.try(begin)));
      this.#state = "returned";
      // Calls that the function has not awaited belong to the transaction too, and so do those that follow from them.
      while (this.#pending > 0) {
        await new Promise<void>((resolve) => (this.#onIdle = resolve));
        await nextTurn(this.#backend.clock);
      }
      const unnoticed = this.#failures.find(({ outcome }) => !outcome.isHandled);
      if (unnoticed !== undefined) throw unnoticed.error;
      return result;
    } catch (error) {
      return ownError(error);
    } finally {
      this.#state = "over";
    }
  }
}
