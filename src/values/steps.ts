/**
 * An operation of kind "steps" runs several reads and writes on one key as a single entry, as for MULTI. Its result
 * holds the answer of each step, in the encoding of this file. The evaluation writes the answers, and the server reads
 * them. This file does not know the commands behind the steps.
 */
import { ByteReader, ByteWriter } from "../base/cursor.ts";
import {
  type Evaluation,
  FAIL_REASONS,
  type FailReason,
  type LiveValue,
  type ReadOutcome,
  type Result,
  resultBytes,
  type WriteOutcome,
} from "./operation.ts";
import { KINDS } from "./content.ts";
import { NO_FIELDS } from "./transaction-fields.ts";

/** The answer of one step. A read returns the value as it was at that step. */
export type StepAnswer =
  | { readonly kind: "read"; readonly live: LiveValue }
  | { readonly kind: "write"; readonly refusal: FailReason | null; readonly result: Result; readonly version: number };

const READ = 0;
const WRITE = 1;
const REFUSED = 2;
const RESULT_NULL = 0;
const RESULT_NUMBER = 1;
const RESULT_TEXT = 2;
const RESULT_BYTES = 3;

export class StepAnswers {
  readonly #out = new ByteWriter(256);

  get bytes(): number {
    return this.#out.length;
  }

  addRead(live: LiveValue): void {
    const out = this.#out;
    out.u8(READ);
    out.u8(live.exists ? 1 + KINDS.indexOf(live.kind) : 0);
    out.varint(live.version);
    out.varint(live.expiryMs);
    out.blob(live.value);
  }

  addWrite(evaluation: Evaluation, version: number): void {
    const out = this.#out;
    out.u8(evaluation.applied ? WRITE : REFUSED);
    if (!evaluation.applied) out.u8(FAIL_REASONS.indexOf(evaluation.reason));
    out.varint(version);
    const { result } = evaluation;
    if (result === null) {
      out.u8(RESULT_NULL);
    } else if (typeof result === "number") {
      out.u8(RESULT_NUMBER);
      out.varint(result);
    } else if (typeof result === "string") {
      out.u8(RESULT_TEXT);
      out.latin1(result);
    } else {
      out.u8(RESULT_BYTES);
      out.blob(result);
    }
  }

  encode(): Uint8Array {
    return this.#out.copy();
  }
}

/** Null if `result` does not hold the answers of `count` steps. It can come from a peer, so it is validated. */
export function readStepAnswers(result: Result, count: number): StepAnswer[] | null {
  const bytes = resultBytes(result);
  if (bytes === null) return null;
  const reader = new ByteReader(bytes);
  const answers: StepAnswer[] = [];
  while (answers.length < count && !reader.failed) answers.push(readAnswer(reader));
  return reader.failed || reader.remaining > 0 ? null : answers;
}

function readAnswer(reader: ByteReader): StepAnswer {
  const kind = reader.u8();
  if (kind === READ) {
    const shape = reader.u8();
    if (shape > KINDS.length) reader.failed = true;
    const version = reader.varint();
    const expiryMs = reader.varint();
    const live = { exists: shape > 0, value: reader.blob(), version, expiryMs, kind: KINDS[shape - 1] ?? "string" };
    return { kind: "read", live };
  }
  const refusal = kind === REFUSED ? FAIL_REASONS[reader.u8()] : null;
  const version = reader.varint();
  if (kind > REFUSED || refusal === undefined) reader.failed = true;
  return { kind: "write", refusal: refusal ?? null, version, result: readResult(reader) };
}

function readResult(reader: ByteReader): Result {
  switch (reader.u8()) {
    case RESULT_NULL:
      return null;
    case RESULT_NUMBER:
      return reader.varint();
    case RESULT_TEXT:
      return reader.latin1();
    case RESULT_BYTES:
      return reader.blob();
    default:
      reader.failed = true;
      return null;
  }
}

/** In place of an outcome that did not arrive in a readable form. */
export const LOST_READ: ReadOutcome = { status: "refused", code: "FAILED", message: "the answer was lost" };
export const LOST_WRITE: WriteOutcome = { status: "unknown", message: "the outcome was lost" };

// An answer of the wrong kind may come from a peer, so nothing is asserted.

export function readOutcomeOf(answer: StepAnswer | undefined, position: number): ReadOutcome {
  if (answer?.kind !== "read") return LOST_READ;
  const { exists: found, kind, value, version, expiryMs } = answer.live;
  return { status: "ok", found, kind, value, version, expiryMs, position, stamp: version, transactions: NO_FIELDS };
}

export function writeOutcomeOf(answer: StepAnswer | undefined, position: number): WriteOutcome {
  if (answer?.kind !== "write") return LOST_WRITE;
  const { refusal: reason, result, version } = answer;
  if (reason === null) return { status: "ok", position, version, result };
  return { status: "failed", reason, version, result };
}
