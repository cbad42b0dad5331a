/**
 * A node as the backend of one caller: its own program, or one client. It answers each request, and checks the arguments that
 * a user has given. Each caller has its own queue, so callers take turns (C52).
 */
import type { Clock } from "../../base/clock.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { LogCalls } from "../../executor/logs/log-calls.ts";
import type { ChangeReceiver } from "../../services/notifications/change-streams.ts";
import { NO_EXPIRY, type Operation, type Step } from "../../values/operation.ts";
import {
  type Answers,
  type Ask,
  askOf,
  type Backend,
  type Committed,
  type RunBody,
  type TransactionLimits,
} from "../calls/backend.ts";
import { operationOf, type RequestName, ruleOf } from "../calls/rules.ts";
import { lockAnswers } from "./lock-answers.ts";
import { logAnswers } from "../logs/answers.ts";
import { deltaOf, newExpiryOf, setOptionsOf, signalOf, valueOf, versionOf } from "../calls/arguments.ts";
import { writeBatch } from "./batch-call.ts";
import { ExecutorCalls } from "./calls.ts";
import { comparedExpiry, sharedAnswers } from "./key-answers.ts";
import { Lifetime } from "./lifetime.ts";
import { ManyKeys } from "./many-keys.ts";
import type { OpenNode } from "./open-node.ts";
import { Deletion } from "./ranges/deletions.ts";
import type { ServingNode } from "./serving.ts";
import { SingleKeys } from "./single-keys.ts";
import { READY_POLL_MS } from "./start-gate.ts";
import { statusOfCluster } from "../calls/status.ts";
import { Transaction, type TransactionCalls } from "./transactions/transact.ts";

/** Under load every batch is slow, so the slow log looks only at its first keys. */
const NOTED_KEYS = 32;

/** Who makes the calls, as the slow log shows it. */
export interface CallerFacts {
  readonly address: string;
  readonly user?: string | undefined;
}

export class NodeBackend implements Backend {
  readonly clock: Clock;
  readonly random: () => number;
  readonly closed: AbortSignal;
  readonly life: Lifetime;
  readonly #open: OpenNode;
  readonly #node: ServingNode;
  readonly #facts: CallerFacts;
  readonly #answer: Ask;
  /** Those of running transactions, which continue for a while after `close`. */
  readonly #transactionCalls: TransactionCalls;

