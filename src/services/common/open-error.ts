/**
 * The errors of opening a server or a node, with a closed list of codes. `exitCode` is that of the command: 2 =
 * configuration, 3 = data refused, 4 = I/O.
 */
import { type OpenErrorCode, PlogError } from "../../base/plog-error.ts";
import { NodeError, type NodeErrorCode } from "../../replica/common/node-error.ts";
import { type StoreOpenCode, StoreOpenError } from "../../storage/errors.ts";

const EXIT_CODES: Readonly<Record<OpenErrorCode, 2 | 3 | 4>> = {
  CONFIG: 2,
  LOCKED: 3,
  FOREIGN: 3,
  DAMAGED: 3,
  IO: 4,
};

export class OpenError extends PlogError {
  override readonly name = "OpenError";
  declare readonly code: OpenErrorCode;
  readonly exitCode: 2 | 3 | 4;

  constructor(code: OpenErrorCode, message: string, cause?: unknown) {
    super(code, message, undefined, cause);
    this.exitCode = EXIT_CODES[code];
  }
}

const FROM_NODE: Readonly<Record<NodeErrorCode, OpenErrorCode>> = {
  foreign: "FOREIGN",
  damaged: "DAMAGED",
  "only-copy": "DAMAGED",
  contradiction: "DAMAGED",
  io: "IO",
  listen: "CONFIG",
};

const FROM_STORE: Readonly<Record<StoreOpenCode, OpenErrorCode>> = {
  locked: "LOCKED",
  foreign: "FOREIGN",
  corrupt: "DAMAGED",
  "corrupt-superblock": "DAMAGED",
  "bad-size": "CONFIG",
  "bad-path": "CONFIG",
  "bad-options": "CONFIG",
  "no-access": "IO",
  "no-space": "IO",
  io: "IO",
  "no-addon": "IO",
};

/** Converts the errors of storage and node to OpenErrors. Other errors are returned unchanged. */
export function asOpenError(error: unknown): Error {
  if (error instanceof NodeError) return new OpenError(FROM_NODE[error.code], error.message, error);
  if (error instanceof StoreOpenError) return new OpenError(FROM_STORE[error.code], error.message, error);
  return error instanceof Error ? error : new Error(String(error));
}

/** The error for an address on which the server cannot listen. */
export function listenError(what: string, error: Error): OpenError {
  const code = "code" in error ? String(error.code) : "";
  if (code === "EADDRINUSE") {
    return new OpenError("CONFIG", `${what} is in use; stop the process that uses it, or choose another port`, error);
  }
  if (code === "EADDRNOTAVAIL") return new OpenError("CONFIG", `${what} is not an address of this machine`, error);
  return new OpenError(code === "EACCES" ? "CONFIG" : "IO", `${what} cannot be used: ${error.message}`, error);
}
