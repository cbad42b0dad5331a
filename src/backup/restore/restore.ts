/**
 * Writes the keys of a backup into a running cluster of any size, for `plogdb restore` and `node.restore`. The backup is
 * checked completely before anything changes, and compared with the cluster at the end. A repetition continues an
 * interrupted restore: keys that are there are only compared.
 */
import { elapsedMs } from "../../storage/real-timers.ts";
import { BackupError } from "../backup-error.ts";
import { ABOUT_CLUSTER } from "../cluster/calls.ts";
import { Rate } from "../cluster/rate.ts";
import type { RestoreAnswer, RestoreRequest } from "../cluster/restore-calls.ts";
import { openBackup, type OpenedBackup, verifyBackup } from "../directory.ts";
import { isLock } from "../saved-keys.ts";
import type { SavedVersions } from "../saved-versions.ts";
import { type Before, msOf } from "../times.ts";
import { type AccessOptions, type AccessTarget, OldVersions, refusal, RestoreAccess } from "./access.ts";
import { chooseBackup } from "./choice.ts";
import { type ExtraKey, ExtraKeys, type ExtraKeysTarget } from "./extra-keys.ts";
import { JobRight } from "./job-right.ts";
import { compareKey, isExpired, type Item, type KeyAccess, KeyRefused, type Place, writeItem } from "./key-writer.ts";
import { Selection, type SelectionOptions } from "./selection.ts";
import { SlotSums, summedOf } from "./slot-sums.ts";
import { itemOf, SavedState } from "./source.ts";
import { Witnesses } from "./witnesses.ts";

/** An exact restore looks for extra keys so often at its end. Saved keys that expire meanwhile can leave some. */
const MOST_SWEEPS = 4;

export interface RestoreOptions extends AccessOptions, SelectionOptions {
  /** A backup, or with `before` a folder of backups. */
  readonly from: string;
  readonly before?: Before | undefined;
  /** Selected keys that the backup lacks may stay, as with the policy "keep". */
  readonly keepExtra?: boolean | undefined;
  /** The backup of another cluster may be chosen by its time, and decide which keys are deleted. */
  readonly allowOtherCluster?: boolean | undefined;
  /** Bytes per second, 0 = no limit. */
  readonly rate: number;
  /** The backup may lack keys that were damaged. */
  readonly allowMissing?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
  /** When the run was started, by `elapsedMs`. Default: when it is opened. */
  readonly startedMs?: number | undefined;
}

export interface Done {
  keys: number;
  bytes: number;
}

export interface RestoreTarget extends AccessTarget, ExtraKeysTarget {
  readonly keys: KeyAccess;
  readonly clusterId: string;
  /** False if in doubt. */
  isEmpty(): Promise<boolean>;
  /** Adds all keys of the cluster to `sums`, if that is quicker than comparing so many one by one. False: it is not. */
  addAll?(sums: SlotSums, keys: number, onRead: (keys: number, share: number) => void): Promise<boolean>;
  /** False: the cluster lacks one of them. */
  loadLibraries?(codes: readonly string[]): Promise<boolean>;
}

/** What a dry run would do with a key, or what a restore finds at its end. */
export type Finding = "create" | "replace" | "keep" | "delete" | "deleted" | "extra" | "different" | "missing";

export interface RestoreObserver {
  during(phase: string, done: () => Done & { readonly share: number }, run: () => Promise<void>): Promise<void>;
  onKey(finding: Finding, place: Place): void;
  /** The checks have passed, and the writes begin. */
  onBegun(access: Pick<RestoreAccess, "isHeld" | "mayRelease">): void;
}

export interface DryOutcome extends Record<"create" | "replace" | "keep" | "equal" | "delete", number> {
  readonly expired: number;
  /** Selected keys that the backup lacks, and that would stay. */
  readonly extra: number;
}

export interface RestoreOutcome {
  /** The selected keys of the backup. Those that have expired since, and locks, are left out. */
  readonly keys: number;
  readonly expired: number;
  readonly written: number;
  /** Selected keys that the backup lacks: those that were deleted, and those that have stayed. */
  readonly deleted: number;
  readonly extra: number;
  /** Keys that the cluster has with another value at the end, and those that it lacks. */
  readonly different: number;
  readonly missing: number;
  /** About the users. */
  readonly answer: RestoreAnswer;
  /** The cluster has all that was asked for. */
  readonly isComplete: boolean;
}

