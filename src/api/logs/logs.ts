/** `node.logs`: a replicated log for each entity, with promises. docs/use/log.md is the manual. */
import { PlogError } from "../../base/plog-error.ts";
import type { LogPage } from "../../executor/logs/log-calls.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { asCalls, tracedCall } from "../calls/caller.ts";
import type { ReadArgument, ReadOptions } from "../calls/signals.ts";
import { checkOptions, flagOf, signalOf } from "../calls/arguments.ts";
import {
  APPEND_NAMES,
  bufferOf,
  checkedAppend,
  indexOf,
  keyOf,
  MAX_NUMBER,
  MAX_PAGE_ENTRIES,
  snapshotOf,
  wholeOf,
  wordsOfTrim,
} from "../calls/logs/arguments.ts";
import { follow } from "./follow.ts";
import type { LogHost } from "./host.ts";
import { startMachine } from "./state-machine.ts";
import type {
  AppendOptions,
  CheckpointOptions,
  FollowOptions,
  LogEntry,
  LogEvent,
  LogInfo,
  ReadLogOptions,
  StateMachine,
  StateMachineOptions,
  TrimOptions,
} from "../calls/logs/types.ts";
import { callersContext } from "../../callers/context.ts";

/** The logs of a cluster. The name of an entity is the key of its log, so `node.delete` removes a log. */
export class Logs {
  readonly #host: LogHost;

  /** @internal */
  constructor(host: LogHost) {
    this.#host = host;
  }

