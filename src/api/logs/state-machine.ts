/** Connects an application, whose functions return promises, and a node with a Follower, which uses callbacks. */
import { followerCalls } from "./answers.ts";
import { isUtf8 } from "node:buffer";
import { clientBytes, type Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { OptionNames } from "../../config/known-options.ts";
import type { CallFailure } from "../../executor/call.ts";
import type { Database } from "../../executor/logs/delivery.ts";
import { Follower, type FollowerParts } from "../../executor/logs/follower.ts";
import { type Done, type LogPosition, ok } from "../../executor/logs/log-calls.ts";
import { WrongKind } from "../../values/errors.ts";
import { callError } from "../errors.ts";
import { checkOptions } from "../calls/arguments.ts";
import { abortedBy } from "../calls/signals.ts";
import { bufferOf, entityOf, keyOf, snapshotOf, wholeOf } from "../calls/logs/arguments.ts";
import { type LogHost, resultOf } from "./host.ts";
import type { AppliedIndex, StateMachine, StateMachineOptions } from "../calls/logs/types.ts";
import { RANKS } from "../../values/key-lists.ts";
import { queueMicrotask } from "../../storage/real-timers.ts";
import { callersContext, copied } from "../../callers/context.ts";

const NAMES: OptionNames<StateMachineOptions> = {
  prefix: true,
  appliedIndex: true,
  apply: true,
  snapshot: true,
  restore: true,
  onError: true,
  checkpointEvery: true,
  entriesPerSecond: true,
  logsPerSecond: true,
  rescanMs: true,
};

const DAY_MS = 86_400_000;

/** With "one", `options.prefix` is the whole name of the only log. */
export function startMachine(host: LogHost, options: StateMachineOptions, logs: "one" | "all"): StateMachine {
  checkOptions("stateMachine", options, NAMES);
  checkFunctions(options);
  const prefix = keyOf(host.prefix, options.prefix, "prefix");
  const pace = {
    checkpointEvery: wholeOf("checkpointEvery", options.checkpointEvery ?? 10_000, 1),
    entriesPerSecond: wholeOf("entriesPerSecond", options.entriesPerSecond ?? 100_000, 1),
    logsPerSecond: wholeOf("logsPerSecond", options.logsPerSecond ?? 1000, 1),
    rescanMs: wholeOf("rescanMs", options.rescanMs ?? 5000, 1, DAY_MS),
  };
  host.closed.throwIfAborted();
  const ended = abortedBy(host.closed);
  const isFollowed = (key: Key): boolean =>
    logs === "one" ? key === prefix : key.startsWith(prefix) && isUtf8(bufferOf(key));
  const application = new Application(options, host.prefix, ended.signal);
  const { clock } = host;
  // It throws beyond the limit of a client, and then nothing has begun.
  const stopHints = host.hint(prefix, (key) => {
    if (isFollowed(key)) follower.hint(key);
  });
  const follower = new Follower({
    ...pace,
    calls: followerCalls(host.ask),
    database: application.database(),
    clock,
    list:
      logs === "one" ? (_, done) => done({ keys: [prefix], next: 0 }) : listing(host, prefix, isFollowed, application),
    onFailure: (key, failure) => {
      const isNoLog = failure.status === "thrown" && failure.error instanceof WrongKind;
      if (logs === "one" || !isNoLog) application.report(key, failure);
    },
  });
  ended.signal.addEventListener("abort", () => {
    stopHints();
    follower.close();
  });
  return {
    sync: async (entity) => {
      const key = keyOf(host.prefix, entity);
      if (!isFollowed(key)) throw new RangeError("`entity` begins with the prefix of the state machine");
      return resultOf<number>("read", (done) => follower.sync(key, done));
    },
    close: () => {
      ended.abort();
      return application.idle();
    },
  };
}

function checkFunctions(options: StateMachineOptions): void {
  const required = ["appliedIndex", "apply", ...(options.snapshot === undefined ? [] : ["restore"])];
  for (const name of ["appliedIndex", "apply", "snapshot", "restore", "onError"] as const) {
    const isNeeded = options[name] !== undefined || required.includes(name);
    if (isNeeded && typeof options[name] !== "function") throw new TypeError(`\`${name}\` is a function`);
  }
}

/** A listing that fails is repeated. Only a missing right is reported, once. */
function listing(
  host: LogHost,
  prefix: Key,
  isFollowed: (key: Key) => boolean,
  application: Application,
): FollowerParts["list"] {
  const pages = host.pages(clientBytes(prefix));
  let wasDenied = false;
  return (cursor, done) => {
    pages(cursor).then(
      ({ keys, next }) => done({ keys: keys.filter(isFollowed), next: next === RANKS ? 0 : next }),
      (error: unknown) => {
        if (error instanceof PlogError && error.code === "DENIED" && !wasDenied) {
          wasDenied = true;
          application.report(prefix, { status: "thrown", error });
        }
        done(null);
      },
    );
  };
}

/** Calls the application's functions: never within a turn of the node, and never after the end. */
class Application {
  readonly #options: StateMachineOptions;
  readonly #prefix: string;
  readonly #ended: AbortSignal;
  readonly #inContext = callersContext();
  readonly #running = new Set<Promise<unknown>>();

  constructor(options: StateMachineOptions, prefix: string, ended: AbortSignal) {
    this.#prefix = prefix;
    this.#options = options;
    this.#ended = ended;
  }

  database(): Database {
    const options = this.#options;
    const { snapshot } = options;
    return {
      position: (key, done) => this.#run(done, async () => positionOf(await options.appliedIndex(this.#entityOf(key)))),
      apply: (key, first, entries, done) => this.#run(done, () => this.#apply(this.#entityOf(key), first, entries)),
      restore: (key, { index, bytes, logId }, done) =>
        this.#run(done, async () => {
          if (options.restore === undefined)
            throw new PlogError("TRIMMED", "the next entry is trimmed, and the state machine has no `restore`");
          await options.restore(this.#entityOf(key), index, bufferOf(bytes), logId);
        }),
      snapshot:
        snapshot &&
        ((key, done) =>
          this.#run(done, async () => snapshotOf(await copied(snapshot.call(options, this.#entityOf(key)))))),
    };
  }

  report(key: Key, failure: CallFailure): void {
    if (this.#ended.aborted || failure.status === "unknown") return;
    const error = callError(failure, "read");
    const entity = this.#entityOf(key);
    if (error instanceof PlogError && error.retryable) return;
    if (this.#options.onError !== undefined)
      queueMicrotask(() => this.#inContext(() => this.#options.onError?.(error, entity)));
    else process.emitWarning(`the state machine has failed on the log ${JSON.stringify(entity)}: ${String(error)}`);
  }

  async idle(): Promise<void> {
    await Promise.allSettled(this.#running);
  }

  #entityOf(key: Key): string {
    return entityOf(this.#prefix, key);
  }

  async #apply(entity: string, { index, logId }: LogPosition, entries: readonly string[]): Promise<void> {
    for (const [at, entry] of entries.entries()) {
      this.#ended.throwIfAborted();
      const result = this.#options.apply(entity, index + at, bufferOf(entry), logId);
      if (result !== undefined) await Promise.resolve(result);
    }
  }

  #run<Result>(done: Done<Result>, work: () => Promise<Result>): void {
    const running = Promise.resolve().then(() => {
      this.#ended.throwIfAborted();
      return this.#inContext(work);
    });
    const end: Done<Result> = (outcome) => {
      this.#running.delete(running);
      done(outcome);
    };
    this.#running.add(running);
    running.then(
      (result) => end(ok(result)),
      (error: unknown) => end({ status: "thrown", error }),
    );
  }
}

/** An index alone would not show that the log was deleted, and has grown past it again. */
function positionOf(applied: AppliedIndex): LogPosition {
  if (applied === 0) return { index: 0, logId: 0 };
  if (typeof applied !== "object" || applied === null)
    throw new TypeError("`appliedIndex` returns 0, or `{ index, logId }` as `apply` and `restore` have got them");
  return { index: wholeOf("index", applied.index, 0), logId: wholeOf("logId", applied.logId, 0) };
}
