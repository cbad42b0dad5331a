/** `node.restore`: the restore of `plogdb restore`, with options and errors in the form of the library. */
import { resolve } from "node:path";
import { BackupError } from "../../backup/backup-error.ts";
import { Outpaced } from "../../backup/cluster/retry-limit.ts";
import { NO_REQUEST } from "../../backup/restore/access.ts";
import { RightEnded } from "../../backup/restore/job-right.ts";
import {
  Restore,
  type RestoreObserver,
  type RestoreOptions,
  type RestoreOutcome,
} from "../../backup/restore/restore.ts";
import { type SelectionOptions, textOf } from "../../backup/restore/selection.ts";
import { beforeOf } from "../../backup/times.ts";
import { DATABASES } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { OptionNames } from "../../config/known-options.ts";
import { backupError } from "../errors.ts";
import { flagOf, invalid, pathOf } from "../calls/arguments.ts";
import { rateOf } from "./backup.ts";
import { NodeTarget, type TargetNode } from "./node-target.ts";

export interface NodeRestoreOptions {
  /**
   * The directory is a folder that `keep` has filled. Takes its last backup that was finished by this time: a Date, a
   * Temporal.Instant, or a text with a zone. The name of a backup takes that one.
   */
  readonly before?: Date | { readonly epochMilliseconds: number } | string | undefined;
  /** Only the keys that begin with this text, or with one of these. An empty one is refused. */
  readonly prefix?: string | readonly string[] | undefined;
  /** Only these keys. Each must be in the backup. */
  readonly keys?: readonly string[] | undefined;
  /** Only this database of Redis, or these. Default: 0 with `keys`, and otherwise all. */
  readonly database?: number | readonly number[] | undefined;
  /** Makes the selected keys equal to the backup: overwrites those with other values, and deletes those that it lacks. */
  readonly exact?: boolean | undefined;
  /** Overwrites keys that the cluster has with other values. */
  readonly replace?: boolean | undefined;
  /** Keeps such keys, and those that the backup lacks, and succeeds. */
  readonly keepNewer?: boolean | undefined;
  /** Selected keys that the backup lacks stay. Without this, `exact` or `keepNewer`, they make the call reject. */
  readonly keepExtra?: boolean | undefined;
  /** Lets `before` choose the backup of another cluster, and `exact` delete keys because of one. */
  readonly allowOtherCluster?: boolean | undefined;
  /** Writes nothing, and resolves with what would change. */
  readonly dryRun?: boolean | undefined;
  /** By default, other calls on the selected keys are rejected with LOADING meanwhile. True: those on all keys. False: none. */
  readonly exclusive?: boolean | undefined;
  /** Accepts a backup that lacks damaged keys. Leaves out users and functions of Redis, which need `plogdb restore`. */
  readonly allowMissing?: boolean | undefined;
  /** Accepts a cluster whose ports need no login, although the saved one did. */
  readonly allowOpen?: boolean | undefined;
  /** Accepts that versions and fencing tokens of another cluster can match again, in a database that has keys. */
  readonly allowOldVersions?: boolean | undefined;
  /** Most bytes per second: a number, or text such as "20MiB". Default: no limit. */
  readonly rate?: number | string | undefined;
  /** Ends the restore, and rejects with the signal's reason. What it has written stays. */
  readonly signal?: AbortSignal | undefined;
}

/** The result of a dry run: how many keys the restore would create, replace, keep with another value, or find equal. */
export interface NodeRestorePlan {
  readonly create: number;
  readonly replace: number;
  readonly keep: number;
  readonly equal: number;
  /** Selected keys that the backup lacks: those that `exact` would delete, and otherwise those that would stay. */
  readonly delete: number;
  readonly extra: number;
  /** The backup is that of another cluster. */
  readonly isOfOtherCluster: boolean;
  /** They have expired since the backup. */
  readonly expired: number;
  /** The first 100 keys that are not equal. */
  readonly examples: readonly { readonly key: string; readonly database: number; readonly action: string }[];
}

