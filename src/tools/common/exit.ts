/**
 * The exit codes of the command, and the mapping from errors to exit codes. Scripts rely on these numbers, so they
 * never change.
 */
import { ConfigError } from "../../config/index.ts";

/** `restart` is BSD's EX_TEMPFAIL: a supervisor should start the node again. */
export const EXIT = { ok: 0, failed: 1, usage: 2, data: 3, io: 4, restart: 75 } as const;
export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** The process ends with this code when the command is done. */
export function finish(code: ExitCode): void {
  process.exitCode = code;
}

/** An error that ends the command with a message for the user. */
export class CommandError extends Error {
  override readonly name = "CommandError";
  readonly exitCode: ExitCode;

  constructor(exitCode: ExitCode, message: string) {
    super(message);
    this.exitCode = exitCode;
  }
}

export function exitCodeOf(error: unknown): ExitCode {
  if (error instanceof CommandError) return error.exitCode;
  if (error instanceof ConfigError) return EXIT.usage;
  if (!(error instanceof Error)) return EXIT.failed;
  // Errors from opening a server, a node or a store have an exit code of their own.
  if ("exitCode" in error) return Object.values(EXIT).find((code) => code === error.exitCode) ?? EXIT.failed;
  if (!("syscall" in error) || !("code" in error)) return EXIT.failed;
  // An unavailable address is a configuration error. All other errors of the operating system are I/O errors.
  return error.code === "EADDRINUSE" || error.code === "EADDRNOTAVAIL" ? EXIT.usage : EXIT.io;
}

const EXIT_NAMES: Readonly<Record<ExitCode, string>> = {
  0: "OK",
  1: "FAILED",
  2: "USAGE",
  3: "DATA",
  4: "IO",
  75: "RESTART",
};

/** The name of the error in JSON output, beside the exit code. */
export function errorCodeOf(error: unknown): string {
  if (error instanceof CommandError) return EXIT_NAMES[error.exitCode];
  if (error instanceof Error && "code" in error && typeof error.code === "string") return error.code;
  return error instanceof Error ? error.name : "unknown";
}
