/** The subcommands `backup` and `restore`, and their options. */
import { availableParallelism, constants, getPriority, loadavg, setPriority } from "node:os";
import { type Command, InvalidArgumentError } from "commander";
import { MOST_KEPT } from "../../../backup/rotation.ts";
import type { SelectionOptions } from "../../../backup/restore/selection.ts";
import { type Before, parseBefore, TIME_ADVICE } from "../../../backup/times.ts";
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
  readonly exact?: boolean;
  readonly keepExtra?: boolean;
  readonly allowOtherCluster?: boolean;
  readonly prefix?: readonly string[];
  readonly key?: readonly string[];
  readonly database?: readonly string[];
  readonly dryRun?: boolean;
}

/** Otherwise the last one would count, without a word. An unset variable leaves an empty one. */
function once(value: string, earlier?: string): string {
  if (value === "") throw new InvalidArgumentError("It is empty.");
  if (earlier !== undefined) throw new InvalidArgumentError("The option may be given only once.");
  return value;
}

function repeated(value: string, earlier: readonly string[] = []): readonly string[] {
  return [...earlier, value];
}

export function addBackup(program: Command): void {
  withCommonOptions(program.command("backup"))
    .description("write all keys of a running cluster into a directory")
    .option("--to <directory>", "new directory for the backup", once)
    .option(
      "--since <directory>",
      "earlier backup: only changed parts are read, unchanged files are shared with it",
      once,
    )
    .option("--keep <count>", "make the next backup inside the directory of --to, and keep so many there", once)
    .option("--full", "with --keep: share no files with the last backup")
    .option(
      "--check <directory>",
      "only check the files of a backup, or of all that --keep has made; needs no cluster",
      once,
    )
    .option("--allow-missing", "succeed without keys that are damaged, or users that this login may not list")
    .action(async (flags: BackupFlags) => finish(await backup(flags)));
  withCommonOptions(program.command("restore"))
    .description("write the keys of a backup into a running cluster; repeat it to continue after an interruption")
    .option("--from <directory>", "directory of the backup", once)
    .option(
      "--before <time>",
      "--from is a folder of --keep: take its last backup up to this time, such as 2027-01-31T14:05Z, or that of this name",
      once,
    )
    .option("--exact", "make the selected keys equal to the backup: like --replace, and delete those that it lacks")
    .option("--keep-extra", "keep selected keys that the backup lacks")
    .option("--replace", "overwrite keys that the cluster has with other values")
    .option("--keep-newer", "keep such keys: what was written to the cluster counts as newer than the backup")
    .option("--prefix <text>", "restore only keys that begin with this text; can be repeated", repeated)
    .option("--key <name>", "restore only this key; can be repeated", repeated)
    .option(
      "--database <number>",
      "restore only keys of this database; can be repeated (default: all, and 0 with --key)",
      repeated,
    )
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
    .option(
      "--allow-other-cluster",
      "let --before choose the backup of another cluster, and --exact delete keys because of one",
    )
    .option("--allow-missing", "succeed although the backup lacks keys that were damaged")
    .action(async (flags: RestoreFlags, command: Command) => finish(await restore(flags, command)));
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

async function restore({ from, end, ...flags }: RestoreFlags, command: Command): Promise<ExitCode> {
  exclude({ from, end });
  // It would end the hold of any keys, and not only of these.
  exclude({ end, prefix: flags.prefix });
  exclude({ end, key: flags.key });
  exclude({ end, database: flags.database });
  exclude({ exact: flags.exact, "keep-extra": flags.keepExtra });
  exclude({ exact: flags.exact, "no-exclusive": flags.exclusive === false || undefined });
  exclude({ "dry-run": flags.dryRun, end });
  if (end === true) return (await import("./cluster-restore.ts")).letClientsIn(flags, makeOutput(flags));
  if (from === undefined) throw new CommandError(EXIT.usage, "required option '--from <directory>' not specified");
  refuseAddresses(from);
  const options = {
    ...flags,
    ...selectionOf(flags, command),
    from,
    before: beforeOf(flags.before),
    policy: policyOf(flags),
    rate: rateOf(flags),
    startedMs: 0, // the start of the process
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

/** An unset variable leaves an empty value in a command line. Without quotes, it makes the next option the value. */
function selectionOf({ prefix, key, database }: RestoreFlags, command: Command): SelectionOptions {
  exclude({ key, prefix });
  if (prefix?.includes("") === true)
    throw new CommandError(EXIT.usage, "--prefix is empty: to restore all keys, leave the option out");
  const option = [...(prefix ?? []), ...(key ?? [])].find((text) =>
    command.options.some(({ long }) => long === text.split("=")[0]),
  );
  if (option !== undefined)
    throw new CommandError(EXIT.usage, `--${key === undefined ? "prefix" : "key"} has no value before ${option}`);
  const databases = database?.flatMap((text) => numberOf("database", text, 0, DATABASES - 1) ?? []);
  return { prefixes: prefix, keys: key, databases };
}

function beforeOf(text: string | undefined): Before | undefined {
  const before = text === undefined ? undefined : parseBefore(text);
  if (before === null) throw new CommandError(EXIT.usage, `--before: ${TIME_ADVICE}`);
  return before;
}

function policyOf({ exact, replace, keepNewer }: RestoreFlags): Policy {
  exclude({ replace, "keep-newer": keepNewer });
  exclude({ exact, "keep-newer": keepNewer });
  return exact === true || replace === true ? "replace" : keepNewer === true ? "keep" : "missing";
}

function rateOf({ rate }: CommonFlags): number {
  if (rate === undefined) return 0;
  const size = parseSize(rate);
  if (!size.ok) throw new CommandError(EXIT.usage, `--rate: ${size.problem}`);
  if (size.value === 0)
    throw new CommandError(EXIT.usage, "--rate: 0 would never end; leave the option out for no limit");
  return size.value;
}
