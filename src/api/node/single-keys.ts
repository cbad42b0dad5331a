/** Reads, writes and waits of one string. They go to the replicas of its key, and to the executor only for pages. */
import { abortedBy } from "../calls/signals.ts";
import { endLoan } from "../../base/byte-pool.ts";
import type { Key } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import { needsPages } from "../../executor/paged-calls.ts";
import type { Bytes } from "../../callers/bytes.ts";
import type { EnteringCall } from "../../services/monitoring/entrance.ts";
import { writeKey } from "../../node/promises.ts";
import {
  type Condition,
  type Operation,
  type ReadOutcome,
  type Step,
  valueBytes,
  type WriteOutcome,
} from "../../values/operation.ts";
import { needsString } from "../../values/evaluate.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { writeOutcomeOf } from "../../values/steps.ts";
import { closedError, failureError, readError, WAIT_LIMITS, writeError } from "../errors.ts";
import { type Expiry, valueOf } from "../calls/arguments.ts";
import type { ExecutorCalls } from "./calls.ts";
import { ExpiryCalls } from "./expiry-calls.ts";
import type { Lifetime } from "./lifetime.ts";
import type { ServingNode } from "./serving.ts";
import { readPaged, type Versioned, versionedOf } from "../calls/versioned.ts";

type WriteAnswer = Extract<WriteOutcome, { status: "ok" | "failed" }>;
type ReadAnswer = Extract<ReadOutcome, { readonly status: "ok" }>;

const HOLD_POLL_MS = 250;

export class SingleKeys {
  readonly #node: ServingNode;
  readonly #life: Lifetime;
  readonly #calls: ExecutorCalls;
  readonly #expiryCalls: ExpiryCalls;

  constructor(node: ServingNode, life: Lifetime, calls: ExecutorCalls) {
    this.#node = node;
    this.#life = life;
    this.#calls = calls;
    this.#expiryCalls = new ExpiryCalls(node, calls);
  }

  get(key: Key): Promise<Versioned | null> {
    return this.#read(key).then((read) => this.#versionedOf(key, read));
  }

  /** 0: the key is absent. */
  async version(key: Key): Promise<number> {
    const read = await this.#read(key);
    endLoan(read);
    return read.found ? read.version : 0;
  }

