/**
 * Evaluates operations such as SET, INCR and APPEND on a value. Pure functions from operation, value and wall clock to
 * new value and result.
 */
import { unreachable } from "../base/assert.ts";
import { addLongDoubles, formatLongDouble, parseLongDouble } from "./long-double.ts";
import { xxh3 } from "./xxh3.ts";
import {
  bytesResult,
  type Condition,
  type Evaluation,
  type Expiring,
  type ExpiryRule,
  type FailReason,
  KEEP_EXPIRY,
  type LiveValue,
  NO_EXPIRY,
  type Operation,
  type Result,
  type Step,
} from "./operation.ts";
import { PLAIN_BYTES } from "./structures/tree-split.ts";
import { StepAnswers } from "./steps.ts";

const EMPTY = new Uint8Array(0);
/** Digests that were computed, by value. They stay right, because a value is never changed in place. */
const DIGESTS = new WeakMap<Uint8Array, string>();
const MIN_INT64 = -(2n ** 63n);
const MAX_INT64 = 2n ** 63n - 1n;
/** Integers as Redis takes them: no plus sign, no leading zeros, no spaces. */
const INTEGER = /^(?:0|-?[1-9][0-9]{0,18})$/;
/**
 * Limit for the bytes that an operation "steps" compares, hashes, copies and returns, as a multiple of its `maxBytes`.
 */
const WORK_PER_ANSWER = 4;
/** Longer values do not count as numbers. */
export const MAX_NUMBER_BYTES = 5 * 1024;

/** True if the operation looks at the bytes of the value, which only a string allows (C3). */
export function needsString(operation: Operation): boolean {
  if ("returnOld" in operation && operation.returnOld) return true;
  if ("condition" in operation) return "value" in operation.condition || "digest" in operation.condition;
  return "delta" in operation || "value" in operation || operation.kind === "touch";
}

export function evaluate(operation: Operation, live: LiveValue, wallMs: number): Evaluation {
  if (live.kind === "paged" && (operation.kind === "steps" || needsString(operation))) return failed("paged", null);
  if (live.kind !== "string" && needsString(operation)) return failed("wrong-kind", null);
  switch (operation.kind) {
    case "set":
      return evaluateSet(operation, live, wallMs);
    case "delete":
      return live.exists ? applied(deleted(live), 1) : failed("absent", 0);
    case "add":
      return evaluateAdd(operation.delta, live);
    case "append":
      return evaluateAppend(operation.value, operation.maxBytes, live);
    case "expire":
      return evaluateExpire(expiryAt(operation, wallMs), null, live, wallMs);
    case "expire-if":
      return evaluateExpire(expiryAt(operation, wallMs), operation.rule, live, wallMs);
    case "persist":
      if (!live.exists) return failed("absent", 0);
      if (live.expiryMs === NO_EXPIRY) return failed("no-deadline", 0);
      return applied(replaced(live, live.value, NO_EXPIRY), 1);
    case "expire-due":
      // `buildFold` (fold.ts) already turns an expired value into a tombstone. Nothing is left to do here.
      return failed("not-due", null);
    case "remove":
      return evaluateRemove(operation.condition, operation.returnOld, live);
    case "touch":
      return evaluateTouch(expiryAt(operation, wallMs), live, wallMs);
    case "set-range":
      return evaluateSetRange(operation, live);
    case "add-float":
      return evaluateAddFloat(operation.delta, operation.maxBytes, live);
    case "steps":
      return evaluateSteps(operation, live, wallMs);
    default:
      return unreachable(operation);
  }
}

/** A replica evaluates at the earliest time that the cluster may have, so the time of the arrival can be later (P25). */
function expiryAt({ expiryMs, ttlMs }: Expiring, wallMs: number): number {
  return ttlMs === undefined ? expiryMs : Math.min(Math.max(expiryMs, wallMs + ttlMs), Number.MAX_SAFE_INTEGER);
}

function applied(next: LiveValue, result: Result): Evaluation {
  return { applied: true, next, result };
}

function failed(reason: FailReason, result: Result): Evaluation {
  return { applied: false, reason, result };
}

export function deleted(live: LiveValue): LiveValue {
  return { exists: false, value: EMPTY, version: live.version + 1, expiryMs: NO_EXPIRY, kind: "string" };
}

