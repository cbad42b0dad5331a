/** `plogdb backup`: reads a running cluster through its Redis ports, and shows the progress and the result. */
import { formatSize } from "../../../config/units.ts";
import { workerCount } from "../../../backup/cluster/bucket-ranges.ts";
import { ClusterBackup, identify } from "../../../backup/cluster/cluster-backup.ts";
import { reportCompletion } from "../../../backup/cluster/completion.ts";
import { type HoldOptions, withMovesHeld } from "../../../backup/cluster/move-hold.ts";
import { rotate, type Rotated } from "../../../backup/rotation.ts";
import { isWhole, type Manifest } from "../../../backup/manifest.ts";
import type { BackupWriter } from "../../../backup/writer.ts";
import { DIGEST_BUCKETS } from "../../../storage/store.ts";
import type { AdminOptions } from "../../common/access.ts";
import { SlotsMoved } from "../../common/cluster-nodes.ts";
import { EXIT, type ExitCode } from "../../common/exit.ts";
import { counted, type Output } from "../../common/output.ts";
import { askNode, Nodes } from "./nodes.ts";
import { Progress } from "./progress.ts";

export interface BackupOptions extends AdminOptions {
  readonly to: string;
  readonly since?: string | undefined;
  /** `to` is a folder of so many backups. Each builds on the last one, unless `full` is set. */
  readonly keep?: number | undefined;
  readonly full?: boolean;
  /** Succeeds without damaged keys, and without users that the login may not list. */
  readonly allowMissing?: boolean;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
}

interface Written {
  readonly manifest: Manifest;
  readonly writer: BackupWriter;
  readonly seconds: number;
}

export function backupCluster(options: BackupOptions, output: Output): Promise<ExitCode> {
  return whileResting(options, (nodes) => backUp(nodes, options, output));
}

/** Calls `read` while no slots move, perhaps several times. The groups are known only then. */
export async function whileResting<T>(
  options: AdminOptions,
  read: (nodes: Nodes) => Promise<T>,
  open = (): Promise<Nodes> => Nodes.of(options),
): Promise<T> {
  const nodes = await Nodes.of(options);
  const hold: HoldOptions = {
    ask: (request) => Promise.any(nodes.entries.map(async ({ id }) => askNode(await nodes.connect(id), request))),
    isMoveError: (error) => error instanceof SlotsMoved,
  };
  try {
    return await withMovesHeld(hold, async () => {
      const resting = await open();
      return read(resting).finally(() => resting.close());
    });
  } finally {
    await nodes.close();
  }
}

async function backUp(nodes: Nodes, options: BackupOptions, output: Output): Promise<ExitCode> {
  const { keep, full = false, allowMissing = false } = options;
  const onUseless = (why: string): void => {
    const text = `this backup reads all keys, because the last one is of no use (${why})`;
    output.event("warning", { text });
    output.line(text);
  };
  const written: Written & Partial<Rotated> = await (keep === undefined
    ? writeBackup(nodes, options, output)
    : rotate(options.to, await identify(nodes), { keep, full, allowMissing, onUseless }, (to, since) =>
        writeBackup(nodes, { ...options, to, since }, output),
      ));
  const isGood = isWhole(written.manifest) || allowMissing;
  if (isGood) await reportCompletion(nodes, written.manifest);
  report(written, output);
  const { removed = [], spared = [], ofOthers = 0, writer } = written;
  if (keep !== undefined) {
    output.line(`It is in ${writer.directory}`);
    output.event("rotated", { removed, spared, ofOthers });
  }
  for (const path of removed) output.line(`Deleted: ${path}`);
  for (const path of spared) output.line(`Not deleted, because it has other contents now: ${path}`);
  if (ofOthers > 0)
    output.line(
      `The folder also has ${counted(ofOthers, "backup")} of another cluster with this name, or from before 0.10.0. This cluster never deletes them.`,
    );
  return isGood ? EXIT.ok : EXIT.failed;
}

export async function writeBackup(
  nodes: Nodes,
  options: Pick<BackupOptions, "to" | "since" | "rate">,
  output: Output,
): Promise<Written> {
  const progress = new Progress(output);
  const workers = workerCount(nodes.entries.length);
  const backup = await ClusterBackup.create(nodes, { ...options, workers, onProblem: progress.onProblem });
  if (options.since !== undefined && backup.writer.earlier === null) {
    output.line(
      "the earlier backup is from before 0.12.0, from other nodes, or may be of another cluster, so this one reads all keys",
    );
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

function report({ manifest, writer, seconds }: Written, output: Output): void {
  const { keys, startedAt, finishedAt, unreadable, users, lacksUsers } = manifest;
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
    finishedAt,
  });
  const what = earlier === null ? "" : `, ${keysRead} of them read again`;
  output.line(`${counted(keys, "key")}${what} (${formatSize(bytesRead)}) in ${seconds} s`);
  output.line(`The backup is the state at one moment from ${startedAt} to ${finishedAt}.`);
  if (users !== undefined && users.length > 0) output.line(`It has ${counted(users.length, "user")} of ACL SETUSER.`);
  const way = "--allow-missing accepts that";
  if (lacksUsers === true) output.line(`Missing: the users, because this login may not run ACL LIST; ${way}`);
  if (unreadable > 0)
    output.line(`Missing: ${counted(unreadable, "key")} with records that are damaged at every node; ${way}`);
}
