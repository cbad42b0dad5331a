/**
 * Renderers of outcomes, one per form of reply. The three outcomes of a write stay distinct: OK; certainly not applied,
 * with the reason's code as prefix; unknown (-UNKNOWN).
 */
import { unreachable } from "../../base/assert.ts";
import type { FailReason, ReadOutcome, RefuseCode, WriteOutcome } from "../../values/operation.ts";
import { NO_EXPIRY, resultBytes } from "../../values/operation.ts";
import { WrongKind } from "../../values/errors.ts";
import type { ReplyWriter } from "../resp/reply-writer.ts";
import { NOT_INTEGER } from "./arguments.ts";
import { error, type DataRenderer, type DataFacts } from "./data-plan.ts";
import type { ManyKeys } from "./many-keys.ts";
import { shownKind } from "../../values/content.ts";
import { lengthOfRoot } from "../../values/structures/paged-string.ts";

type ReadOk = Extract<ReadOutcome, { status: "ok" }>;

const WRONG_TYPE = `WRONGTYPE ${new WrongKind().message}`;
export const NOT_FLOAT = error("ERR value is not a valid float");

/** Clients act on the prefix of an error. FAILED (the disk failed) becomes the general prefix ERR. */
export function refusal(code: RefuseCode, message: string): string {
  return `${code === "FAILED" ? "ERR" : code} ${message}`;
}

/** True: an error was written. */
export function writeRefused(out: ReplyWriter, outcome: WriteOutcome): boolean {
  if (outcome.status === "not-applied") out.error(refusal(outcome.code, outcome.message));
  else if (outcome.status === "unknown") out.error(`UNKNOWN ${outcome.message}`);
  else if (outcome.status === "failed" && outcome.reason === "wrong-kind") out.error(WRONG_TYPE);
  else return false;
  return true;
}

export function stringTooLarge(maxValueBytes: number): string {
  return `ERR string exceeds maximum allowed size (storage.maxValue is ${maxValueBytes} bytes)`;
}

export function writeFailure(out: ReplyWriter, reason: FailReason, { limits }: DataFacts): void {
  switch (reason) {
    case "not-integer":
      out.error(NOT_INTEGER.text);
      return;
    case "overflow":
      out.error("ERR increment or decrement would overflow");
      return;
    case "too-large":
      out.error(stringTooLarge(limits.maxValueBytes));
      return;
    case "wrong-kind":
    case "paged":
      out.error(WRONG_TYPE);
      return;
    case "not-float":
      out.error(NOT_FLOAT.text);
      return;
    case "not-finite":
      out.error("ERR increment would produce NaN or Infinity");
      return;
    case "exists":
    case "absent":
    case "version":
    case "value":
    case "deadline":
    case "unchanged":
    case "no-deadline":
    case "not-due":
    case "locked":
    case "committed":
    case "aborted":
    case "over":
      out.null();
      return;
    default:
      unreachable(reason);
  }
}

/** +OK, or null when the condition did not hold. */
export const renderSet: DataRenderer<WriteOutcome> = (out, outcome, facts) => {
  if (writeRefused(out, outcome)) return;
  if (outcome.status === "ok") out.simple("OK");
  else if (outcome.status === "failed") writeFailure(out, outcome.reason, facts);
};

/** The old value or null, whether the condition held or not. */
export function renderOldValue(out: ReplyWriter, outcome: WriteOutcome): void {
  if (writeRefused(out, outcome)) return;
  const bytes = outcome.status === "ok" || outcome.status === "failed" ? resultBytes(outcome.result) : null;
  if (bytes === null) out.null();
  else out.bulk(bytes);
}

/** 1 when applied, 0 when the condition did not hold. */
export function renderApplied(out: ReplyWriter, outcome: WriteOutcome): void {
  if (!writeRefused(out, outcome)) out.integer(outcome.status === "ok" ? 1 : 0);
}

/** The integer that the operation returns. */
export const renderNumber: DataRenderer<WriteOutcome> = (out, outcome, facts) => {
  if (writeRefused(out, outcome)) return;
  const { status } = outcome;
  if (status === "failed" && outcome.reason !== "unchanged") writeFailure(out, outcome.reason, facts);
  else if ((status === "ok" || status === "failed") && typeof outcome.result === "number") out.integer(outcome.result);
  else if (outcome.status === "ok" && typeof outcome.result === "string") out.integerDigits(outcome.result);
  else out.integer(0);
};

