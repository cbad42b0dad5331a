/** `plogdb backup --check`: reads a backup, or all of a rotation, without a cluster. */
import { BackupError } from "../../../backup/backup-error.ts";
import { openBackup, verifyBackup } from "../../../backup/directory.ts";
import { backupsIn } from "../../../backup/backup-list.ts";
import { EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";

/** Throws a BackupError that names all damaged backups. */
export async function checkBackups(folder: string, output: Output): Promise<ExitCode> {
  const several = backupsIn(folder);
  const problems: string[] = [];
  let code: ExitCode = EXIT.ok;
  for (const directory of several.length > 0 ? several : [folder]) {
    try {
      const backup = openBackup(directory);
      await verifyBackup(backup);
      const { keys, unreadable, startedAt, finishedAt } = backup.manifest;
      const missing = unreadable === 0 ? "" : `; it lacks ${counted(unreadable, "key")}, damaged when it was made`;
      output.event("checked", { directory, keys, unreadable, startedAt, finishedAt });
      output.line(`${directory} is intact: ${counted(keys, "key")} of ${finishedAt}${missing}`);
      if (unreadable > 0) code = EXIT.failed;
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      problems.push(error.message);
    }
  }
  if (problems.length > 0) throw new BackupError("data", problems.join("; "));
  return code;
}
