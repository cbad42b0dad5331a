/** `node.restore`: the restore of `plogdb restore`, with options and errors in the form of the library. */
import { resolve } from "node:path";
import { Outpaced } from "../../backup/cluster/retry-limit.ts";
import { NO_REQUEST } from "../../backup/restore/access.ts";
import {
  Restore,
  type RestoreObserver,
  type RestoreOptions,
  type RestoreOutcome,
} from "../../backup/restore/restore.ts";
import { textOf } from "../../backup/restore/selection.ts";
import { timeOf } from "../../backup/rotation.ts";
import { DATABASES } from "../../base/key.ts";
import { PlogError } from "../../base/plog-error.ts";
import type { OptionNames } from "../../config/known-options.ts";
import { backupError } from "../errors.ts";
import { flagOf, invalid, pathOf } from "./arguments.ts";
import { rateOf } from "./backup.ts";
import { NodeTarget, type TargetNode } from "./node-target.ts";

export interface NodeRestoreOptions {
  /** The directory is a folder that `keep` has filled. Takes its last backup that was finished by this time. */
  readonly before?: Date | undefined;
  /** Only the keys that begin with this text. */
  readonly prefix?: string | undefined;
  /** Only these keys. Each must be in the backup. */
  readonly keys?: readonly string[] | undefined;
  /** Only this database of Redis. Default: 0 with `keys`, and otherwise all. */
  readonly database?: number | undefined;
  /** Overwrites keys that the cluster has with other values. Keys that the backup lacks stay. */
  readonly replace?: boolean | undefined;
  /** Keeps such keys, and succeeds. */
  readonly keepNewer?: boolean | undefined;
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
  /** They have expired since the backup. */
  readonly expired: number;
  /** The first 100 keys that are not equal. */
  readonly examples: readonly { readonly key: string; readonly database: number; readonly action: string }[];
}

export const RESTORE_NAMES: OptionNames<NodeRestoreOptions> = {
  ...{ before: true, prefix: true, keys: true, database: true, replace: true, keepNewer: true, dryRun: true },
  ...{ exclusive: true, allowMissing: true, allowOpen: true, allowOldVersions: true, rate: true, signal: true },
};

const MOST_EXAMPLES = 100;

/** Throws a TypeError or a RangeError. */
export function restoreSettingsOf(
  directory: string,
  options: NodeRestoreOptions,
): RestoreOptions & { dryRun: boolean } {
  const { before, prefix = "", keys, database, exclusive } = options;
  const flag = (name: keyof NodeRestoreOptions): boolean => flagOf(name, options[name]);
  const areTexts = (all: unknown): boolean => Array.isArray(all) && all.every((one) => typeof one === "string");
  if (typeof prefix !== "string") throw new TypeError("`prefix` is a string");
  if (keys !== undefined && (!areTexts(keys) || keys.length === 0))
    throw new TypeError("`keys` is an array of at least one string");
  if (keys !== undefined && prefix !== "") throw new TypeError("`keys` and `prefix` exclude each other");
  if (database !== undefined && !(Number.isInteger(database) && database >= 0 && database < DATABASES))
    throw new RangeError(`\`database\` is a whole number from 0 to ${DATABASES - 1}`);
  if (flag("replace") && flag("keepNewer")) throw new TypeError("`replace` and `keepNewer` exclude each other");
  return {
    ...{ from: resolve(pathOf("directory", directory)), before: timeOf(before), prefix, database, users: false },
    ...{ keys: keys && [...keys], dryRun: flag("dryRun"), rate: rateOf(options.rate) },
    ...{ allowMissing: flag("allowMissing"), allowOpen: flag("allowOpen"), allowOldVersions: flag("allowOldVersions") },
    policy: flag("replace") ? "replace" : flag("keepNewer") ? "keep" : "missing",
    exclusive: exclusive === undefined ? undefined : flag("exclusive"),
  };
}

export async function restore(
  node: TargetNode,
  settings: ReturnType<typeof restoreSettingsOf>,
): Promise<number | NodeRestorePlan> {
  const examples: NodeRestorePlan["examples"][number][] = [];
  const observer: RestoreObserver = {
    during: (_phase, _done, run) => run(),
    onKey: (action, { key, database }) => {
      if (examples.length < MOST_EXAMPLES) examples.push({ key: textOf(key), database, action });
    },
    onBegun: () => undefined,
  };
  const target = new NodeTarget(node);
  let running: Restore | undefined;
  try {
    running = new Restore(target, { ...settings, signal: node.signal }, observer);
    if (settings.allowMissing !== true) refuseOmissions(running);
    if (settings.dryRun) {
      const plan = await running.dryRun();
      refuseNotFound(running);
      return { ...plan, examples };
    }
    const mustBeEmpty = settings.policy === "missing" && running.selection.isAll && node.hold.keys === null;
    if (mustBeEmpty && !(await target.isEmpty()))
      throw invalid(
        "the cluster has keys: `replace: true` overwrites those of the backup, and `keepNewer: true` keeps them",
      );
    const outcome = await running.run();
    refuseNotFound(running);
    if (!outcome.isComplete) throw incomplete(outcome, examples[0]?.key ?? "");
    return outcome.keys - outcome.expired;
  } catch (error) {
    throw explained(error, running?.access.isHeld === true && !settings.dryRun);
  } finally {
    running?.close();
  }
}

/** Lets other calls and clients use the keys of a restore that has not ended. */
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
    throw invalid(`not in the backup, or expired since: ${JSON.stringify(notFound.slice(0, 10))}`);
}

function incomplete({ different, missing }: RestoreOutcome, example: string): PlogError {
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
