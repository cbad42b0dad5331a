/** What every public call passes: the check of surplus arguments, the naming of its error, and tracing. */
import { tracingChannel } from "node:diagnostics_channel";
import { types } from "node:util";
import { packedCopy } from "../../buffers/kept-buffers.ts";
import type { Key } from "../../base/key.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { type ArgumentCounts, refuseSurplusArguments, takenArguments } from "../../callers/no-options.ts";
import { namedError } from "../errors.ts";
import { MAX_KEY_BYTES } from "../node/arguments.ts";
import type { Ask, KeyRequests } from "./backend.ts";

/** What the subscribers of `tracingChannel("plogdb")` get for each call. */
export interface CallTrace {
  /** Such as "get", "hash.set" or "transaction". */
  readonly operation: string;
  /** Undefined: the call has no key, or several. */
  readonly key: Bytes | undefined;
}

/** The program itself, or one run of a transaction. */
export interface Caller {
  readonly ask: Ask<KeyRequests>;
  /** `run` never throws, but rejects. */
  call<Result>(operation: string, key: Bytes | undefined, run: () => Promise<Result>): Promise<Result>;
  /** See `PrefixWatches.note`. */
  shown(key: Key, version?: number): void;
  /** Throws a PlogError if the run has ended. */
  checkOpen?(): void;
}

const channel = tracingChannel("plogdb");

export function tracedCall<Result>(
  operation: string,
  key: Bytes | undefined,
  run: () => Promise<Result>,
): Promise<Result> {
  const named = (error: unknown): never => {
    throw namedError(error, operation, key);
  };
  if (!channel.hasSubscribers) return run().catch(named);
  const trace: CallTrace = { operation, key };
  return channel.tracePromise(() => run().catch(named), trace);
}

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
    const call = function (this: T, ...values: unknown[]): Promise<unknown> {
      return callerOf(this).call(operation, keyAmong(values), () =>
        withArguments(name, values, count, (taken) => method.apply(this, taken)),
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
