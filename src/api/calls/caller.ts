/** What every public call passes: the check of surplus arguments, the naming of its error, its signal, and tracing. */
import { tracingChannel } from "node:diagnostics_channel";
import { types } from "node:util";
import { packedCopy } from "../../buffers/kept-buffers.ts";
import type { Key } from "../../base/key.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { type ArgumentCounts, refuseSurplusArguments, takenArguments } from "../../callers/no-options.ts";
import { namedError } from "../errors.ts";
import { MAX_KEY_BYTES } from "./arguments.ts";
import type { Ask, RunRequests } from "./backend.ts";
import { readWithSignal } from "./signals.ts";

/** What the subscribers of `tracingChannel("plogdb")` get for each call. */
export interface CallTrace {
  /** Such as "get", "hash.set" or "transaction". "transaction.run" is one run of its function, and "watch" the wait for one state. */
  readonly operation: string;
  /** Undefined: the call has no key, or several. */
  readonly key: Bytes | undefined;
  /** For a run of a transaction, and for the calls in it: its number, from 1. */
  readonly run?: number;
}

/** The program itself, or one run of a transaction. */
export interface Caller {
  readonly ask: Ask<RunRequests>;
  /** `run` never throws, but rejects. */
  call<Result>(operation: string, key: Bytes | undefined, run: () => Promise<Result>): Promise<Result>;
  /** Only a run has it: `call` without a span, for a call that makes another one. */
  track?: Caller["call"];
  /** See `PrefixWatches.note`. */
  shown(key: Key, version?: number): void;
  /** Throws a PlogError if the run has ended. */
  checkOpen?(): void;
}

const channel = tracingChannel("plogdb");

export function isTraced(): boolean {
  return channel.hasSubscribers;
}

export function traced<Result>(trace: CallTrace, run: () => Promise<Result>): Promise<Result> {
  return channel.hasSubscribers ? channel.tracePromise(run, trace) : run();
}

export function tracedCall<Result>(
  operation: string,
  key: Bytes | undefined,
  run: () => Promise<Result>,
  runNumber?: number,
): Promise<Result> {
  const named = (error: unknown): never => {
    throw namedError(error, operation, key);
  };
  if (!channel.hasSubscribers) return run().catch(named);
  const trace: CallTrace = runNumber === undefined ? { operation, key } : { operation, key, run: runNumber };
  return channel.tracePromise(() => run().catch(named), trace);
}

/** The calls whose last argument can have a `signal`, apart from those on structures. */
const READS: ReadonlySet<string> = new Set([
  ...["get", "getWithVersion", "getMany", "has", "type", "version", "token", "expiresAt", "usage", "status"],
  ...["logs.read", "logs.info", "logs.snapshot"],
]);

type Method = (this: unknown, ...values: unknown[]) => Promise<unknown>;

/** Like `refuseSurplusArguments`. Each async method also becomes a call of its caller, on the key that is its first argument. */
export function asCalls<T extends object, Inherited = object>(
  prototype: T,
  callerOf: (self: T) => Pick<Caller, "call">,
  counts: ArgumentCounts<Omit<T, keyof Inherited>>,
  group = "",
): void {
  for (const [name, count] of Object.entries<number>(counts)) {
    const method = Reflect.get(prototype, name) as Method; // the type of `counts` admits only methods
    if (!types.isAsyncFunction(method)) {
      refuseSurplusArguments<object>(prototype, { [name]: count });
      continue;
    }
    const operation = group + name;
    const isRead = READS.has(operation);
    const call = function (this: T, ...values: unknown[]): Promise<unknown> {
      const run = (given: unknown[]): Promise<unknown> =>
        withArguments(name, given, count, (taken) => method.apply(this, taken));
      return callerOf(this).call(operation, keyAmong(values), () =>
        isRead ? readWithSignal(values, run) : run(values),
      );
    };
    Reflect.set(
      prototype,
      name,
      Object.defineProperties(call, { name: { value: name }, length: { value: method.length } }),
    );
  }
}

/** Rejects if there are surplus arguments. */
export function withArguments<Result>(
  name: string,
  values: unknown[],
  count: number,
  run: (taken: unknown[]) => Promise<Result>,
): Promise<Result> {
  try {
    return run(takenArguments(name, values, count));
  } catch (error) {
    if (error instanceof TypeError) return Promise.reject(error);
    throw error;
  }
}

/** Bytes are copied, because their owner may change them before the call ends. */
function keyAmong([first]: readonly unknown[]): Bytes | undefined {
  if (typeof first === "string") return first;
  return first instanceof Uint8Array && first.length <= MAX_KEY_BYTES ? packedCopy(first) : undefined;
}