function replaced(live: LiveValue, value: Uint8Array, expiryMs: number, kind = live.kind): LiveValue {
  return { exists: true, value, version: live.version + 1, expiryMs, kind };
}

function unmet(condition: Condition, live: LiveValue): FailReason | null {
  switch (condition.kind) {
    case "none":
      return null;
    case "absent":
      return live.exists ? "exists" : null;
    case "present":
      return live.exists ? null : "absent";
    case "version":
      return (live.exists ? live.version : 0) === condition.version ? null : "version";
    case "equal":
      return live.exists && sameBytes(live.value, condition.value) ? null : "value";
    case "different":
      return live.exists && sameBytes(live.value, condition.value) ? "value" : null;
    case "digest":
      return live.exists && digestOf(live.value) === condition.digest ? null : "value";
    case "other-digest":
      return live.exists && digestOf(live.value) === condition.digest ? "value" : null;
    default:
      return unreachable(condition);
  }
}

function digestOf(value: Uint8Array): string {
  return DIGESTS.getOrInsertComputed(value, () => xxh3(value));
}

export function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false;
  return true;
}

function evaluateSet(operation: Extract<Operation, { kind: "set" }>, live: LiveValue, wallMs: number): Evaluation {
  const old: Result = operation.returnOld && live.exists ? bytesResult(live.value) : null;
  const reason = unmet(operation.condition, live);
  if (reason !== null) return failed(reason, old);
  const expiryMs = operation.expiryMs === KEEP_EXPIRY ? live.expiryMs : expiryAt(operation, wallMs);
  if (expiryMs !== NO_EXPIRY && expiryMs <= wallMs) {
    return applied(deleted(live), old);
  }
  return applied(replaced(live, operation.value, expiryMs, "string"), old);
}

function forbids(rule: ExpiryRule, present: number, wanted: number): boolean {
  const none = present === NO_EXPIRY;
  switch (rule) {
    case "without":
      return !none;
    case "with":
      return none;
    case "later":
      return none || wanted <= present;
    case "sooner":
      return !none && wanted >= present;
    case "with-sooner":
      return none || wanted >= present;
    default:
      return unreachable(rule);
  }
}

function evaluateExpire(expiryMs: number, rule: ExpiryRule | null, live: LiveValue, wallMs: number): Evaluation {
  if (!live.exists) return failed("absent", 0);
  if (rule !== null && forbids(rule, live.expiryMs, expiryMs)) return failed("deadline", 0);
  if (expiryMs <= wallMs) return applied(deleted(live), 1);
  const isLong = live.kind === "string" && live.value.length > PLAIN_BYTES;
  return applied(replaced(live, live.value, expiryMs), isLong ? live.value.length : 1);
}

function evaluateRemove(condition: Condition, returnOld: boolean, live: LiveValue): Evaluation {
  const old = live.exists && returnOld ? bytesResult(live.value) : null;
  const reason = live.exists ? unmet(condition, live) : "absent";
  if (reason !== null) return failed(reason, returnOld ? old : 0);
  return applied(deleted(live), returnOld ? old : 1);
}

function evaluateTouch(expiryMs: number, live: LiveValue, wallMs: number): Evaluation {
  if (!live.exists) return failed("absent", null);
  const value = bytesResult(live.value);
  if (expiryMs !== NO_EXPIRY && expiryMs <= wallMs) return applied(deleted(live), value);
  if (expiryMs === NO_EXPIRY && live.expiryMs === NO_EXPIRY) return failed("no-deadline", value);
  return applied(replaced(live, live.value, expiryMs), value);
}

function evaluateSetRange(operation: Extract<Operation, { kind: "set-range" }>, live: LiveValue): Evaluation {
  const { offset, value, maxBytes } = operation;
  if (value.length === 0) return failed("unchanged", live.value.length);
  const end = Math.max(live.value.length, offset + value.length);
  if (end > maxBytes) return failed("too-large", null);
  const next = new Uint8Array(end);
  next.set(live.value);
  next.set(value, offset);
  return applied(replaced(live, next, live.expiryMs), next.length);
}