export class Restore {
  readonly backup: OpenedBackup;
  readonly selection: Selection;
  readonly access: RestoreAccess;
  readonly libraries: readonly string[];
  /** The backup names another cluster as its source. */
  readonly isOfOtherCluster: boolean;
  readonly #target: RestoreTarget;
  readonly #options: RestoreOptions;
  readonly #observer: RestoreObserver;
  readonly #saved: SavedState;
  readonly #lineage: string | undefined;
  readonly #extraKeys: ExtraKeys;
  readonly #rate: Rate;
  readonly #sums = new SlotSums();
  readonly #witnesses = new Witnesses();
  #hasUnsummed = false;
  #done: Done = { keys: 0, bytes: 0 };
  #expired = 0;
  #extra = 0;

  /** Chooses the backup. Throws a BackupError. */
  static async open(target: RestoreTarget, options: RestoreOptions, observer: RestoreObserver): Promise<Restore> {
    const { startedMs = elapsedMs() } = options;
    const { lineage, jobs } = await target.ask(ABOUT_CLUSTER);
    const right = new JobRight(target.keys.job, target.ask, jobs, startedMs);
    const backup = openBackup(chooseBackup(options.from, options.before, { lineage, nowMs: target.nowMs() }));
    return new Restore(target, options, observer, backup, { lineage, right });
  }

  private constructor(
    target: RestoreTarget,
    options: RestoreOptions,
    observer: RestoreObserver,
    backup: OpenedBackup,
    { lineage, right }: { readonly lineage: string | undefined; readonly right: JobRight },
  ) {
    const { directory, manifest } = (this.backup = backup);
    if (manifest.kind !== "cluster")
      throw new BackupError("usage", `${directory} is a backup of a store: restore it with store.restore()`);
    if (manifest.largestValue > target.keys.maxValueBytes) {
      const limit = `storage.maxValue is ${target.keys.maxValueBytes} bytes`;
      throw new BackupError("too-large", `the backup has a value of ${manifest.largestValue} bytes, and ${limit}`);
    }
    this.#target = target;
    this.#options = options;
    this.#observer = observer;
    this.#saved = new SavedState(this.backup);
    this.#rate = new Rate(options.rate);
    this.selection = new Selection(options);
    this.#lineage = lineage;
    this.isOfOtherCluster = manifest.lineage !== undefined && manifest.lineage !== lineage;
    this.#extraKeys = new ExtraKeys(target, this.#saved, this.selection);
    this.access = new RestoreAccess(target, manifest, this.selection, {
      ...options,
      right,
      isOwn: () => this.#isOwn(),
    });
    this.libraries = this.selection.isAll ? (manifest.libraries ?? []) : [];
  }

