/** `plogdb backup`: reads a running cluster through its Redis ports, and shows the progress and the result. */
import { formatSize } from "../../../config/units.js";
import { workerCount } from "../../../backup/cluster/bucket-ranges.js";
import { ClusterBackup } from "../../../backup/cluster/cluster-backup.js";
import { BackupError } from "../../../backup/backup-error.js";
import { reportCompletion } from "../../../backup/cluster/completion.js";
import { type HoldOptions, withMovesHeld } from "../../../backup/cluster/move-hold.js";
import { openBackup, verifyBackup } from "../../../backup/directory.js";
import { backupsIn, Rotation } from "../../../backup/rotation.js";
import type { Manifest } from "../../../backup/manifest.js";
import type { BackupWriter } from "../../../backup/writer.js";
import { DIGEST_BUCKETS } from "../../../storage/store.js";
import type { AdminOptions } from "../../common/access.js";
import { SlotsMoved } from "../../common/cluster-nodes.js";
import { EXIT, type ExitCode } from "../../common/exit.js";
import { counted, type Output } from "../../common/output.js";
import { askNode, Nodes } from "./nodes.js";
import { Progress } from "./progress.js";

export interface BackupOptions extends AdminOptions {
  readonly to: string;
  readonly since?: string | undefined;
  /** `to` is a folder of so many backups. Each builds on the last one, unless `full` is set. */
  readonly keep?: number | undefined;
  readonly full?: boolean;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
}

interface Written {
  readonly manifest: Manifest;
  readonly writer: BackupWriter;
  readonly seconds: number;
}

export async function backupCluster(options: BackupOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  const hold: HoldOptions = {
    ask: (request) => Promise.any(nodes.entries.map(async ({ id }) => askNode(await nodes.connect(id), request))),
    isMoveError: (error) => error instanceof SlotsMoved,
  };
  try {
    return await withMovesHeld(hold, () => backupResting(options, output));
  } finally {
    await nodes.close();
  }
}

/** The groups are known only now that no slots move. */
async function backupResting(options: BackupOptions, output: Output): Promise<ExitCode> {
  const nodes = await Nodes.of(options);
  const complete = async (written: Written): Promise<ExitCode> => {
    await reportCompletion(nodes, written.manifest);
    return report(written, output);
  };
  try {
    const { keep } = options;
    if (keep === undefined) return await complete(await write(nodes, options, output));
    return await Rotation.use(options.to, nodes.clusterId, async (rotation) => {
      const written = await writeNext(rotation, nodes, options, output);
      const code = await complete(written);
      output.line(`It is in ${written.writer.directory}`);
      if (code === EXIT.ok) await rotation.keepLast(keep);
      const { removed, spared } = rotation;
      output.event("rotated", { removed, spared });
      for (const path of removed) output.line(`Deleted: ${path}`);
      for (const path of spared) output.line(`Not deleted, because it has other contents now: ${path}`);
      return code;
    });
  } finally {
    await nodes.close();
  }
}

/** Older backups are deleted next, so the new one is read back. */
async function writeNext(rotation: Rotation, nodes: Nodes, options: BackupOptions, output: Output): Promise<Written> {
  const add = (since?: string): Promise<Written> =>
    rotation.add(async (to) => {
      const written = await write(nodes, { ...options, to, since }, output);
      await verifyBackup(openBackup(to));
      return written;
    });
  const since = options.full === true ? undefined : backupsIn(options.to).at(-1);
  try {
    return await add(since);
  } catch (error) {
    if (since === undefined || !(error instanceof BackupError) || error.code !== "data") throw error;
    const text = `this backup reads all keys, because the last one is of no use (${error.message})`;
    output.event("warning", { text });
    output.line(text);
    return add();
  }
}

async function write(nodes: Nodes, options: BackupOptions, output: Output): Promise<Written> {
  const progress = new Progress(output);
  const workers = workerCount(nodes.entries.length);
  const backup = await ClusterBackup.create(nodes, { ...options, workers, onProblem: progress.onProblem });
  if (options.since !== undefined && backup.writer.earlier === null) {
    output.line("the nodes of the cluster have changed since the earlier backup, so this one reads all keys");
  }
  const all = nodes.groups.length * DIGEST_BUCKETS;
  const done = () => ({
    share: backup.writer.soFar("buckets") / all,
    keys: backup.writer.soFar("items"),
    bytes: backup.writer.soFar("bytes"),
  });
  const manifest = await progress.during("backup", done, () => backup.run());
  return { manifest, writer: backup.writer, seconds: Number(progress.seconds.toFixed(1)) };
}

function report({ manifest, writer, seconds }: Written, output: Output): ExitCode {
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
  output.line(`${counted(keys, "key")}${what} (${formatSize(bytesRead)}) in ${seconds} s`);
  output.line(`The backup contains every write that was acknowledged before ${startedAt}.`);
  if (users === undefined)
    output.line("It has no users: that needs nodes of plogdb 0.5.0 or later, and a login that may run ACL LIST.");
  else if (users.length > 0) output.line(`It has ${counted(users.length, "user")} of ACL SETUSER.`);
  if (unreadable === 0) return EXIT.ok;
  output.line(`Missing: ${counted(unreadable, "key")} with records that are damaged at every node`);
  return EXIT.failed;
}
