/** Answers to the requests on keys, as steps on one key. A transaction uses all of them, and a node those that have no faster way. */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { ownCopy } from "../../buffers/kept-buffers.ts";
import { refuseUnknownOptions } from "../../config/known-options.ts";
import type { Bytes } from "../../callers/bytes.ts";
import { EXPIRY_NAMES } from "../../kv/expiry.ts";
import type { PageQuery, RangePage } from "../../services/keys/ranges.ts";
import type { ShownKind } from "../../values/content.ts";
import type { Keyspace } from "../../values/keyspace.ts";
import { tokenAt } from "../../values/lock-value.ts";
import { type Condition, NO_EXPIRY, type Step } from "../../values/operation.ts";
import type { StepAnswer } from "../../values/steps.ts";
import type { Append, Appended } from "../../values/structures/log.ts";
import type { Answers, KeyRequests, RunRequests } from "../calls/backend.ts";
import type { NodeBatchOperation } from "../calls/batch.ts";
import { answerOnStructure } from "../calls/structures/structures.ts";
import { failureError } from "../errors.ts";
import type { TransactionAppends } from "../logs/transaction-appends.ts";
import {
  deltaOf,
  type ExpiresAt,
  type Expiry,
  expiryOf,
  newExpiryOf,
  type NodeExpiry,
  type SetOptions,
  setOptionsOf,
  valueOf,
  versionOf,
} from "../calls/arguments.ts";
import type { RunOnKey } from "../calls/structures/common.ts";
import type { Versioned } from "../calls/versioned.ts";

type SharedRequests = Pick<KeyRequests, "type" | "token" | "expiresAt" | "structure">;

export function sharedAnswers(run: RunOnKey): Answers<SharedRequests> {
  return {
    type: (key) => run(key, "read", (keyspace) => keyspace.kindOf(key)),
    token: (key) => run(key, "read", (keyspace) => tokenAt(keyspace, key)),
    expiresAt: (key) => run(key, "read", (keyspace) => keyspace.kindOf(key) && expiresAtOf(keyspace.expiryOf(key))),
    structure: (key, call, values) => answerOnStructure(run, key, call, values),
  };
}

function expiresAtOf(expiryMs: number): number | undefined {
  return expiryMs === NO_EXPIRY ? undefined : expiryMs;
}

export function comparedExpiry(options: NodeExpiry | undefined): Expiry {
  refuseUnknownOptions<NodeExpiry>("compareAndSet", options ?? {}, EXPIRY_NAMES);
  return expiryOf(options ?? {});
}

/** One run of a transaction, as its answers need it. */
export interface Drafts {
  readonly run: RunOnKey;
  readonly appends: TransactionAppends;
  /** An unconditional `set`. */
  put(key: Key, value: Uint8Array, expiry: Expiry): Promise<unknown>;
  batch(operations: readonly NodeBatchOperation[]): void;
  maxValueBytes(): number;
  checkMayTrim(): void;
  /** Valid within a step on its key. */
  versionBefore(key: Key): number;
  range(query: PageQuery, number: number): Promise<RangePage>;
}

type Write = Exclude<Step, { kind: "read" }>;
type Answer = Extract<StepAnswer, { kind: "write" }>;

function applyWrite(keyspace: Keyspace, key: Key, write: Write): Answer {
  const answer = keyspace.apply(key, write);
  assert(answer.kind === "write", "a write has the answer of a write");
  const error = answer.refusal === null ? null : failureError(answer.refusal);
  if (error !== null) throw error;
  return answer;
}

/** A class, because each run has its own, and makes few requests. */
export class DraftAnswers implements Answers<RunRequests> {
  readonly #drafts: Drafts;

  constructor(drafts: Drafts) {
    this.#drafts = drafts;
  }

