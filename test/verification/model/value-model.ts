/**
 * A second, simple implementation of all operations, with strings as values. The oracle compares every chosen entry
 * with it. This finds errors of evaluation that all replicas make alike.
 */
import { xxh3 } from "../../../src/values/xxh3.ts";
import type { Condition, FailReason, Operation, Result, Step } from "../../../src/values/operation.ts";
import { readStepAnswers } from "../../../src/values/steps.ts";

/** A value with its version; `text` null = absent. Bytes are latin1 characters. */
export interface ModelValue {
  readonly text: string | null;
  readonly version: number;
  readonly expiryMs: number;
}

export interface ModelResult {
  readonly next: ModelValue;
  readonly refusal: FailReason | null;
  /** Bytes as latin1 text with the prefix "bytes:". */
  readonly result: string | number | null;
}

export function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

export function bytes(latin1: string): Uint8Array {
  return new Uint8Array(Buffer.from(latin1, "latin1"));
}

/** Converts a result to the form of the model. */
export function plainResult(result: Result): string | number | null {
  return result instanceof Uint8Array ? `bytes:${text(result)}` : result;
}

/** A result of bytes in the form of the model. Short ones are text, except for the word "large" (see bytesResult). */
function bytesText(latin1: string): string {
  return latin1.length > 32 || latin1 === "large" ? `bytes:${latin1}` : latin1;
}

/** Converts the result of `operation` to the form of the model. */
export function resultText(operation: Operation, result: Result): string | number | null {
  const answers = operation.kind === "steps" && result !== null;
  return answers ? plainAnswers(result, operation.steps.length) : plainResult(result);
}

/** Converts the answers of steps to the form of the model. */
function plainAnswers(result: Result, count: number): string {
  const answers = readStepAnswers(result, count);
  if (answers === null) return "none";
  return answers
    .map((answer) => {
      if (answer.kind === "write") return answerText(answer.refusal, plainResult(answer.result), answer.version);
      const { exists, value, version, expiryMs } = answer.live;
      return readText({ text: exists ? text(value) : null, version, expiryMs });
    })
    .join(";");
}

function answerText(refusal: FailReason | null, result: ModelResult["result"], version: number): string {
  return `${refusal ?? "ok"} ${JSON.stringify(result)} v${version}`;
}

function readText(value: ModelValue): string {
  return `read ${JSON.stringify(value)}`;
}

/** Null: the condition holds. */
function modelUnmet(condition: Condition, value: ModelValue): FailReason | null {
  const there = value.text !== null;
  switch (condition.kind) {
    case "none":
      return null;
    case "absent":
      return there ? "exists" : null;
    case "present":
      return there ? null : "absent";
    case "version":
      return condition.version === (there ? value.version : 0) ? null : "version";
    case "equal":
    case "different":
      return (value.text === text(condition.value)) === (condition.kind === "equal") ? null : "value";
    case "digest":
    case "other-digest": {
      const same = there && xxh3(bytes(value.text ?? "")) === condition.digest;
      return same === (condition.kind === "digest") ? null : "value";
    }
  }
}

/** Parses a delta that is a whole number. The tests compare only such deltas with the model. */
function wholeDelta(delta: string): bigint {
  const [, sign, mantissa = "0x0", power = "0"] = /^(-?)(0x[0-9a-f]+)p(-?\d+)$/.exec(delta) ?? [];
  const whole = BigInt(mantissa) >> BigInt(-Number(power));
  return sign === "-" ? -whole : whole;
}

function modelSteps(operation: Extract<Operation, { kind: "steps" }>, value: ModelValue, wallMs: number): ModelResult {
  const unmet = modelUnmet(operation.condition, value);
  if (unmet !== null) return { next: value, refusal: unmet, result: null };
  let now = value;
  const answers: string[] = [];
  for (const step of operation.steps) {
    const { next, refusal, result } = modelStep(step, now, wallMs);
    if (refusal === "too-large") return { next: value, refusal, result: null };
    if (refusal === null && step.kind !== "read") now = { ...next, version: value.version + 1 };
    const version = now.text === null ? 0 : now.version;
    answers.push(step.kind === "read" ? readText(now) : answerText(refusal, result, version));
  }
  return { next: now, refusal: now === value ? "unchanged" : null, result: answers.join(";") };
}

function modelStep(step: Step, value: ModelValue, wallMs: number): ModelResult {
  return step.kind === "read" ? { next: value, refusal: null, result: null } : modelEvaluate(step, value, wallMs);
}

/** The possible results of an operation. */
function endingsOf(value: ModelValue, wallMs: number) {
  const version = value.version + 1;
  const gone: ModelValue = { text: null, version, expiryMs: 0 };
  const refuse = (refusal: FailReason, result: ModelResult["result"] = null): ModelResult => ({
    next: value,
    refusal,
    result,
  });
  const put = (next: string, expiryMs: number, result: ModelResult["result"]): ModelResult => ({
    next: expiryMs !== 0 && expiryMs <= wallMs ? gone : { text: next, version, expiryMs },
    refusal: null,
    result,
  });
  /** A long string that lives on reports its length (C40). */
  const expire = (expiryMs: number): ModelResult => {
    const kept = value.text ?? "";
    return put(kept, expiryMs, expiryMs > wallMs && kept.length > 32 << 10 ? kept.length : 1);
  };
  return { gone, refuse, put, expire };
}

type Conditional = Extract<
  Operation,
  { readonly kind: "remove" | "expire-if" | "touch" | "set-range" | "add-float" | "steps" }