export const RESTORE_NAMES: OptionNames<NodeRestoreOptions> = {
  ...{ before: true, prefix: true, keys: true, database: true, replace: true, keepNewer: true, dryRun: true },
  ...{ exact: true, keepExtra: true, allowOtherCluster: true },
  ...{ exclusive: true, allowMissing: true, allowOpen: true, allowOldVersions: true, rate: true, signal: true },
};

const MOST_EXAMPLES = 100;
/** In the message of an error. */
const MOST_NAMED = 10;

/** Throws a TypeError or a RangeError. */
export function restoreSettingsOf(
  directory: string,
  options: NodeRestoreOptions,
): RestoreOptions & { dryRun: boolean } {
  const flag = (name: keyof NodeRestoreOptions): boolean => flagOf(name, options[name]);
  const [exact, exclusive] = [flag("exact"), options.exclusive === undefined ? undefined : flag("exclusive")];
  if (flag("replace") && flag("keepNewer")) throw new TypeError("`replace` and `keepNewer` exclude each other");
  if (exact && (flag("keepNewer") || flag("keepExtra") || exclusive === false))
    throw new TypeError("`exact` excludes `keepNewer`, `keepExtra` and `exclusive: false`");
  return {
    ...selectionOf(options),
    ...{ from: resolve(pathOf("directory", directory)), before: beforeOf(options.before), users: false },
    ...{ exact, exclusive, keepExtra: flag("keepExtra"), dryRun: flag("dryRun"), rate: rateOf(options.rate) },
    ...{ allowMissing: flag("allowMissing"), allowOpen: flag("allowOpen"), allowOldVersions: flag("allowOldVersions") },
    allowOtherCluster: flag("allowOtherCluster"),
    policy: exact || flag("replace") ? "replace" : flag("keepNewer") ? "keep" : "missing",
  };
}

/** What an unset variable gives, such as "" or undefined, never stands for all keys. */
function selectionOf(options: NodeRestoreOptions): SelectionOptions {
  const { prefix, keys, database } = options;
  const [prefixes, databases] = [
    prefix === undefined ? [] : [prefix].flat(),
    database === undefined ? [] : [database].flat(),
  ];
  const areTexts = (all: unknown): boolean =>
    Array.isArray(all) && all.length > 0 && all.values().every((one) => typeof one === "string");
  const isDatabase = (number: number): boolean => Number.isInteger(number) && number >= 0 && number < DATABASES;
  const isUnset = (name: keyof NodeRestoreOptions): boolean => name in options && options[name] === undefined;
  const namesKeys = prefix !== undefined || keys !== undefined;
  const unset = namesKeys ? undefined : (["prefix", "keys", "database"] as const).find(isUnset);
  if (unset !== undefined) throw new TypeError(`\`${unset}\` is undefined: to select by no such option, leave it out`);
  if (prefix !== undefined && (!areTexts(prefixes) || prefixes.includes("")))
    throw new TypeError("`prefix` is a string that is not empty, or an array of at least one such string");
  if (keys !== undefined && !areTexts(keys)) throw new TypeError("`keys` is an array of at least one string");
  if (keys !== undefined && prefix !== undefined) throw new TypeError("`keys` and `prefix` exclude each other");
  if (database !== undefined && (databases.length === 0 || !databases.every(isDatabase)))
    throw new RangeError(`\`database\` is a whole number from 0 to ${DATABASES - 1}, or an array of at least one`);
  return { prefixes, databases, keys: keys && [...keys] };
}

