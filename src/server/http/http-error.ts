/** An error response: a status, and the reason as JSON. */
import type { WriteDoubt } from "../../base/plog-error.ts";
import type { RefuseCode } from "../../values/operation.ts";

export class HttpError extends Error {
  readonly status: number;
  readonly code: string;
  /** Whether a failed write was applied. */
  readonly outcome: WriteDoubt;

  constructor(status: number, code: string, message: string, outcome: WriteDoubt = "not-applied") {
    super(message);
    this.status = status;
    this.code = code;
    this.outcome = outcome;
  }
}

const STATUS_OF: Readonly<Record<RefuseCode, number>> = {
  NOQUORUM: 503,
  BUSY: 503,
  LOADING: 503,
  FAILED: 503,
  DISKFULL: 507,
  OOM: 507,
  CORRUPT: 500,
  ELSEWHERE: 421,
};

/** The node rejected the operation and did not apply it. */
export function refused({ code, message }: { readonly code: RefuseCode; readonly message: string }): HttpError {
  return new HttpError(STATUS_OF[code], code, message);
}

export function badRequest(message: string): HttpError {
  return new HttpError(400, "ERR", message);
}

export function valueTooLarge({ maxValueBytes }: { readonly maxValueBytes: number }): HttpError {
  return new HttpError(413, "ERR", `a value has at most ${maxValueBytes} bytes`);
}

export function wrongType(type = "structure"): HttpError {
  return new HttpError(409, "WRONGTYPE", `the key holds a ${type}, not a string; /v1/contents/NAME shows it`);
}

export function absent(): HttpError {
  return new HttpError(404, "ABSENT", "there is no such key");
}