/** The number that the operation returns, as a bulk string. */
export const renderNumberAsText: DataRenderer<WriteOutcome> = (out, outcome, facts) => {
  if (outcome.status === "failed") writeFailure(out, outcome.reason, facts);
  else renderOldValue(out, outcome);
};

/** VSET: the new version, or null when the version differs. */
export function renderVersion(out: ReplyWriter, outcome: WriteOutcome): void {
  if (writeRefused(out, outcome)) return;
  if (outcome.status === "ok") out.integer(outcome.version);
  else out.null();
}

/** MSET. */
export function renderManyOk(out: ReplyWriter): void {
  out.simple("OK");
}

/** DEL: the number of keys that existed. */
export function renderManySum(out: ReplyWriter, many: ManyKeys): void {
  out.integer(many.sum);
}

type WriteRead = (out: ReplyWriter, read: ReadOk, facts: DataFacts) => void;

/** A renderer for reads of a string. A structure is answered with an error. */
export function renderRead(write: WriteRead): DataRenderer<ReadOutcome> {
  return renderAnyRead((out, read, facts) => {
    if (read.kind === "string") write(out, read, facts);
    else out.error(WRONG_TYPE);
  });
}

/** The same for a plan that does not want all bytes of a string in pages. */
export function renderPart(write: WriteRead): DataRenderer<ReadOutcome> {
  return renderAnyRead((out, read, facts) => {
    if (shownKind(read.kind) === "string") write(out, read, facts);
    else out.error(WRONG_TYPE);
  });
}

/** A renderer for reads that succeeded; a refused one is answered with its error. */
function renderAnyRead(write: WriteRead): DataRenderer<ReadOutcome> {
  return (out, outcome, facts) => {
    if (outcome.status === "ok") write(out, outcome, facts);
    else out.error(refusal(outcome.code, outcome.message));
  };
}

export const renderValue = renderRead((out, { found, value }) => {
  if (found) out.bulk(value);
  else out.null();
});

export const renderLength = renderPart((out, { kind, value }) =>
  out.integer(kind === "paged" ? lengthOfRoot(value) : value.length),
);

export const renderType = renderAnyRead((out, { found, kind }) => out.simple(found ? shownKind(kind) : "none"));

/** -2: no such key; -1: no expiry time. */
function renderExpiry(answer: (expiryMs: number, facts: DataFacts) => number): DataRenderer<ReadOutcome> {
  return renderAnyRead((out, { found, expiryMs }, facts) => {
    if (!found) out.integer(-2);
    else out.integer(expiryMs === NO_EXPIRY ? -1 : answer(expiryMs, facts));
  });
}

function remainingMs(expiryMs: number, facts: DataFacts): number {
  return Math.max(0, expiryMs - facts.now().wallMs);
}

function inSeconds(ms: number): number {
  return Math.floor((ms + 500) / 1000);
}

export const renderTtl = renderExpiry((expiryMs, facts) => inSeconds(remainingMs(expiryMs, facts)));
export const renderPttl = renderExpiry(remainingMs);
export const renderExpireTime = renderExpiry(inSeconds);
export const renderPExpireTime = renderExpiry((expiryMs) => expiryMs);

/** VGET: [version, value], or null. */
export const renderVersioned = renderRead((out, { found, version, value }) => {
  if (!found) {
    out.nullArray();
    return;
  }
  out.array(2);
  out.integer(version);
  out.bulk(value);
});

/** True: one of the reads was refused, and the error is written. */
export function readRefused(out: ReplyWriter, { refusedRead }: ManyKeys): boolean {
  if (refusedRead?.status !== "refused") return false;
  out.error(refusal(refusedRead.code, refusedRead.message));
  return true;
}

/** MGET. */
export function renderManyValues(out: ReplyWriter, many: ManyKeys): void {
  if (readRefused(out, many)) return;
  out.array(many.reads.length);
  for (const read of many.reads) {
    if (read?.status === "ok" && read.found && read.kind === "string") out.bulk(read.value);
    else out.null();
  }
}

/** EXISTS: a key that is named twice counts twice. */
export function renderManyFound(out: ReplyWriter, many: ManyKeys): void {
  if (readRefused(out, many)) return;
  let found = 0;
  for (const read of many.reads) if (read?.status === "ok" && read.found) found++;
  out.integer(found);
}
