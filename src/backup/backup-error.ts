/** Why a backup cannot be written, read or restored. The command line uses `exitCode`, and programs use `code`. */

/**
 * - data: the backup is damaged, incomplete or of another format
 * - usage: a wrong directory
 * - refused, too-large: the target does not suit, and nothing was written
 * - failed: a key cannot be written
 */
export type BackupErrorCode = "usage" | "data" | "refused" | "too-large" | "failed";

const EXIT_CODES: Readonly<Record<BackupErrorCode, number>> = {
  failed: 1,
  usage: 2,
  refused: 2,
  "too-large": 2,
  data: 3,
};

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
