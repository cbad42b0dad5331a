/** Answers to the requests on keys, as steps on one key. A transaction uses all of them, and a node those that have no faster way. */
import { assert } from "../../base/assert.js";
import type { Key } from "../../base/key.js";
import { refuseUnknownOptions } from "../../config/known-options.js";
import type { Bytes } from "../../kv/bytes.js";
import { EXPIRY_NAMES } from "../../kv/expiry.js";
import { tokenAt } from "../../values/lock-value.js";
import { type Condition, NO_EXPIRY, type Step } from "../../values/operation.js";
import type { StepAnswer } from "../../values/steps.js";
import type { Answers, KeyRequests } from "../calls/backend.js";
import { answerOnStructure } from "../calls/structures.js";
import { failureError } from "../errors.js";
import {
  deltaOf,
  type Expiry,
  expiryOf,
  newExpiryOf,
  type NodeExpiry,
  setOptionsOf,
  valueOf,
  versionOf,
} from "./arguments.js";
import type { RunOnKey } from "./structures/common.js";
import type { Versioned } from "./versioned.js";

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

/** `versionBefore` is valid within a step on its key. */
export function draftAnswers(
  run: RunOnKey,
  maxValueBytes: () => number,
  versionBefore: (key: Key) => number,
): Answers<KeyRequests> {
  type Write = Exclude<Step, { kind: "read" }>;
  type Answer = Extract<StepAnswer, { kind: "write" }>;
  /** Null: `step` has none. */
  const apply = (key: Key, step: (nowMs: () => number) => Write | null): Promise<Answer | null> =>
    run(key, "write", (keyspace, nowMs) => {
      const write = step(nowMs);
      if (write === null) return null;
      const answer = keyspace.apply(key, write);
      assert(answer.kind === "write", "a write has the answer of a write");
      const error = answer.refusal === null ? null : failureError(answer.refusal);
      if (error !== null) throw error;
      return answer;
    });
  const set = async (key: Key, given: Bytes, condition: Condition, expiry: Expiry, holds = () => true) => {
    const value = valueOf(given, maxValueBytes());
    const answer = await apply(key, (nowMs) =>
      holds() ? { kind: "set", value, condition, expiryMs: expiry(nowMs), returnOld: false } : null,
    );
    return answer?.refusal === null ? 0 : null;
  };
  const get = (key: Key): Promise<Versioned | null> =>
    run(key, "read", (keyspace) => {
      const [value, expiresAtMs] = [keyspace.string(key), expiresAtOf(keyspace.expiryOf(key))];
      return value && { value: new Uint8Array(value), version: versionBefore(key), expiresAtMs };
    });
  return {
    ...sharedAnswers(run),
    get,
    getMany: async (keys, withVersions) =>
      (await Promise.all(keys.map(get))).map((found) => (withVersions ? found : (found?.value ?? null))),
    has: (key) => run(key, "read", (keyspace) => keyspace.kindOf(key) !== null),
    version: (key) => run(key, "read", () => versionBefore(key)),
    set: (key, value, options = {}) => {
      const { condition, expiry } = setOptionsOf(options);
      return set(key, value, condition, expiry);
    },
    compareAndSet: (key, value, version, options) => {
      const wanted = versionOf(version);
      return set(key, value, { kind: "none" }, comparedExpiry(options), () => versionBefore(key) === wanted);
    },
    delete: (key) => run(key, "write", (keyspace) => keyspace.delete(key)),
    increment: async (key, by) => {
      const delta = String(deltaOf(by));
      const result = (await apply(key, () => ({ kind: "add", delta })))?.result;
      return { sum: BigInt(typeof result === "string" ? result : 0), version: 0 };
    },
    append: async (key, given) => {
      const maxBytes = maxValueBytes();
      const value = valueOf(given, maxBytes);
      return { length: Number((await apply(key, () => ({ kind: "append", value, maxBytes })))?.result), version: 0 };
    },
    expire: (key, when) => {
      const expiry = newExpiryOf(when);
      return run(key, "write", (keyspace, nowMs) => {
        const before = keyspace.expiryOf(key);
        keyspace.setExpiry(key, expiry(nowMs));
        return keyspace.expiryOf(key) !== before;
      });
    },
  };
}