  /** The logs of a view. @internal */
  static under(logs: Logs, prefix: string): Logs {
    return new Logs({ ...logs.#host, prefix });
  }

  /**
   * Appends an entry, and returns its index. The first one is 1.
   *
   * @example
   * ```js
   * await node.logs.append("account:ann", "+10", { requestId: "payment-7" }); // => 1
   * await node.logs.append("account:ann", "+10", { requestId: "payment-7" }); // => 1
   * ```
   */
  append(
    entity: string,
    entry: Bytes,
    options?: AppendOptions & { readonly expectedIndex?: undefined },
  ): Promise<number>;
  /**
   * The same with a condition. Null: the entry would not get `expectedIndex`.
   *
   * @example
   * ```js
   * await node.logs.append("account:ann", "-10", { expectedIndex: 2 }); // => null
   * ```
   */
  append(entity: string, entry: Bytes, options?: AppendOptions): Promise<number | null>;
  async append(entity: string, entry: Bytes, options: AppendOptions = {}): Promise<number | null> {
    checkOptions("append", options, APPEND_NAMES);
    const append = checkedAppend(entry, options, this.#host.maxValueBytes());
    return indexOf(await this.#host.ask("logs.append", keyOf(this.#host.prefix, entity), append));
  }

  /**
   * Removes the oldest entries without a snapshot, and returns their number. The others keep their indexes. A follower that
   * still needs a removed one gets TRIMMED.
   *
   * @example
   * ```js
   * for (const word of ["a", "b", "c"]) await node.logs.append("words", word);
   * await node.logs.trim("words", { maxLength: 2 }); // => 1
   * await node.logs.trim("words", { upTo: 2 }); // => 1
   * ```
   */
  async trim(entity: string, options: TrimOptions): Promise<number> {
    checkOptions("trim", options, { upTo: true, maxLength: true });
    wordsOfTrim(options);
    const { upTo, maxLength } = options;
    return this.#host.ask("logs.trim", keyOf(this.#host.prefix, entity), upTo === undefined ? { maxLength } : { upTo });
  }

  /**
   * Entries without gaps. Fewer than `limit` mean that the log ends there. Rejects with TRIMMED if one is gone.
   * With `reverse`, the newest come first, and the first entry that is not trimmed is the end.
   *
   * @example
   * ```js
   * for (const word of ["a", "b", "c"]) await node.logs.append("words", word);
   * const entries = await node.logs.read("words", { from: 2 });
   * entries.map(({ index, value }) => `${index} ${Buffer.from(value)}`); // => ["2 b", "3 c"]
   * (await node.logs.read("words", { reverse: true, limit: 2 })).map(({ index }) => index); // => [3, 2]
   * ```
   */
  read(entity: string, options?: ReadLogOptions & ReadOptions): Promise<LogEntry[]>;
  async read(entity: string, options: ReadLogOptions = {}): Promise<LogEntry[]> {
    checkOptions("read", options, { from: true, limit: true, reverse: true });
    const limit = wholeOf("limit", options.limit ?? 1000, 0);
    if (flagOf("reverse", options.reverse))
      return this.#readBackwards(entity, wholeOf("from", options.from ?? MAX_NUMBER, 0), limit);
    let index = wholeOf("from", options.from ?? 1, 1);
    const end = index + limit;
    const all: LogEntry[] = [];
    for (let wantedId: number | undefined; ;) {
      const { entries, logId, first, last } = await this.#page(entity, index, Math.min(end - index, MAX_PAGE_ENTRIES));
      wantedId ??= logId;
      if (logId !== wantedId) throw deletedMeanwhile();
      if (entries === null)
        throw new PlogError("TRIMMED", `the entries below ${first} are trimmed; begin there, or with the snapshot`);
      for (const entry of entries) all.push({ index: index++, value: bufferOf(entry) });
      if (index > last || index === end) return all;
    }
  }

  /** Finds the end of the log, and reads the wanted entries forwards. */
  async #readBackwards(entity: string, from: number, limit: number): Promise<LogEntry[]> {
    const { logId, first, last } = await this.#page(entity, 1, 0);
    const end = Math.min(from, last) + 1;
    let all: LogEntry[] = [];
    for (let index = Math.max(first, end - limit); index < end;) {
      const page = await this.#page(entity, index, Math.min(end - index, MAX_PAGE_ENTRIES));
      if (page.logId !== logId) throw deletedMeanwhile();
      if (page.first >= end) return this.#readBackwards(entity, from, limit); // the newest entries are others by now
      if (page.entries === null) {
        all = [];
        index = page.first;
      } else for (const entry of page.entries) all.push({ index: index++, value: bufferOf(entry) });
    }
    return all.reverse();
  }

  /**
   * Null: the log does not exist.
   *
   * @example
   * ```js
   * await node.logs.append("words", "a");
   * (await node.logs.info("words")).last; // => 1
   * ```
   */
  info(entity: string, options?: ReadArgument): Promise<LogInfo | null>;
  async info(entity: string): Promise<LogInfo | null> {
    const { logId, first, last, checkpoint } = await this.#page(entity, 1, 0);
    return last === 0 ? null : { logId, first, last, checkpoint };
  }

  /**
   * Stores the application's state after the entry at `index`, and trims the entries up to there. False: the log has
   * this checkpoint or a later one. Rejects with FOREIGN if the log has not reached `index`.
   *
   * @example
   * ```js
   * for (const amount of ["+10", "-3"]) await node.logs.append("account:ann", amount);
   * await node.logs.checkpoint("account:ann", 2, "7"); // => true
   * (await node.logs.info("account:ann")).first; // => 3
   * ```
   */
  async checkpoint(entity: string, index: number, snapshot: Bytes, options: CheckpointOptions = {}): Promise<boolean> {
    checkOptions("checkpoint", options, { keep: true, logId: true });
    const [keep, logId] = [wholeOf("keep", options.keep ?? 0, 0), wholeOf("logId", options.logId ?? 0, 0)];
    const state = { logId, index: wholeOf("index", index, 1), bytes: snapshotOf(snapshot) };
    const result = await this.#host.ask("logs.checkpoint", keyOf(this.#host.prefix, entity), state, keep);
    if (result !== "foreign") return result === "stored";
    throw new PlogError("FOREIGN", `the log has no entry ${index}, or has another id`, "not-applied");
  }

  /**
   * The snapshot of the latest checkpoint, or null.
   *
   * @example
   * ```js
   * await node.logs.checkpoint("account:ann", await node.logs.append("account:ann", "+10"), "10");
   * await node.logs.snapshot("account:ann"); // => { index: 1, value: Buffer.from("10") }
   * ```
   */
  snapshot(entity: string, options?: ReadArgument): Promise<LogEntry | null>;
  async snapshot(entity: string): Promise<LogEntry | null> {
    const found = await this.#host.ask("logs.snapshot", keyOf(this.#host.prefix, entity));
    return found === null ? null : { index: found.index, value: bufferOf(found.bytes) };
  }

  /**
   * Yields the entries of one log, or of all logs under a prefix, and waits for more. Each log is in order and has no
   * gaps: its snapshot stands for trimmed entries. The loop outlasts failures of nodes, and ends when its node is closed.
   *
   * @example
   * ```js
   * await node.logs.append("account:ann", "+10");
   * for await (const { kind, entity, index } of node.logs.follow({ prefix: "account:" })) {
   *   [kind, entity, index]; // => ["entry", "account:ann", 1]
   *   break;
   * }
   * ```
   */
  follow(target: string | { readonly prefix: string }, options: FollowOptions = {}): AsyncIterableIterator<LogEvent> {
    checkOptions("follow", options, { from: true, signal: true });
    const [{ from }, inContext] = [options, callersContext()];
    const checked = {
      from: typeof from === "function" ? (entity: string) => inContext(() => from(entity)) : from,
      signal: signalOf(options.signal),
    };
    if (typeof target === "string") return follow(this.#host, target, "one", checked);
    checkOptions("follow", target, { prefix: true });
    return follow(this.#host, target.prefix, "all", checked);
  }

  /**
   * Feeds all logs under a prefix into the application's database: each entry once, and in order.
   *
   * @example
   * ```js
   * const accounts = new Map();
   * const machine = node.logs.stateMachine({
   *   prefix: "account:",
   *   appliedIndex: (entity) => accounts.get(entity) ?? 0,
   *   apply(entity, index, entry, logId) {
   *     accounts.set(entity, { index, logId, sum: (accounts.get(entity)?.sum ?? 0) + Number(Buffer.from(entry)) });
   *   },
   * });
   * await node.logs.append("account:ann", "10");
   * await machine.sync("account:ann");
   * accounts.get("account:ann").sum; // => 10
   * ```
   */
  stateMachine(options: StateMachineOptions): StateMachine {
    return startMachine(this.#host, options, "all");
  }

  #page(entity: string, from: number, count: number): Promise<LogPage> {
    return this.#host.ask("logs.read", keyOf(this.#host.prefix, entity), from, count);
  }
}

function deletedMeanwhile(): PlogError {
  return new PlogError("FOREIGN", "the log was deleted while it was read");
}

asCalls(
  Logs.prototype,
  () => ({ call: tracedCall }),
  {
    append: 3,
    trim: 2,
    read: 2,
    info: 1,
    checkpoint: 4,
    snapshot: 1,
    follow: 2,
    stateMachine: 1,
  },
  "logs.",
);
