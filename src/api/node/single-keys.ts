/** Reads, writes and waits of one string. They go to the replicas of its key, and to the executor only for pages. */
import { endLoan } from "../../base/byte-pool.js";
import type { Key } from "../../base/key.js";
import { PlogError } from "../../base/plog-error.js";
import { needsPages } from "../../executor/paged-calls.js";
import type { Bytes } from "../../kv/bytes.js";
import { readKey, writeKey } from "../../node/promises.js";
import {
  type Condition,
  type Operation,
  type ReadOutcome,
  type Step,
  valueBytes,
  type WriteOutcome,
} from "../../values/operation.js";
import { writeOutcomeOf } from "../../values/steps.js";
import { closedError, failureError, readError, writeError } from "../errors.js";
import { type Expiry, keyOf, valueOf } from "./arguments.js";
import type { ExecutorCalls } from "./calls.js";
import type { Lifetime } from "./lifetime.js";
import type { ServingNode } from "./serving.js";
import { ShortLives } from "./short-lives.js";
import { readPaged, type Versioned, versionedOf } from "./versioned.js";

/** After these operations, the key holds a string. */
const STORING: readonly Operation["kind"][] = ["set", "add", "append"];

type WriteAnswer = Extract<WriteOutcome, { status: "ok" | "failed" }>;
type ReadAnswer = Extract<ReadOutcome, { readonly status: "ok" }>;

export class SingleKeys {
  readonly #node: ServingNode;
  readonly #life: Lifetime;
  readonly #calls: ExecutorCalls;
  readonly #shortLives: ShortLives;

  constructor(node: ServingNode, life: Lifetime, calls: ExecutorCalls) {
    this.#node = node;
    this.#life = life;
    this.#calls = calls;
    this.#shortLives = new ShortLives(node, calls);
  }

  async get(key: Key): Promise<Versioned | null> {
    return this.#versionedOf(key, await this.#read(key));
  }

  async has(key: Key): Promise<boolean> {
    const { found } = await this.#read(key);
    if (found) this.#calls.host.shown.note(key, 0);
    return found;
  }

  /** Returns the new version. Null: the condition did not hold. */
  async set(key: Bytes, value: Bytes, condition: Condition, expiry: Expiry): Promise<number | null> {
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
    key: Bytes,
    given: (Operation & Step) | (() => Operation & Step),
    bytes = typeof given === "function" ? 0 : valueBytes(given),
  ): Promise<WriteAnswer> {
    const inner = keyOf(key);
    let stores = false;
    let outcome = await this.#life.run({ access: "write", keys: [inner], bytes }, async () => {
      const operation = typeof given === "function" ? given() : given;
      stores = STORING.includes(operation.kind);
      return answerOf(await this.#send(inner, operation));
    });
    if (typeof given !== "function" && needsPages(given, outcome))
      outcome = answerOf(
        await this.#calls.onKey(inner, "write", (keyspace) => writeOutcomeOf(keyspace.apply(inner, given), 0)),
      );
    const error = outcome.status === "failed" ? failureError(outcome.reason) : null;
    if (error !== null) throw error;
    if (stores && outcome.status === "ok") this.#calls.host.shown.note(inner, outcome.version);
    return outcome;
  }

  #send(key: Key, operation: Operation & Step): Promise<WriteOutcome> {
    if (this.#shortLives.takes(key, operation)) return this.#shortLives.write(key, operation);
    return this.#shortLives.after(key, () => writeKey(this.#node.service, key, operation));
  }

  async waitForChange(key: Key, version: number, signal?: AbortSignal): Promise<Versioned | null> {
    const life = this.#life;
    life.admit();
    if (!life.gate.isOpen) await life.count(life.gate.pass(() => Promise.resolve()));
    const { waits } = this.#node.feed;
    if (waits === null) throw closedError();
    for (;;) {
      if (signal?.aborted === true)
        throw new PlogError("INVALID", "the wait was aborted", "not-applied", signal.reason);
      if (waits.isFull) throw new PlogError("BUSY", "too many calls wait for changes");
      const outcome = await waits.changed(key, version, signal);
      life.admit();
      if (outcome === null) continue;
      if (outcome.status === "refused") throw readError(outcome);
      return this.#versionedOf(key, outcome);
    }
  }

  #versionedOf(key: Key, read: ReadAnswer): Promise<Versioned | null> | Versioned | null {
    const copy = read.found && read.kind !== "paged" ? versionedOf(read, read.version) : null;
    if (read.found) this.#calls.host.shown.note(key, read.version);
    if (read.kind === "paged") return readPaged(this.#calls.onKey, key);
    endLoan(read);
    return copy;
  }

  #read(key: Key): Promise<ReadAnswer> {
    return this.#life.run({ access: "read", keys: [key] }, async () => {
      const outcome = await this.#shortLives.after(key, () => readKey(this.#node.service, key));
      if (outcome.status === "refused") throw readError(outcome);
      return outcome;
    });
  }
}

function answerOf(outcome: WriteOutcome): WriteAnswer {
  if (outcome.status === "ok" || outcome.status === "failed") return outcome;
  throw writeError(outcome);
}
