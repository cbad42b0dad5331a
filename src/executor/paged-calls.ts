/**
 * Reads and writes of single strings bypass the executor, but replicas do not look into pages. So an operation that meets
 * a string in pages, or would make one, changes nothing and is repeated as a call (C40).
 */
import { Generations } from "../base/generations.ts";
import type { Key } from "../base/key.ts";
import { LimitError } from "../values/errors.ts";
import type { Keyspace } from "../values/keyspace.ts";
import {
  type LiveValue,
  type Operation,
  type ReadOutcome,
  type RefuseCode,
  renews,
  type Result,
  type Step,
  valueBytes,
  type WriteOutcome,
} from "../values/operation.ts";
import { readOutcomeOf, readStepAnswers, type StepAnswer, writeOutcomeOf } from "../values/steps.ts";
import { DamagedStructure } from "../values/structures/tree.ts";
import { PLAIN_BYTES } from "../values/structures/tree-split.ts";
import type { Call, CallFailure, CallOutcome } from "./call.ts";

/** The bytes that a read needs. With "all", the string appears as a plain one. Otherwise it keeps the kind "paged". */
export type WantedBytes = "all" | ((length: number) => readonly [from: number, to: number]);

interface Submitter {
  submit<Result>(call: Call<Result>, done: (outcome: CallOutcome<Result>) => void): unknown;
}

export function changesPart(operation: Operation | Step): boolean {
  if (operation.kind === "steps") return operation.steps.some(changesPart);
  return operation.kind === "append" || operation.kind === "set-range";
}

/** The operation, but it fails if it changes a part of a string that belongs into pages. */
export function onlyIfPlain<Some extends Operation | Step>(operation: Some, plainBytes: number): Some {
  if (operation.kind === "steps")
    return { ...operation, steps: operation.steps.map((step) => onlyIfPlain(step, plainBytes)) };
  if (operation.kind !== "append" && operation.kind !== "set-range") return operation;
  return { ...operation, maxBytes: Math.min(operation.maxBytes, plainBytes) };
}

export function needsPages(operation: Operation, outcome: WriteOutcome): boolean {
  return (
    outcome.status === "failed" &&
    (outcome.reason === "paged" || (outcome.reason === "too-large" && changesPart(operation)))
  );
}

/** Two generations of so many keys are kept. */
const RENEWED_KEYS = 16_384;

/** The long strings that an operation has written again, only for their expiry time. Their next renewal should be a call. */
export class LongRenewals {
  readonly #keys = new Generations<Key, true>();

  onApplied(key: Key, operation: Operation, result: Result): void {
    if (!hasRenewedLongString(operation, result)) return;
    if (this.#keys.youngSize >= RENEWED_KEYS) this.#keys.age();
    this.#keys.set(key, true);
  }

  needsCall(key: Key, operation: Operation): boolean {
    return !this.#keys.isEmpty && renews(operation) && this.#keys.get(key) === true;
  }
}

function hasRenewedLongString(operation: Operation | Step, result: Result): boolean {
  if (!renews(operation)) return false;
  if (operation.kind === "steps") {
    const answers = readStepAnswers(result, operation.steps.length) ?? [];
    return operation.steps.some((step, at) => {
      const answer = answers[at];
      return answer?.kind === "write" && hasRenewedLongString(step, answer.result);
    });
  }
  const bytes = result instanceof Uint8Array ? result.length : result;
  return typeof bytes === "number" && bytes > PLAIN_BYTES;
}

export function isPaged(outcome: ReadOutcome | null): boolean {
  return outcome?.status === "ok" && outcome.kind === "paged";
}

/** `Keyspace.apply` whose answer has the wanted bytes in place of a root. It returns at most `maxBytes`. */
export function applyStep(
  keyspace: Keyspace,
  key: Key,
  step: Step,
  wanted: WantedBytes | undefined,
  maxBytes: number,
): StepAnswer {
  const returnsOld = step.kind === "touch" || ("returnOld" in step && step.returnOld);
  if (returnsOld && keyspace.kindOf(key) === "string") checkReturned(keyspace.parts(key).length, maxBytes);
  const answer = keyspace.apply(key, step);
  if (answer.kind !== "read" || answer.live.kind !== "paged" || wanted === undefined) return answer;
  const text = keyspace.parts(key);
  const [from, to] = wanted === "all" ? [0, text.length] : wanted(text.length);
  checkReturned(to - from, maxBytes);
  const live: LiveValue = { ...answer.live, kind: wanted === "all" ? "string" : "paged", value: text.read(from, to) };
  return { kind: "read", live };
}

function checkReturned(bytes: number, maxBytes: number): void {
  if (bytes > maxBytes)
    throw new LimitError(
      `the reply is too large (limits.maxOutput is ${maxBytes} bytes); read the string in parts, with GETRANGE`,
    );
}

export function readByCall(
  executor: Submitter,
  key: Key,
  wanted: WantedBytes,
  maxBytes: number,
  done: (outcome: ReadOutcome) => void,
): void {
  const run = (keyspace: Keyspace): StepAnswer => applyStep(keyspace, key, { kind: "read" }, wanted, maxBytes);
  executor.submit({ keys: [key], access: "read", run }, (outcome) =>
    done(outcome.status === "ok" ? readOutcomeOf(outcome.result, 0) : { status: "refused", ...refusalOf(outcome) }),
  );
}

export function writeByCall(
  executor: Submitter,
  key: Key,
  step: Step,
  maxBytes: number,
  done: (outcome: WriteOutcome) => void,
): void {
  const run = (keyspace: Keyspace): StepAnswer => {
    if ("condition" in step && step.condition.kind === "version") keyspace.stampOf(key);
    return applyStep(keyspace, key, step, undefined, maxBytes);
  };
  executor.submit({ keys: [key], access: "write", bytes: valueBytes(step), run }, (outcome) => {
    if (outcome.status === "ok") done(writeOutcomeOf(outcome.result, 0));
    else done(outcome.status === "thrown" ? { status: "not-applied", ...refusalOf(outcome) } : outcome);
  });
}

function refusalOf(failure: CallFailure): { readonly code: RefuseCode; readonly message: string } {
  if (failure.status !== "thrown") return { code: "code" in failure ? failure.code : "BUSY", message: failure.message };
  const { error } = failure;
  return {
    code: error instanceof DamagedStructure ? "CORRUPT" : "FAILED",
    message: error instanceof Error ? error.message : String(error),
  };
}