  /** Writes nothing. Throws whatever would refuse the restore, except that it only counts the extra keys. */
  async dryRun(): Promise<DryOutcome> {
    const { exact = false } = this.#options;
    await this.access.check(await this.#check());
    await this.#checkChoice();
    await this.#checkDeletions();
    const extra = await this.#findExtra(exact ? "delete" : "extra");
    return { ...(await this.#plan()), delete: exact ? extra : 0, extra: exact ? 0 : extra };
  }

  /** True if extra keys refuse the restore. */
  get needsChoice(): boolean {
    const { exact, keepExtra, policy } = this.#options;
    return exact !== true && keepExtra !== true && policy !== "keep";
  }

  /** With `isInTheWay`, it compares only those keys, and reports only different ones. */
  async #plan(isInTheWay?: (item: Item) => boolean): Promise<Omit<DryOutcome, "delete" | "extra">> {
    const counts = { create: 0, replace: 0, keep: 0, equal: 0 };
    const ifDifferent = this.#options.policy === "replace" ? "replace" : "keep";
    const compare = async (item: Item): Promise<void> => {
      const found = await compareKey(this.#target.keys, item);
      const action = found === "equal" ? found : found === "absent" ? "create" : ifDifferent;
      counts[action]++;
      if (action !== "equal" && (isInTheWay === undefined || found === "different")) this.#observer.onKey(action, item);
    };
    await this.#each("compare", (items) => Promise.all(items.filter(isInTheWay ?? Boolean).map(compare)));
    return { ...counts, expired: this.#expired };
  }

  /** After an error other than RightEnded, `access` shows whether clients are still kept out. */
  async run(): Promise<RestoreOutcome> {
    const [target, { policy, exact = false, allowMissing = false }] = [this.#target, this.#options];
    const versions = await this.#check();
    await this.access.begin(await this.#checkCluster(versions), versions, () => this.#checkExtra());
    this.#observer.onBegun(this.access);
    const isEmpty = await target.isEmpty();
    // This comes first, because the extra keys may have filled the store.
    let deleted = exact ? await this.#deleteExtra() : 0;
    let written = 0;
    await this.#each("restore", async (items) => {
      const count = await this.#write(items, isEmpty);
      written += count;
    });
    const [{ keys }, expired] = [this.#done, this.#expired];
    const { different, missing } = await this.#verify(keys);
    let left = exact ? Infinity : 0;
    for (let sweeps = 1; left > 0 && sweeps < MOST_SWEEPS; sweeps++) deleted += left = await this.#deleteExtra();
    if (left > 0) this.#extra = left = await this.#findExtra("extra");
    const hasLibraries =
      this.libraries.length === 0 || ((await target.loadLibraries?.(this.libraries)) ?? allowMissing);
    const hasKeys =
      missing + left + this.selection.notFound.length === 0 &&
      (different === 0 || policy === "keep") &&
      (this.backup.manifest.unreadable === 0 || allowMissing);
    const answer = await this.access.finish(hasKeys && hasLibraries);
    const hasUsers = policy === "keep" || answer.different.length === 0;
    const isComplete = hasKeys && hasLibraries && hasUsers;
    return { keys, expired, written, deleted, extra: this.#extra, different, missing, answer, isComplete };
  }

  close(): void {
    this.#extraKeys.close();
    this.#saved.close();
  }

  /** Comes after `#check`. */
  async #isOwn(): Promise<boolean> {
    const [{ lineage, cluster }, target] = [this.backup.manifest, this.#target];
    if (lineage !== undefined) return lineage === this.#lineage;
    return cluster === target.clusterId && this.#witnesses.agreeWith(target.keys);
  }

  /** Throws whatever refuses the restore, before clients are kept out. Returns the request for a hold, if it needs one. */
  async #checkCluster(versions: SavedVersions): Promise<RestoreRequest | null> {
    const hold = await this.access.check(versions).catch(async (error: unknown) => {
      // The operator must decide about the keys that the cluster has, so those that are in the way are named.
      if (error instanceof OldVersions && this.selection.isAll)
        await this.#plan(({ database }) => error.databases.includes(database));
      throw error;
    });
    await this.#checkChoice();
    if (hold !== null) await (this.needsChoice ? this.#checkExtra() : this.#checkDeletions());
    return hold;
  }

  /** Only a new cluster takes the backup of another one without its name. One that is held may have been new at the first attempt. */
  async #checkChoice(): Promise<void> {
    const [{ before, allowOtherCluster }, target] = [this.#options, this.#target];
    if (!this.isOfOtherCluster || typeof before !== "number" || allowOtherCluster === true) return;
    if (this.access.isHeld || (await target.isEmpty())) return;
    throw refusal(
      `${this.backup.directory} is the backup of another cluster; name it, or pass ${target.ways.allowOtherCluster}`,
    );
  }

  /** The last call comes under the hold, because clients can add keys until then. */
  async #checkExtra(): Promise<void> {
    if (this.#options.exact === true) return this.#checkDeletions();
    const count = (this.#extra = await this.#findExtra("extra"));
    if (count === 0 || !this.needsChoice) return;
    const { exact, keepExtra } = this.#target.ways;
    throw refusal(
      `the cluster has keys${this.selection.text} that the backup lacks (${count}), and they may not fit the restored ones. ` +
        `Pass ${exact} to delete them, or ${keepExtra} to keep them`,
    );
  }

  /** That a backup lacks a key is a reason to delete it only if the backup is whole, and is one of this cluster. */
  async #checkDeletions(): Promise<void> {
    const [{ exact, allowMissing, allowOtherCluster }, { ways }] = [this.#options, this.#target];
    if (exact !== true) return;
    const lacksKeys = this.backup.manifest.unreadable > 0 && allowMissing !== true;
    if (!lacksKeys && (allowOtherCluster === true || (await this.#isOwn()))) return;
    const count = await this.#eachExtra("list", () => undefined);
    if (count === 0) return;
    const why = lacksKeys
      ? `that lacks damaged keys; ${ways.allowMissing} accepts that`
      : `of another cluster; ${ways.allowOtherCluster} accepts that`;
    throw refusal(`${ways.exact} would delete keys (${count}) because of a backup ${why}`);
  }

  /** Reports the extra keys, and returns their number. */
  async #findExtra(finding: Finding): Promise<number> {
    const { exact = false } = this.#options;
    // A named key that the backup lacks is reported as not found.
    if (this.selection.names.size > 0 && !exact) return 0;
    return this.#eachExtra("list", (keys) => this.#report(finding, keys));
  }

  #deleteExtra(): Promise<number> {
    return this.#eachExtra("delete", async (keys) => {
      await this.#extraKeys.delete(keys);
      this.#report("deleted", keys);
    });
  }

  #report(finding: Finding, keys: readonly ExtraKey[]): void {
    this.selection.onFound(keys);
    for (const one of keys) this.#observer.onKey(finding, one);
  }

  async #eachExtra(phase: string, take: (keys: readonly ExtraKey[]) => unknown): Promise<number> {
    let count = 0;
    const counting = (keys: readonly ExtraKey[]): unknown => {
      count += keys.length;
      return take(keys);
    };
    await this.#phase(phase, () => this.#extraKeys.each(counting, (names) => this.#onRead(names, 0)));
    return count;
  }

  /** Reads the whole backup. */
  async #check(): Promise<SavedVersions> {
    const { startedAt, lineage } = this.backup.manifest;
    const databases = new Set<number>();
    await this.#phase("check", async () => {
      await verifyBackup(this.backup, (bytes) => this.#onRead(0, bytes / 2));
      await this.#saved.load();
      await this.#saved.each((keys, bytes) => {
        this.#onRead(0, bytes / 2);
        for (const saved of keys) {
          this.#witnesses.add(saved);
          if (this.selection.has(saved)) databases.add(saved.database);
        }
      });
    });
    return { highest: this.#witnesses.highest, startedMs: msOf(startedAt), databases: [...databases], lineage };
  }

  /** Without "replace", keys that exist stay as they are, and are compared at the end. Returns how many it has written. */
  async #write(all: readonly Item[], isEmpty: boolean): Promise<number> {
    const [{ keys }, { policy }] = [this.#target, this.#options];
    for (const item of all) {
      const value = summedOf(item);
      if (value !== null) this.#sums.add(item, value);
      else this.#hasUnsummed = true;
    }
    const found = policy === "replace" && !isEmpty ? await Promise.all(all.map((one) => compareKey(keys, one))) : [];
    const write = (item: Item): Promise<boolean> =>
      writeItem(keys, item, policy).catch((error: unknown) => {
        throw error instanceof KeyRefused ? notRestored(item, error) : error;
      });
    const results = await Promise.all(all.filter((_, at) => found[at] !== "equal").map(write));
    return results.filter(Boolean).length;
  }

  /**
   * Compares the cluster with the backup: if possible by a sum of the keys' hashes for each slot, and then key by key in
   * the slots whose sums differ. Large structures are always compared one by one.
   */
  async #verify(keys: number): Promise<Pick<RestoreOutcome, "different" | "missing">> {
    const [target, found, counts] = [this.#target, new SlotSums(), { different: 0, missing: 0 }];
    let hasSums = false;
    await this.#phase("verify", async () => {
      const onRead = (count: number, share: number): void => {
        this.#done = { keys: count, bytes: share * this.#saved.bytes };
      };
      hasSums = (await target.addAll?.(found, keys, onRead)) === true;
    });
    if (hasSums && !this.#hasUnsummed && this.#sums.equals(found)) return counts;
    const compare = async (item: Item): Promise<void> => {
      if (hasSums && summedOf(item) !== null && this.#sums.isEqual(found, item)) return;
      const comparison = await compareKey(target.keys, item);
      if (comparison === "equal") return;
      const finding = comparison === "absent" ? "missing" : "different";
      counts[finding]++;
      this.#observer.onKey(finding, item);
    };
    await this.#each("compare", (items) => Promise.all(items.map(compare)));
    return counts;
  }

  #onRead(keys: number, bytes: number): void {
    this.#options.signal?.throwIfAborted();
    this.#done.keys += keys;
    this.#done.bytes += bytes;
  }

  #phase(name: string, run: () => Promise<void>): Promise<void> {
    this.#done = { keys: 0, bytes: 0 };
    const { bytes } = this.#saved;
    return this.#observer.during(
      name,
      () => ({ ...this.#done, share: bytes === 0 ? 1 : this.#done.bytes / bytes }),
      run,
    );
  }

  /** Calls `step` with all selected keys that a restore writes. */
  #each(phase: string, step: (items: readonly Item[]) => Promise<unknown>): Promise<void> {
    const take: Parameters<SavedState["each"]>[0] = async (keys, bytes) => {
      const [selected, nowMs] = [keys.filter((one) => this.selection.has(one)), this.#target.nowMs()];
      const live = selected.filter((one) => !isExpired(one, nowMs) && !isLock(one));
      this.#expired += selected.length - live.length;
      this.selection.onFound(live);
      await step(live.map(itemOf));
      this.#onRead(selected.length, bytes);
      await this.#rate.took(bytes, this.#options.signal);
    };
    return this.#phase(phase, () => this.#saved.each(take));
  }
}

function notRestored({ key }: Place, { message }: Error): KeyRefused {
  return new KeyRefused(`the key ${JSON.stringify(key.slice(0, 60))} was not restored: ${message}`);
}