function evaluateAddFloat(delta: string, maxBytes: number, live: LiveValue): Evaluation {
  const before = live.exists ? parseLongDouble(asciiOf(live.value, MAX_NUMBER_BYTES) ?? "") : parseLongDouble("0");
  const increment = parseLongDouble(delta);
  if (before === null || increment === null) return failed("not-float", null);
  const sum = addLongDoubles(before, increment);
  if (sum === null) return failed("not-finite", null);
  const text = formatLongDouble(sum);
  if (text.length > maxBytes) return failed("too-large", null);
  const bytes = asciiBytes(text);
  return applied(replaced(live, bytes, live.expiryMs), bytesResult(bytes));
}

/** Number of bytes that the condition compares or hashes. `hashed` is the value that was hashed last. */
function bytesExamined(condition: Condition, { exists, value }: LiveValue, hashed: Uint8Array | null): number {
  if (!exists) return 0;
  if ("value" in condition) return condition.value.length === value.length ? value.length : 0;
  return "digest" in condition && value !== hashed ? value.length : 0;
}

/** Counts the bytes that steps compare, hash, copy and return. Every replica gets the same count. */
class StepWork {
  bytes = 0;
  #hashed: Uint8Array | null = null;

  addCondition(condition: Condition, live: LiveValue): void {
    this.bytes += bytesExamined(condition, live, this.#hashed);
    if ("digest" in condition && live.exists) this.#hashed = live.value;
  }

  addStep(step: Exclude<Step, { kind: "read" }>, before: LiveValue, evaluation: Evaluation): void {
    if ("condition" in step) this.addCondition(step.condition, before);
    // A SET stores its argument without a copy. Every other new value was copied.
    const made = evaluation.applied && step.kind !== "set" && evaluation.next.value !== before.value;
    if (made) this.bytes += evaluation.next.value.length;
  }
}

/** Evaluates the steps in order, each on the result of the one before. Together they are one change, or none. */
function evaluateSteps(operation: Extract<Operation, { kind: "steps" }>, live: LiveValue, wallMs: number): Evaluation {
  const reason = unmet(operation.condition, live);
  if (reason !== null) return failed(reason, null);
  const answers = new StepAnswers();
  const work = new StepWork();
  work.addCondition(operation.condition, live);
  const version = live.version + 1;
  let now = live;
  for (const step of operation.steps) {
    if (step.kind === "read") {
      answers.addRead(now);
    } else {
      const evaluation = evaluate(step, now, wallMs);
      if (!evaluation.applied && evaluation.reason === "too-large") return evaluation;
      work.addStep(step, now, evaluation);
      if (evaluation.applied) now = { ...evaluation.next, version };
      answers.addWrite(evaluation, now.exists ? now.version : 0);
    }
    const isTooMuch = work.bytes + answers.bytes > WORK_PER_ANSWER * operation.maxBytes;
    if (isTooMuch || answers.bytes > operation.maxBytes) return failed("too-large", null);
  }
  const result = bytesResult(answers.encode());
  return now === live ? failed("unchanged", result) : applied(now, result);
}

/** The bytes as a latin1 string; null if they are too long for a number. */
function asciiOf(value: Uint8Array, most = 20): string | null {
  return value.length > most ? null : String.fromCharCode(...value);
}

function asciiBytes(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

function evaluateAdd(delta: string, live: LiveValue): Evaluation {
  const text = live.exists ? asciiOf(live.value) : "0";
  if (text === null || !INTEGER.test(text) || !INTEGER.test(delta)) return failed("not-integer", null);
  const before = BigInt(text);
  if (before < MIN_INT64 || before > MAX_INT64) return failed("not-integer", null);
  const sum = before + BigInt(delta);
  if (sum < MIN_INT64 || sum > MAX_INT64) return failed("overflow", null);
  const digits = sum.toString();
  return applied(replaced(live, asciiBytes(digits), live.expiryMs), digits);
}

function evaluateAppend(tail: Uint8Array, maxBytes: number, live: LiveValue): Evaluation {
  const length = live.value.length + tail.length;
  if (length > maxBytes) return failed("too-large", null);
  const value = new Uint8Array(length);
  value.set(live.value);
  value.set(tail, live.value.length);
  return applied(replaced(live, value, live.expiryMs), length);
}
