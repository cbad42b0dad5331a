/** `plogdb backup`: reads a running cluster through its Redis ports, and shows the progress and the result. */
import { workerCount } from "../../../backup/cluster/bucket-ranges.js";
import { ClusterBackup } from "../../../backup/cluster/cluster-backup.js";
import type { Manifest } from "../../../backup/manifest.js";
import type { BackupWriter } from "../../../backup/writer.js";
import { DIGEST_BUCKETS } from "../../../storage/store.js";
import type { AdminOptions } from "../../common/access.js";
import { EXIT, type ExitCode } from "../../common/exit.js";
import { counted, type Output } from "../../common/output.js";
import { Nodes } from "./nodes.js";
import { Progress, shownBytes } from "./progress.js";

export interface BackupOptions extends AdminOptions {
  readonly to: string;
  readonly since?: string;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
}

export async function backupCluster(options: BackupOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  const progress = new Progress(output);
  try {
    const workers = workerCount(nodes.entries.length);
    const backup = await ClusterBackup.create(nodes, { ...options, workers, onProblem: progress.onProblem });
    const { writer } = backup;
    if (options.since !== undefined && writer.earlier === null) {
      output.line("the nodes of the cluster have changed since the earlier backup, so this one reads all keys");
    }
    const all = nodes.groups.length * DIGEST_BUCKETS;
    const done = () => ({
      share: writer.soFar("buckets") / all,
      keys: writer.soFar("items"),
      bytes: writer.soFar("bytes"),
    });
    const manifest = await progress.during("backup", done, () => backup.run());
    return report(manifest, writer, Number(progress.seconds.toFixed(1)), output);
  } finally {
    await nodes.close();
  }
}

function report(manifest: Manifest, writer: BackupWriter, seconds: number, output: Output): ExitCode {
  const { keys, startedAt, unreadable, users } = manifest;
  const { directory: to, items: keysRead, bytes: bytesRead, earlier } = writer;
  output.event("backup", {
    to,
    keys,
    keysRead,
    bytesRead,
    users: users?.length ?? null,
    unreadable,
    seconds,
    startedAt,
  });
  const what = earlier === null ? "" : `, ${keysRead} of them read again`;
  output.line(`${counted(keys, "key")}${what} (${shownBytes(bytesRead)}) in ${seconds} s`);
  output.line(`The backup contains every write that was acknowledged before ${startedAt}.`);
  if (users === undefined)
    output.line("It has no users: that needs nodes of plogdb 0.5.0 or later, and a login that may run ACL LIST.");
  else if (users.length > 0) output.line(`It has ${counted(users.length, "user")} of ACL SETUSER.`);
  if (unreadable === 0) return EXIT.ok;
  output.line(`Missing: ${counted(unreadable, "key")} with records that are damaged at every node`);
  return EXIT.failed;
}
