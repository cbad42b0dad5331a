/** The subcommands `backup` and `restore`, and their options. */
import { availableParallelism, constants, getPriority, loadavg, setPriority } from "node:os";
import type { Command } from "commander";
import { MOST_KEPT } from "../../../backup/rotation.ts";
import { DATABASES } from "../../../base/key.ts";
import { parseSize } from "../../../config/index.ts";
import { type ClusterFlags, withClusterOptions } from "../../common/cluster-options.ts";
import { CommandError, EXIT, type ExitCode, finish } from "../../common/exit.ts";
import { makeOutput } from "../../common/output.ts";
import type { Policy } from "../../../backup/restore/key-writer.ts";

/** Waiting processes for each processor. */
const OVERLOAD = 2;

interface CommonFlags extends ClusterFlags {
  readonly rate?: string;
  readonly allowMissing?: boolean;
}

interface BackupFlags extends CommonFlags {
  readonly to?: string;
  readonly keep?: string;
  readonly full?: boolean;
  readonly check?: string;
  readonly since?: string;
}

interface RestoreFlags extends CommonFlags {
  readonly from?: string;
  readonly end?: boolean;
  readonly exclusive?: boolean;
  readonly users?: boolean;
  readonly allowOpen?: boolean;
  readonly allowOldVersions?: boolean;
  readonly before?: string;
  readonly replace?: boolean;
  readonly keepNewer?: boolean;
  readonly prefix?: string;
  readonly key?: readonly string[];
  readonly database?: string;
  readonly dryRun?: boolean;
}

export function addBackup(program: Command): void {
  withCommonOptions(program.command("backup"))
    .description("write all keys of a running cluster into a directory")
    .option("--to <directory>", "new directory for the backup")
    .option("--since <directory>", "earlier backup: only changed parts are read, unchanged files are shared with it")
    .option("--keep <count>", "make the next backup inside the directory of --to, and keep so many there")
    .option("--full", "with --keep: share no files with the last backup")
    .option("--check <directory>", "only check the files of a backup, or of all that --keep has made; needs no cluster")
    .option("--allow-missing", "succeed without keys that are damaged, or users that this login may not list")
    .action(async (flags: BackupFlags) => finish(await backup(flags)));
  withCommonOptions(program.command("restore"))
    .description("write the keys of a backup into a running cluster; repeat it to continue after an interruption")
    .option("--from <directory>", "directory of the backup")
    .option(
      "--before <time>",
      "--from is a folder of --keep: take its last backup up to this time, such as 2027-01-31T14:05Z",
    )
    .option("--replace", "overwrite keys that the cluster has with other values")
    .option("--keep-newer", "keep such keys: what was written to the cluster counts as newer than the backup")
    .option("--prefix <text>", "restore only keys that begin with this text")
    .option("--key <name>", "restore only this key; can be repeated", (key: string, keys?: string[]) => [
      ...(keys ?? []),
      key,
    ])
    .option("--database <number>", "restore only keys of this database (default: all, and 0 with --key)")
    .option("--dry-run", "write nothing, and name the keys that would change")
    .option(
      "--exclusive",
      "keep clients from all keys until a restore has succeeded (default: from the restored ones, meanwhile)",
    )
    .option("--no-exclusive", "let clients use all keys meanwhile, and see a part of the restore")
    .option("--end", "restore nothing, and let the clients in that are kept out")
    .option("--no-users", "leave out the users of the backup")
    .option("--allow-open", "restore into a cluster that needs no login, although the saved one did")
    .option(
      "--allow-old-versions",
      "restore into a database with keys, although versions of the saved cluster can match again",
    )
    .option("--allow-missing", "succeed although the backup lacks keys that were damaged")
    .action(async (flags: RestoreFlags) => finish(await restore(flags)));
}

async function backup({ to, check, ...flags }: BackupFlags): Promise<ExitCode> {
  refuseAddresses(to ?? "", check ?? "", flags.since ?? "");
  exclude({ check, to });
  exclude({ check, keep: flags.keep, since: flags.since });
  exclude({ check, full: flags.full, since: flags.since });
  if (check !== undefined) return (await import("./check.ts")).checkBackups(check, makeOutput(flags));
  if (to === undefined) throw new CommandError(EXIT.usage, "required option '--to <directory>' not specified");
  const options = { ...flags, to, keep: numberOf("keep", flags.keep, 1, MOST_KEPT), rate: rateOf(flags) };
  yieldProcessor();
  return (await import("./cluster-backup.ts")).backupCluster(options, makeOutput(flags));
}

/** At most one of these options may be given. */
function exclude(options: Readonly<Record<string, unknown>>): void {
  const [first = "", second] = Object.keys(options).filter((name) => options[name] !== undefined);
  if (second !== undefined) throw new CommandError(EXIT.usage, `--${first} and --${second} exclude each other`);
}

function numberOf(option: string, text: string | undefined, least: number, most: number): number | undefined {
  if (text === undefined) return undefined;
  if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
  throw new CommandError(EXIT.usage, `--${option}: give a whole number from ${least} to ${most}`);
}

async function restore({ from, end, key: keys, ...flags }: RestoreFlags): Promise<ExitCode> {
  exclude({ from, end });
  exclude({ "dry-run": flags.dryRun, end });
  exclude({ key: keys, prefix: flags.prefix });
  if (end === true) return (await import("./cluster-restore.ts")).letClientsIn(flags, makeOutput(flags));
  if (from === undefined) throw new CommandError(EXIT.usage, "required option '--from <directory>' not specified");
  refuseAddresses(from);
  const selection = {
    keys,
    prefix: flags.prefix ?? "",
    database: numberOf("database", flags.database, 0, DATABASES - 1),
  };
  const options = {
    ...flags,
    ...selection,
    from,
    before: timeOf(flags.before),
    policy: policyOf(flags),
    rate: rateOf(flags),
  };
  const { restoreCluster } = await import("./cluster-restore.ts");
  return restoreCluster(options, makeOutput(flags));
}

/**
 * Lets a node on this machine have the processor first. It never raises the priority. On an overloaded machine it does
 * nothing: the backup would get so little time that it takes the nodes for silent.
 */
function yieldProcessor(): void {
  if ((loadavg()[0] ?? 0) > OVERLOAD * availableParallelism()) return;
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

const TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?) ?(Z|UTC|[+-]\d\d:?\d\d)$/i;

/** A time without a zone is refused: a machine in another zone than its operator would restore another backup. */
function timeOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, day = "", time = "", zone = ""] = TIME.exec(text.trim()) ?? [];
  const ms = Date.parse(`${day}T${time}${/^[+-]/.test(zone) ? zone.replace(/:?(\d\d)$/, ":$1") : "Z"}`);
  // Date.parse takes 30 February for a day in March.
  if (Number.isFinite(ms) && new Date(`${day}T00:00Z`).toISOString().startsWith(day)) return ms;
  throw new CommandError(
    EXIT.usage,
    "--before: give a day, a time and a zone, such as 2027-01-31T14:05Z or 2027-01-31T15:05:30+01:00",
  );
}

function policyOf({ replace, keepNewer }: RestoreFlags): Policy {
  exclude({ replace, "keep-newer": keepNewer });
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