  type(key: Key): Promise<ShownKind | null> {
    return sharedAnswers(this.#drafts.run).type(key);
  }

  token(key: Key): Promise<number> {
    return sharedAnswers(this.#drafts.run).token(key);
  }

  expiresAt(key: Key): Promise<number | undefined | null> {
    return sharedAnswers(this.#drafts.run).expiresAt(key);
  }

  structure(key: Key, call: string, values: readonly unknown[]): Promise<unknown> {
    return answerOnStructure(this.#drafts.run, key, call, values);
  }

  "logs.append"(key: Key, append: Append): Promise<Appended> {
    const drafts = this.#drafts;
    if (append.maxLength !== undefined) drafts.checkMayTrim();
    return drafts.appends.append(drafts.run, key, append, drafts.maxValueBytes());
  }

  batch(operations: readonly NodeBatchOperation[]): Promise<null> {
    this.#drafts.batch(operations);
    return Promise.resolve(null);
  }

  get(key: Key): Promise<Versioned | null> {
    return this.#drafts.run(key, "read", (keyspace) => {
      const [value, expiresAtMs] = [keyspace.string(key), expiresAtOf(keyspace.expiryOf(key))];
      return value && { value: ownCopy(value), version: this.#drafts.versionBefore(key), expiresAtMs };
    });
  }

  async getMany(keys: readonly Key[], withVersions: boolean): Promise<(Versioned | Buffer | null)[]> {
    const all = await Promise.all(keys.map((key) => this.get(key)));
    return withVersions ? all : all.map((found) => found?.value ?? null);
  }

  range(query: PageQuery, number = 0): Promise<RangePage> {
    return this.#drafts.range(query, number);
  }

  has(key: Key): Promise<boolean> {
    return this.#drafts.run(key, "read", (keyspace) => keyspace.kindOf(key) !== null);
  }

  version(key: Key): Promise<number> {
    return this.#drafts.run(key, "read", () => this.#drafts.versionBefore(key));
  }

  set(key: Key, value: Bytes, options: SetOptions = {}): Promise<number | null> {
    const { condition, expiry } = setOptionsOf(options);
    if (condition.kind !== "none") return this.#set(key, value, condition, expiry, null);
    return this.#drafts.put(key, valueOf(value, this.#drafts.maxValueBytes()), expiry).then(() => 0);
  }

  compareAndSet(key: Key, value: Bytes, version: number, options: NodeExpiry | undefined): Promise<number | null> {
    const wanted = versionOf(version);
    return this.#set(key, value, { kind: "none" }, comparedExpiry(options), wanted);
  }

  /** `version`: that which the key must have had before the transaction; null = any. */
  #set(key: Key, given: Bytes, condition: Condition, expiry: Expiry, version: number | null): Promise<number | null> {
    const drafts = this.#drafts;
    const value = valueOf(given, drafts.maxValueBytes());
    return drafts.run(key, "write", (keyspace, nowMs) => {
      if (version !== null && drafts.versionBefore(key) !== version) return null;
      const write = { kind: "set", value, condition, expiryMs: expiry(nowMs), returnOld: false } as const;
      return applyWrite(keyspace, key, write).refusal === null ? 0 : null;
    });
  }

  delete(key: Key): Promise<boolean> {
    return this.#drafts.run(key, "write", (keyspace) => keyspace.delete(key));
  }

  increment(key: Key, by: bigint | number): Promise<{ readonly sum: bigint; readonly version: number }> {
    const delta = String(deltaOf(by));
    return this.#drafts.run(key, "write", (keyspace) => {
      const { result } = applyWrite(keyspace, key, { kind: "add", delta });
      return { sum: BigInt(typeof result === "string" ? result : 0), version: 0 };
    });
  }

  append(key: Key, given: Bytes): Promise<{ readonly length: number; readonly version: number }> {
    const maxBytes = this.#drafts.maxValueBytes();
    const value = valueOf(given, maxBytes);
    return this.#drafts.run(key, "write", (keyspace) => {
      const { result } = applyWrite(keyspace, key, { kind: "append", value, maxBytes });
      return { length: Number(result), version: 0 };
    });
  }

  expire(key: Key, when: ExpiresAt): Promise<boolean> {
    const expiry = newExpiryOf(when);
    return this.#drafts.run(key, "write", (keyspace, nowMs) => {
      const before = keyspace.expiryOf(key);
      keyspace.setExpiry(key, expiry(nowMs));
      return keyspace.expiryOf(key) !== before;
    });
  }
}