>;

export function modelEvaluate(operation: Operation, value: ModelValue, wallMs: number): ModelResult {
  const { gone, refuse, put, expire } = endingsOf(value, wallMs);
  const there = value.text !== null;
  switch (operation.kind) {
    case "set": {
      const old = operation.returnOld && there ? bytesText(value.text ?? "") : null;
      const unmet = modelUnmet(operation.condition, value);
      if (unmet !== null) return refuse(unmet, old);
      const keep = operation.expiryMs === -1;
      return put(text(operation.value), keep ? (there ? value.expiryMs : 0) : operation.expiryMs, old);
    }
    case "delete":
      return there ? { next: gone, refusal: null, result: 1 } : refuse("absent", 0);
    case "expire":
      return there ? expire(operation.expiryMs) : refuse("absent", 0);
    case "persist":
      if (!there) return refuse("absent", 0);
      return value.expiryMs === 0 ? refuse("no-deadline", 0) : put(value.text ?? "", 0, 1);
    case "append": {
      const joined = (value.text ?? "") + text(operation.value);
      if (joined.length > operation.maxBytes) return refuse("too-large");
      return put(joined, value.expiryMs, joined.length);
    }
    case "add": {
      const before = value.text ?? "0";
      if (!/^(0|-?[1-9]\d{0,18})$/.test(before)) return refuse("not-integer");
      const sum = BigInt(before) + BigInt(operation.delta);
      if (BigInt(before) !== BigInt.asIntN(64, BigInt(before))) return refuse("not-integer");
      if (sum !== BigInt.asIntN(64, sum)) return refuse("overflow");
      return put(String(sum), value.expiryMs, String(sum));
    }
    case "expire-due":
      return refuse("not-due");
    default:
      return modelConditional(operation, value, wallMs);
  }
}

/** Like `modelEvaluate` at an unknown time up to `latestMs`. Null: the result depends on that time. */
export function modelCertain(operation: Operation, value: ModelValue, latestMs: number): ModelResult | null {
  const steps = operation.kind === "steps" ? operation.steps : [operation];
  const mayBePast = steps.some((step) => "expiryMs" in step && step.expiryMs > 0 && step.expiryMs <= latestMs);
  return mayBePast ? null : modelEvaluate(operation, value, 0);
}

function modelConditional(operation: Conditional, value: ModelValue, wallMs: number): ModelResult {
  const { gone, refuse, put, expire } = endingsOf(value, wallMs);
  const there = value.text !== null;
  switch (operation.kind) {
    case "remove": {
      const old = operation.returnOld ? (there ? bytesText(value.text ?? "") : null) : there ? 1 : 0;
      const unmet = there ? modelUnmet(operation.condition, value) : "absent";
      if (unmet !== null) return refuse(unmet, operation.returnOld ? old : 0);
      return { next: gone, refusal: null, result: old };
    }
    case "expire-if": {
      if (!there) return refuse("absent", 0);
      const present = value.expiryMs === 0 ? Number.POSITIVE_INFINITY : value.expiryMs;
      const wanted = operation.expiryMs;
      const allowed = {
        without: value.expiryMs === 0,
        with: value.expiryMs !== 0,
        later: wanted > present,
        sooner: wanted < present,
        "with-sooner": value.expiryMs !== 0 && wanted < present,
      }[operation.rule];
      if (!allowed) return refuse("deadline", 0);
      return { ...expire(wanted), ...(wanted <= wallMs ? { next: gone } : {}) };
    }
    case "touch":
      if (!there) return refuse("absent");
      if (operation.expiryMs === 0 && value.expiryMs === 0) return refuse("no-deadline", bytesText(value.text ?? ""));
      return put(value.text ?? "", operation.expiryMs, bytesText(value.text ?? ""));
    case "set-range": {
      const before = value.text ?? "";
      const part = text(operation.value);
      if (part === "") return refuse("unchanged", before.length);
      if (Math.max(before.length, operation.offset + part.length) > operation.maxBytes) return refuse("too-large");
      const head = before.slice(0, operation.offset).padEnd(operation.offset, "\0");
      const next = head + part + before.slice(operation.offset + part.length);
      return put(next, value.expiryMs, next.length);
    }
    case "add-float": {
      const before = value.text ?? "0";
      if (!/^[+-]?\d+$/.test(before)) return refuse("not-float");
      const sum = String(asLongDouble(asLongDouble(BigInt(before.replace("+", ""))) + wholeDelta(operation.delta)));
      return put(sum, value.expiryMs, sum);
    }
    case "steps":
      return modelSteps(operation, value, wallMs);
  }
}

/** Rounds to the 64 significant bits of a long double. A tie goes to the even neighbour. */
function asLongDouble(whole: bigint): bigint {
  if (whole < 0n) return -asLongDouble(-whole);
  const unit = 1n << BigInt(Math.max(0, whole.toString(2).length - 64));
  const [units, twiceRest] = [whole / unit, 2n * (whole % unit)];
  const isUp = twiceRest > unit || (twiceRest === unit && units % 2n === 1n);
  return (isUp ? units + 1n : units) * unit;
}

/** The value at this time. An expired one is absent, and its tombstone raises the version by one. */
export function modelAt(value: ModelValue, wallMs: number): ModelValue {
  if (value.text === null || value.expiryMs === 0 || value.expiryMs > wallMs) return value;
  return { text: null, version: value.version + 1, expiryMs: 0 };
}