  /** `waitForChange` rejects with TOO_LARGE in place of a value above `mostWaitBytes`. */
  constructor(open: OpenNode, facts: CallerFacts, mostWaitBytes = Infinity) {
    const { node, turns } = open;
    const { reach, clock, maxValueBytes } = node;
    this.#open = open;
    this.#node = node;
    this.#facts = facts;
    this.clock = clock;
    this.random = node.random;
    const life = (this.life = new Lifetime(open));
    this.closed = life.closed;
    const host = { reach, clock, maxValueBytes, level: () => node.clients.level(), nowMs: () => this.nowMs() };
    const callsOf = (users: Parameters<Lifetime["entranceOf"]>[0]): ExecutorCalls =>
      new ExecutorCalls({ ...host, ...life.entranceOf(users) }, turns);
    this.#transactionCalls = {
      first: callsOf("transactions"),
      reserved: callsOf("reservations"),
      listings: open.rangeLists,
      conflicts: open.conflicts,
      node,
    };
    this.#answer = askOf(answersOf(node, life, callsOf("calls"), this.#transactionCalls.first, mostWaitBytes));
  }

  readonly ask: Ask = (name, ...values) => {
    const { removal } = this.#open;
    if (removal !== null && name !== "status") return Promise.reject(this.#refusal(removal, name, values));
    const { noteDuration } = this.#node.entrance;
    if (noteDuration === null || name === "waitForChange") return this.#answer(name, ...values);
    const sinceUs = this.clock.microseconds();
    const onEnded = (): void => {
      const durationUs = this.clock.microseconds() - sinceUs;
      if (noteDuration.isSlow(durationUs)) this.#noteSlow(name, values, durationUs);
    };
    const answer = this.#answer(name, ...values);
    answer.then(onEnded, onEnded);
    return answer;
  };

  #refusal({ code, message }: PlogError, name: RequestName, values: readonly unknown[]): PlogError {
    return new PlogError(code, message, ruleOf(name).writes(values) ? "not-applied" : undefined);
  }

  #noteSlow(name: RequestName, values: readonly unknown[], durationUs: number): void {
    try {
      if (ruleOf(name).waits?.(values) === true) return;
      const [first, ...rest] = values;
      const furtherKeys = Array.isArray(first) ? Math.max(0, first.length - NOTED_KEYS) : 0;
      const keys = new Set<Key>();
      for (const [, on] of ruleOf(name).needs(Array.isArray(first) ? [first.slice(0, NOTED_KEYS), ...rest] : values))
        if (on !== null && on !== undefined) keys.add(typeof on === "string" ? on : (on.low as Key)); // a bound begins like a key
      const call = { name: operationOf(name, values), keys: [...keys], furtherKeys, durationUs };
      this.#node.entrance.noteDuration?.note({ ...this.#facts, ...call });
    } catch {
      // Its arguments are wrong, so it has done nothing.
    }
  }

  transaction<Result>(body: RunBody<Result>, limits: TransactionLimits): Promise<Committed<Result>> {
    const { removal } = this.#open;
    if (removal !== null) throw new PlogError(removal.code, removal.message, "not-applied");
    const sinceUs = this.clock.microseconds();
    const transaction = new Transaction(this.#transactionCalls, body, limits);
    return this.life
      .runTransaction(() => transaction.end())
      .finally(() => {
        const { noteDuration } = this.#node.entrance;
        const durationUs = this.clock.microseconds() - sinceUs;
        if (noteDuration?.isSlow(durationUs) === true)
          noteDuration.note({ ...this.#facts, name: "transaction", keys: transaction.keys(), durationUs });
      });
  }

  tries<Result>(run: () => Promise<Result>): Promise<Result> {
    return this.life.runTransaction(run);
  }

  get failed(): Promise<PlogError> {
    return this.#open.failed;
  }

  started(): Promise<void> {
    return this.#open.gate.pass(() => Promise.resolve());
  }

  ready(): Promise<void> {
    return this.life.until(() => this.#node.isReady(), READY_POLL_MS);
  }

  nowMs(): number {
    const { wallMs, refusal } = this.#node.service.now();
    if (refusal !== null) throw this.#open.removal ?? new PlogError("NOQUORUM", refusal, "not-applied");
    return wallMs;
  }

  wallMs(): number {
    return this.#node.service.now().wallMs;
  }

  maxValueBytes(): number {
    return this.#node.maxValueBytes();
  }

  splitByNodes(keys: readonly Key[]): (readonly Key[])[] {
    return [keys];
  }

  follow(receiver: ChangeReceiver): () => void {
    return this.#node.feed.watch(receiver);
  }

  hint(onKey: (key: Key) => void): () => void {
    return this.#node.feed.follow(onKey);
  }

  /** A node learns of the changes of all keys. */
  want(): () => void {
    return () => undefined;
  }

  whyUninformed(): PlogError | null {
    const { failure, gate } = this.#open;
    if (failure !== null || !gate.isOpen) return failure;
    if (this.#node.service.isCutOff) return new PlogError("NOQUORUM", "the node is cut off from the majority");
    return this.#node.holdsKeys()
      ? null
      : new PlogError("LOADING", "the node serves no keys, so it learns of no changes");
  }

  close(last: () => Promise<void>): Promise<void> {
    return this.life.close(last);
  }
}

/** `lateCalls` are taken for a while after `close`. */
function answersOf(
  node: ServingNode,
  life: Lifetime,
  calls: ExecutorCalls,
  lateCalls: ExecutorCalls,
  mostWaitBytes: number,
): Answers {
  const single = new SingleKeys(node, life, calls);
  const many = new ManyKeys(node, calls, life.gate);
  return {
    ...sharedAnswers(calls.onKey),
    ...lockAnswers(node, life, calls),
    ...logAnswers(new LogCalls(calls.submit), calls.host),
    get: (key) => single.get(key),
    getMany: (keys, withVersions) => many.values(keys, withVersions),
    has: async (key) => (await single.version(key)) > 0,
    version: (key) => single.version(key),
    set: (key, value, options = {}) => {
      const { condition, expiry } = setOptionsOf(options);
      return single.set(key, value, condition, expiry);
    },
    compareAndSet: (key, value, version, options) => {
      const expiry = comparedExpiry(options);
      return single.set(key, value, { kind: "version", version: versionOf(version) }, expiry);
    },
    delete: async (key) => (await single.write(key, { kind: "delete" })).status === "ok",
    increment: async (key, by) => {
      const outcome = await single.write(key, { kind: "add", delta: String(deltaOf(by)) });
      return { sum: BigInt(typeof outcome.result === "string" ? outcome.result : 0), version: outcome.version };
    },
    append: async (key, value) => {
      const maxBytes = node.maxValueBytes();
      const { result, version } = await single.write(key, {
        kind: "append",
        value: valueOf(value, maxBytes),
        maxBytes,
      });
      return { length: Number(result), version };
    },
    expire: async (key, when) => {
      const expiry = newExpiryOf(when);
      const operation = (): Operation & Step => {
        const expiryMs = expiry(calls.host.nowMs);
        return expiryMs === NO_EXPIRY ? { kind: "persist" } : { kind: "expire", expiryMs, ttlMs: expiry.ttlMs };
      };
      return (await single.write(key, operation)).status === "ok";
    },
    batch: (operations, versions, extras) =>
      writeBatch(extras?.proof === undefined ? calls : lateCalls, operations, { versions, extras }),
    waitForChange: (key, version, signal) =>
      single.waitForChange(key, versionOf(version), signalOf(signal), mostWaitBytes),
    keys: (prefix, cursor) => many.keys(prefix, cursor),
    deleteKeys: (keys, fence) => life.count(new Deletion(calls, single, fence).run(keys)),
    range: (query) => many.page(query),
    "watch.list": (query) => many.listForWatch(query),
    "watch.read": (keys, mayHaveExpired) => many.readForWatch(keys, mayHaveExpired),
    usage: async (prefix, delimiters) => {
      const rows = await life.runLong("usage", undefined, ({ usage }) => usage.ofAll({ prefix, delimiters }));
      if (!("code" in rows)) return rows;
      throw new PlogError(rows.code === "ERR" ? "TOO_LARGE" : rows.code, rows.message);
    },
    status: () => life.runLong("status", undefined, statusOfCluster),
  };
}
