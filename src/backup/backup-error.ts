/** Why a backup cannot be written or read. The command line uses `exitCode`, and programs use `code`. */

/** data: the backup is damaged, incomplete or of another format; usage: a wrong directory. */
export type BackupErrorCode = "usage" | "data";

const EXIT_CODES: Readonly<Record<BackupErrorCode, number>> = { usage: 2, data: 3 };

export class BackupError extends Error {
  override readonly name = "BackupError";
  readonly code: BackupErrorCode;
  readonly exitCode: number;

  constructor(code: BackupErrorCode, message: string) {
    super(message);
    this.code = code;
    this.exitCode = EXIT_CODES[code];
  }
}