export async function restore(
  node: TargetNode,
  settings: ReturnType<typeof restoreSettingsOf>,
): Promise<number | NodeRestorePlan> {
  const examples: NodeRestorePlan["examples"][number][] = [];
  let unequal: string | undefined;
  const observer: RestoreObserver = {
    during: (_phase, _done, run) => run(),
    onKey: (action, { key, database }) => {
      if (examples.length < MOST_EXAMPLES) examples.push({ key: textOf(key), database, action });
      if (action === "different" || action === "missing") unequal ??= textOf(key);
    },
    onBegun: () => undefined,
  };
  const target = new NodeTarget(node);
  let running: Restore | undefined;
  try {
    running = await Restore.open(target, { ...settings, signal: node.signal }, observer);
    if (settings.allowMissing !== true) refuseOmissions(running);
    if (settings.dryRun) {
      const plan = await running.dryRun();
      refuseNotFound(running);
      return { ...plan, isOfOtherCluster: running.isOfOtherCluster, examples };
    }
    const mustBeEmpty =
      settings.policy === "missing" && running.needsChoice && running.selection.isAll && node.hold.keys === null;
    if (mustBeEmpty && !(await target.isEmpty()))
      throw invalid(
        "the cluster has keys: `exact: true` makes them equal to the backup, and `keepNewer: true` keeps them",
      );
    if (running.isOfOtherCluster && (settings.policy !== "missing" || settings.before !== undefined))
      process.emitWarning(`${running.backup.directory} is the backup of another cluster`, {
        code: "PLOGDB_OTHER_CLUSTER",
      });
    const outcome = await running.run();
    refuseNotFound(running);
    if (!outcome.isComplete) throw incomplete(outcome, unequal ?? "");
    return outcome.keys - outcome.expired;
  } catch (error) {
    const extra = examples.filter(({ action }) => action === "extra" && running?.needsChoice).map(({ key }) => key);
    if (error instanceof BackupError && extra.length > 0)
      error.message += `. Among them: ${JSON.stringify(extra.slice(0, MOST_NAMED))}`;
    throw explained(error, running?.access.isHeld === true && !settings.dryRun && !(error instanceof RightEnded));
  } finally {
    running?.close();
  }
}

/** Lets other calls and clients use the keys of a restore that has not ended. All restores and imports that still run write nothing more. */
export async function endRestore(node: TargetNode): Promise<void> {
  await new NodeTarget(node).order({ ...NO_REQUEST, step: "finish", releases: true });
}

function refuseOmissions({ backup: { directory, manifest }, selection, libraries }: Restore): void {
  const refusal = (code: "CORRUPT" | "REFUSED", why: string): PlogError =>
    new PlogError(
      code,
      `nothing was restored: ${directory} ${why}; \`allowMissing: true\` restores the rest`,
      "not-applied",
    );
  if (manifest.unreadable > 0)
    throw refusal("CORRUPT", `lacks keys that were damaged when it was made (${manifest.unreadable})`);
  if (libraries.length > 0 || (selection.isAll && (manifest.users?.length ?? 0) > 0))
    throw refusal("REFUSED", "has users or functions of Redis, which only `plogdb restore` brings back");
}

function refuseNotFound({ selection: { notFound } }: Restore): void {
  if (notFound.length > 0)
    throw invalid(`not in the backup, or expired since: ${JSON.stringify(notFound.slice(0, MOST_NAMED))}`);
}

function incomplete({ different, missing, extra }: RestoreOutcome, example: string): PlogError {
  if (different + missing === 0)
    return new PlogError("REFUSED", `the cluster still has keys that the backup lacks (${extra}): restore again`);
  const counts = `${different} with another value and ${missing} absent, such as ${JSON.stringify(example.slice(0, 60))}`;
  const ways = "`replace: true` overwrites such keys, and `keepNewer: true` keeps them";
  return new PlogError("REFUSED", `all other keys are restored, but the cluster has ${counts}: ${ways}`);
}

function explained(given: unknown, isHeld: boolean): unknown {
  const error = given instanceof Outpaced ? new PlogError("BUSY", given.message) : backupError(given);
  if (!isHeld || !(error instanceof PlogError)) return error;
  const text = `${error.message}. Other calls stay refused until a restore succeeds, or \`endRestore()\` is called`;
  return new PlogError(error.code, text, undefined, error);
}
