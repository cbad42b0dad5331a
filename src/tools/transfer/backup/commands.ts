/** The subcommands `backup` and `restore`, and their options. */
import { constants, getPriority, setPriority } from "node:os";
import type { Command } from "commander";
import { parseSize } from "../../../config/index.js";
import { type ClusterFlags, withClusterOptions } from "../../common/cluster-options.js";
import { CommandError, EXIT, finish } from "../../common/exit.js";
import { makeOutput } from "../../common/output.js";
import type { Policy } from "./key-writer.js";

interface CommonFlags extends ClusterFlags {
  readonly rate?: string;
}

interface BackupFlags extends CommonFlags {
  readonly to: string;
  readonly since?: string;
}

interface RestoreFlags extends CommonFlags {
  readonly from: string;
  readonly replace?: boolean;
  readonly keepNewer?: boolean;
  readonly prefix?: string;
}

export function addBackup(program: Command): void {
  withCommonOptions(program.command("backup"))
    .description("write all keys of a running cluster into a directory")
    .requiredOption("--to <directory>", "new directory for the backup")
    .option("--since <directory>", "earlier backup: only changed parts are read, unchanged files are shared with it")
    .action(async (flags: BackupFlags) => {
      refuseAddresses(flags.to, flags.since ?? "");
      yieldProcessor();
      const { backupCluster } = await import("./cluster-backup.js");
      finish(await backupCluster({ ...flags, rate: rateOf(flags) }, makeOutput(flags)));
    });
  withCommonOptions(program.command("restore"))
    .description("write the keys of a backup into a running cluster; repeat it to continue after an interruption")
    .requiredOption("--from <directory>", "directory of the backup")
    .option("--replace", "overwrite keys that the cluster has with other values")
    .option("--keep-newer", "keep such keys: what was written to the cluster counts as newer than the backup")
    .option("--prefix <text>", "restore only keys that begin with this text")
    .action(async (flags: RestoreFlags) => {
      refuseAddresses(flags.from);
      const options = { ...flags, policy: policyOf(flags), prefix: flags.prefix ?? "", rate: rateOf(flags) };
      const { restoreCluster } = await import("./cluster-restore.js");
      finish(await restoreCluster(options, makeOutput(flags)));
    });
}

/** Lets a node on this machine have the processor first. It never raises the priority. */
function yieldProcessor(): void {
  try {
    setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  } catch {
    // A sandbox can forbid any change, and the backup does not depend on it.
  }
}

/** Otherwise s3://bucket would become a directory on this machine, with any password in its name. */
function refuseAddresses(...paths: readonly string[]): void {
  if (!paths.some((path) => /^[a-z][\w+.-]*:\/\/|^[^/]*(:[^/]*@|@[\w.-]+:\/)/i.test(path))) return;
  const others = "plogdb export and plogdb import take redis://HOST:PORT";
  throw new CommandError(
    EXIT.usage,
    `a backup is a directory on this machine, such as ./backup, not an address (${others})`,
  );
}

function withCommonOptions(command: Command): Command {
  return withClusterOptions(command).option(
    "--rate <size>",
    "read or write at most this much per second, such as 20MiB",
  );
}

function policyOf({ replace, keepNewer }: RestoreFlags): Policy {
  if (replace === true && keepNewer === true) {
    throw new CommandError(EXIT.usage, "--replace and --keep-newer exclude each other");
  }
  return replace === true ? "replace" : keepNewer === true ? "keep" : "missing";
}

function rateOf({ rate }: CommonFlags): number {
  if (rate === undefined) return 0;
  const size = parseSize(rate);
  if (!size.ok) throw new CommandError(EXIT.usage, `--rate: ${size.problem}`);
  if (size.value === 0)
    throw new CommandError(EXIT.usage, "--rate: 0 would never end; leave the option out for no limit");
  return size.value;
}