  /** Returns the new version. Null: the condition did not hold. */
  async set(key: Key, value: Bytes, condition: Condition, expiry: Expiry): Promise<number | null> {
    const bytes = valueOf(value, this.#node.maxValueBytes());
    const operation = (): Operation & Step => ({
      kind: "set",
      value: bytes,
      expiryMs: expiry(this.#calls.host.nowMs),
      ttlMs: expiry.ttlMs,
      condition,
      returnOld: false,
    });
    const outcome = await this.write(key, operation, bytes.length);
    return outcome.status === "ok" ? outcome.version : null;
  }

  /** An operation that needs the cluster's time is made when the node has started. */
  async write(
    key: Key,
    given: (Operation & Step) | (() => Operation & Step),
    bytes = typeof given === "function" ? 0 : valueBytes(given),
  ): Promise<WriteAnswer> {
    const life = this.#life;
    life.admit("not-applied");
    const call = { access: "write", keys: [key], bytes } as const;
    const send = (): Promise<WriteAnswer> =>
      life.enqueue(call, async () => {
        const operation = typeof given === "function" ? given() : given;
        const answer = answerOf(await this.#send(key, operation));
        if (answer.status === "ok") this.#node.entrance.longRenewals.onApplied(key, operation, answer.result);
        return answer;
      });
    const outcome = await life.count(
      typeof given !== "function" && needsString(given)
        ? this.#changePart(call, given, send)
        : life.order.run(key, call, "operation", send),
    );
    const error = outcome.status === "failed" ? failureError(outcome.reason) : null;
    if (error !== null) throw error;
    return outcome;
  }

  /** An append that is too long for an operation continues as a call, and a shorter one would pass it. So the later ones are calls. */
  #changePart(
    call: EnteringCall & { readonly keys: readonly [Key] },
    operation: Operation & Step,
    send: () => Promise<WriteAnswer>,
  ): Promise<WriteAnswer> {
    const { order } = this.#life;
    const [key] = call.keys;
    const route = operation.kind === "append" ? "append" : "part";
    const before = order.lastRoute(key);
    if (route === "append" && (before === "append" || before === "turn"))
      return order.run(key, call, "turn", () => this.#asCall(key, operation));
    return order.run(key, call, route, async () => {
      const outcome = await send();
      return needsPages(operation, outcome) ? this.#asCall(key, operation) : outcome;
    });
  }

  async #asCall(key: Key, operation: Operation & Step): Promise<WriteAnswer> {
    const run = (keyspace: Keyspace): WriteOutcome => writeOutcomeOf(keyspace.apply(key, operation), 0);
    return answerOf(await this.#calls.inTurn(key, { keys: [key], access: "write", bytes: valueBytes(operation), run }));
  }

  #send(key: Key, operation: Operation & Step): Promise<WriteOutcome> {
    if (this.#expiryCalls.takes(key, operation)) return this.#expiryCalls.write(key, operation);
    return this.#expiryCalls.after(key, () => writeKey(this.#node.service, key, operation));
  }

  async waitForChange(
    key: Key,
    version: number,
    signal: AbortSignal | undefined,
    mostBytes: number,
  ): Promise<Versioned | null> {
    const life = this.#life;
    life.admit();
    if (!life.gate.isOpen) await life.count(life.gate.pass(() => Promise.resolve()));
    const { waits } = this.#node.feed;
    if (waits === null) throw closedError();
    // What a restore writes is reported when it has ended.
    const { restoreHold: hold } = this.#node;
    const isHeld = (): boolean => hold.stops({ keys: [key] }) || hold.isAsking || hold.isUnconfirmed;
    for (;;) {
      life.admit();
      if (signal?.aborted === true)
        throw new PlogError("INVALID", "the wait was aborted", "not-applied", signal.reason);
      if (waits.isFull) throw new PlogError("BUSY", WAIT_LIMITS.node);
      const ended = abortedBy(life.closed, signal);
      const outcome = await waits.changed(key, version, ended.signal);
      ended.abort(null);
      life.admit();
      if (outcome === null && this.#node.feed.waits === null) throw closedError();
      if (outcome === null) continue;
      if (outcome.status === "refused") throw readError(outcome);
      const bytes = outcome.found && outcome.kind === "paged" ? Infinity : outcome.value.length;
      const wasHeld = isHeld();
      if (!wasHeld && bytes <= mostBytes) return this.#versionedOf(key, outcome);
      endLoan(outcome);
      if (!wasHeld) throw new PlogError("TOO_LARGE", "the key has changed; read its value with `get`");
      await life.until(() => !isHeld() || signal?.aborted === true, HOLD_POLL_MS);
    }
  }

  #versionedOf(key: Key, read: ReadAnswer): Promise<Versioned | null> | Versioned | null {
    const copy = read.found && read.kind !== "paged" ? versionedOf(read, read.version) : null;
    if (read.kind === "paged") return readPaged(this.#calls.onKey, key);
    endLoan(read);
    return copy;
  }

  #read(key: Key): Promise<ReadAnswer> {
    const read = (): Promise<ReadAnswer> =>
      new Promise((resolve, reject) => {
        const onRead = (_tag: number, outcome: ReadOutcome): void =>
          outcome.status === "refused" ? reject(readError(outcome)) : resolve(outcome);
        this.#node.service.read(key, { onRead, onWrite: () => undefined }, 0);
      });
    const life = this.#life;
    life.admit();
    const call = { access: "read", keys: [key] } as const;
    const enter = (): Promise<ReadAnswer> => life.enqueue(call, () => this.#expiryCalls.after(key, read));
    return life.count(life.order.behind(key, call, enter));
  }
}

function answerOf(outcome: WriteOutcome): WriteAnswer {
  if (outcome.status === "ok" || outcome.status === "failed") return outcome;
  throw writeError(outcome);
}
